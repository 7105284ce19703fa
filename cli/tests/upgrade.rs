//! Real processes of two builds: the one that is shipped, and one that speaks the next version, on
//! loopback.
//!
//! Both are built by the one command that runs all tests, with the feature `next`; the shipped
//! one's `main` sets the versions that it speaks. A client writes all the time, never twice, and
//! not to the node that is being restarted, as a load balancer has it. Not one write may fail.

use crate::support::cluster::{ProcessCluster, pause_between_writes, until};
use crate::support::{claim, key};
use api_types::json::envelope_json;
use model::record::{Authors, Note, OpaqueKind as _, Subject, Text};
use model::{AgentId, Record, RecordBody, Timestamp, acceptance};
use serde_json::Value;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use stemedb_client::NodeClient;

const SHIPPED: &str = env!("CARGO_BIN_EXE_stemedb");
const NEXT: &str = env!("CARGO_BIN_EXE_stemedb-next");
const NODES: usize = 3;
/// No node: all may be written to.
const NOBODY: usize = usize::MAX;

fn note(text: &str) -> Record {
    let author = key(1);
    let note = Note {
        authors: Authors::new(vec![AgentId(author.verifying_key().to_bytes())]).unwrap(),
        timestamp: Timestamp::from_ms(1).unwrap(),
        subject: Subject::new("test://note").unwrap(),
        text: Text::new(text).unwrap(),
    };
    acceptance::sign(
        RecordBody::Opaque(Box::new(note.into_opaque())),
        std::slice::from_ref(&author),
    )
    .unwrap()
}

/// Has a node store a record of any kind, with one attempt; what it says.
fn store(cluster: &ProcessCluster, node: usize, record: &Record) -> Value {
    let body = envelope_json(record.envelope());
    let reply = cluster.clients[node]
        .post("/v1/records", &[], "application/x-ndjson", &body)
        .unwrap();
    serde_json::from_slice(&reply.body).unwrap()
}

fn active_version(cluster: &ProcessCluster, node: usize) -> Option<u64> {
    let health = cluster.clients[node].get("/v1/health", &[]).ok()?;
    serde_json::from_slice::<Value>(&health.body).ok()?["active_version"].as_u64()
}

/// `stemedb node activate`: whether it succeeded, and what it said.
fn activate(
    cluster: &ProcessCluster,
    node: usize,
    version: &str,
    flags: &[&str],
) -> (bool, String) {
    let mut command = Command::new(SHIPPED);
    command
        .args(["node", "activate", version])
        .args(flags)
        .env("STEMEDB_ADMIN_URL", cluster.admins[node].url());
    let output = command.output().unwrap();
    let said = [output.stdout, output.stderr].concat();
    (output.status.success(), String::from_utf8(said).unwrap())
}

/// Waits until every node uses a version.
fn until_all_go_by(cluster: &ProcessCluster, version: u64) {
    until("all nodes use the version", || {
        let said: Vec<_> = (0..NODES)
            .map(|node| active_version(cluster, node))
            .collect();
        if said == [Some(version); NODES] {
            Ok(())
        } else {
            Err(format!("{said:?}"))
        }
    });
}

/// Stops a node in order, once no write is under way to it, starts it as another build, and waits
/// until the cluster is whole and nothing is owed to it.
pub(crate) fn replace(
    cluster: &mut ProcessCluster,
    node: usize,
    program: &str,
    away: &Mutex<usize>,
) {
    *away.lock().unwrap() = node;
    cluster.terminate(node);
    cluster.install(node, program);
    cluster.run(node);
    until("the cluster is whole again", || cluster.whole());
    *away.lock().unwrap() = NOBODY;
}

