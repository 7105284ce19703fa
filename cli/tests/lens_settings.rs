//! The cluster keeps a history of its default lens and lens version. These settings apply on every
//! node, survive restarts and restores, and follow the releases that the members run.

use crate::support::cluster::{ProcessCluster, until};
use crate::support::{NodeServer, claim, client, get, key, post, program, released};
use api_types::json::envelope_json;
use model::Stamp;
use serde_json::Value;
use std::path::Path;
use std::process::Command;

const NODES: usize = 3;
const NEW: &str = "evidence 7";
/// Default lens and lens version of a cluster founded by the first release with format version 3.
const TYPED: &str = "evidence 6";
/// Default lens and lens version of a cluster founded before format version 3.
const FOUNDED: &str = "evidence 5";
const INHERITED: &str = "authority 4";
const UPGRADED: &str = "authority 5";

#[test]
fn a_new_cluster_has_evidence_until_an_operator_chooses_another_default() {
    let mut cluster = ProcessCluster::start(NODES);
    for node in 0..NODES {
        assert_eq!(lenses_at(cluster.admins[node].url()), NEW);
    }
    let before = write_rivals(cluster.clients[0].url(), "test://a");
    let answer = stable_answer(cluster.clients[0].url(), before);
    assert_eq!(answer.0, NEW);
    // Change the setting at each node without waiting, so it may not know the previous change yet.
    for (node, lens) in [(0, "recency"), (1, "evidence"), (2, "recency")] {
        let shown = cluster.done(node, &["settings", "set", "--default-lens", lens]);
        let is_shown = |line: &str| line.split_whitespace().eq(["default_lens", lens]);
        assert!(shown.lines().any(is_shown), "{shown}");
    }
    until_all_have(&cluster, 0..NODES, "recency 7");
    let refusal = cluster.refused(0, &["settings", "set", "--default-lens", "skeptic"]);
    assert!(refusal.contains("picks a winner"), "{refusal}");

    let listed = cluster.done(0, &["curator", "list", "--json"]);
    let listed: Value = serde_json::from_str(&listed).unwrap();
    assert!(listed["history"][0].is_null(), "{listed}");
    assert!(listed["tiers"][0].is_null(), "{listed}");
    let reserved = model::AgentId(*b"stemedb lens settingv\x05\0\0\0\0\0\0\0\0\0\0");
    cluster.refused(0, &["tier", "revoke", &reserved.to_string()]);

    (0..NODES).for_each(|node| cluster.kill(node));
    (0..NODES).for_each(|node| cluster.run(node));
    until("all are back", || cluster.whole());
    let after = write_rivals(cluster.clients[1].url(), "test://b");
    for url in cluster.urls() {
        assert_eq!(stable_answer(&url, before), answer);
        assert_eq!(stable_answer(&url, after).0, "recency 7");
    }
    cluster.stop();
}

