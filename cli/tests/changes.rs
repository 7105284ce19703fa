//! Membership changes while clients read and write without retries: one node grows to three and
//! then five, and a dead node is replaced.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, pause_between_writes, until};
use crate::support::{claim, key};
use api_types::json::envelope_json;
use model::{AgentId, Record, RecordBody};
use serde_json::Value;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use stemedb_client::NodeClient;

/// The settings that a cluster member has and a standalone node lacks.
const AMONG_OTHERS: [&str; 3] = [
    "STEMEDB_SEEDS",
    "STEMEDB_BOOTSTRAP_EXPECT",
    "STEMEDB_CLUSTER_KEY_FILE",
];

/// Configures a cluster with long deadlines, without starting it.
pub(crate) fn prepare(nodes: usize) -> ProcessCluster {
    let mut cluster = ProcessCluster::prepare(nodes);
    for node in 0..nodes {
        LONG_DEADLINES
            .iter()
            .for_each(|(name, time)| cluster.set(node, name, *time));
    }
    cluster
}

pub(crate) fn named(name: &str) -> Record {
    claim(&key(1), &format!("test://{name}"), "is", name, 1)
}

/// Writes a record without retrying, and returns the receipt.
pub(crate) fn store(client: &NodeClient, record: &Record) -> Result<Value, String> {
    let reply = client.post(
        "/v1/assert",
        &[],
        "application/json",
        &envelope_json(record.envelope()),
    );
    reply
        .and_then(|reply| reply.taken())
        .map_err(|failure| failure.to_string())
}

pub(crate) fn name_of(client: &NodeClient) -> String {
    let mut name = String::new();
    until("the node says who it is", || {
        let health = client
            .get("/v1/health", &[])
            .map_err(|failure| failure.to_string())?;
        let health: Value =
            serde_json::from_slice(&health.body).map_err(|error| error.to_string())?;
        name = health["node_id"].as_str().ok_or("no name")?.to_owned();
        Ok::<_, String>(())
    });
    name
}

/// Checks, without retrying, that a query returns a record that was written earlier.
pub(crate) fn find(client: &NodeClient, record: &Record) -> Result<(), String> {
    let RecordBody::Assertion(claim) = record.body() else {
        unreachable!("all are claims")
    };
    let subject = claim.subject.as_str().to_owned();
    let reply = client.get(
        "/v1/query",
        &[("subject", subject), ("lens", "none".to_owned())],
    );
    let answer: Value = reply
        .and_then(|reply| reply.taken())
        .map_err(|failure| failure.to_string())?;
    if answer["result"]
        .to_string()
        .contains(&record.id().to_string())
    {
        Ok(())
    } else {
        Err(answer.to_string())
    }
}

/// Runs `work` while a client writes to each node in turn and reads back records of `known`,
/// without retries. Returns the acknowledged writes.
pub(crate) fn use_during(
    clients: &[NodeClient],
    known: &[Record],
    work: impl FnOnce(),
) -> Vec<Record> {
    let is_done = AtomicBool::new(false);
    let written = Mutex::new(Vec::new());
    thread::scope(|scope| {
        let writer = scope.spawn(|| {
            for ((number, client), old) in
                (0..).zip(clients.iter().cycle()).zip(known.iter().cycle())
            {
                pause_between_writes();
                if is_done.load(Ordering::SeqCst) {
                    return;
                }
                let record = named(&format!(
                    "after {} others, while it changes {number}",
                    known.len()
                )); // a unique claim for each write
                store(client, &record).unwrap_or_else(|why| panic!("write {number} failed: {why}"));
                written.lock().unwrap().push(record);
                find(client, old).unwrap_or_else(|why| panic!("read {number} failed: {why}"));
            }
        });
        let worked = catch_unwind(AssertUnwindSafe(work));
        is_done.store(true, Ordering::SeqCst);
        writer.join().unwrap();
        worked.unwrap_or_else(|panic| resume_unwind(panic));
    });
    written.into_inner().unwrap()
}

