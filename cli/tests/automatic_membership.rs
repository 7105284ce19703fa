//! Automatic membership with real processes: the cluster follows its roster, without any membership
//! command.

use crate::changes::{each_is_on_two, find, name_of, named, prepare, store, use_during};
use crate::support::access_key;
use crate::support::cluster::{ProcessCluster, until};
use serde_json::Value;
use std::fs;
use stemedb_client::{AccessKey, NodeClient};

/// The exit code by which a node asks to be restarted.
const RESTART: Option<i32> = Some(75);

/// Configures a cluster with automatic membership, without starting it. Node `n` is named `db-n`.
fn automatic(nodes: usize) -> ProcessCluster {
    let mut cluster = prepare(nodes);
    let roster = cluster.folder().join("roster");
    for node in 0..nodes {
        cluster.unset(node, "STEMEDB_BOOTSTRAP_EXPECT");
        cluster.set(node, "STEMEDB_CLUSTER_MEMBERSHIP", "automatic");
        cluster.set(node, "STEMEDB_CLUSTER_SHRINK_DELAY_MS", "0");
        cluster.set(node, "STEMEDB_NODE_NAME", format!("db-{node}"));
        cluster.set(
            node,
            "STEMEDB_CLUSTER_ROSTER_FILE",
            roster.to_str().unwrap(),
        );
    }
    cluster
}

/// Writes a roster that lists the first `nodes` nodes.
fn list(cluster: &ProcessCluster, nodes: usize) {
    let names: Vec<_> = (0..nodes).map(|node| format!("db-{node}")).collect();
    fs::write(cluster.folder().join("roster"), names.join("\n")).unwrap();
}

fn ask(admin: &NodeClient, path: &str) -> Result<Value, String> {
    let reply = admin.get(path, &[]).and_then(|reply| reply.taken());
    reply.map_err(|failure| failure.to_string())
}

/// Waits until the members are exactly the first `nodes` nodes, correctly named and ready.
fn until_members(cluster: &ProcessCluster, nodes: usize) {
    until("the members are those of the roster", || {
        cluster.whole_of(nodes)?;
        let listed = ask(&cluster.admins[0], "/v1/admin/nodes")?;
        let members = listed["nodes"].as_array().unwrap();
        let is_listed = |node| members.iter().any(|it| it["name"] == format!("db-{node}"));
        let are_all = members.len() == nodes && (0..nodes).all(is_listed);
        are_all.then_some(()).ok_or(listed.to_string())
    });
}

#[test]
#[ignore = "a soak"]
fn a_cluster_follows_its_roster_and_replaces_a_lost_disk_and_no_request_fails() {
    let mut cluster = automatic(4);
    list(&cluster, 3);
    (0..3).for_each(|node| cluster.run(node));
    until_members(&cluster, 3);
    let mut records: Vec<_> = (0..50).map(|it| named(&format!("before {it}"))).collect();
    (records.iter()).for_each(|record| drop(store(&cluster.clients[0], record).unwrap()));

    let clients = cluster.clients[..2].to_vec();
    let written = use_during(&clients, &records, || {
        list(&cluster, 4);
        cluster.run(3);
        until_members(&cluster, 4);
        let drained = name_of(&cluster.clients[3]);
        until("the new node has records", || {
            let has_some = !cluster.own_records(3).is_empty();
            has_some.then_some(()).ok_or("it has none")
        });

        // Scale down as Kubernetes does: change the roster, and stop the node immediately.
        list(&cluster, 3);
        cluster.ask_to_stop(3);
        assert_eq!(cluster.exit_code(3), Some(0));
        until_members(&cluster, 3);

        list(&cluster, 4);
        cluster.run(3);
        assert_eq!(cluster.exit_code(3), RESTART, "its id was removed");
        cluster.run(3);
        until_members(&cluster, 4);
        assert_ne!(name_of(&cluster.clients[3]), drained);
        assert!(cluster.data_dir(3).join("set-aside/wal").exists());

        cluster.kill(2);
        fs::remove_dir_all(cluster.data_dir(2)).unwrap();
        cluster.run(2);
        until_members(&cluster, 4);
    });
    records.extend(written);
    until("each record is on two nodes", || {
        each_is_on_two(&cluster, &[0, 1, 2, 3], &records)
    });
    let status = ask(&cluster.admins[0], "/v1/admin/status").unwrap();
    assert!(status.to_string().contains("data_set_aside"), "{status}");
    cluster.done(0, &["erase", &records[0].id().to_string(), "--yes"]);
    assert!(!cluster.data_dir(3).join("set-aside").exists());
    cluster.stop();
}

