//! The network between nodes is cut, in both directions, in one, or again and again, while clients
//! still reach all nodes.
//!
//! Writing two copies needs no majority, so both sides may take writes. Afterwards their records
//! must converge.
//!
//! The cuts go on until the clients have edited their lists enough to test the invariant on them.

use super::{Scenario, three_nodes};
use crate::client::{ExpectedLists, ListAct};
use crate::cluster::ClusterSite;
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use std::ops::Range;
use std::time::Duration;

/// Minimum number of times that the network between nodes is cut in one run.
const CUTS_MIN: usize = 3;
/// The run fails if the lists are still untested after this many cuts.
const CUTS_MAX: usize = 12;
/// Number of times that a flapping link goes down.
const FLAPS: u32 = 8;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "partition",
    about: "nodes are cut off from each other, both ways, one way, and flapping",
    shape: three_nodes,
    faults,
    liveness_max: Duration::from_secs(60),
    invariants: of_a_cluster,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    let mut cuts = Vec::new();
    for _ in 0..CUTS_MAX {
        let before = run.chance.between(Duration::ZERO, Duration::from_secs(2));
        run.pass(before)?;
        let (node, other) = run.two_nodes();
        run.fault();
        let first_act = run.cluster.lists().acts().len();
        match run.chance.below(4) {
            0 => {
                run.cluster.isolate(node);
                let cut = run
                    .chance
                    .between(Duration::from_secs(1), Duration::from_secs(8));
                run.pass(cut)?;
            }
            1 => {
                run.cluster
                    .partition(&[ClusterSite::Node(node)], &[ClusterSite::Node(other)]);
                let cut = run
                    .chance
                    .between(Duration::from_secs(1), Duration::from_secs(8));
                run.pass(cut)?;
            }
            2 => {
                run.cluster
                    .partition_oneway(&[ClusterSite::Node(node)], &[ClusterSite::Node(other)]);
                let cut = run
                    .chance
                    .between(Duration::from_secs(1), Duration::from_secs(8));
                run.pass(cut)?;
            }
            _ => flap(run, node)?,
        }
        run.cluster.heal();
        run.trouble();
        let acts = run.cluster.lists().acts();
        cuts.push(first_act..acts.len());
        if cuts.len() >= CUTS_MIN && are_lists_tested(&acts, &cuts) {
            // Further acts could add all removed items again.
            run.cluster.lists().stop();
            return Ok(());
        }
    }
    Err(RunFailure::Stuck {
        what: "concurrent additions and a removal succeed while the network is cut".to_owned(),
        limit: run.cluster.elapsed(),
    })
}

/// Whether some items must be present and others absent, and these acts succeeded during cuts: a
/// removal, and concurrent additions to one list, with one key and at two nodes. Each of `cuts` has
/// the indices of the acts that began during it.
fn are_lists_tested(acts: &[ListAct], cuts: &[Range<usize>]) -> bool {
    let during_cuts = acts.iter().enumerate().filter(|(index, act)| {
        !act.claims.is_empty()
            && cuts
                .iter()
                .any(|cut| cut.contains(index) && act.precedes(cut.end - 1))
    });
    let (removals, additions): (Vec<_>, Vec<_>) = during_cuts.partition(|(_, act)| act.is_removal);
    let has_race = additions.iter().any(|(first, one)| {
        additions.iter().any(|(second, other)| {
            first < second
                && !one.precedes(*second)
                && (&one.subject, one.author) == (&other.subject, other.author)
                && one.node != other.node
        })
    });
    has_race && !removals.is_empty() && ExpectedLists::after(acts).has_both_outcomes()
}

/// The link of a node to the others goes down and up again.
fn flap(run: &mut SimRun, node: usize) -> Result<(), RunFailure> {
    for _ in 0..FLAPS {
        run.cluster.isolate(node);
        let down = run
            .chance
            .between(Duration::from_millis(50), Duration::from_secs(1));
        run.pass(down)?;
        run.cluster.heal();
        let up = run
            .chance
            .between(Duration::from_millis(50), Duration::from_secs(1));
        run.pass(up)?;
    }
    Ok(())
}
