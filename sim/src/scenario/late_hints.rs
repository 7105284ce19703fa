//! Two of three nodes are down. The third keeps hints for them, is cut off when they return, and
//! delivers the hints later.
//!
//! By then both owners have closed a later time and agree on it, so the records must get new
//! stamps. Two things must change nothing: old records that clients send once more, and an old copy
//! that is imported again at every node.

use super::{Scenario, owners_of, three_nodes};
use crate::client::HttpRequest;
use crate::invariants::{Invariant, WhatIsStableStays, of_a_cluster};
use crate::run::{RunFailure, SimRun};
use api_types::json::envelope_json;
use model::Home;
use std::time::Duration;

/// How many records are sent once more at each node, one by one.
const RETRIES: usize = 5;
/// How many records of the old copy are imported at each node.
const IMPORTED: usize = 200;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "late_hints",
    about: "hints arrive after both owners have closed a later time, and old records are sent \
            once more",
    shape: three_nodes,
    faults,
    liveness_max: Duration::from_secs(60),
    invariants,
};

fn invariants() -> Vec<Box<dyn Invariant>> {
    let stable: [Box<dyn Invariant>; 1] = [Box::new(WhatIsStableStays::of_at_least(20))];
    stable.into_iter().chain(of_a_cluster()).collect()
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    let before = run
        .chance
        .between(Duration::from_secs(4), Duration::from_secs(6));
    run.pass(before)?;
    let keeper = keeper(run);
    let others: Vec<_> = (0..run.cluster.nodes())
        .filter(|node| *node != keeper)
        .collect();
    others.iter().for_each(|node| run.cluster.kill(*node));
    run.trouble();
    let alone = run
        .chance
        .between(Duration::from_millis(500), Duration::from_secs(2));
    run.pass(alone)?;
    run.cluster.isolate(keeper);
    others.iter().for_each(|node| run.cluster.start(*node));
    let agreed = run
        .chance
        .between(Duration::from_secs(12), Duration::from_secs(16));
    run.pass(agreed)?;
    run.cluster.heal();
    send_once_more(run)?;
    import(run)?;
    run.pass(Duration::from_secs(3))
}

/// The node that does not own the global partition, so that the others can agree on a stable time
/// without it.
pub(super) fn keeper(run: &SimRun) -> usize {
    let owners = owners_of(run, Home::GLOBAL);
    (0..run.cluster.nodes())
        .find(|node| !owners.contains(node))
        .unwrap_or_default()
}

/// Sends some of the first records to every node again. The answers do not matter.
fn send_once_more(run: &mut SimRun) -> Result<(), RunFailure> {
    let first: Vec<_> = run
        .cluster
        .history()
        .acknowledged(0)
        .into_iter()
        .take(RETRIES)
        .collect();
    for node in 0..run.cluster.nodes() {
        for write in &first {
            let body = envelope_json(write.record.envelope());
            drop(run.ask(node, HttpRequest::post("/v1/assert", body))?);
        }
    }
    Ok(())
}

/// Imports the same old copy at every node, like an archive of another cluster. The answers do not
/// matter.
fn import(run: &mut SimRun) -> Result<(), RunFailure> {
    let first = run
        .cluster
        .history()
        .acknowledged(0)
        .into_iter()
        .take(IMPORTED);
    let lines: Vec<_> = first
        .map(|write| envelope_json(write.record.envelope()))
        .collect();
    for node in 0..run.cluster.nodes() {
        drop(run.ask(node, HttpRequest::post("/v1/records", lines.join(&b'\n')))?);
    }
    Ok(())
}
