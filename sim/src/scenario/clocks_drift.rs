//! For an hour the clocks of three nodes drift by up to 300 ppm, each at its own rate, and are
//! corrected in small steps.
//!
//! No step is a jump, but together they exceed the offset that clocks may have. No write may be
//! refused for that, however long a node runs. With the default limit this takes half a day, so the
//! limit is lower here.

use super::Scenario;
use crate::client::Workload;
use crate::cluster::ClusterShape;
use crate::invariants::{Invariant, StampsKeepToTheTime, of_a_cluster};
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// How many times the clocks are corrected, and the time between two corrections.
const STEPS: u32 = 12;
const BETWEEN: Duration = Duration::from_secs(300);
/// Allowed offset between clocks. The fastest clock drifts twice this far in the hour.
const OFFSET_MS_MAX: u64 = 500;
/// The drift of each node's clock in ppm. A positive one is fast.
const FAST_PPM: [i64; 3] = [300, -200, 200];
/// The mean time between two writes of a client, and the step of the simulation. At the rate of
/// other scenarios an hour would take minutes of CPU time.
const EVERY: Duration = Duration::from_secs(5);
const STEP: Duration = Duration::from_millis(10);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "clocks_drift",
    about: "the clocks of three nodes drift apart for an hour and are corrected in small steps; \
            no write is refused",
    shape,
    faults,
    liveness_max: Duration::from_secs(60),
    invariants,
};

fn shape() -> ClusterShape {
    let workload = Workload {
        every: EVERY,
        operation_pause: EVERY * 10,
        ..Workload::default()
    };
    let settings =
        |settings: &mut node::settings::Settings, _| settings.clock_offset_max_ms = OFFSET_MS_MAX;
    ClusterShape {
        nodes: 3,
        clients: 2,
        workload,
        step: STEP,
        settings,
        ..ClusterShape::default()
    }
}

fn invariants() -> Vec<Box<dyn Invariant>> {
    let own: Box<dyn Invariant> = Box::new(StampsKeepToTheTime);
    std::iter::once(own).chain(of_a_cluster()).collect()
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    for (node, ppm) in FAST_PPM.into_iter().enumerate() {
        run.cluster.set_fast_ppm(node, ppm);
    }
    for _ in 0..STEPS {
        run.pass(BETWEEN)?;
        (0..run.cluster.nodes()).for_each(|node| run.cluster.set_right(node));
    }
    let given_up = run.cluster.history().given_up();
    if given_up > 0 {
        let detail = format!("{given_up} writes were refused though all clocks were right");
        return Err(RunFailure::Violated {
            invariant: SCENARIO.name,
            detail,
        });
    }
    (0..run.cluster.nodes()).for_each(|node| run.cluster.set_fast_ppm(node, 0));
    Ok(())
}
