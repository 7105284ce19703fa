//! A cluster of three real processes: each node accepts and serves claims, and receives those that
//! it missed.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::{alias, claim, key, without_load_notices};
use api_types::json::envelope_json;
use model::Record;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use stemedb_client::NodeClient;

/// Posts a record to `path`, and returns the receipt.
fn store(client: &NodeClient, path: &str, record: &Record) -> Value {
    client
        .post(
            path,
            &[],
            "application/json",
            &envelope_json(record.envelope()),
        )
        .unwrap()
        .taken()
        .unwrap()
}

fn query(client: &NodeClient, subject: &str, consistency: &str) -> Value {
    let parameters = [
        ("subject", subject),
        ("lens", "authority"),
        ("consistency", consistency),
    ];
    client
        .get(
            "/v1/query",
            &parameters.map(|(name, value)| (name, value.to_owned())),
        )
        .unwrap()
        .taken()
        .unwrap()
}

/// Builds a claim with the subject `test://{name}` and the value `name`.
fn named(name: &str) -> Record {
    claim(&key(1), &format!("test://{name}"), "is", name, 1)
}

#[test]
fn a_healthy_cluster_serves_clients_and_operators() {
    let cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    the_command_line_lists_the_nodes_as_the_admin_listener_has_them(&cluster);
    every_node_of_three_takes_claims_and_gives_all_of_them(&cluster);
    an_alias_comes_to_lie_on_every_disk(&cluster);
    cluster.stop();
}

fn every_node_of_three_takes_claims_and_gives_all_of_them(cluster: &ProcessCluster) {
    let records: Vec<_> = (0..12)
        .map(|number| named(&format!("claim-{number}")))
        .collect();
    for (number, record) in records.iter().enumerate() {
        let receipt = store(&cluster.clients[number % 3], "/v1/assert", record);
        assert_eq!(
            (receipt["status"].as_str(), receipt["copies"].as_u64()),
            (Some("created"), Some(2)),
            "{receipt}"
        );
        let again = store(&cluster.clients[(number + 1) % 3], "/v1/assert", record);
        assert_eq!(
            (again["status"].as_str(), again["copies"].as_u64()),
            (Some("exists"), Some(2)),
            "{again}"
        );
        assert_eq!(
            again["received_at"], receipt["received_at"],
            "one record has one stamp"
        );
    }
    until("late owners have their copies", || cluster.rested());
    for client in &cluster.clients {
        for (number, record) in records.iter().enumerate() {
            for (consistency, copies) in [("one", 1), ("all", 2)] {
                let answer = query(client, &format!("test://claim-{number}"), consistency);
                let value = &answer["result"]["answers"][0]["winner"]["object"]["value"];
                assert_eq!(value, &format!("claim-{number}"), "{answer}");
                let meta = &answer["meta"];
                assert_eq!(
                    (meta["lens"].as_str(), meta["placement_epoch"].as_u64()),
                    (Some("authority"), Some(1))
                );
                assert_eq!(meta["copies_consulted"], copies, "{meta}");
                assert!(
                    meta["freshness_ms"].is_u64() && meta["as_of"].is_string(),
                    "{meta}"
                );
            }
            let all = ["full", "brief"].map(|detail| {
                let asked = [
                    ("subject", format!("test://claim-{number}")),
                    ("predicate", "is".to_owned()),
                ];
                let terms = [("lens", "none".to_owned()), ("detail", detail.to_owned())];
                let answer = client
                    .get("/v1/query", &[asked, terms].concat())
                    .unwrap()
                    .taken()
                    .unwrap();
                answer["result"]["answers"][0]["candidates"][0].clone()
            });
            assert_eq!(
                all.map(|claim| claim["received_at"].is_string()),
                [true, false],
                "also where another node answers"
            );
            let reply = client
                .get(&format!("/v1/records/{}", record.id()), &[])
                .unwrap();
            assert_eq!(
                reply.body,
                envelope_json(record.envelope()),
                "the same bytes at every node"
            );
        }
        let listed = client.get(
            "/v1/query",
            &[("prefix", "test://".to_owned()), ("limit", "5".to_owned())],
        );
        let first = listed.unwrap().taken().unwrap();
        assert_eq!(first["result"]["answers"].as_array().unwrap().len(), 5);
        assert!(first["meta"]["cursor"].is_string());
        let never = named("never").id();
        assert_eq!(
            client
                .get(&format!("/v1/records/{never}"), &[])
                .unwrap()
                .status,
            404
        );
    }
}