#[test]
fn a_restored_node_has_the_lenses_of_its_backup() {
    let folder = tempfile::tempdir().unwrap();
    let node = start_with_backups(&program(), folder.path());
    assert_eq!(lenses_at(&node.admin_url), NEW);
    let before = write_rivals(&node.url, "test://a");
    let answer = stable_answer(&node.url, before);
    order(&node, "settings", r#"{"default_lens":"consensus"}"#);
    order(&node, "backup", "");
    assert!(node.terminate().success());
    let node = restored(folder.path());
    assert_eq!(lenses_at(&node.admin_url), "consensus 7");
    assert_eq!(stable_answer(&node.url, before), answer);
}

#[test]
#[ignore = "needs earlier releases"]
fn a_released_node_and_its_backup_keep_their_lens_and_get_at_least_version_5_at_their_start() {
    for released in released() {
        let folder = tempfile::tempdir().unwrap();
        let old = start_with_backups(&released, folder.path());
        let before = write_rivals(&old.url, "test://a");
        let (theirs, upgraded) = match founding_lenses(&old.url) {
            INHERITED => (INHERITED, UPGRADED),
            TYPED => (TYPED, NEW),
            lenses => (lenses, lenses),
        };
        order(&old, "backup", "");
        assert!(old.terminate().success());
        let check = |node: NodeServer| {
            let now = get(&client(), &format!("{}/v1/query?prefix=test://", node.url));
            assert_eq!(lenses_of(&now.1), upgraded, "at the first query");
            assert_eq!(stable_answer(&node.url, before).0, theirs);
        };
        check(NodeServer::start(&folder.path().join("node"), &[]));
        check(restored(folder.path()));
    }
}

#[test]
#[ignore = "needs earlier releases"]
fn the_version_is_that_of_the_oldest_release_among_the_members() {
    for released in released() {
        let mut cluster = ProcessCluster::prepare(NODES);
        cluster.install(0, &released);
        (0..NODES).for_each(|node| cluster.run(node));
        until("two releases are one cluster", || cluster.whole());
        let lenses = founding_lenses(cluster.clients[0].url());
        if lenses != INHERITED {
            until_all_have(&cluster, 0..NODES, lenses);
            let mixed = write_rivals(cluster.clients[1].url(), "test://a");
            answers_like(cluster.clients[0].url(), cluster.clients[1].url(), mixed);
            if lenses == TYPED {
                version_7_comes_and_goes(&mut cluster, &released, mixed);
            }
            cluster.stop();
            continue;
        }
        until_all_have(&cluster, 1..NODES, INHERITED);
        let mixed = write_rivals(cluster.clients[1].url(), "test://a");
        let answer = stable_answer(cluster.clients[1].url(), mixed);
        assert_eq!(answer.0, INHERITED);
        answers_like(cluster.clients[0].url(), cluster.clients[1].url(), mixed);
        let choose = ["settings", "set", "--default-lens", "evidence"];
        let refusal = cluster.refused(1, &choose);
        assert!(refusal.contains("until every member runs"), "{refusal}");
        let refusal = cluster.refused(1, &["learn"]);
        assert!(refusal.contains("upgrade all nodes first"), "{refusal}");

        restart(&mut cluster, 0, &program());
        until_all_have(&cluster, 0..NODES, UPGRADED);
        cluster.done(1, &choose);
        until_all_have(&cluster, 0..NODES, FOUNDED);
        // Without this wait the stable time could still precede the upgrade, when version 4 also
        // applied.
        until_in_force(cluster.clients[1].url(), FOUNDED);

        restart(&mut cluster, 2, &released);
        until_all_have(&cluster, 0..2, INHERITED);
        until_in_force(cluster.clients[1].url(), INHERITED);
        let back = write_rivals(cluster.clients[1].url(), "test://b");
        answers_like(cluster.clients[2].url(), cluster.clients[1].url(), back);
        restart(&mut cluster, 2, &program());
        until_all_have(&cluster, 0..NODES, FOUNDED);
        for url in cluster.urls() {
            assert_eq!(stable_answer(&url, mixed), answer);
        }
        let described = cluster.admins[0].get("/v1/admin/cluster", &[]).unwrap();
        assert_eq!(described.taken().unwrap()["active_version"], 1);
        cluster.stop();
    }
}

/// Upgrades node 0, which is the last one with lens version 6, and then rolls node 2 back.
fn version_7_comes_and_goes(cluster: &mut ProcessCluster, released: &Path, mixed: Stamp) {
    let answer = stable_answer(cluster.clients[1].url(), mixed);
    restart(cluster, 0, &program());
    until_all_have(cluster, 0..NODES, NEW);
    until_in_force(cluster.clients[1].url(), NEW);
    assert_eq!(stable_answer(cluster.clients[0].url(), mixed), answer);
    restart(cluster, 2, released);
    until_all_have(cluster, 0..NODES, TYPED);
}

/// The lens and version with which the node's release founds a cluster.
fn founding_lenses(url: &str) -> &'static str {
    let (_, health) = get(&client(), &format!("{url}/v1/health"));
    let health: Value = serde_json::from_str(&health).unwrap();
    if health["speaks"]["max"].as_u64() >= Some(3) {
        let (_, page) = get(&client(), &format!("{url}/v1/query?subject=a"));
        if lenses_of(&page) == NEW { NEW } else { TYPED }
    } else if has_evidence(url) {
        FOUNDED
    } else {
        INHERITED
    }
}

/// Whether the node's release supports the lens `evidence`, and thus lens version 5.
fn has_evidence(url: &str) -> bool {
    let (status, text) = get(
        &client(),
        &format!("{url}/v1/query?subject=a&lens=evidence"),
    );
    assert!(status < 500, "{text}");
    status == 200
}

/// Reads the default lens and lens version from a node's admin API.
fn lenses_at(admin_url: &str) -> String {
    let (_, described) = get(&client(), &format!("{admin_url}/v1/admin/cluster"));
    let settings = &serde_json::from_str::<Value>(&described).unwrap()["settings"];
    let lens = settings["default_lens"].as_str().unwrap();
    format!("{lens} {}", settings["lens_version"])
}

