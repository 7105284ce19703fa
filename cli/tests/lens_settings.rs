//! The default lens and the version of the lenses are histories of the whole cluster: they hold at
//! every node, survive restarts and backups, and follow the releases of the members.

use crate::support::cluster::{ProcessCluster, until};
use crate::support::{NodeServer, client, get, post, program};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::Command;

const NODES: usize = 3;
const FOUNDED: &str = "evidence 5";
const INHERITED: &str = "authority 4";
const UPGRADED: &str = "authority 5";

#[test]
fn a_new_cluster_has_evidence_until_an_operator_chooses_another_default() {
    let mut cluster = ProcessCluster::start(NODES);
    for node in 0..NODES {
        assert_eq!(lenses_at(cluster.admins[node].url()), FOUNDED);
    }
    // Each node is asked at once, when it may not have heard of the choice before.
    for (node, lens) in [(0, "recency"), (1, "evidence"), (2, "recency")] {
        let shown = cluster.done(node, &["settings", "set", "--default-lens", lens]);
        let is_shown = |line: &str| line.split_whitespace().eq(["default_lens", lens]);
        assert!(shown.lines().any(is_shown), "{shown}");
    }
    until_all_have(&cluster, 0..NODES, "recency 5");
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
    until_all_have(&cluster, 0..NODES, "recency 5");
    cluster.stop();
}

#[test]
fn a_restored_node_has_the_lenses_of_its_backup() {
    let folder = tempfile::tempdir().unwrap();
    let node = start_with_backups(&program(), folder.path());
    assert_eq!(lenses_at(&node.admin_url), FOUNDED);
    order(&node, "settings", r#"{"default_lens":"consensus"}"#);
    order(&node, "backup", "");
    assert!(node.terminate().success());
    assert_eq!(lenses_at(&restored(folder.path()).admin_url), "consensus 5");
}

#[test]
fn a_released_node_and_its_backup_keep_authority_and_get_version_5_at_their_start() {
    for released in released() {
        let folder = tempfile::tempdir().unwrap();
        let old = start_with_backups(&released, folder.path());
        order(&old, "backup", "");
        assert!(old.terminate().success());
        let upgraded = NodeServer::start(&folder.path().join("node"), &[]);
        assert_eq!(lenses_at(&upgraded.admin_url), UPGRADED);
        assert_eq!(lenses_at(&restored(folder.path()).admin_url), UPGRADED);
    }
}

#[test]
fn the_version_is_that_of_the_oldest_release_among_the_members() {
    for released in released() {
        let mut cluster = ProcessCluster::prepare(NODES);
        cluster.install(0, &released);
        (0..NODES).for_each(|node| cluster.run(node));
        until("two releases are one cluster", || cluster.whole());
        until_all_have(&cluster, 1..NODES, INHERITED);
        let choose = ["settings", "set", "--default-lens", "evidence"];
        let refusal = cluster.refused(1, &choose);
        assert!(refusal.contains("until every member runs"), "{refusal}");

        restart(&mut cluster, 0, &program());
        until_all_have(&cluster, 0..NODES, UPGRADED);
        cluster.done(1, &choose);
        until_all_have(&cluster, 0..NODES, FOUNDED);

        restart(&mut cluster, 2, &released);
        until_all_have(&cluster, 0..2, INHERITED);
        restart(&mut cluster, 2, &program());
        until_all_have(&cluster, 0..NODES, FOUNDED);
        let described = cluster.admins[0].get("/v1/admin/cluster", &[]).unwrap();
        assert_eq!(described.taken().unwrap()["active_version"], 1);
        cluster.stop();
    }
}

/// The released programs that `RELEASED` names, see `released.rs`.
fn released() -> Vec<PathBuf> {
    let released = std::env::var_os("RELEASED");
    if released.is_none() {
        eprintln!("left out: RELEASED names no released program");
    }
    released.iter().flat_map(std::env::split_paths).collect()
}

/// The default lens and the version, as the admin listener of a node shows them.
fn lenses_at(admin_url: &str) -> String {
    let (_, described) = get(&client(), &format!("{admin_url}/v1/admin/cluster"));
    let settings = &serde_json::from_str::<Value>(&described).unwrap()["settings"];
    let lens = settings["default_lens"].as_str().unwrap();
    format!("{lens} {}", settings["lens_version"])
}

fn until_all_have(cluster: &ProcessCluster, nodes: std::ops::Range<usize>, expected: &str) {
    for node in nodes {
        until(expected, || {
            let shown = lenses_at(cluster.admins[node].url());
            (shown == expected).then_some(()).ok_or(shown)
        });
    }
}

fn restart(cluster: &mut ProcessCluster, node: usize, program: &Path) {
    cluster.terminate(node);
    cluster.install(node, program);
    cluster.run(node);
    until("the cluster is whole again", || cluster.whole());
}

/// A node alone in `folder/node`, with its backups in `folder/backups`.
fn start_with_backups(program: &Path, folder: &Path) -> NodeServer {
    let backups = folder.join("backups");
    let variables = [("STEMEDB_BACKUP_ADDRESS", backups.to_str().unwrap())];
    NodeServer::try_start_program(program, &folder.join("node"), &[], &variables).unwrap()
}

/// A node of this build from the backups in `folder/backups`.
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
