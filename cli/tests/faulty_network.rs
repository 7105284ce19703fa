//! Nodes on separate hosts, with network splits, black holes and slow links while clients write.
//!
//! After the network heals, no acknowledged write is lost, each record is on exactly its owners'
//! disks, the owners agree, and all nodes give the same answers. The hosts are network namespaces,
//! which require root. Without it the tests are skipped, or fail if `CI` is set.

use crate::support::cluster::{ProcessCluster, until};
use crate::support::fabric::FabricLink;
use crate::support::{claim, key};
use commands::demo::{DemoHistory, read_back, write_while};
use host::clock::{NodeClock as _, SystemClock};
use host::stop::StopRequest;
use model::Home;
use model::record::Subject;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::time::Duration;
use stemedb_client::NodeClient;

const NODES: usize = 3;
/// Length of the healthy period before and after the faults.
const WELL: Duration = Duration::from_secs(1);
const TROUBLE: Duration = Duration::from_secs(4);
/// Nodes' answers are compared for one claim in this many.
const ASKED_EVERY: usize = 20;

#[test]
#[ignore = "a soak"]
fn a_partition_that_heals_loses_nothing() {
    let Some(cluster) = on_hosts() else { return };
    let history = live_through(&cluster, || {
        for alone in [2, 0] {
            cluster.fabric().set_around(alone, FabricLink::Cut);
            until("the cut is noticed", || {
                sees(&cluster, (alone + 1) % NODES, NODES - 1)
            });
            stay(TROUBLE);
            refuses_to_write(&cluster, alone);
            cluster.fabric().heal();
            until("all meet again", || cluster.whole());
        }
    });
    assert!(!history.failed_attempts.is_empty(), "the cut was felt");
    all_is_well(&cluster, &history);
    cluster.stop();
}

#[test]
#[ignore = "a soak"]
fn a_black_hole_loses_nothing() {
    let Some(cluster) = on_hosts() else { return };
    let history = live_through(&cluster, || {
        // Three black holes in turn: between two nodes that both reach the third, in one direction
        // only, and around one node.
        cluster.fabric().set_between(0, 1, FabricLink::Hole);
        stay(TROUBLE);
        cluster.fabric().heal();
        cluster.fabric().set(1, 2, FabricLink::Hole);
        stay(TROUBLE);
        cluster.fabric().heal();
        until("all meet again", || cluster.whole());
        cluster.fabric().set_around(1, FabricLink::Hole);
        until("the silent node is missed", || sees(&cluster, 0, NODES - 1));
        stay(TROUBLE);
        refuses_to_write(&cluster, 1);
        cluster.fabric().heal();
        until("all meet again", || cluster.whole());
    });
    assert!(!history.failed_attempts.is_empty(), "the hole was felt");
    all_is_well(&cluster, &history);
    cluster.stop();
}

#[test]
#[ignore = "a slow variant"]
fn a_slow_link_loses_nothing_and_copies_arrive_by_it() {
    let Some(cluster) = on_hosts() else { return };
    let slow = FabricLink::Slow {
        delay: Duration::from_millis(120),
        bytes_per_second: 128 << 10,
    };
    let history = live_through(&cluster, || {
        cluster.fabric().set_around(2, slow);
        stay(TROUBLE * 2);
    });
    let early = &history.acknowledged;
    assert!(
        early
            .iter()
            .any(|claim| claim.took > Duration::from_millis(100)),
        "the delay was felt"
    );
    until("nothing lacks a copy, by a slow link", || cluster.rested());
    all_is_well(&cluster, &history);
    cluster.stop();
}

/// Starts three nodes on separate hosts. Prints a notice and returns `None` if network namespaces
/// cannot be created.
fn on_hosts() -> Option<ProcessCluster> {
    match ProcessCluster::start_on_hosts(NODES) {
        Ok(cluster) => Some(cluster),
        Err(error) => {
            assert!(
                std::env::var_os("CI").is_none(),
                "no network namespaces can be made here: {error}"
            );
            // Write directly to stderr, because test runners capture the print macros.
            let mut aloud = std::io::stderr().lock();
            writeln!(
                aloud,
                "LEFT OUT: no network namespaces can be made here ({error}); run it as root"
            )
            .unwrap();
            None
        }
    }
}

