//! The admin listener: the cluster, its nodes, settings, changes and repair.

use crate::TestHttp;
use api::ApiSettings;
use api::database::ReadError;
use api_types::admin::{
    Addresses, Cluster, ClusterSettings, Member, NodeFigures, NodeState, NodeStatus, NodeView,
    RepairPeer, RepairState, Shortfall, Speaks,
};
use axum::body::Body;
use axum::http::Request;
use expect_test::{expect, expect_file};
use serde_json::Value;

/// Three nodes: this one, a live peer, and a peer that is down.
fn nodes() -> (Cluster, Vec<NodeView>) {
    let member = |name: &str, homes| {
        let addresses = Addresses {
            client: Some(format!("{name}:18180")),
            ..Addresses::default()
        };
        Member {
            is_voter: true,
            node_id: name.into(),
            addresses,
            zone: (name == "fake").then(|| "a".into()),
            homes,
            is_draining: false,
            name: None,
            speaks: Speaks { min: 1, max: 1 },
        }
    };
    let members = vec![member("a", 85), member("b", 86), member("fake", 86)];
    let figures = |hints_pending, records, is_exact| NodeFigures {
        version: "0.1.0".into(),
        replication_lag_ms: 1500,
        hints_pending,
        under_replicated: Shortfall { records, is_exact },
        log_version: None,
        started_at: 7,
        makes_backups: Some(false),
    };
    let views = vec![
        NodeView {
            member: members[0].clone(),
            state: NodeState::Down,
            figures: None,
        },
        NodeView {
            member: members[1].clone(),
            state: NodeState::Alive,
            figures: Some(figures(7, 5, true)),
        },
        NodeView {
            member: members[2].clone(),
            state: NodeState::Alive,
            figures: Some(figures(1, 2, true)),
        },
    ];
    let cluster = Cluster {
        cluster_id: Some("0f".repeat(16)),
        epoch: 3,
        leader: Some("b".into()),
        members,
        settings: ClusterSettings::default(),
        ..Cluster::default()
    };
    (cluster, views)
}

#[tokio::test]
async fn an_operator_sees_the_cluster_and_each_of_its_nodes() {
    let http = TestHttp::new();
    let (cluster, views) = nodes();
    *http.fake.cluster.lock().unwrap() = cluster;
    *http.fake.nodes.lock().unwrap() = Ok(views);
    *http.fake.status.lock().unwrap() = Some(status());
    let ask = async |path: &str| {
        http.send(&http.admin, Request::get(path).body(Body::empty()).unwrap())
            .await
    };
    let cluster = ask("/v1/admin/cluster").await.json();
    assert_eq!(
        (&cluster["epoch"], &cluster["leader"], &cluster["copies"]),
        (&3.into(), &"b".into(), &2.into())
    );
    assert_eq!(
        (
            cluster["members"].as_array().unwrap().len(),
            &cluster["members"][2]["zone"]
        ),
        (3, &"a".into())
    );
    let nodes = ask("/v1/admin/nodes").await.json();
    expect_file!["snapshots/node_that_is_down.txt"].assert_eq(&nodes["nodes"][0].to_string());
    let of = |number: usize, name: &str| nodes["nodes"][number][name].clone();
    assert_eq!(
        (of(1, "is_leader"), of(2, "is_leader"), of(2, "is_self")),
        (true.into(), false.into(), true.into())
    );
    assert_eq!(
        (
            of(1, "replication_lag_seconds"),
            of(1, "under_replicated")["records"].clone()
        ),
        (1.5.into(), 5.into())
    );
    let glance = ask("/v1/admin/status").await.json();
    assert_eq!(
        (&glance["records"], &glance["node_id"]),
        (&9.into(), &"fake".into())
    );
    expect_file!["snapshots/cluster_status.txt"].assert_eq(&glance["cluster"].to_string());
}

