//! The cluster key is rotated, step by step and node by node, while clients write; then again, with
//! a node down.
//!
//! Nodes that are one step apart accept each other, so clients notice nothing of the first
//! rotation. A node that comes back more than one step behind is refused, until it gets the current
//! key file.

use super::{Scenario, three_nodes};
use crate::cluster::ProcessState;
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// Number of steps in a key rotation.
const STEPS: usize = 3;
/// How long a node may take until it listens.
const LISTENS_MAX: Duration = Duration::from_secs(10);
/// The invariant that is violated if a write fails.
const UNNOTICED: &str = "clients notice nothing of a rotation of the cluster key";

pub(super) const SCENARIO: Scenario = Scenario {
    name: "cluster_key_rotates_with_a_node_away",
    about: "the cluster key is rotated under load, which clients do not notice, and again with a \
            node down",
    shape: three_nodes,
    faults,
    liveness_max: Duration::from_secs(60),
    invariants: of_a_cluster,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    let began = run.cluster.elapsed();
    for _ in 0..STEPS {
        run.cluster.rotate_key(false);
        let first = run.any_node();
        for step in 0..run.cluster.nodes() {
            let pause = run.chance.between(Duration::ZERO, Duration::from_secs(1));
            run.pass(pause)?;
            run.cluster.give_key((first + step) % run.cluster.nodes());
        }
    }
    run.pass(Duration::from_secs(1))?;
    let errors = run
        .cluster
        .history()
        .recovery_time(began, run.cluster.elapsed());
    if !errors.is_zero() {
        return Err(RunFailure::Violated {
            invariant: UNNOTICED,
            detail: format!("clients saw errors for {errors:?}"),
        });
    }

    let away = run.any_node();
    run.cluster.kill(away);
    run.fault();
    let steps = 1 + run.chance.index(STEPS);
    for _ in 0..steps {
        run.cluster.rotate_key(false);
        for node in (0..run.cluster.nodes()).filter(|node| *node != away) {
            let pause = run
                .chance
                .between(Duration::ZERO, Duration::from_millis(500));
            run.pass(pause)?;
            run.cluster.give_key(node);
        }
    }
    run.trouble();
    run.cluster.start(away);
    run.until("the node listens", LISTENS_MAX, |run| {
        run.cluster.process(away) == ProcessState::Up
    })?;
    if steps > 1 {
        let kept_out = run.chance.between(Duration::ZERO, Duration::from_secs(5));
        run.pass(kept_out)?;
        run.cluster.give_key(away);
    }
    run.until_ready(SCENARIO.liveness_max)
}
