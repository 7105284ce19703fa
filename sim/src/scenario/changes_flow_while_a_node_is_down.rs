//! One node of three is down for an hour, most of which is skipped, and a survivor restarts.
//!
//! Subscribers keep exact copies of the table before the node is back: one from the start, and one
//! that begins at the restarted node. More rows change than a stream can keep in memory.

use super::{LIVENESS_MAX, Scenario, three_nodes};
use crate::client::Workload;
use crate::cluster::ClusterShape;
use crate::invariants::{
    EveryCopyEqualsTheTable, EverySubscriberReceivesEveryRecord, Invariant, of_a_cluster,
};
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// How long clients write before the survivor restarts: enough to change about 2 MiB of rows.
const WRITING: Duration = Duration::from_secs(12);
const SKIPPED: Duration = Duration::from_secs(3_600);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "changes_flow_while_a_node_is_down",
    about: "a node is down for an hour and a survivor restarts; copies of the table stay exact",
    shape: || ClusterShape {
        workload: Workload {
            every: Duration::from_millis(100),
            subjects: 1_000,
            value_bytes_max: 16_000,
            ..Workload::default()
        },
        ..three_nodes()
    },
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: || of_subscribers().into_iter().chain(of_a_cluster()).collect(),
};

fn of_subscribers() -> [Box<dyn Invariant>; 2] {
    [
        Box::new(EverySubscriberReceivesEveryRecord),
        Box::new(EveryCopyEqualsTheTable),
    ]
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    let (away, survivor) = run.two_nodes();
    let first = run.any_node();
    run.cluster.subscribe_with_copy(first);
    run.pass_up_to_seconds(4)?;
    run.cluster.kill(away);
    run.fault();
    run.pass(WRITING)?;
    check_subscribers(run)?;

    run.trouble();
    run.cluster.suspend(SKIPPED, true);
    run.pass_up_to_seconds(3)?;
    run.cluster.kill(survivor);
    run.pass_up_to_seconds(2)?;
    run.cluster.start(survivor);
    run.until_ready_among(&run.cluster.running(), LIVENESS_MAX)?;
    run.cluster.subscribe_with_copy(survivor);
    run.pass_up_to_seconds(4)?;
    check_subscribers(run)
}

/// Pauses the clients until every subscriber has caught up.
fn check_subscribers(run: &mut SimRun) -> Result<(), RunFailure> {
    run.stop_writing(LIVENESS_MAX)?;
    run.check_now(&mut of_subscribers())?;
    run.cluster.set_writing(true);
    Ok(())
}