/// Checks that every record is stored on exactly two of `nodes`.
pub(crate) fn each_is_on_two(
    cluster: &ProcessCluster,
    nodes: &[usize],
    records: &[Record],
) -> Result<(), String> {
    let held: Vec<_> = nodes
        .iter()
        .map(|node| cluster.own_records(*node))
        .collect();
    let copies = |record: &Record| {
        held.iter()
            .filter(|held| held.contains(&record.id().to_string()))
            .count()
    };
    records
        .iter()
        .find(|record| copies(record) != 2)
        .map_or(Ok(()), |record| {
            Err(format!("{} is on {} nodes", record.id(), copies(record)))
        })
}

/// Starts a node that waits to join, and returns its name. The members may not have discovered it
/// yet.
pub(crate) fn run_to_join(cluster: &mut ProcessCluster, node: usize) -> String {
    cluster.unset(node, "STEMEDB_BOOTSTRAP_EXPECT");
    cluster.run(node);
    name_of(&cluster.clients[node])
}

/// Runs a membership command and returns its stdout. Retries while the control plane has no leader,
/// which can last seconds on a busy machine but does not affect clients.
fn change(cluster: &ProcessCluster, node: usize, arguments: &[&str]) -> String {
    let mut printed = String::new();
    until("the change is decided", || {
        let output = cluster.command(node, arguments);
        if output.status.success() {
            printed = String::from_utf8(output.stdout).unwrap();
            return Ok(());
        }
        let said = String::from_utf8(output.stderr).unwrap();
        let passing = ["no quorum in time", "the leader is changing"];
        let is_passing = passing.iter().any(|why| said.contains(why));
        assert!(is_passing, "{arguments:?}: {said}");
        Err(said)
    });
    printed
}

/// Joins a new node to the cluster, and waits until its partitions have moved.
pub(crate) fn let_join(cluster: &mut ProcessCluster, node: usize) {
    let name = run_to_join(cluster, node);
    let plan = cluster.done(0, &["node", "join", &name, "--plan"]);
    assert!(
        plan.contains("partitions would move") && plan.contains(&name),
        "{plan}"
    );
    assert!(change(cluster, 0, &["node", "join", &name]).contains("done"));
    assert!(
        change(cluster, 0, &["node", "join", &name]).contains("0 partitions to move"),
        "asked again"
    );
    until("it is ready", || cluster.ready(node));
}

#[test]
fn a_node_that_ran_without_a_key_goes_on_with_one_and_keeps_all_that_it_had() {
    let mut cluster = ProcessCluster::prepare(2); // only one runs; two give it a cluster key
    let key_file = cluster.setting(0, "STEMEDB_CLUSTER_KEY_FILE").to_owned();
    AMONG_OTHERS.iter().for_each(|name| cluster.unset(0, name));
    cluster.run(0);
    until("it is ready", || cluster.ready(0));
    let record = named("before");
    assert_eq!(store(&cluster.clients[0], &record).unwrap()["copies"], 1);
    assert!(
        cluster
            .refused(0, &["node", "join", "0123456789abcdef"])
            .contains("give it a cluster key")
    );
    let curator = AgentId(key(7).verifying_key().to_bytes()).to_string();
    assert!(
        cluster
            .done(0, &["curator", "add", &curator])
            .contains("is a curator since")
    );

    cluster.kill(0);
    cluster.set(0, "STEMEDB_CLUSTER_KEY_FILE", key_file);
    cluster.run(0);
    until("it is ready again", || cluster.ready(0));
    find(&cluster.clients[0], &record).unwrap();
    assert!(cluster.done(0, &["curator", "list"]).contains(&curator));
    assert!(
        cluster
            .refused(0, &["node", "join", "0123456789abcdef"])
            .contains("0123456789abcdef"),
        "no such node is there"
    );
    cluster.stop();
}

