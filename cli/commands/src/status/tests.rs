//! The output that an operator sees for four clusters: healthy, a node down, no leader, one node.

use super::*;
use crate::node::{list, whole_name};
use api_types::admin::{Candidate, ClusterReport, Member, NodeStatus, ReportedFinding};
use model::Timestamp;

pub(crate) fn shown(print: impl FnOnce(&mut CommandConsole<'_>) -> std::io::Result<()>) -> String {
    let mut out = Vec::new();
    let mut console = CommandConsole {
        out: &mut out,
        is_json: false,
        for_person: true,
        color: false,
        columns: 120,
        progress: false,
        now: Timestamp::from_ms(1_785_000_000_000).unwrap(),
        database: None,
    };
    print(&mut console).unwrap();
    let text = String::from_utf8(out).unwrap();
    text.lines()
        .map(|line| line.trim_end().to_owned() + "\n")
        .collect()
}

pub(crate) const NAMES: [&str; 3] = ["3b6a27bcceb6a42d", "81bc1f0000000000", "e0f1d2c3b4a59687"];

/// The report of a healthy node with no pending work.
pub(crate) fn node(number: usize) -> Value {
    json!({
        "node_id": NAMES[number],
        "state": "alive",
        "is_self": number == 0,
        "is_leader": number == 1,
        "addresses": {
            "client": format!("10.0.0.{}:18180", number + 1),
            "rpc": null,
            "gossip": null,
        },
        "zone": "a",
        "speaks": {"min": 1, "max": 1},
        "homes": 172 - number / 2,
        "version": "0.1.0",
        "replication_lag_seconds": 0.012,
        "hints_pending": 0,
        "under_replicated": {"records": 0, "is_exact": true},
    })
}

pub(crate) fn member(name: &str, is_draining: bool) -> Member {
    let mut member = node(0);
    member["node_id"] = name.into();
    member["is_draining"] = is_draining.into();
    understood(member).unwrap()
}

/// A node that is gone: the fields that only it can report are missing.
pub(crate) fn gone(number: usize, state: &str) -> Value {
    let mut node = node(number);
    node["state"] = state.into();
    for field in [
        "version",
        "replication_lag_seconds",
        "hints_pending",
        "under_replicated",
    ] {
        node[field] = Value::Null;
    }
    node["is_leader"] = false.into();
    node
}

pub(crate) fn cluster() -> Value {
    json!({
        "cluster_id": "0f1e2d3c4b5a69788796a5b4c3d2e1f0",
        "epoch": 3,
        "leader": NAMES[1],
        "active_version": 1,
        "nodes": 3,
        "nodes_up": 3,
        "copies": 2,
        "replication_factor": 2,
        "hints_pending": 0,
        "under_replicated": {"records": 0, "is_exact": true},
    })
}

/// The findings that a node would report for a cluster of these nodes.
pub(crate) fn findings(nodes: &[Value]) -> Vec<ReportedFinding> {
    let down = nodes
        .iter()
        .filter(|node| node["state"] == "down")
        .map(|node| {
            let name = node["node_id"].as_str().unwrap();
            finding(
                "node_down",
                "needs_attention",
                Some(name),
                &format!("node {name} is down"),
            )
        });
    understood(down.collect::<Vec<_>>().into()).unwrap()
}

fn finding(code: &str, severity: &str, node: Option<&str>, what: &str) -> Value {
    json!({
        "code": code,
        "severity": severity,
        "node_id": node,
        "what": what,
        "meanwhile": "the others",
        "remedy": "a page",
    })
}

fn list(nodes: &[Value]) -> String {
    let nodes: NodeReports = understood(json!({"nodes": nodes})).unwrap();
    shown(|console| list::print(&nodes.nodes, console))
}

fn glance(cluster: &Value, nodes: &[Value], findings: &[Value], is_ready: bool) -> String {
    let detail = if is_ready {
        "ok"
    } else {
        "rebuilding from the log, 41 %"
    };
    let parts = json!({
        "parts": [
            {"name": "log", "ok": true, "detail": "ok"},
            {"name": "index", "ok": is_ready, "detail": detail},
        ],
    });
    let figures = json!({
        "version": "0.1.0",
        "parts": [],
        "records": 6478,
        "uptime_s": 61,
        "cluster": cluster,
        "findings": findings,
        "works": {"homes": 257, "reads": 257, "writes": if findings.is_empty() { 257 } else { 0 }},
    });
    let mut whole = json!(NodeStatus::default());
    for field in ["cluster", "findings", "works"] {
        whole[field] = figures[field].clone();
    }
    let seen = SeenCluster {
        url: "http://127.0.0.1:18181".to_owned(),
        health: json!({"node_id": NAMES[0], "status": "healthy", "version": "0.1.0"}),
        is_ready,
        ready: understood(parts).unwrap(),
        figures: Ok(understood(whole).unwrap()),
        own: figures,
        nodes: understood::<NodeReports>(json!({"nodes": nodes}))
            .unwrap()
            .nodes,
    };
    shown(|console| seen.print(console))
}

#[test]
fn a_healthy_cluster() {
    let nodes = [node(0), node(1), node(2)];
    expect_test::expect_file!["snapshots/list_well.txt"].assert_eq(&list(&nodes));
    expect_test::expect_file!["snapshots/glance_well.txt"].assert_eq(&glance(
        &cluster(),
        &nodes,
        &[],
        true,
    ));
}

#[test]
fn a_cluster_with_a_node_down() {
    let mut nodes = [node(0), node(1), gone(2, "down")];
    let name = format!("node {} is down", NAMES[2]);
    let found = [
        finding("node_down", "needs_attention", Some(NAMES[2]), &name),
        finding(
            "copies_missing",
            "note",
            None,
            "at least 1041 records are not on all their owners",
        ),
    ];
    nodes[0]["hints_pending"] = 1041.into();
    nodes[0]["under_replicated"] = json!({"records": 1041, "is_exact": false});
    let mut cluster = cluster();
    cluster["nodes_up"] = 2.into();
    cluster["hints_pending"] = 1041.into();
    cluster["under_replicated"] = json!({"records": 1041, "is_exact": false});
    expect_test::expect_file!["snapshots/list_node_down.txt"].assert_eq(&list(&nodes));
    expect_test::expect_file!["snapshots/glance_node_down.txt"]
        .assert_eq(&glance(&cluster, &nodes, &found, true));
}

#[test]
fn a_cluster_without_a_leader_and_a_node_that_is_not_ready() {
    let mut nodes = [node(0), gone(1, "suspect"), gone(2, "unknown")];
    let found = [
        finding(
            "index_rebuilding",
            "refuses_traffic",
            Some(NAMES[0]),
            "rebuilding from the log, 41 %",
        ),
        finding(
            "no_leader",
            "needs_attention",
            None,
            "the control plane has no known leader",
        ),
    ];
    nodes[0]["replication_lag_seconds"] = 184.2.into();
    let mut cluster = cluster();
    cluster["leader"] = Value::Null;
    cluster["nodes_up"] = 1.into();
    cluster["under_replicated"]["is_exact"] = false.into();
    expect_test::expect_file!["snapshots/list_no_leader.txt"].assert_eq(&list(&nodes));
    expect_test::expect_file!["snapshots/glance_no_leader.txt"]
        .assert_eq(&glance(&cluster, &nodes, &found, false));
}

#[test]
fn a_cluster_of_one() {
    let mut alone = node(0);
    alone["is_leader"] = true.into();
    alone["zone"] = Value::Null;
    alone["homes"] = 257.into();
    let mut cluster = cluster();
    cluster["leader"] = NAMES[0].into();
    cluster["nodes"] = 1.into();
    cluster["nodes_up"] = 1.into();
    cluster["copies"] = 1.into();
    expect_test::expect_file!["snapshots/list_one_node.txt"]
        .assert_eq(&list(std::slice::from_ref(&alone)));
    expect_test::expect![[r#"
        ✓ all is well
        cluster  0f1e2d3c4b5a69788796a5b4c3d2e1f0
            works now         reads all, writes all
            nodes up          1 of 1
            leader            3b6a27bcceb6a42d
            epoch             3
            active version    1
            copies            1
            under-replicated  0 (exact)
            hints pending     0
            access            open: this release has no access keys
        node  http://127.0.0.1:18181  node_id 3b6a27bcceb6a42d  status healthy  version 0.1.0
          ✓ log      ok
          ✓ index    ok
            records here      6,478
            uptime s          61
            version           0.1.0
    "#]]
    .assert_eq(&glance(&cluster, &[alone], &[], true));
}

#[test]
fn a_name_cannot_move_the_cursor() {
    let mut node = node(0);
    node["zone"] = "\u{1b}[2J".into();
    node["state"] = "\u{7}".into();
    assert!(!list(&[node]).contains(['\u{1b}', '\u{7}']));
}

#[test]
fn an_answer_of_another_shape_is_reported_as_such() {
    let failure = understood::<NodeReports>(json!({"nodes": 7})).unwrap_err();
    assert!(
        failure
            .to_string()
            .starts_with("cannot parse the node's response"),
        "{failure}"
    );
}

#[test]
fn a_node_is_named_by_as_much_of_its_name_as_only_it_has() {
    let named = |beginning: &str| {
        let members = [NAMES[0], NAMES[1], "3b7000000000000f"];
        let cluster = ClusterReport {
            members: members.map(|name| member(name, false)).into(),
            candidates: vec![understood(node(2)).unwrap()],
            ..ClusterReport::default()
        };
        whole_name(beginning, &cluster)
    };
    for beginning in ["3b6", "3B6A27BCCEB6A42", "3b6a27bc…", NAMES[0]] {
        assert_eq!(named(beginning).unwrap(), NAMES[0], "{beginning}");
    }
    assert_eq!(named("e").unwrap(), NAMES[2], "it waits to be a member");
    assert!(
        named("3b")
            .unwrap_err()
            .to_string()
            .contains("any of 3b6a27bcceb6a42d, 3b7000000000000f")
    );
    assert_eq!(named("db-1").unwrap(), "db-1");
}

#[test]
fn while_a_node_is_down_another_may_wait_to_take_its_place() {
    let waiting = |old: Value| {
        json!([
            {"node_id": NAMES[2], "addresses": {"client": "10.0.0.9:18180"}, "in_place_of": old},
        ])
    };
    let output = |other: Value, old: Value| {
        let NodeReports { nodes } = understood(json!({"nodes": [node(0), other]})).unwrap();
        let candidates: Vec<Candidate> = understood(waiting(old)).unwrap();
        shown(|console| list::print_candidates(&candidates, &nodes, console))
    };
    let join =
        "e0f1d2c3b4a59687 at 10.0.0.9:18180 waits to join: `stemedb node join e0f1d2c3b4a59687`";
    assert_eq!(output(node(1), Value::Null), format!("{join}\n"));
    let replace = "or if 81bc1f0000000000 is gone for good: `stemedb node replace \
                   81bc1f0000000000 e0f1d2c3b4a59687`";
    for old in [Value::Null, NAMES[1].into()] {
        assert_eq!(output(gone(1, "down"), old), format!("{join}, {replace}\n"));
    }
}
