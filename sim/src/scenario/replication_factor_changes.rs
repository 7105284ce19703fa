//! Operators of three nodes raise the replication factor to three and lower it to two again, while
//! clients write and nodes are killed or cut off.
//!
//! The placement table changes during writes. A node must not accept a write that was routed by an
//! older or a newer table than its own. A node that was away meanwhile comes back with the old
//! table.

use super::change::{epochs, set, until_epoch, until_settled};
use super::{LIVENESS_MAX, Scenario, three_nodes};
use crate::invariants::{
    Invariant, NoNodeDropsWhatOwnersLack, NoNodeLeavesWithWhatOwnersLack,
    NoNodeTakesWhatIsNotItsOwn, of_a_cluster,
};
use crate::run::{RunFailure, SimRun};
use serde_json::json;
use std::time::Duration;

/// The replication factors, one after the other. The first table has two copies.
const FACTORS: [u8; 2] = [3, 2];

pub(super) const SCENARIO: Scenario = Scenario {
    name: "replication_factor_changes",
    about: "the replication factor goes from two to three and back on three nodes, some of which \
            are killed or cut off",
    shape: three_nodes,
    faults,
    liveness_max: LIVENESS_MAX,
    invariants,
};

/// The invariants of every cluster, and those for a changing placement table.
pub(super) fn invariants() -> Vec<Box<dyn Invariant>> {
    let added: [Box<dyn Invariant>; 3] = [
        Box::new(NoNodeTakesWhatIsNotItsOwn::default()),
        Box::new(NoNodeDropsWhatOwnersLack::default()),
        Box::new(NoNodeLeavesWithWhatOwnersLack::default()),
    ];
    added.into_iter().chain(of_a_cluster()).collect()
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    change_copies(run, Duration::from_secs(2))
}

/// Sets each replication factor in `FACTORS`, often while one node is away and learns of it up to
/// `late_max` later. After each change a node is killed and restarted.
pub(super) fn change_copies(run: &mut SimRun, late_max: Duration) -> Result<(), RunFailure> {
    for copies in FACTORS {
        let before = run
            .chance
            .between(Duration::from_millis(500), Duration::from_secs(2));
        run.pass(before)?;
        run.trouble();
        let absent = run.any_node();
        let absent = match run.chance.below(4) {
            0 => None,
            1 => {
                run.cluster.kill(absent);
                Some(absent)
            }
            _ => {
                run.cluster.isolate(absent);
                Some(absent)
            }
        };
        let all: Vec<_> = (0..run.cluster.nodes()).collect();
        let present: Vec<_> = all
            .iter()
            .copied()
            .filter(|node| Some(*node) != absent)
            .collect();
        let known = epochs(run, &present)?
            .into_iter()
            .flatten()
            .max()
            .unwrap_or_default();
        set(run, &present, &json!({"replication_factor": copies}))?;
        until_epoch(run, &present, known + 1)?;
        let late = run.chance.between(Duration::ZERO, late_max);
        run.pass(late)?;
        run.cluster.heal();
        absent.into_iter().for_each(|node| run.cluster.start(node));
        until_epoch(run, &all, known + 1)?;
        let node = run.any_node();
        run.cluster.kill(node);
        let away = run
            .chance
            .between(Duration::from_millis(50), Duration::from_secs(3));
        run.pass(away)?;
        run.cluster.start(node);
        until_settled(run, &all)?;
        run.until_ready(SCENARIO.liveness_max)?;
    }
    Ok(())
}