#[test]
#[ignore = "a slow variant"]
fn one_node_with_data_grows_to_three_then_to_five_and_no_request_fails() {
    let mut cluster = prepare(5);
    cluster.init(0);
    cluster.run(0);
    until("it is ready", || cluster.ready(0));
    let mut records: Vec<_> = (0..50)
        .map(|number| named(&format!("before {number}")))
        .collect();
    records
        .iter()
        .for_each(|record| assert_eq!(store(&cluster.clients[0], record).unwrap()["copies"], 1));
    let curator = AgentId(key(7).verifying_key().to_bytes()).to_string();
    assert!(
        cluster
            .done(0, &["curator", "add", &curator])
            .contains("is a curator since")
    );
    for (clients, fresh) in [(1, [1, 2]), (3, [3, 4])] {
        let clients = cluster.clients[..clients].to_vec();
        let written = use_during(&clients, &records, || {
            fresh
                .into_iter()
                .for_each(|node| let_join(&mut cluster, node))
        });
        assert!(written.len() > 10, "{} writes", written.len());
        records.extend(written);
        until("each record is on two nodes", || {
            each_is_on_two(&cluster, &[0, 1, 2, 3, 4][..=fresh[1]], &records)
        });
    }
    let [bodies, needless] = ["bodies", "needless_bodies"].map(|what| {
        (0..5)
            .map(|node| cluster.metric(node, &format!("stemedb_repair_{what}_total")))
            .sum::<f64>()
    });
    assert!(
        bodies > 20.0 && needless * 20.0 < bodies,
        "of {bodies} records that came {needless} were there"
    );
    until("all five are one cluster", || cluster.whole());
    until("nothing lacks a copy", || cluster.rested());
    for (node, client) in cluster.clients.iter().enumerate() {
        assert_eq!(store(client, &named(client.url())).unwrap()["copies"], 2);
        assert!(
            cluster.done(node, &["curator", "list"]).contains(&curator),
            "an earlier curator stays one"
        );
    }
    cluster.stop();
}

#[test]
fn a_dead_node_is_replaced_by_a_fresh_one_at_its_address_and_stays_out_when_it_returns() {
    let mut cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    let mut records: Vec<_> = (0..50)
        .map(|number| named(&format!("before {number}")))
        .collect();
    records
        .iter()
        .for_each(|record| drop(store(&cluster.clients[0], record).unwrap()));
    let old = name_of(&cluster.clients[2]);
    cluster.kill(2);
    let lost = cluster.folder().join("lost");
    std::fs::rename(cluster.data_dir(2), &lost).unwrap();
    let new = run_to_join(&mut cluster, 2);
    assert_ne!(new, old, "an id is never used twice");
    until("it is seen to wait", || {
        let list = cluster.done(0, &["node", "list"]);
        if list.contains(&format!("stemedb node replace {old} {new}")) {
            Ok(())
        } else {
            Err(list)
        }
    });
    let writers = [cluster.clients[0].clone(), cluster.clients[1].clone()];
    let written = use_during(&writers, &records, || {
        drop(change(&cluster, 1, &["node", "replace", &old, &new]))
    });
    records.extend(written);
    until("all three are one cluster", || cluster.whole());
    until("each record is on two nodes", || {
        each_is_on_two(&cluster, &[0, 1, 2], &records)
    });
    until("nothing lacks a copy, for certain", || cluster.rested());

    // The replaced node returns with its old disk.
    cluster.kill(2);
    std::fs::rename(cluster.data_dir(2), cluster.folder().join("new")).unwrap();
    std::fs::rename(&lost, cluster.data_dir(2)).unwrap();
    cluster.run(2);
    until("it is told that it was removed", || {
        let says = cluster.ready(2).err().unwrap_or_default();
        if says.contains("was removed from its cluster") {
            Ok(())
        } else {
            Err(says)
        }
    });
    let query = [("subject", "test://before 1".to_owned())];
    assert_eq!(
        cluster.clients[2].get("/v1/query", &query).unwrap().status,
        503,
        "it serves nothing"
    );
    assert!(store(&cluster.clients[2], &named("to nobody")).is_err());
    assert!(
        cluster
            .refused(0, &["node", "join", &old])
            .contains("its id cannot be used again")
    );
    cluster.stop();
}
