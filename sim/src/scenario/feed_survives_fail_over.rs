//! Subscribers follow the feed of three nodes while nodes are killed, lose power or are cut off,
//! disks hang, and partitions move.
//!
//! One subscriber starts at each node, and one more in the middle of the faults. Their nodes fail,
//! and so do the owners whose changes those nodes follow. The replication factor changes, so
//! partitions get other owners. At the end every subscriber has every record, and the first also
//! has an exact copy of the table.

use super::change::{ask_for_copies, until_settled};
use super::{LIVENESS_MAX, Scenario, three_nodes};
use crate::invariants::{
    EveryCopyEqualsTheTable, EverySubscriberReceivesEveryRecord, Invariant, of_a_cluster,
};
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// Number of faults injected in one run.
const FAULTS: u32 = 4;
/// The minimum and maximum duration of a fault.
const AWAY: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(5));

pub(super) const SCENARIO: Scenario = Scenario {
    name: "feed_survives_fail_over",
    about: "subscribers follow the feed while nodes are killed or cut off and partitions move",
    shape: three_nodes,
    faults,
    liveness_max: LIVENESS_MAX,
    invariants,
};

fn invariants() -> Vec<Box<dyn Invariant>> {
    let delivery: Box<dyn Invariant> = Box::new(EverySubscriberReceivesEveryRecord);
    [delivery, Box::new(EveryCopyEqualsTheTable)]
        .into_iter()
        .chain(of_a_cluster())
        .collect()
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    let all: Vec<_> = (0..run.cluster.nodes()).collect();
    run.cluster.subscribe_with_copy(0);
    all.iter()
        .skip(1)
        .for_each(|node| run.cluster.subscribe(*node));
    let move_at = run.chance.below(FAULTS.into());
    for fault in 0..FAULTS {
        run.pass_up_to_seconds(2)?;
        if u64::from(fault) == move_at {
            // With more copies, a node serves more of the feed's partitions from its own store.
            ask_for_copies(run, &all, 3)?;
        }
        let node = run.any_node();
        run.trouble();
        let away = run.chance.between(AWAY.0, AWAY.1);
        match run.chance.below(5) {
            0 => run.cluster.power_loss(node),
            1 => run.cluster.isolate(node),
            2 => run.cluster.hang_disk(node, away),
            _ => run.cluster.kill(node),
        }
        run.pass(away)?;
        run.cluster.heal();
        run.cluster.start(node);
        if u64::from(fault) == move_at {
            run.cluster.subscribe(run.chance.index(all.len()));
        }
    }
    until_settled(run, &all)
}
