//! Erasure in a cluster removes a record's bytes from every disk, including that of a node that was
//! down.

use crate::support::cluster::{ProcessCluster, until};
use crate::support::{NodeServer, claim, client, copy_folder, get, key};
use api_types::json::envelope_json;
use model::Record;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;

/// A marker that occurs only in the erased record.
const SECRET: &str = "a-value-that-has-to-go";

fn erase(admin: &NodeClient, id: &str) -> Value {
    let body = json!({"id": id}).to_string();
    let mut answer = Value::Null;
    until("the control plane takes the order", || {
        let reply = admin.post("/v1/admin/erase", &[], "application/json", body.as_bytes());
        reply.unwrap().taken().map(|taken| answer = taken)
    });
    answer
}

/// Lists the files below `folder` that contain `SECRET`.
fn files_with_it(folder: &Path) -> Vec<String> {
    files_with(folder, SECRET)
}

/// Lists the files below `folder` that contain `text`.
pub(crate) fn files_with(folder: &Path, text: &str) -> Vec<String> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files_with(&path, text));
        } else if let Ok(bytes) = fs::read(&path)
            && bytes
                .windows(text.len())
                .any(|window| window == text.as_bytes())
        {
            found.push(path.display().to_string());
        }
    }
    found
}

#[test]
fn a_record_is_erased_on_every_node_also_on_one_that_was_down() {
    let mut cluster = ProcessCluster::start(3);
    let record = claim(&key(1), "test://erased", "is", SECRET, 1);
    let other = claim(&key(1), "test://erased", "was", "kept", 1);
    for record in [&record, &other] {
        let body = envelope_json(record.envelope());
        let stored = cluster.clients[0].post(
            "/v1/assert",
            &[("ack", "all".to_owned())],
            "application/json",
            &body,
        );
        stored.unwrap().taken().unwrap();
    }
    let id = record.id().to_string();
    let holders = |cluster: &ProcessCluster| {
        let has = |node: &usize| !files_with_it(&cluster.data_dir(*node).join("wal")).is_empty();
        (0..3).filter(has).collect::<Vec<_>>()
    };
    let before = holders(&cluster);
    // The third node has a hint if an owner was slow.
    assert!(before.len() >= 2, "two copies: {before:?}");
    let away = before[0];
    let asked = (away + 1) % 3;
    cluster.terminate(away);
    until("only the node that is down still has it", || {
        let said = erase(&cluster.admins[asked], &id);
        assert_eq!(said["status"], "under_way", "{said}");
        match said["still_at"].as_array().unwrap().len() {
            1 => Ok(()),
            _ => Err(said.to_string()),
        }
    });
    let gone = |node: usize| {
        let path = format!("/v1/records/{id}");
        cluster.clients[node].get(&path, &[]).unwrap().status
    };
    let others: Vec<_> = (0..3).filter(|node| *node != away).collect();
    assert!(others.iter().all(|node| gone(*node) == 410));
    cluster.run(away);
    until("the node that was down answers", || {
        let reply = cluster.clients[away].get(&format!("/v1/records/{id}"), &[]);
        let status = reply.map_err(|error| error.to_string())?.status;
        assert_ne!(status, 200, "its first answer has the erased record");
        (status == 410).then_some(()).ok_or(status.to_string())
    });
    until("the node that was down has erased it, too", || {
        let said = erase(&cluster.admins[asked], &id);
        match said["status"].as_str() {
            Some("erased" | "already_erased") => Ok(()),
            _ => Err(said.to_string()),
        }
    });
    until("its bytes have left every disk", || {
        for admin in &cluster.admins {
            admin
                .post("/v1/admin/compact", &[], "application/json", b"")
                .unwrap()
                .taken()
                .unwrap();
        }
        let left: Vec<_> = (0..3)
            .flat_map(|node| files_with_it(&cluster.data_dir(node)))
            .collect();
        if left.is_empty() {
            Ok(())
        } else {
            Err(format!("{left:?}"))
        }
    });
    for client in &cluster.clients {
        let again = client.post(
            "/v1/assert",
            &[],
            "application/json",
            &envelope_json(record.envelope()),
        );
        assert_eq!(again.unwrap().status, 410, "it never comes back");
        let kept = client.get(&format!("/v1/records/{}", other.id()), &[]);
        assert_eq!(kept.unwrap().status, 200);
    }
    until("the owners agree", || cluster.whole());
    cluster.stop();
}

