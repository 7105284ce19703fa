//! Clients read the table, search, follow histories, changes and disputes, and export all records,
//! while partitions move or nodes fail.

use super::change::{ask_for_copies, until_homes_set_out, until_settled};
use super::{LIVENESS_MAX, Scenario, three_nodes};
use crate::client::Workload;
use crate::cluster::ClusterShape;
use crate::invariants::{EveryReadAgreesWithTheQuery, Invariant, of_a_cluster};
use crate::run::{RunFailure, SimRun};
use crate::world::DiskTiming;
use std::time::Duration;

/// How long clients write before the first fault, so that reads have results.
const WRITING: Duration = Duration::from_secs(4);
/// Disk latency during a move, so high that a node is reading most of the time.
const CALL: Duration = Duration::from_millis(2);

pub(super) const WHILE_HOMES_MOVE: Scenario = Scenario {
    name: "every_read_while_homes_move",
    about: "clients search, read the table and export while partitions leave and reach nodes",
    shape,
    faults: move_homes,
    liveness_max: LIVENESS_MAX,
    invariants,
};

pub(super) const WHILE_NODES_FAIL: Scenario = Scenario {
    name: "every_read_while_nodes_fail",
    about: "clients use every kind of read while one node is killed, and then one is cut off",
    faults: fail_nodes,
    ..WHILE_HOMES_MOVE
};

/// The background load is light, because each export has all of it.
fn shape() -> ClusterShape {
    ClusterShape {
        has_text_index: true,
        workload: Workload {
            every: Duration::from_millis(500),
            ..Workload::default()
        },
        ..three_nodes()
    }
}

fn invariants() -> Vec<Box<dyn Invariant>> {
    let mut all = of_a_cluster();
    all.insert(0, Box::new(EveryReadAgreesWithTheQuery::default()));
    all
}

fn move_homes(run: &mut SimRun) -> Result<(), RunFailure> {
    let all = run.staying();
    run.pass(WRITING)?;
    run.trouble();
    let slow = DiskTiming {
        call: CALL,
        ..DiskTiming::ORDINARY
    };
    for node in &all {
        run.cluster.set_timing(*node, slow);
    }
    for copies in [3, 2] {
        ask_for_copies(run, &all, copies)?;
        until_homes_set_out(run, &all)?;
        until_settled(run, &all)?;
    }
    Ok(())
}

fn fail_nodes(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass(WRITING)?;
    let (killed, cut_off) = run.two_nodes();
    run.trouble();
    run.cluster.kill(killed);
    run.pass_up_to_seconds(5)?;
    run.cluster.start(killed);
    run.until_ready(LIVENESS_MAX)?;
    run.cluster.isolate(cut_off);
    run.pass_up_to_seconds(5)
}
