//! One of three nodes is started again on a copy of its disk that is some seconds old, like a
//! virtual machine that was rolled back. A fourth node replaces it.
//!
//! Its votes and its copies of committed entries since then are lost, and the other nodes rely on
//! both. So it must not take part in Raft again, and must tell operators that it has to be
//! replaced.

use super::change::{ask_for, name_of, until_found, until_settled};
use super::replication_factor_changes::invariants;
use super::{LIVENESS_MAX, Scenario};
use crate::client::HttpRequest;
use crate::cluster::ClusterShape;
use crate::run::{RunFailure, SimRun};
use serde_json::json;
use std::time::Duration;

/// Minimum and maximum age of the disk copy. Nodes exchange their control log positions every
/// second.
const AGE: (Duration, Duration) = (Duration::from_secs(3), Duration::from_secs(20));
/// How long the node has no disk at all: long enough for every invariant that reads disks to
/// notice.
const RESTORING: Duration = Duration::from_secs(3);
/// How soon the node must say that it has to be replaced.
const NOTICED_MAX: Duration = Duration::from_secs(10);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "a_node_is_rolled_back",
    about: "a node starts on an older copy of its disk, reports this and stays out of Raft, and a \
            fourth node replaces it",
    shape: || ClusterShape {
        nodes: 4,
        founders: 3,
        ..ClusterShape::default()
    },
    faults,
    liveness_max: LIVENESS_MAX,
    invariants,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(3)?;
    let node = run.chance.index(3);
    let old = name_of(run, node)?;
    let copy = run.cluster.disk(node).fork();
    let age = run.chance.between(AGE.0, AGE.1);
    run.pass(age)?;
    run.trouble();
    run.cluster.lose_disk(node);
    run.forget(node);
    run.pass(RESTORING)?;
    run.cluster.put_back(node, copy);
    run.cluster.start(node);
    until_noticed(run, node, &old)?;
    // The other members forget their marks.
    (0..3).for_each(|node| run.cluster.kill(node));
    (0..3).for_each(|node| run.cluster.start(node));
    until_noticed(run, node, &old)?;
    run.cluster.start(3);
    let new = name_of(run, 3)?;
    let stay = run.staying();
    ask_for(
        run,
        &stay,
        &json!({"change": "replace", "node": old, "by": new}),
    )?;
    run.welcome(3);
    let here = run.staying();
    until_settled(run, &here)
}

fn until_noticed(run: &mut SimRun, node: usize, name: &str) -> Result<(), RunFailure> {
    let what = "the node says that it has to be replaced";
    until_found(run, what, NOTICED_MAX, |run| {
        let answer = run.ask(node, HttpRequest::get("/v1/ready"))?;
        let said = answer.map_or_else(|lost| lost.to_string(), |answer| answer.text());
        let is_noticed = said.contains(&format!("stemedb node replace {name}"));
        Ok(is_noticed.then_some(()).ok_or(said))
    })
}