/// Extracts the lens and lens version from a query response.
fn lenses_of(page: &str) -> String {
    let meta = &serde_json::from_str::<Value>(page).unwrap()["meta"];
    format!(
        "{} {}",
        meta["lens"].as_str().unwrap(),
        meta["lens_version"]
    )
}

/// Writes claims that lenses and lens versions resolve differently. Returns the last claim's stamp.
fn write_rivals(url: &str, subject: &str) -> Stamp {
    let said = [
        (1, "Yaoundé"),
        (2, "Yaounde"),
        (3, "Yaounde"),
        (4, "Douala"),
    ];
    let stamps = said.map(|(author, value)| {
        let record = claim(&key(author), subject, "capital", value, author.into());
        let body = envelope_json(record.envelope());
        let (_, receipt) = post(&client(), &format!("{url}/v1/assert"), &body).unwrap();
        let receipt: Value = serde_json::from_str(&receipt).unwrap();
        receipt["received_at"].as_str().unwrap().parse().unwrap()
    });
    stamps.into_iter().max().unwrap()
}

/// Queries with the default lens once `as_of` is stable. Returns the lens with its version, and the
/// result.
fn stable_answer(url: &str, as_of: Stamp) -> (String, String) {
    let mut answer = None;
    until("the answer is stable", || {
        let asked = format!("{url}/v1/query?prefix=test://&as_of={as_of}");
        let (_, text) = get(&client(), &asked);
        let page: Value = serde_json::from_str(&text).unwrap();
        let stable_at = page["meta"]["stable_at"].as_str();
        if stable_at.map(|at| at.parse().unwrap()) < Some(as_of) {
            return Err(text);
        }
        assert!(page["result"]["answers"][0].is_object(), "{text}");
        answer = Some((lenses_of(&text), page["result"].to_string()));
        Ok(())
    });
    answer.unwrap()
}

/// Asserts that this build answers like the released node, unless that node uses lens version 5.
fn answers_like(released_url: &str, url: &str, as_of: Stamp) {
    let released = stable_answer(released_url, as_of);
    if [INHERITED, TYPED, NEW].contains(&released.0.as_str()) {
        assert_eq!(stable_answer(url, as_of), released);
    }
}

/// Waits until the `expected` lens and version apply at the stable time, and thus to all later
/// writes. A node shows a ruling once it is decided, but the ruling applies only after the leader's
/// last time mark.
fn until_in_force(url: &str, expected: &str) {
    let ask = |terms: &str| get(&client(), &format!("{url}/v1/query?prefix=test://{terms}")).1;
    until("the lenses count at the stable time", || {
        let page: Value = serde_json::from_str(&ask("")).unwrap();
        let stable_at = page["meta"]["stable_at"].as_str().ok_or(page.to_string())?;
        let found = lenses_of(&ask(&format!("&as_of={stable_at}")));
        (found == expected).then_some(()).ok_or(found)
    });
}

fn until_all_have(cluster: &ProcessCluster, nodes: std::ops::Range<usize>, expected: &str) {
    for node in nodes {
        until(expected, || {
            let shown = lenses_at(cluster.admins[node].url());
            (shown == expected).then_some(()).ok_or(shown)
        });
    }
}

pub(crate) fn restart(cluster: &mut ProcessCluster, node: usize, program: &Path) {
    cluster.terminate(node);
    cluster.install(node, program);
    cluster.run(node);
    until("the cluster is whole again", || cluster.whole());
}

/// Starts a standalone node in `folder/node` that backs up to `folder/backups`.
fn start_with_backups(program: &Path, folder: &Path) -> NodeServer {
    let backups = folder.join("backups");
    let variables = [("STEMEDB_BACKUP_ADDRESS", backups.to_str().unwrap())];
    NodeServer::try_start_program(program, &folder.join("node"), &[], &variables).unwrap()
}

/// Restores `folder/backups`, and starts a node of this build on the result.
fn restored(folder: &Path) -> NodeServer {
    let data_dir = folder.join("restored");
    let mut restore = Command::new(program());
    restore
        .args(["restore", "--from"])
        .arg(folder.join("backups"));
    let output = restore.arg("--data-dir").arg(&data_dir).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    NodeServer::start(&data_dir, &[])
}

fn order(node: &NodeServer, route: &str, body: &str) {
    let url = format!("{}/v1/admin/{route}", node.admin_url);
    let (status, answer) = post(&client(), &url, body.as_bytes()).unwrap();
    assert_eq!(status, 200, "{answer}");
}