#[test]
fn files_that_were_set_aside_stay_until_a_day_has_passed_or_their_room_is_needed() {
    let mut cluster = ProcessCluster::start(1);
    let folder = cluster.data_dir(0).join("set-aside");
    let start_with_files = |cluster: &mut ProcessCluster, since_ms: u64| {
        cluster.terminate(0);
        fs::create_dir_all(folder.join("wal")).unwrap();
        let since = since_ms.to_le_bytes();
        let sealed = [blake3::hash(&since).as_bytes().as_slice(), &since].concat();
        fs::write(folder.join("since"), sealed).unwrap();
        cluster.run(0);
    };
    let are_gone = || (!folder.exists()).then_some(()).ok_or("they are there");

    start_with_files(&mut cluster, u64::MAX);
    until("it is ready", || cluster.whole());
    let status = ask(&cluster.admins[0], "/v1/admin/status").unwrap();
    assert!(status.to_string().contains("data_set_aside"), "{status}");
    assert!(folder.join("wal").exists());

    start_with_files(&mut cluster, 1);
    until("old files are deleted", are_gone);

    until("it is ready", || cluster.whole());
    cluster.set(0, "STEMEDB_DISK_FREE_BYTES_MIN", "900TiB");
    start_with_files(&mut cluster, u64::MAX);
    until("files on a full disk are deleted", are_gone);
}

#[test]
#[ignore = "a slow variant"]
fn a_node_that_the_roster_names_again_during_its_drain_is_started_again_and_kept() {
    let mut cluster = automatic(3);
    list(&cluster, 3);
    (0..3).for_each(|node| cluster.run(node));
    until_members(&cluster, 3);
    let id = name_of(&cluster.clients[2]);
    cluster.done(0, &["node", "pause"]);
    list(&cluster, 2);
    let mut status = String::new();
    until("the others say that it leaves", || {
        status = ask(&cluster.admins[0], "/v1/admin/status")?.to_string();
        let has_left = cluster.clients[2].get("/v1/health", &[]).is_err();
        let is_told = has_left && status.contains("stops once drained");
        is_told.then_some(()).ok_or(status.clone())
    });
    assert!(!status.contains("task_ended"), "{status}");
    list(&cluster, 3);
    assert_eq!(cluster.exit_code(2), RESTART);
    cluster.run(2);
    until_members(&cluster, 3);
    assert_eq!(name_of(&cluster.clients[2]), id);
    cluster.stop();
}

#[test]
fn two_zones_spare_any_one_node_and_the_next_one_waits_for_it() {
    let mut cluster = automatic(3);
    list(&cluster, 3);
    for (node, zone) in ["a", "a", "b"].into_iter().enumerate() {
        cluster.set(node, "STEMEDB_ZONE", zone);
        cluster.set(node, "STEMEDB_SHUTDOWN_WAIT_MS", "600s");
        cluster.run(node);
    }
    until_members(&cluster, 3);
    cluster.done(2, &["node", "ok-to-stop", "--wait"]);
    cluster.terminate(2);
    let asked = cluster.command(1, &["node", "ok-to-stop", "--allow-downtime"]);
    assert_eq!(asked.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&asked.stderr).contains("does not answer"));

    cluster.ask_to_stop(1);
    until("it says that it waits", || {
        let said = ask(&cluster.clients[1], "/v1/ready")?.to_string();
        said.contains("stop_waits").then_some(()).ok_or(said)
    });
    store(&cluster.clients[0], &named("in one zone")).unwrap();
    cluster.run(2);
    assert_eq!(cluster.exit_code(1), Some(0));
    list(&cluster, 0); // with an empty roster, nodes stop without waiting
    cluster.stop();
}

/// Generates an access key in `file`, points `variable` at it on every node, and returns the key.
fn give_key(cluster: &mut ProcessCluster, variable: &'static str, file: &str) -> Option<AccessKey> {
    let file = cluster.folder().join(file);
    let path = file.to_str().unwrap();
    cluster.done(0, &["cluster", "keygen", "--access", "--out", path]);
    (0..cluster.clients.len()).for_each(|node| cluster.set(node, variable, path));
    Some(access_key(&file))
}

fn use_key(cluster: &mut ProcessCluster, key: &Option<AccessKey>) {
    for client in cluster.clients.iter_mut().chain(&mut cluster.admins) {
        *client = client.clone().with_key(key.clone());
    }
}