/// Runs one retrying writer per node before, during and after `trouble`, and returns their history.
fn live_through(cluster: &ProcessCluster, trouble: impl FnOnce()) -> DemoHistory {
    let clock = SystemClock::start();
    let (history, (from, to)) = write_while(&cluster.urls(), &clock, || {
        stay(WELL);
        let from = clock.monotonic();
        trouble();
        let to = clock.monotonic();
        stay(WELL);
        Ok((from, to))
    })
    .unwrap();
    let meanwhile = history
        .acknowledged
        .iter()
        .filter(|claim| (from..to).contains(&claim.at))
        .count();
    eprintln!(
        "{} acknowledged, {meanwhile} in trouble",
        history.acknowledged.len()
    );
    eprintln!(
        "attempts: {}, failed: {}",
        history.attempts,
        history.failed_attempts.len()
    );
    // Each writer waits for its previous write, so it manages about two per second on a slow link.
    assert!(meanwhile > 30, "a client that reaches two nodes goes on");
    assert_eq!(
        history.copies_min,
        Some(2),
        "every acknowledgement stood for two disks"
    );
    history
}

fn stay(time: Duration) {
    StopRequest::default().wait(time);
}

/// Checks that `node` sees exactly `up` live nodes, including itself.
fn sees(cluster: &ProcessCluster, node: usize, up: usize) -> Result<(), String> {
    let glance = cluster.glance(node)?;
    if glance["nodes_up"] == up {
        Ok(())
    } else {
        Err(glance.to_string())
    }
}

/// Asserts that an isolated node refuses a write, since it cannot store two copies.
fn refuses_to_write(cluster: &ProcessCluster, alone: usize) {
    let record = claim(&key(9), "test://alone", "says", "nothing", 1);
    let line = api_types::json::envelope_json(record.envelope());
    let reply = cluster.clients[alone]
        .post("/v1/assert", &[], "application/json", &line)
        .unwrap();
    assert_eq!(
        reply.status,
        503,
        "{}",
        String::from_utf8_lossy(&reply.body)
    );
}

fn all_is_well(cluster: &ProcessCluster, history: &DemoHistory) {
    cluster.fabric().heal();
    until("nothing lacks a copy", || cluster.rested());
    for client in cluster.clients.chunks(1) {
        let checked = read_back(
            &history.acknowledged,
            client,
            &StopRequest::default(),
            |_| {},
        );
        assert_eq!(
            (checked.lost, checked.unanswered),
            (vec![], vec![]),
            "at {}",
            client[0].url()
        );
        assert_eq!(checked.found, history.acknowledged.len());
    }
    owners_and_nobody_else_hold_what_was_acknowledged(cluster, history);
    for claim in history.acknowledged.iter().step_by(ASKED_EVERY) {
        let answers: BTreeSet<_> = cluster
            .clients
            .iter()
            .map(|client| answer(client, &claim.subject))
            .collect();
        assert_eq!(answers.len(), 1, "{answers:?}");
    }
}

/// Asserts that each partition is stored on exactly two nodes, and that both have all its
/// acknowledged records.
fn owners_and_nobody_else_hold_what_was_acknowledged(
    cluster: &ProcessCluster,
    history: &DemoHistory,
) {
    let held: Vec<_> = (0..NODES).map(|node| cluster.own_records(node)).collect();
    let holders = |id: &str| {
        (0..NODES)
            .filter(|node| held[*node].contains(id))
            .collect::<Vec<_>>()
    };
    let mut by_home: BTreeMap<Home, BTreeSet<Vec<usize>>> = BTreeMap::new();
    for claim in &history.acknowledged {
        let home = Home::of(&Subject::new(claim.subject.as_str()).unwrap());
        by_home
            .entry(home)
            .or_default()
            .insert(holders(&claim.id.to_string()));
    }
    for (home, holders) in &by_home {
        let owners = holders.first().unwrap();
        assert!(
            holders.len() == 1 && owners.len() == 2,
            "{home:?} is on {holders:?}"
        );
    }
    let all: BTreeSet<_> = held.iter().flatten().collect();
    all.iter()
        .for_each(|id| assert_eq!(holders(id).len(), 2, "{id}, acknowledged or not"));
}

/// Returns the `result` of a query about `subject`, without the node-specific metadata.
fn answer(client: &NodeClient, subject: &str) -> String {
    let parameters = [
        ("subject", subject.to_owned()),
        ("lens", "authority".to_owned()),
        // The writers' claims are deprecated, so queries exclude them by default.
        ("lifecycle", "deprecated".to_owned()),
    ];
    let reply = client.get("/v1/query", &parameters).unwrap();
    let answer: Value = reply.taken().unwrap();
    answer["result"].to_string()
}
