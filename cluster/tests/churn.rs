//! Tests fifty machines that come and go, with the real membership, planner and steps. This is a
//! short part of `cargo run --release -p cluster --example churn`.

use crate::simulation::churn::ChurningCluster;
use crate::simulation::{SECOND, SimulationShape, percentile};

#[test]
#[ignore = "a slow variant"]
fn fifty_machines_come_and_go_and_no_home_moves_needlessly() {
    let mut churn = ChurningCluster::start(SimulationShape {
        machines: 50,
        ..SimulationShape::three(1)
    });
    churn.simulation.run_for(30 * SECOND);
    let returns = churn.anyone();
    churn.kill(returns);
    churn.boot(returns);

    let lost = churn.anyone();
    churn.kill(lost);
    let replaced = churn.replace(lost);
    assert_eq!(
        (replaced.moved, replaced.tables),
        (replaced.least, 3),
        "{replaced:?}"
    );
    let added = churn.add();
    assert!(
        (added.least..=added.least + 1).contains(&added.moved),
        "{added:?}"
    );
    let leaves = churn.anyone();
    let drained = churn.drain(leaves);
    assert_eq!(drained.moved, drained.least, "{drained:?}");

    assert_eq!(churn.false_verdicts, 0);
    assert_eq!(churn.simulation.measures.renewals, 0);
    assert_eq!(
        churn.found.len(),
        3 * 49 + 1,
        "each survivor found each crash; the last time there were 50 of them"
    );
    assert!(
        percentile(&mut churn.found, 990) <= 4 * SECOND,
        "{:?}",
        churn.found
    );
}