#[test]
fn a_cluster_with_key_files_is_never_open_and_new_nodes_restore_it_with_its_revocations() {
    let mut cluster = automatic(3);
    let backups = cluster.folder().join("backups");
    let backups = backups.to_str().unwrap();
    let root = give_key(&mut cluster, "STEMEDB_ACCESS_ROOT_KEY_FILE", "root.key");
    let metrics = give_key(
        &mut cluster,
        "STEMEDB_ACCESS_METRICS_KEY_FILE",
        "metrics.key",
    );
    let stranger = cluster.admins[0].clone();
    let prometheus = cluster.admins[0].clone().with_key(metrics.clone());
    let status = |client: &NodeClient, path| client.get(path, &[]).map_or(0, |it| it.status);
    use_key(&mut cluster, &root);
    list(&cluster, 2);
    (0..2).for_each(|node| cluster.set(node, "STEMEDB_BACKUP_ADDRESS", backups));
    cluster.run(0);
    name_of(&cluster.clients[0]);
    assert_eq!(
        status(&stranger, "/v1/admin/status"),
        401,
        "before the founding"
    );
    cluster.run(1);
    until_members(&cluster, 2);
    assert_eq!(status(&stranger, "/v1/admin/status"), 401);
    assert_eq!(status(&prometheus, "/metrics"), 200);
    assert_eq!(status(&prometheus, "/v1/admin/nodes"), 403);
    let described = ask(&cluster.admins[0], "/v1/admin/cluster").unwrap();
    assert_eq!(described["settings"]["tiers_open"], false);

    let record = named("kept");
    store(&cluster.clients[0], &record).unwrap();
    let token = fs::read_to_string(cluster.folder().join("metrics.key")).unwrap();
    let id = token.split('_').nth(1).unwrap();
    let file = cluster.folder().join("root.key");
    let as_root = |cluster: &ProcessCluster, node, arguments: &[&str]| {
        let arguments = [arguments, &["--access-key", file.to_str().unwrap()]].concat();
        cluster
            .command(node, &arguments)
            .status
            .success()
            .then_some(())
            .ok_or("it failed")
    };
    until("the key is revoked", || {
        as_root(&cluster, 0, &["key", "remove", id])
    });
    (0..2).for_each(|node| as_root(&cluster, node, &["backup"]).unwrap());

    let new_root = give_key(&mut cluster, "STEMEDB_ACCESS_ROOT_KEY_FILE", "new.key");
    use_key(&mut cluster, &new_root);
    (0..2).for_each(|node| cluster.kill(node));
    for node in 0..2 {
        fs::remove_dir_all(cluster.data_dir(node)).unwrap();
        cluster.set(node, "STEMEDB_RESTORE_FROM", backups);
        cluster.run(node);
    }
    assert_eq!(cluster.exit_code(0), RESTART);
    cluster.run(0);
    until_members(&cluster, 2);
    until("both nodes have the record", || {
        each_is_on_two(&cluster, &[0, 1], std::slice::from_ref(&record))
    });
    find(&cluster.clients[1], &record).unwrap();
    assert_eq!(
        status(&prometheus, "/metrics"),
        401,
        "its file is still there"
    );

    // A new node also has the revoked key's file, but must reject that key both before and while it
    // joins.
    let at_newcomer = cluster.admins[2].clone().with_key(metrics);
    cluster.run(2);
    name_of(&cluster.clients[2]);
    assert_eq!(status(&at_newcomer, "/metrics"), 503);
    list(&cluster, 3);
    until("the new node knows of the revocation", || {
        let said = status(&at_newcomer, "/metrics");
        assert_ne!(said, 200);
        (said == 401).then_some(()).ok_or(said)
    });
    assert_eq!(status(&cluster.admins[2], "/metrics"), 200);
    cluster.stop();
}

#[test]
fn an_incomplete_restore_by_a_setting_is_reported_until_its_file_is_deleted() {
    let mut cluster = automatic(3);
    let backups = cluster.folder().join("backups");
    let backups = backups.to_str().unwrap();
    cluster.set(0, "STEMEDB_BACKUP_ADDRESS", backups);
    list(&cluster, 3);
    (0..3).for_each(|node| cluster.run(node));
    until_members(&cluster, 3);
    cluster.done(0, &["backup"]);
    (0..3).for_each(|node| cluster.kill(node));

    list(&cluster, 1);
    fs::remove_dir_all(cluster.data_dir(0)).unwrap();
    cluster.set(0, "STEMEDB_RESTORE_FROM", backups);
    cluster.run(0);
    assert_eq!(cluster.exit_code(0), RESTART);
    cluster.run(0);
    let until_reported = |is_expected: bool| {
        until("status has changed", || {
            let status = ask(&cluster.admins[0], "/v1/admin/status")?.to_string();
            let is_reported = status.contains("restored from incomplete backups");
            (is_reported == is_expected).then_some(()).ok_or(status)
        });
    };
    until_reported(true);
    fs::remove_file(cluster.data_dir(0).join("restore-gaps")).unwrap();
    until_reported(false);
}
