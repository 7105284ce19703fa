//! Five nodes suffer many faults at once, and then one of them never comes back. The others must
//! come to rest without it.
//!
//! Faults accumulate, and are healed all at once. The lost node has no power or no disk, or keeps
//! running in isolation. The other four nodes have every acknowledged record, and are a quorum.

use super::{LIVENESS_MAX, Scenario};
use crate::cluster::{ClusterShape, ClusterSite};
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use crate::world::{DiskTiming, FaultRates};
use std::time::Duration;

/// Number of random faults injected before a node is lost for good.
const FAULTS: u32 = 10;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "a_core_is_left",
    about: "five nodes suffer many faults at once, and one of them never comes back",
    shape,
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: of_a_cluster,
};

fn shape() -> ClusterShape {
    ClusterShape {
        nodes: 5,
        ..ClusterShape::default()
    }
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.trouble();
    for _ in 0..FAULTS {
        run.pass_up_to_seconds(2)?;
        go_wrong(run);
    }
    let lost = run.any_node();
    match run.chance.below(3) {
        0 => run.cluster.power_loss(lost),
        1 => run.cluster.lose_disk(lost),
        _ => run.leave_cut_off(lost),
    }
    run.forget(lost);
    Ok(())
}

/// Injects one more random fault, or heals the network and restarts the nodes that are down.
fn go_wrong(run: &mut SimRun) {
    let (node, other) = run.two_nodes();
    match run.chance.below(10) {
        0 => run.cluster.kill(node),
        1 => run.cluster.power_loss(node),
        2 => run
            .cluster
            .partition(&[ClusterSite::Node(node)], &[ClusterSite::Node(other)]),
        3 => run
            .cluster
            .partition_oneway(&[ClusterSite::Node(node)], &[ClusterSite::Node(other)]),
        4 => {
            let time = run
                .chance
                .between(Duration::from_millis(200), Duration::from_secs(3));
            run.cluster.stall(node, time);
        }
        5 => {
            let lateness_max = Duration::from_millis(200);
            let [lost_in_a_million, doubled_in_a_million, late_in_a_million] = [50_000; 3];
            let storm = FaultRates {
                lost_in_a_million,
                doubled_in_a_million,
                late_in_a_million,
                lateness_max,
            };
            run.cluster.set_network_faults(node, storm);
        }
        6 => {
            let sync_min = Duration::from_millis(20);
            let sync_max = Duration::from_millis(200);
            run.cluster.set_timing(
                node,
                DiskTiming {
                    sync_min,
                    sync_max,
                    ..DiskTiming::ORDINARY
                },
            );
        }
        7 => {
            let time = run
                .chance
                .between(Duration::from_secs(1), Duration::from_secs(12));
            run.cluster.hang_disk(node, time);
        }
        8 => run.cluster.make_disks_unequal(),
        _ => {
            run.cluster.heal();
            (0..run.cluster.nodes()).for_each(|node| run.cluster.start(node));
        }
    }
}