#[test]
fn a_claim_is_on_two_disks_and_is_read_at_the_third_node_too() {
    let cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    let records: Vec<_> = (0..20)
        .map(|number| named(&format!("claim-{number}")))
        .collect();
    for record in &records {
        let receipt = store(&cluster.clients[0], "/v1/assert", record);
        assert_eq!(receipt["copies"], 2, "{receipt}");
    }
    // If an owner was late, the second copy is a hint, which no node lists among its own records.
    let mut held = Vec::new();
    until("late owners have their copies", || {
        held = (0..3).map(|node| cluster.own_records(node)).collect();
        let copies: usize = held.iter().map(BTreeSet::len).sum();
        let is_all = copies >= 2 * records.len();
        is_all.then_some(()).ok_or(format!("{copies} copies"))
    });
    let mut elsewhere = BTreeSet::new();
    for record in &records {
        let id = record.id().to_string();
        let without: Vec<_> = (0..3).filter(|node| !held[*node].contains(&id)).collect();
        let [without] = without[..] else {
            panic!("{id} is on {} disks", 3 - without.len())
        };
        let reply = cluster.clients[without]
            .get(&format!("/v1/records/{id}"), &[])
            .unwrap();
        assert_eq!(
            (reply.status, reply.body),
            (200, envelope_json(record.envelope()))
        );
        elsewhere.insert(without);
    }
    assert!(elsewhere.len() > 1, "homes are spread over the nodes");
    cluster.stop();
}

fn an_alias_comes_to_lie_on_every_disk(cluster: &ProcessCluster) {
    let alias = alias(&key(1), "test://one", "test://other");
    let receipt = store(&cluster.clients[0], "/v1/aliases", &alias);
    assert_eq!(receipt["copies"], 2, "{receipt}");
    let id = alias.id().to_string();
    for node in 0..3 {
        until("the alias is there", || {
            cluster
                .own_records(node)
                .contains(&id)
                .then_some(())
                .ok_or("not yet")
        });
        assert_eq!(
            cluster.clients[node]
                .get(&format!("/v1/records/{id}"), &[])
                .unwrap()
                .status,
            200
        );
    }
}