/// Writes while `work` is done, to one node after the other but the one that is away, and nothing
/// twice; returns what was acknowledged, which is everything.
pub(crate) fn write_during(
    cluster: &mut ProcessCluster,
    work: impl FnOnce(&mut ProcessCluster, &Mutex<usize>),
) -> Vec<Record> {
    // `away` changes only between two writes.
    let is_done = AtomicBool::new(false);
    let away = Mutex::new(NOBODY);
    let written = Mutex::new(Vec::new());
    let clients = cluster.clients.clone();
    thread::scope(|scope| {
        let writer = scope.spawn(|| {
            for number in 0_usize.. {
                pause_between_writes();
                if is_done.load(Ordering::SeqCst) {
                    return;
                }
                let at = [number % NODES, (number + 1) % NODES];
                let away = away.lock().unwrap();
                let to = at.into_iter().find(|node| *node != *away).unwrap();
                // A connection of its own: those from before a restart are closed.
                let client = NodeClient::new(clients[to].url()).unwrap();
                let record = claim(
                    &key(1),
                    &format!("test://upgrade/{number}"),
                    "is",
                    "written",
                    1,
                );
                let body = envelope_json(record.envelope());
                let reply = client.post("/v1/assert", &[], "application/json", &body);
                let reply = reply.and_then(|reply| reply.taken());
                reply.unwrap_or_else(|why| panic!("write {number} to node {to} failed: {why}"));
                written.lock().unwrap().push(record);
            }
        });
        let worked = catch_unwind(AssertUnwindSafe(|| work(cluster, &away)));
        is_done.store(true, Ordering::SeqCst);
        let wrote = writer.join();
        worked.unwrap_or_else(|panic| resume_unwind(panic));
        wrote.unwrap_or_else(|panic| resume_unwind(panic));
    });
    written.into_inner().unwrap()
}

#[test]
fn a_cluster_is_upgraded_node_by_node_and_back_and_activated_and_no_write_fails() {
    let mut cluster = ProcessCluster::start(NODES);
    let (done, said) = activate(&cluster, 0, "2", &[]);
    assert!(done && said.contains("version 2 is active"), "{said}");
    until_all_go_by(&cluster, 2);
    let written = write_during(&mut cluster, |cluster, away| {
        for node in 0..NODES {
            assert_eq!(
                store(cluster, node, &note("too early"))["code"],
                "unknown_kind"
            );
            replace(cluster, node, NEXT, away);
        }
        replace(cluster, 1, SHIPPED, away);
        let (done, said) = activate(cluster, 0, "3", &[]);
        assert!(
            !done
                && said.contains("not every member speaks version 3")
                && said.contains("speaks 1 to 2"),
            "{said}"
        );
        replace(cluster, 1, NEXT, away);
        assert_eq!(
            store(cluster, 0, &note("too early"))["code"],
            "unknown_kind"
        );
        until("the last one is known to speak version 3", || {
            let (done, said) = activate(cluster, 2, "3", &["--plan"]);
            let is_known =
                done && said.contains("2 to 3") && said.contains("version 3 would be active");
            if is_known { Ok(()) } else { Err(said) }
        });
        assert_eq!(
            active_version(cluster, 2),
            Some(2),
            "a plan changes nothing"
        );
        let (done, said) = activate(cluster, 2, "3", &[]);
        assert!(done && said.contains("version 3 is active"), "{said}");
        until_all_go_by(cluster, 3);
    });
    assert!(written.len() > 10, "only {} writes", written.len()); // how many depends on the machine
    let notes: Vec<_> = (0..NODES)
        .map(|node| note(&format!("by way of {node}")))
        .collect();
    for (node, note) in notes.iter().enumerate() {
        let said = store(&cluster, node, note);
        assert_eq!(said["copies"], 2, "{said}");
    }
    for node in 0..NODES {
        for record in written.iter().chain(&notes) {
            let reply = cluster.clients[node]
                .get(&format!("/v1/records/{}", record.id()), &[])
                .unwrap();
            assert!(
                reply.is_success(),
                "node {node} does not have {}",
                record.id()
            );
        }
    }
    let before = std::fs::read(cluster.data_dir(0).join("wal/MANIFEST")).unwrap();
    cluster.terminate(0);
    cluster.install(0, SHIPPED);
    cluster.run(0);
    let said = cluster.refusal(0);
    assert!(
        said.contains("run a release that speaks version 3"),
        "{said}"
    );
    assert!(before.starts_with(b"stemedb-log-manifest 3"));
    cluster.install(0, NEXT);
    cluster.run(0);
    until("the cluster is whole again", || cluster.whole());
    cluster.stop();
}
