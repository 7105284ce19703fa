//! Three nodes start together. Two have slow disks, and so long election timeouts. The third has a
//! fast disk and a shorter control log.
//!
//! The third cannot win an election, and must not keep the others from it by raising its term.

use super::change::{until_found, vote};
use super::{LIVENESS_MAX, Scenario, three_nodes};
use crate::client::Workload;
use crate::cluster::ClusterShape;
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use crate::world::DiskTiming;
use std::time::Duration;

const SLOW: DiskTiming = DiskTiming {
    sync_min: Duration::from_millis(150),
    sync_max: Duration::from_millis(200),
    ..DiskTiming::ORDINARY
};
/// A vote has settled if it stays for longer than a candidate ever backs off.
const SETTLED_AFTER: Duration = Duration::from_secs(10);
const ELECTIONS_MAX: Duration = Duration::from_secs(40);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "a_fast_candidate_is_behind",
    about: "two slow nodes elect a leader, though a fast one with a shorter log keeps standing",
    shape,
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: of_a_cluster,
};

/// Few writes: the scenario is about timers.
fn shape() -> ClusterShape {
    let workload = Workload {
        every: Duration::from_secs(1),
        ..Workload::default()
    };
    ClusterShape {
        workload,
        ..three_nodes()
    }
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.cluster.kill(2);
    run.trouble();
    run.pass(Duration::from_secs(3))?;
    for node in [0, 1] {
        run.cluster.kill(node);
        run.cluster.set_timing(node, SLOW);
    }
    run.pass(Duration::from_secs(1))?;
    (0..3).for_each(|node| run.cluster.start(node));
    let former = vote(run, 2);
    until_found(run, "the elections end", ELECTIONS_MAX, |run| {
        let before = vote(run, 2);
        run.pass(SETTLED_AFTER)?;
        let after = vote(run, 2);
        let has_settled = before == after && after == vote(run, 0) && after != former;
        Ok(has_settled.then_some(()).ok_or(after))
    })?;
    for node in [0, 1] {
        run.cluster.set_timing(node, DiskTiming::ORDINARY);
    }
    Ok(())
}
