//! Six nodes found a cluster across three regions, with default settings.
//!
//! A write takes one round trip, and a local write or a read none. An idle cluster sends little and
//! keeps its leader. A key is revoked in time, a node joins, and a dead leader gets a successor.

use super::change::{join, set, until_settled};
use super::keys::{close_at, decide, held, make, until_all};
use super::regions::{
    ROUND_TRIP, bytes_across_zones, make_lossy, must_answer, three_regions, until_it_survives,
    write,
};
use super::{LIVENESS_MAX, Scenario};
use crate::client::HttpRequest;
use crate::cluster::ClusterShape;
use crate::invariants::{
    AWriteAnsweredWithTwoCopiesIsOnTwoDisks, Invariant, ListsAreObservedRemoveSets,
    NoAcknowledgedWriteIsLost, OneClusterOnly, OneLeaderPerTerm, OneTablePerEpoch,
    OwnersAgreeAtRest, TheTableEqualsThatOfOneNode, UnderReplicatedIsExactAtRest,
};
use crate::run::{RunFailure, SimRun};
use serde_json::{Value, json};
use std::time::Duration;

/// Round-trip time between continents.
const LONG_ROUND_TRIP: Duration = Duration::from_millis(250);
/// Maximum RPC bytes per second between idle zones. Gossip, TLS, TCP and IP add 1.5 times as much.
const IDLE_BYTES_MAX: u64 = 4_000;

pub(super) const AT_70_MS: Scenario = Scenario {
    name: "regions_70_ms_apart",
    about: "three regions found a cluster, write, read, idle, revoke a key, add a node and elect a \
            leader",
    shape: || shape(ROUND_TRIP),
    faults: |run| faults(run, &AT_70_MS),
    liveness_max: LIVENESS_MAX,
    invariants: without_queries,
};

pub(super) const AT_250_MS: Scenario = Scenario {
    name: "regions_250_ms_apart",
    shape: || shape(LONG_ROUND_TRIP),
    faults: |run| faults(run, &AT_250_MS),
    ..AT_70_MS
};

fn shape(zone_round_trip: Duration) -> ClusterShape {
    ClusterShape {
        nodes: 7,
        founders: 6,
        clients: 1,
        zone_round_trip,
        ..three_regions()
    }
}

/// The invariants that send no queries meanwhile, and so let the cluster be idle.
fn without_queries() -> Vec<Box<dyn Invariant>> {
    vec![
        Box::new(AWriteAnsweredWithTwoCopiesIsOnTwoDisks),
        Box::new(NoAcknowledgedWriteIsLost),
        Box::new(OwnersAgreeAtRest),
        Box::new(UnderReplicatedIsExactAtRest),
        Box::new(OneClusterOnly),
        Box::new(OneLeaderPerTerm::default()),
        Box::new(OneTablePerEpoch::default()),
        Box::new(ListsAreObservedRemoveSets),
        Box::new(TheTableEqualsThatOfOneNode::default()),
    ]
}

fn faults(run: &mut SimRun, scenario: &Scenario) -> Result<(), RunFailure> {
    until_it_survives(run, "any 1 node, or any 1 zone")?;
    let founders = run.staying();
    check_latencies(run, scenario)?;
    check_idle_traffic(run, scenario)?;
    check_revocation(run, scenario)?;
    make_lossy(run);
    join(run, &founders, 6)?;
    let leader = run.leader()?.unwrap_or_default();
    run.cluster.power_loss(leader);
    run.fault();
    set(run, &run.cluster.running(), &json!({"ack_copies": 3}))?;
    run.cluster.start(leader);
    until_settled(run, &run.staying())
}

fn check_latencies(run: &mut SimRun, scenario: &Scenario) -> Result<(), RunFailure> {
    let round_trip = (scenario.shape)().zone_round_trip;
    for (ack, limit) in [
        (Some("zones"), round_trip * 6 / 5),
        (Some("local"), round_trip / 2),
        (None, round_trip / 2),
    ] {
        let mut times = Vec::new();
        for subject in 0..18 {
            let (request, status) = match ack {
                Some(ack) => (write(run, subject, ack, 0), 201),
                None => (
                    HttpRequest::get(format!("/v1/query?subject=far/{subject}&predicate=p")),
                    200,
                ),
            };
            let began = run.cluster.elapsed();
            let answer = must_answer(run, subject % 6, request, status)?.json();
            times.push(run.cluster.elapsed() - began);
            let said = answer.get("ack").and_then(Value::as_str);
            held(scenario, said == ack, || {
                format!("asked for {ack:?}: {answer}")
            })?;
        }
        times.sort_unstable();
        // Use the median for cross-zone writes, which have jitter, and the maximum otherwise.
        let time = times.get(if ack == Some("zones") { 9 } else { 17 });
        held(scenario, time <= Some(&limit), || {
            format!("requests with {ack:?} took {times:?}")
        })?;
    }
    Ok(())
}

fn check_idle_traffic(run: &mut SimRun, scenario: &Scenario) -> Result<(), RunFailure> {
    run.cluster.set_writing(false);
    run.pass(Duration::from_secs(13))?; // until the hints of local writes are delivered
    let (leader, before) = (run.leader()?, bytes_across_zones(run)?);
    run.pass(Duration::from_secs(11))?;
    let rate = (bytes_across_zones(run)? - before) / 11;
    let successor = run.leader()?;
    held(
        scenario,
        (1..IDLE_BYTES_MAX).contains(&rate) && leader == successor,
        || format!("{rate} bytes a second crossed zones; {leader:?} led, then {successor:?}"),
    )
}

fn check_revocation(run: &mut SimRun, scenario: &Scenario) -> Result<(), RunFailure> {
    let nodes = run.staying();
    let root = close_at(run, 0)?;
    until_all(run, &nodes, &root, 200)?;
    run.cluster.set_writing(true);
    let (id, key) = make(run, &["read *"], &json!({}))?;
    until_all(run, &nodes, &key, 200)?;
    let began = run.cluster.elapsed();
    let asked = run.chance.index(nodes.len());
    decide(run, &[asked], "/v1/admin/keys/revoke", &json!({"id": id}))?;
    until_all(run, &nodes, &key, 401)?;
    let took = run.cluster.elapsed() - began;
    let limit = Duration::from_secs(1) + (scenario.shape)().zone_round_trip * 2;
    held(scenario, took <= limit, || {
        format!("a revocation took {took:?}")
    })
}
