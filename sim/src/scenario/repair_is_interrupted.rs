//! A node that was down slowly gets back the records that it missed. Meanwhile one of the three
//! nodes is killed, loses power or is cut off, several times. In half of the runs the partitions
//! also get other owners.

use super::change::{ask_for_copies, disturb_soon, until_settled};
use super::{LIVENESS_MAX, Scenario};
use crate::cluster::ClusterShape;
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// How fast nodes transfer records in a repair. The missed records take some seconds.
const BYTES_PER_SECOND: u64 = 200_000;
/// How many times a node is disturbed.
const TIMES: u32 = 3;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "repair_is_interrupted",
    about: "a node that catches up, or one that sends it records, fails in the middle of the \
            repair",
    shape: || ClusterShape {
        settings: |settings, _| settings.repair_bytes_per_second = BYTES_PER_SECOND,
        ..super::three_nodes()
    },
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: of_a_cluster,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(1)?;
    let away = run.any_node();
    run.cluster.kill(away);
    run.fault();
    let time = run
        .chance
        .between(Duration::from_secs(4), Duration::from_secs(12));
    run.pass(time)?;
    run.cluster.start(away);
    let nodes = run.staying();
    let moves = run.chance.below(2) == 0;
    if moves {
        ask_for_copies(run, &nodes, 3)?;
    }
    for _ in 0..TIMES {
        disturb_soon(run, &nodes, Duration::from_secs(4))?;
    }
    if moves {
        until_settled(run, &nodes)
    } else {
        Ok(())
    }
}