#[tokio::test]
async fn an_operator_changes_a_setting_of_a_cluster_and_not_of_a_node_alone() {
    let http = TestHttp::new();
    let change = async |copies: u8| {
        let body = Body::from(format!(r#"{{"replication_factor":{copies}}}"#));
        http.send(
            &http.admin,
            Request::post("/v1/admin/settings").body(body).unwrap(),
        )
        .await
    };
    let (mut cluster, _) = nodes();
    *http.fake.cluster.lock().unwrap() = cluster.clone();
    assert_eq!(change(3).await.json()["replication_factor"], 3);
    assert_eq!(
        http.fake
            .cluster
            .lock()
            .unwrap()
            .settings
            .replication_factor,
        3
    );
    assert_eq!(
        change(1).await.problem(),
        "422 out_of_range replication_factor"
    );
    cluster.members.truncate(1);
    *http.fake.cluster.lock().unwrap() = cluster;
    assert_eq!(
        change(3).await.problem(),
        "422 out_of_range replication_factor"
    );
    assert_eq!(
        http.fake
            .cluster
            .lock()
            .unwrap()
            .settings
            .replication_factor,
        2
    );
}

#[tokio::test]
async fn an_operator_appoints_authorities_and_sees_since_when() {
    let http = TestHttp::new();
    let post = async |path: &str, body: String| {
        http.send(
            &http.admin,
            Request::post(path).body(Body::from(body)).unwrap(),
        )
        .await
    };
    let agent = "3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29";
    let rule = async |ruling: &str| {
        post(
            "/v1/admin/authorities",
            format!(r#"{{"ruling":"{ruling}","agent_id":"{agent}","tier":"clinical"}}"#),
        )
        .await
    };
    let granted = rule("grant").await.json();
    let expected = serde_json::json!({
        "since": "1785000000000.0", "ruling": "grant", "agent_id": agent, "tier": "clinical",
    });
    assert_eq!(granted, expected);
    assert_eq!(rule("appoint").await.problem(), "422 unknown_field tier");
    let revoke = format!(r#"{{"ruling":"revoke","agent_id":"{agent}"}}"#);
    assert_eq!(
        post("/v1/admin/authorities", revoke).await.problem(),
        "409 conflict -"
    );
    let settings = post("/v1/admin/settings", r#"{"tiers_open":false}"#.to_owned())
        .await
        .json();
    assert_eq!(
        settings,
        serde_json::json!({
            "replication_factor": 2, "tiers_open": false, "agents_open": true,
            "default_lens": "evidence", "lens_version": 5,
            "ack": "zones", "ack_copies": 2, "zone_lag_max_s": 10,
        })
    );
    let choose = async |lens: &str| {
        post(
            "/v1/admin/settings",
            format!(r#"{{"default_lens":"{lens}"}}"#),
        )
        .await
    };
    assert_eq!(choose("recency").await.json()["default_lens"], "recency");
    assert_eq!(
        choose("layered").await.problem(),
        "422 unknown_value default_lens"
    );
    let asked = Request::get("/v1/admin/authorities")
        .body(Body::empty())
        .unwrap();
    let history = http.send(&http.admin, asked).await.json()["history"].clone();
    assert_eq!(history[0], expected);
    assert_eq!(
        history[1],
        serde_json::json!({"since": "1785000000000.0", "ruling": "close_tiers"})
    );
    assert_eq!(
        http.get("/v1/admin/authorities").await.problem(),
        "404 not_found -"
    );
}

#[tokio::test]
async fn a_cluster_never_keeps_fewer_copies_than_acknowledge_a_write() {
    let http = TestHttp::new();
    *http.fake.cluster.lock().unwrap() = nodes().0;
    let set = async |body: &'static str| {
        let request = Request::post("/v1/admin/settings").body(Body::from(body));
        http.send(&http.admin, request.unwrap()).await
    };
    let refused = set(r#"{"ack_copies":3}"#).await;
    assert_eq!(refused.problem(), "422 out_of_range ack_copies");
    let raised = set(r#"{"replication_factor":3,"ack_copies":3}"#).await;
    assert_eq!(raised.json()["ack_copies"], 3);
    let refused = set(r#"{"replication_factor":2}"#).await;
    assert_eq!(refused.problem(), "422 out_of_range replication_factor");
    let lowered = set(r#"{"replication_factor":2,"ack_copies":2}"#).await;
    assert_eq!(lowered.json()["replication_factor"], 2);
}

#[tokio::test]
async fn a_node_that_cannot_tell_of_its_cluster_tells_of_itself() {
    let http = TestHttp::new();
    *http.fake.nodes.lock().unwrap() = Err(ReadError::Unavailable {
        who: "anybody".into(),
        retry_after_s: 3,
    });
    *http.fake.status.lock().unwrap() = Some(status());
    let ask = async |path: &str| {
        http.send(&http.admin, Request::get(path).body(Body::empty()).unwrap())
            .await
    };
    let status_report = ask("/v1/admin/status").await.json();
    assert_eq!(
        (&status_report["records"], &status_report["cluster"]),
        (&9.into(), &Value::Null)
    );
    let refused = ask("/v1/admin/nodes").await;
    assert_eq!(
        (refused.problem(), refused.header("retry-after")),
        ("503 unavailable -".into(), "3")
    );
}

fn status() -> NodeStatus {
    NodeStatus {
        version: "0.1.0".into(),
        node_id: "fake".into(),
        parts: Vec::new(),
        index_engine: "memory".into(),
        records: 9,
        erased: 0,
        damaged: 0,
        segments: 1,
        log_bytes: 2,
        index_bytes: 3,
        uptime_s: 4,
        ..NodeStatus::default()
    }
}

#[tokio::test]
async fn a_change_of_the_cluster_is_planned_made_or_refused_with_the_reason() {
    let http = TestHttp::new();
    let change = async |body: &str| {
        let request = Request::post("/v1/admin/changes")
            .body(Body::from(body.to_owned()))
            .unwrap();
        http.send(&http.admin, request).await
    };
    let planned = change(r#"{"change":"drain","node":"00000000000000aa","plan":true}"#)
        .await
        .json();
    assert_eq!(
        planned,
        serde_json::json!({"is_made": false, "homes_to_move": 3, "active_version": 1, "nodes": []})
    );
    assert_eq!(
        change(r#"{"change":"pause"}"#).await.json()["is_made"],
        true
    );
    let refused = change(r#"{"change":"remove","node":"00000000000000aa"}"#).await;
    assert_eq!(
        (
            refused.problem(),
            refused.json()["detail"].as_str().unwrap()
        ),
        ("409 conflict -".into(), "no other node has it")
    );
    let unknown_node = change(r#"{"change":"join","node":"00000000000000aa"}"#).await;
    assert!(
        unknown_node.json()["detail"]
            .as_str()
            .unwrap()
            .contains("node 00000000000000aa is not waiting to join")
    );
    assert_eq!(
        change(r#"{"change":"drain"}"#).await.problem(),
        "422 missing_field node"
    );
}

#[tokio::test]
async fn an_operator_sees_how_far_repair_is_and_pauses_limits_and_forces_it() {
    let http = TestHttp::new();
    http.fake.repair.lock().unwrap().peers.push(RepairPeer {
        node_id: "b".into(),
        is_up: true,
        state: RepairState::Repairing,
        same_age_seconds: Some(61.5),
        records_wanted: 1_000,
        records_moved: 250,
        records_per_second: 50,
        bytes_per_second: 48_000,
        seconds_left: Some(15.0),
    });
    let steer = async |body: &str| {
        http.send(
            &http.admin,
            Request::post("/v1/admin/repair")
                .body(Body::from(body.to_owned()))
                .unwrap(),
        )
        .await
    };
    let steered = steer(r#"{"paused":true,"bytes_per_second":4194304,"now":true}"#)
        .await
        .json();
    let seen = http
        .send(
            &http.admin,
            Request::get("/v1/admin/repair")
                .body(Body::empty())
                .unwrap(),
        )
        .await
        .json();
    assert_eq!(seen, steered);
    expect![[r#"
        {
          "bytes_per_second": 4194304,
          "is_paused": true,
          "peers": [
            {
              "bytes_per_second": 48000,
              "is_up": true,
              "node_id": "b",
              "records_moved": 250,
              "records_per_second": 50,
              "records_wanted": 1000,
              "same_age_seconds": 61.5,
              "seconds_left": 15.0,
              "state": "repairing"
            }
          ],
          "totals": {
            "bodies": 0,
            "comparisons": 1,
            "damaged_records": 0,
            "metadata_bytes": 0,
            "needless_bodies": 0
          }
        }"#]]
    .assert_eq(&format!("{seen:#}"));
    assert_eq!(
        steer(r#"{"paused":false}"#).await.json()["bytes_per_second"],
        4_194_304
    );
    assert_eq!(steer("{}").await.problem(), "422 missing_field body");
    assert_eq!(
        steer(r#"{"bytes_per_second":0}"#).await.problem(),
        "422 out_of_range bytes_per_second"
    );
    assert_eq!(
        http.get("/v1/admin/repair").await.problem(),
        "404 not_found -"
    );
}

#[tokio::test]
async fn web_pages_get_nothing_that_is_for_operators() {
    let http = TestHttp::new();
    for (header, value, status) in [
        ("origin", "http://127.0.0.1:18181", 403),
        ("sec-fetch-site", "cross-site", 403),
        ("sec-fetch-site", "same-site", 403),
        ("sec-fetch-site", "same-origin", 200),
        ("sec-fetch-site", "none", 200),
        ("user-agent", "curl/8", 200),
    ] {
        let request = Request::get("/v1/admin/repair").header(header, value);
        let request = request.body(Body::empty()).unwrap();
        let answer = http.send(&http.admin, request).await;
        assert_eq!(answer.status, status, "{header}: {value}");
    }
    let change = Request::post("/v1/admin/compact").header("sec-fetch-site", "same-origin");
    let answer = http.send(&http.admin, change.body(Body::empty()).unwrap());
    assert_eq!(answer.await.problem(), "403 page_refused -");
}

#[tokio::test]
async fn a_node_with_names_answers_to_no_other() {
    let http = TestHttp::with(ApiSettings {
        hosts: vec!["db.example.com".to_owned()],
        ..ApiSettings::default()
    });
    for (host, status) in [
        ("DB.example.com:18181", 200),
        ("localhost:18181", 200),
        ("127.0.0.1", 200),
        ("[::1]:18181", 200),
        ("db.example.com.example.net", 403),
        ("not a name", 403),
    ] {
        for router in [&http.admin, &http.client] {
            let request = Request::get("/v1/health").header("host", host);
            let answer = http.send(router, request.body(Body::empty()).unwrap());
            assert_eq!(answer.await.status, status, "{host}");
        }
    }
    let as_http2 = Request::get("http://example.net/v1/admin/repair");
    let answer = http.send(&http.admin, as_http2.body(Body::empty()).unwrap());
    assert_eq!(answer.await.problem(), "403 host_refused -");
}

#[tokio::test]
async fn the_console_is_at_the_admin_listener_and_runs_only_its_own_script() {
    let console = &[api::StaticFile {
        path: "/console",
        content: "<script src=console/page.js></script>",
    }];
    let http = TestHttp::with(ApiSettings {
        pages: api::WebPages {
            console,
            dashboard: &[],
        },
        ..ApiSettings::default()
    });
    let sent_back = Request::get("/console?code=a")
        .header("sec-fetch-site", "cross-site")
        .header("sec-fetch-dest", "document");
    let page = http.send(&http.admin, sent_back.body(Body::empty()).unwrap());
    let page = page.await;
    assert!(page.text.contains("console/page.js"), "{}", page.text);
    let policy = page.header("content-security-policy");
    assert!(policy.contains("script-src 'self';"), "{policy}");
    assert_eq!(http.get("/console").await.status, 404);
}
