//! All three nodes lose power, and the one that is the seed of all others does not come back for a
//! while.
//!
//! A seed is needed only for the first contact. Members know each other's addresses from the
//! control plane, so any two of three nodes find each other and take writes.

use super::{Scenario, three_nodes};
use crate::cluster::ClusterShape;
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// The node that all have as their only seed.
const SEED: usize = 0;
/// Timeout for the two remaining nodes to accept writes: a few rounds of gossip announcements.
const FOUND_MAX: Duration = Duration::from_secs(15);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "the_seed_is_lost",
    about: "three nodes lose power; the only seed of all of them stays away, and the other two \
            find each other",
    shape,
    faults,
    liveness_max: Duration::from_secs(60),
    invariants: of_a_cluster,
};

fn shape() -> ClusterShape {
    ClusterShape {
        settings: |settings, _| settings.seeds.0.truncate(1),
        ..three_nodes()
    }
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(3)?;
    run.trouble();
    let all = run.staying();
    all.iter().for_each(|node| run.cluster.power_loss(*node));
    run.pass_up_to_seconds(2)?;
    all.iter()
        .filter(|node| **node != SEED)
        .for_each(|node| run.cluster.start(*node));
    let before = run.cluster.history().acknowledgements();
    let is_written = |run: &SimRun| run.cluster.history().acknowledgements() > before;
    run.until(
        "two of three take a write without the seed",
        FOUND_MAX,
        is_written,
    )?;
    run.pass_up_to_seconds(5)
}