/// Writes a record to all its owners.
fn write(cluster: &ProcessCluster, record: &Record) {
    let body = envelope_json(record.envelope());
    let all = ("ack", "all".to_owned());
    let stored = cluster.clients[0].post("/v1/assert", &[all], "application/json", &body);
    stored.unwrap().taken().unwrap();
}

/// Lists the snapshots in a backup folder, as pairs of node and file name.
fn snapshots(backups: &Path) -> BTreeSet<(String, String)> {
    let names = |folder: &Path| -> Vec<String> {
        let entries = fs::read_dir(folder).unwrap();
        entries
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect()
    };
    let of_node = |node: String| {
        let taken = names(&backups.join(&node).join("snapshots"));
        taken.into_iter().map(move |name| (node.clone(), name))
    };
    names(backups).into_iter().flat_map(of_node).collect()
}

/// Restores a node from `backups`, and returns its HTTP status for each record.
fn restored(cluster: &ProcessCluster, backups: &Path, records: [&Record; 3]) -> [u16; 3] {
    let folder = tempfile::tempdir_in(cluster.folder()).unwrap();
    let from = backups.to_str().unwrap();
    let to = folder.path().to_str().unwrap();
    cluster.done(0, &["restore", "--from", from, "--data-dir", to]);
    assert_eq!(files_with_it(folder.path()), [""; 0]);
    let server = NodeServer::start(folder.path(), &[]);
    let status = |record: &Record| {
        let url = format!("{}/v1/records/{}", server.url, record.id());
        get(&client(), &url).0
    };
    let statuses = records.map(status);
    server.terminate();
    statuses
}

/// Three nodes that keep backups in one folder, and make one only when the test asks for it.
pub(crate) fn with_backups() -> (ProcessCluster, PathBuf) {
    let mut cluster = ProcessCluster::prepare(3);
    let backups = cluster.folder().join("backups");
    for node in 0..3 {
        cluster.set(node, "STEMEDB_BACKUP_ADDRESS", backups.to_str().unwrap());
        cluster.set(node, "STEMEDB_BACKUP_EVERY_MS", "86400000");
        cluster.run(node);
    }
    until("three are one cluster", || cluster.whole());
    (cluster, backups)
}

pub(crate) fn back_up(cluster: &ProcessCluster) {
    (0..3).for_each(|node| drop(cluster.done(node, &["backup"])));
}

/// Returns the index of a node that holds the record, the index of another node, and the holder's
/// id.
fn holder(cluster: &ProcessCluster) -> (usize, usize, String) {
    let has = |node: &usize| !files_with_it(&cluster.data_dir(*node).join("wal")).is_empty();
    let holder = (0..3).find(has).unwrap();
    let health = cluster.clients[holder].get("/v1/health", &[]).unwrap();
    let name = health.taken().unwrap()["node_id"]
        .as_str()
        .unwrap()
        .to_owned();
    (holder, (holder + 1) % 3, name)
}

/// Erases the record from backups until it remains only in those of the absent node `away`.
fn rewrite_all_but(cluster: &ProcessCluster, asked: usize, id: &str, away: &str, backups: &Path) {
    let left = format!("the erased data may still be in the backups of {away}\n");
    until("the backups of the others are rewritten", || {
        let said = cluster.done(asked, &["erase", id, "--yes", "--backups", "--no-wait"]);
        if said.ends_with(&left) {
            Ok(())
        } else {
            Err(said)
        }
    });
    let left = files_with_it(backups);
    assert!(
        !left.is_empty() && left.iter().all(|file| file.contains(away)),
        "{left:?}"
    );
}

