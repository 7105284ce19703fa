//! Subscribers read the feed from the first record, while partitions leave the nodes that serve it
//! and logs are compacted.
//!
//! Sending all records of a partition takes time. If the partition moves meanwhile, another owner
//! sends the rest. Only the owner that serves the partition in the feed knows how far it has been
//! sent.

use super::change::{ask_for_copies, until_homes_set_out, until_settled};
use super::{LIVENESS_MAX, Scenario, three_nodes};
use crate::client::Workload;
use crate::cluster::ClusterShape;
use crate::invariants::{
    EveryCopyEqualsTheTable, EverySubscriberReceivesEveryRecord, Invariant, of_a_cluster,
};
use crate::run::{RunFailure, SimRun};
use crate::world::DiskTiming;
use std::time::Duration;

/// Disk latency during the move. Sending a node's records then takes about as long as moving some
/// of its partitions away.
const CALL: Duration = Duration::from_millis(1);
/// How long new subscribers keep arriving. A log is compacted at most every 15 s.
const COMING: Duration = Duration::from_secs(18);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "homes_move_under_a_feed",
    about: "subscribers read from the first record while partitions leave the nodes that serve it, \
            and logs are compacted",
    shape,
    faults,
    liveness_max: LIVENESS_MAX,
    invariants,
};

/// Records are long, so that a node needs many pages to send them. Logs are compacted even for
/// little garbage.
fn shape() -> ClusterShape {
    let workload = Workload {
        value_bytes_max: 4_000,
        ..Workload::default()
    };
    ClusterShape {
        workload,
        settings: |settings, _| settings.compaction_garbage_percent = 5,
        ..three_nodes()
    }
}

fn invariants() -> Vec<Box<dyn Invariant>> {
    let delivery: Box<dyn Invariant> = Box::new(EverySubscriberReceivesEveryRecord);
    [delivery, Box::new(EveryCopyEqualsTheTable)]
        .into_iter()
        .chain(of_a_cluster())
        .collect()
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    let all: Vec<_> = (0..run.cluster.nodes()).collect();
    ask_for_copies(run, &all, 3)?;
    run.pass_up_to_seconds(4)?;
    until_settled(run, &all)?;
    run.trouble();
    all.iter().for_each(|node| {
        run.cluster.set_timing(
            *node,
            DiskTiming {
                call: CALL,
                ..DiskTiming::ORDINARY
            },
        )
    });
    ask_for_copies(run, &all, 2)?;
    until_homes_set_out(run, &all)?;
    for node in &all {
        match node {
            0 => run.cluster.subscribe_with_copy(*node),
            _ => run.cluster.subscribe(*node),
        }
        run.pass_up_to_seconds(3)?;
    }
    until_settled(run, &all)?;
    all.iter()
        .for_each(|node| run.cluster.set_timing(*node, DiskTiming::ORDINARY));
    let until = run.cluster.elapsed() + COMING;
    while run.cluster.elapsed() < until {
        // The subscribers of this node continue at another one, from their last cursor.
        let node = run.any_node();
        run.cluster.kill(node);
        run.pass_up_to_seconds(2)?;
        run.cluster.start(node);
        run.cluster.subscribe(node);
        run.pass_up_to_seconds(4)?;
    }
    Ok(())
}
