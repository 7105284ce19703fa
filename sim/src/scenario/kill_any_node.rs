//! A random node of three is killed and started again, over and over, while clients write.
//!
//! It gives the figures that operators ask for first: the errors that a retrying client sees, and
//! how soon the other nodes detect the failure.

use super::{Scenario, three_nodes};
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// How many times a node is killed in one run.
const KILLS: u32 = 4;
/// How long a killed node stays away.
const AWAY: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(6));
/// Timeout for the surviving nodes to detect a kill.
const DETECTION_MAX: Duration = Duration::from_secs(10);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "kill_any_node",
    about: "a random node of three is killed and started again, over and over",
    shape: three_nodes,
    faults,
    liveness_max: Duration::from_secs(30),
    invariants: of_a_cluster,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    for kill in 0..KILLS {
        let before = run.chance.between(Duration::ZERO, Duration::from_secs(3));
        run.pass(before)?;
        let node = run.any_node();
        let leader = run.leader()?;
        run.cluster.kill(node);
        run.fault();
        if kill == 0 {
            run.until_noticed(node, leader == Some(node), DETECTION_MAX)?;
        }
        let away = run.chance.between(AWAY.0, AWAY.1);
        run.pass(away)?;
        run.cluster.start(node);
        let ready_first = run.chance.below(2) == 0;
        if ready_first {
            run.until_ready(SCENARIO.liveness_max)?;
        }
    }
    Ok(())
}
