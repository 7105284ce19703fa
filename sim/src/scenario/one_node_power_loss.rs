//! A single node loses power again and again, at any disk call, while clients write.
//!
//! Sometimes the process is killed instead. Sometimes the node stalls before, or its disk is slow.

use super::Scenario;
use crate::cluster::{ClusterShape, ProcessState, SimCluster};
use crate::invariants::{
    AWriteAnsweredWithTwoCopiesIsOnTwoDisks, ListsAreObservedRemoveSets, NoAcknowledgedWriteIsLost,
    TheTableEqualsThatOfOneNode,
};
use crate::run::{RunFailure, SimRun};
use crate::world::DiskTiming;
use std::time::Duration;

/// Number of times that the node goes down.
const FALLS: u32 = 6;
/// The power loss hits a random one of this many upcoming disk operations: a second or two of
/// writing.
const CALLS_MAX: u64 = 400;
/// How long the node may run until the armed power loss happens.
const FUSE_MAX: Duration = Duration::from_secs(30);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "one_node_power_loss",
    about: "one node loses power at random disk calls, is killed and stalls, while clients write",
    shape: ClusterShape::default,
    faults,
    liveness_max: Duration::from_secs(20),
    invariants: || {
        vec![
            Box::new(AWriteAnsweredWithTwoCopiesIsOnTwoDisks),
            Box::new(NoAcknowledgedWriteIsLost),
            Box::new(ListsAreObservedRemoveSets),
            Box::new(TheTableEqualsThatOfOneNode::default()),
        ]
    },
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    const MS: Duration = Duration::from_millis(1);
    let runs = |cluster: &SimCluster| {
        matches!(
            cluster.process(0),
            ProcessState::Up | ProcessState::Starting
        )
    };
    for _ in 0..FALLS {
        let before = run.chance.between(Duration::ZERO, 500 * MS);
        run.pass(before)?;
        run.trouble();
        match run.chance.below(4) {
            0 => {
                let time = run.chance.between(MS, 1000 * MS);
                run.cluster.stall(0, time);
            }
            1 => {
                let sync = run.chance.between(10 * MS, 200 * MS);
                run.cluster.set_timing(
                    0,
                    DiskTiming {
                        sync_min: sync,
                        sync_max: 2 * sync,
                        ..DiskTiming::ORDINARY
                    },
                );
            }
            _ => run.cluster.set_timing(0, DiskTiming::ORDINARY),
        }
        if run.chance.below(5) == 0 {
            run.cluster.kill(0);
        } else {
            let call = 1 + run.chance.below(CALLS_MAX);
            run.cluster.power_loss_at(0, call);
            run.until("the power has failed", FUSE_MAX, |run| !runs(&run.cluster))?;
        }
        run.fault();
        let down = run.chance.between(Duration::ZERO, 1000 * MS);
        run.pass(down)?;
        run.cluster.start(0);
    }
    Ok(())
}