#[test]
fn hints_are_kept_for_a_node_that_is_down_and_are_gone_when_it_has_them() {
    let mut cluster = ProcessCluster::start(3);
    until(
        "the first node has compared its copies with both others",
        || {
            let compared = cluster
                .metrics(0)
                .lines()
                .filter(|line| line.starts_with("replication_lag_seconds{"))
                .count();
            if compared == 2 {
                Ok(())
            } else {
                Err(format!("only with {compared}"))
            }
        },
    );
    cluster.kill(2);
    let records: Vec<_> = (0..30)
        .map(|number| named(&format!("claim-{number}")))
        .collect();
    for (number, record) in records.iter().enumerate() {
        let receipt = store(&cluster.clients[number % 2], "/v1/assert", record);
        assert_eq!(receipt["copies"], 2, "{receipt}");
    }
    until("its death shows", || {
        let glance = cluster.glance(0)?;
        let pending = glance["hints_pending"].as_u64().unwrap();
        let shows = glance["nodes_up"] == 2
            && pending > 0
            && glance["under_replicated"]["records"].as_u64() > Some(0);
        if shows && glance["under_replicated"]["is_exact"] == false {
            Ok(())
        } else {
            Err(glance.to_string())
        }
    });
    until("its death is in the metrics", || {
        let pending = cluster.glance(0)?["hints_pending"].as_f64().unwrap();
        let hints =
            cluster.metric(0, "stemedb_hints_pending") + cluster.metric(1, "stemedb_hints_pending");
        let lags = cluster.metric(0, "replication_lag_seconds") > 0.0;
        let missing = cluster.metric(0, "stemedb_under_replicated_records") > 0.0;
        let leaders = cluster.metric(0, "stemedb_raft_is_leader")
            + cluster.metric(1, "stemedb_raft_is_leader");
        if hints > 0.0 && hints == pending && lags && missing && leaders == 1.0 {
            Ok(())
        } else {
            Err(cluster.metrics(0))
        }
    });
    cluster.run(2);
    until("nothing lacks a copy", || cluster.rested());
    until("the metrics say so too", || {
        let gauges = [
            "stemedb_hints_pending",
            "replication_lag_seconds",
            "stemedb_under_replicated_records",
        ];
        let is_rested = (0..3).all(|node| {
            gauges
                .iter()
                .all(|gauge| cluster.metric(node, gauge) == 0.0)
        });
        if is_rested && cluster.metric(0, "stemedb_repair_rounds_total") > 0.0 {
            Ok(())
        } else {
            Err(cluster.metrics(0))
        }
    });
    let held: Vec<_> = (0..3).map(|node| cluster.own_records(node)).collect();
    for record in &records {
        let id = record.id().to_string();
        assert_eq!(
            held.iter().filter(|held| held.contains(&id)).count(),
            2,
            "{id} is on both its owners' disks"
        );
    }
    assert!(!held[2].is_empty(), "the node that returned has its part");
    cluster.stop();
}

fn the_command_line_lists_the_nodes_as_the_admin_listener_has_them(cluster: &ProcessCluster) {
    let listing = cluster.admins[1]
        .get("/v1/admin/nodes", &[])
        .unwrap()
        .taken()
        .unwrap();
    let nodes = listing["nodes"].as_array().unwrap();
    assert!(
        nodes.iter().all(|node| node["state"] == "alive"),
        "{listing}"
    );
    let homes: u64 = nodes
        .iter()
        .map(|node| node["homes"].as_u64().unwrap())
        .sum();
    assert_eq!(homes, 2 * 257, "every home has two owners");
    for (arguments, wanted) in [(&["node", "list"][..], "alive"), (&["status"], "3 of 3")] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_stemedb"));
        let output = command
            .args(arguments)
            .env("STEMEDB_ADMIN_URL", cluster.admins[1].url())
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(
            output.status.success() && text.contains(wanted),
            "{text}{}",
            String::from_utf8_lossy(&output.stderr)
        );
    }
}

#[test]
fn a_third_copy_is_made_of_everything_when_an_operator_asks_for_it() {
    let cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    let records: Vec<_> = (0..20)
        .map(|number| named(&format!("claim-{number}")))
        .collect();
    records
        .iter()
        .for_each(|record| drop(store(&cluster.clients[0], "/v1/assert", record)));
    let mut command = Command::new(env!("CARGO_BIN_EXE_stemedb"));
    command
        .args(["settings", "set", "--replication-factor", "3"])
        .env("STEMEDB_ADMIN_URL", cluster.admins[1].url());
    let output = command.output().unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    until("every disk has everything", || {
        let held: Vec<_> = (0..3).map(|node| cluster.own_records(node)).collect();
        let missing = records.iter().find(|record| {
            held.iter()
                .any(|held| !held.contains(&record.id().to_string()))
        });
        missing.map_or(Ok(()), |record| Err(record.id()))
    });
    until("nothing lacks a copy", || cluster.rested());
    let receipt = store(&cluster.clients[2], "/v1/assert", &named("later"));
    assert_eq!(receipt["status"], "created", "{receipt}");
    let later = named("later").id().to_string();
    until("later writes are on every disk", || {
        if (0..3).all(|node| cluster.own_records(node).contains(&later)) {
            Ok(())
        } else {
            Err("not yet")
        }
    });
    cluster.stop();
}

