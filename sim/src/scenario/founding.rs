//! Five fresh nodes each expect three founders. In each round a random group of three is connected,
//! and some of them lose power.
//!
//! Any three nodes may found a cluster. A node that has promised to be in one must never be in
//! another, whatever it has forgotten. So at the end there may be one cluster, or none, but not
//! two.

use super::Scenario;
use crate::cluster::{ClusterShape, ClusterSite};
use crate::invariants::{Invariant, NoSecondFounding};
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// Number of nodes; each expects `EXPECTED` founders.
const NODES: usize = 5;
const EXPECTED: u64 = 3;
/// Number of rounds, each with a new random group of three connected nodes.
const ROUNDS: u32 = 6;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "founding",
    about: "five fresh nodes each expect three founders; changing groups of three reach each \
            other, while power fails",
    shape,
    faults,
    liveness_max: Duration::from_secs(30),
    invariants: || -> Vec<Box<dyn Invariant>> { vec![Box::new(NoSecondFounding::default())] },
};

fn shape() -> ClusterShape {
    let settings =
        |settings: &mut node::settings::Settings, _| settings.bootstrap_expect = Some(EXPECTED);
    ClusterShape {
        nodes: NODES,
        clients: 0,
        is_founded: false,
        settings,
        ..ClusterShape::default()
    }
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    for _ in 0..ROUNDS {
        let (inside, outside) = three_of_five(run);
        let sites = |nodes: &[usize]| {
            nodes
                .iter()
                .copied()
                .map(ClusterSite::Node)
                .collect::<Vec<_>>()
        };
        run.cluster.partition(&sites(&inside), &sites(&outside));
        inside.iter().for_each(|node| run.cluster.start(*node));
        let together = run
            .chance
            .between(Duration::from_millis(500), Duration::from_secs(3));
        run.pass(together)?;
        if let [deaf, others @ ..] = inside.as_slice() {
            run.cluster
                .partition_oneway(&sites(others), &[ClusterSite::Node(*deaf)]);
            let cut_time = run.chance.between(Duration::ZERO, Duration::from_secs(1));
            run.pass(cut_time)?;
        }
        for node in inside {
            if run.chance.below(2) == 0 {
                run.cluster.power_loss(node);
            }
        }
        run.cluster.heal();
    }
    Ok(())
}

/// Splits the nodes into a random group of three and the rest.
fn three_of_five(run: &mut SimRun) -> (Vec<usize>, Vec<usize>) {
    let mut outside: Vec<_> = (0..NODES).collect();
    let mut inside = Vec::new();
    while u64::try_from(inside.len()).is_ok_and(|count| count < EXPECTED) {
        inside.push(outside.swap_remove(run.chance.index(outside.len())));
    }
    (inside, outside)
}
