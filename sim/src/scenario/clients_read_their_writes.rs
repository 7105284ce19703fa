//! Nodes pause, die, are cut off or have fast clocks, and a fifth joins. Meanwhile writes are read
//! back at every node with their write tokens.

use super::change::{join, until_settled};
use super::{LIVENESS_MAX, Scenario};
use crate::client::Workload;
use crate::cluster::ClusterShape;
use crate::invariants::{AReadWithATokenSeesItsWrites, Invariant, of_a_cluster};
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

const FOUNDERS: [usize; 4] = [0, 1, 2, 3];
const NEWCOMER: usize = 4;
/// Duration of a pause: long enough to miss writes, but too short for the node to notice.
const PAUSE: Duration = Duration::from_millis(700);
/// How far a clock is set ahead; within `clock_offset_max`.
const AHEAD_MS: i64 = 1_500;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "clients_read_their_writes",
    about: "nodes pause, die, are cut off and join, and writes are read at once at every node",
    shape: || ClusterShape {
        nodes: 5,
        founders: 4,
        // Short answers, since many are read.
        workload: Workload {
            every: Duration::from_millis(50),
            subjects: 400,
            value_bytes_max: 20,
            ..Workload::default()
        },
        ..ClusterShape::default()
    },
    faults,
    liveness_max: LIVENESS_MAX,
    invariants,
};

fn invariants() -> Vec<Box<dyn Invariant>> {
    let reader: Box<dyn Invariant> = Box::new(AReadWithATokenSeesItsWrites::default());
    [reader].into_iter().chain(of_a_cluster()).collect()
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    let mut left = vec![pause, kill_two, cut_off, run_ahead, grow];
    while !left.is_empty() {
        let fault = left.swap_remove(run.chance.index(left.len()));
        let node = run.chance.index(FOUNDERS.len());
        run.trouble();
        fault(run, node)?;
        run.pass_up_to_seconds(3)?;
    }
    until_settled(run, &[0, 1, 2, 3, NEWCOMER])
}

fn pause(run: &mut SimRun, node: usize) -> Result<(), RunFailure> {
    run.cluster.stall(node, PAUSE);
    run.pass(PAUSE)
}

/// Kills two nodes for a while, so that writes to the partitions they share exist only as hints.
fn kill_two(run: &mut SimRun, node: usize) -> Result<(), RunFailure> {
    let both = [node, (node + 1) % FOUNDERS.len()];
    for node in both {
        run.cluster.kill(node);
        run.pass_up_to_seconds(2)?;
    }
    both.into_iter().for_each(|node| run.cluster.start(node));
    Ok(())
}

fn cut_off(run: &mut SimRun, node: usize) -> Result<(), RunFailure> {
    run.cluster.isolate(node);
    run.pass_up_to_seconds(3)?;
    run.cluster.heal();
    Ok(())
}

fn run_ahead(run: &mut SimRun, node: usize) -> Result<(), RunFailure> {
    run.cluster.set_skew_ms(node, AHEAD_MS);
    pause(run, (node + 1) % FOUNDERS.len())?;
    run.pass_up_to_seconds(2)?;
    run.cluster.set_skew_ms(node, 0);
    Ok(())
}

fn grow(run: &mut SimRun, _: usize) -> Result<(), RunFailure> {
    join(run, &FOUNDERS, NEWCOMER)
}