#[test]
fn a_byte_that_changed_on_the_disk_of_an_owner_is_noticed_and_the_record_fetched_from_another() {
    let mut cluster = ProcessCluster::start(3);
    let records: Vec<_> = (0..20)
        .map(|number| named(&format!("claim-{number}")))
        .collect();
    records
        .iter()
        .for_each(|record| drop(store(&cluster.clients[0], "/v1/assert", record)));
    let held = cluster.own_records(0);
    let number = records
        .iter()
        .position(|record| held.contains(&record.id().to_string()))
        .unwrap();
    cluster.terminate(0);
    let needle = format!("test://claim-{number}");
    let changed = std::fs::read_dir(cluster.data_dir(0).join("wal"))
        .unwrap()
        .any(|entry| {
            let path = entry.unwrap().path();
            let mut bytes = if path.is_file() {
                std::fs::read(&path).unwrap()
            } else {
                Vec::new()
            };
            let place = bytes
                .windows(needle.len())
                .position(|window| window == needle.as_bytes());
            place.is_some_and(|place| {
                bytes[place] ^= 1;
                std::fs::write(&path, bytes).unwrap();
                true
            })
        });
    assert!(changed, "the claim is not in the log");
    cluster.run(0);
    until("it is ready again", || cluster.ready(0));
    until("the damaged record is healed", || {
        let counts = ["healed_records_total", "damaged_records"]
            .map(|name| cluster.metric(0, &format!("stemedb_{name}")));
        if counts == [1.0, 0.0] {
            Ok(())
        } else {
            Err(format!("{counts:?}: {}", cluster.said(0)))
        }
    });
    // Stop the peers, so that the node must serve the record from its own store.
    [1, 2].into_iter().for_each(|node| cluster.terminate(node));
    let reply = cluster.clients[0]
        .get(&format!("/v1/records/{}", records[number].id()), &[])
        .unwrap();
    assert_eq!(reply.body, envelope_json(records[number].envelope()));
    cluster.stop();
}

/// Runs `stemedb` against a node's admin listener. Returns whether it succeeded, and its output.
fn command(cluster: &ProcessCluster, node: usize, arguments: &[&str]) -> (bool, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_stemedb"));
    let output = command
        .args(arguments)
        .env("STEMEDB_ADMIN_URL", cluster.admins[node].url())
        .output()
        .map(without_load_notices)
        .unwrap();
    let said = [output.stdout, output.stderr].concat();
    (
        output.status.success(),
        String::from_utf8_lossy(&said).into_owned(),
    )
}

#[test]
fn missing_records_arrive_only_after_paused_repair_resumes() {
    let mut cluster = ProcessCluster::start(3);
    let backup = cluster.folder().join("backup");
    let data = cluster.data_dir(2);
    let copy = |from: &Path, to: &Path| {
        std::fs::create_dir_all(to).unwrap();
        for part in ["wal", "db"] {
            drop(std::fs::remove_dir_all(to.join(part)));
            assert!(
                Command::new("cp")
                    .arg("-a")
                    .args([from.join(part), to.join(part)])
                    .status()
                    .unwrap()
                    .success()
            );
        }
    };
    cluster.terminate(2);
    copy(&data, &backup);
    cluster.run(2);
    until("the nodes are one cluster again", || cluster.whole());
    let records: Vec<_> = (0..30)
        .map(|number| named(&format!("claim-{number}")))
        .collect();
    records
        .iter()
        .for_each(|record| drop(store(&cluster.clients[0], "/v1/assert", record)));
    until("nothing lacks a copy", || cluster.rested());
    let lost = cluster.own_records(2);
    assert!(!lost.is_empty());

    // Roll the node's disk back to the earlier copy. No node has hints for the records that it
    // loses.
    cluster.terminate(2);
    copy(&backup, &data);
    for node in [0, 1] {
        let (done, said) = command(&cluster, node, &["repair", "--pause"]);
        assert!(done && said.contains("repair is paused"), "{said}");
    }
    cluster.run(2);
    until("each two know that they differ", || {
        let reports = [0, 1, 2].map(|node| {
            cluster.admins[node]
                .get("/v1/admin/repair", &[])
                .and_then(|reply| reply.taken())
        });
        let peer_lists = reports.map(|report| report.unwrap_or_default()["peers"].take());
        let differ = peer_lists
            .iter()
            .flat_map(|peers| peers.as_array())
            .flatten()
            .filter(|peer| peer["state"] == "differing");
        if differ.count() == 4 {
            Ok(())
        } else {
            Err(format!("{peer_lists:?}"))
        }
    });
    assert!(
        cluster.own_records(2).is_disjoint(&lost),
        "records came though repair is paused"
    );
    let (done, said) = command(&cluster, 0, &["repair", "--now"]);
    assert!(!done && said.contains("--resume"), "{said}");

    for node in [0, 1] {
        let (done, said) = command(&cluster, node, &["repair", "--resume", "--limit", "4MiB"]);
        assert!(done && said.contains("limit 4.00 MiB/s"), "{said}");
    }
    let (done, said) = command(&cluster, 2, &["repair", "--now"]);
    assert!(done && said.matches("same").count() == 2, "{said}");
    assert_eq!(cluster.own_records(2), lost);
    cluster.stop();
}