#[test]
#[ignore = "a soak"]
fn backups_are_rewritten_without_an_erased_record_also_those_of_a_node_that_was_down() {
    let (mut cluster, backups) = with_backups();
    let record = claim(&key(1), "test://erased", "is", SECRET, 1);
    let [before, after] =
        ["before", "after"].map(|value| claim(&key(1), "test://other", "is", value, 1));
    write(&cluster, &before);
    write(&cluster, &record);
    back_up(&cluster);
    let oldest = snapshots(&backups);
    write(&cluster, &after);
    back_up(&cluster);
    let taken = snapshots(&backups);
    let (away, asked, away_name) = holder(&cluster);
    cluster.terminate(away);

    // After the erasure request, only a node that never held the record makes a backup.
    let id = record.id().to_string();
    let lacks = |node: &usize| files_with_it(&cluster.data_dir(*node).join("wal")).is_empty();
    let witness = (0..3).find(lacks).unwrap_or(asked);
    erase(&cluster.admins[witness], &id);
    cluster.done(witness, &["backup"]);
    let statuses = restored(&cluster, &backups, [&before, &record, &after]);
    assert_eq!(statuses, [200, 410, 200]);

    rewrite_all_but(&cluster, asked, &id, &away_name, &backups);

    cluster.run(away);
    let said = cluster.done(asked, &["erase", &id, "--yes", "--backups"]);
    assert!(
        said.ends_with(
            "if a node makes backups, they no longer hold the erased records\nnot rewritten: \
             backups of a cluster that this one was restored from, backups in a location that \
             their node no longer uses, and lost records that only backups still have\n"
        ),
        "{said}"
    );
    assert_eq!(files_with_it(&backups), [""; 0]);
    assert!(
        snapshots(&backups).is_superset(&taken),
        "every backup is there"
    );
    cluster.done(0, &["verify", "--backup", backups.to_str().unwrap()]);
    let records = [&before, &record, &after];
    assert_eq!(restored(&cluster, &backups, records), [200, 410, 200]);
    // The oldest backups are still intact, and also report the record as erased.
    let old = cluster.folder().join("old");
    copy_folder(&backups, &old);
    for (node, name) in snapshots(&old).difference(&oldest) {
        fs::remove_file(old.join(node).join("snapshots").join(name)).unwrap();
    }
    assert_eq!(restored(&cluster, &old, records), [200, 410, 404]);

    // Without `--backups`, the backups are unchanged and the report says when they expire.
    let report = erase(&cluster.admins[asked], &after.id().to_string());
    let until_ms = report["in_backups_until_ms"].as_u64().unwrap();
    let taken_ms = snapshots(&backups).into_iter().map(|(_, name)| name);
    let taken_ms = taken_ms.map(|name| name.trim_end_matches(".json").parse::<u64>().unwrap());
    const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
    let expires_ms = taken_ms.max().unwrap() + 7 * DAY_MS;
    assert!(
        (expires_ms..expires_ms + DAY_MS / 12).contains(&until_ms),
        "{report}"
    );
    cluster.stop();
}

#[test]
#[ignore = "a slow variant"]
fn backups_of_a_removed_node_are_rewritten_by_another_one_once_nothing_comes_any_more() {
    let (mut cluster, backups) = with_backups();
    let record = claim(&key(1), "test://erased", "is", SECRET, 1);
    write(&cluster, &record);
    back_up(&cluster);
    let (gone, asked, name) = holder(&cluster);
    cluster.kill(gone);
    until("it is removed", || {
        let output = cluster.command(asked, &["node", "remove", &name]);
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        if output.status.success() {
            Ok(())
        } else {
            Err(said)
        }
    });
    let id = record.id().to_string();
    rewrite_all_but(&cluster, asked, &id, &name, &backups);

    // Backdate the removed node's backups by an hour.
    let folder = backups.join(&name).join("snapshots");
    for entry in fs::read_dir(&folder).unwrap() {
        let path = entry.unwrap().path();
        let taken_ms: u64 = path.file_stem().unwrap().to_str().unwrap().parse().unwrap();
        let earlier = format!("{:015}.json", taken_ms - 60 * 60 * 1_000);
        fs::rename(&path, folder.join(earlier)).unwrap();
    }
    cluster.done(asked, &["erase", &id, "--yes", "--backups"]);
    assert_eq!(files_with_it(&backups), [""; 0]);
    cluster.done(asked, &["verify", "--backup", backups.to_str().unwrap()]);
    assert_eq!(restored(&cluster, &backups, [&record; 3]), [410; 3]);
    cluster.stop();
}