/// Runs `stemedb cluster doctor`. Returns its report, and whether it passed with the minimum score
/// `min`.
fn examined(cluster: &ProcessCluster, min: u32) -> (Value, bool) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_stemedb"));
    command.args([
        "--admin-url",
        cluster.admins[0].url(),
        "doctor",
        "--json",
        "--min",
        &min.to_string(),
    ]);
    let output = command.output().unwrap();
    (
        serde_json::from_slice(&output.stdout).unwrap(),
        output.status.success(),
    )
}

#[test]
fn a_doctor_tells_a_node_that_is_down_from_a_cluster_that_is_well() {
    let mut cluster = ProcessCluster::start(3);
    let verdict = |report: &Value, check: &str| {
        let checks = report["subjects"][0]["checks"].as_array().unwrap();
        checks.iter().find(|found| found["name"] == check).unwrap()["verdict"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    until("all is well", || match examined(&cluster, 1) {
        (report, true) if report["subjects"][0]["score"] == 100 => Ok(()),
        (report, _) => Err(report.to_string()),
    });
    cluster.kill(2);
    until("a node is missed", || match examined(&cluster, 1) {
        (report, false) if verdict(&report, "nodes") == "poor" && report["score"] == 0 => Ok(()),
        (report, _) => Err(report.to_string()),
    });
    cluster.stop();
}

#[test]
fn a_node_without_room_passes_writes_on_to_those_that_have_some() {
    let mut cluster = ProcessCluster::start(3);
    cluster.terminate(1);
    cluster.set(1, "STEMEDB_DISK_FREE_BYTES_MIN", "900TiB");
    cluster.run(1);
    until("the full node is back", || cluster.whole());
    let records: Vec<_> = (0..30)
        .map(|number| named(&format!("claim-{number}")))
        .collect();
    for record in &records {
        let receipt = store(&cluster.clients[1], "/v1/assert", record);
        assert_eq!(
            (receipt["status"].as_str(), receipt["copies"].as_u64()),
            (Some("created"), Some(2)),
            "{receipt}"
        );
    }
    assert!(cluster.own_records(1).is_empty());
    for (number, _) in records.iter().enumerate() {
        let answer = query(
            &cluster.clients[1],
            &format!("test://claim-{number}"),
            "one",
        );
        let value = &answer["result"]["answers"][0]["winner"]["object"]["value"];
        assert_eq!(
            value,
            &format!("claim-{number}"),
            "a claim written there is read there: {answer}"
        );
    }
    cluster.terminate(1);
    cluster.unset(1, "STEMEDB_DISK_FREE_BYTES_MIN");
    cluster.run(1);
    until("it has its copies", || cluster.rested());
    cluster.stop();
}
