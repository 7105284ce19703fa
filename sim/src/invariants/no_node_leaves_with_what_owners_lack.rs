//! A drained node leaves no record behind that an owner lacks.
//!
//! This is checked as soon as a control log shows that a draining node is no longer a member. Every
//! record on its disk, as an owner's record or as a hint, is then durable on each owner of its
//! partition in the newest table. Owners that never come back are skipped.
//!
//! This holds because a draining node first delivers its hints, and keeps a record until every
//! current owner has confirmed it.

use super::control_log::GrownControlLogs;
use super::standing::{PlacedNodes, node_on};
use super::{Invariant, InvariantVerdict};
use crate::cluster::SimCluster;
use crate::history::WrittenRecord;
use crate::run::{RunFailure, SimRun};
use cluster::NodeId;
use cluster::control::ControlState;
use cluster::placement::homes;
use std::collections::BTreeSet;
use std::time::Duration;

/// How often the control logs are checked.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Checks that a drained node leaves only after the owners have all its records.
#[derive(Debug, Default)]
pub struct NoNodeLeavesWithWhatOwnersLack {
    next: Duration,
    grown: GrownControlLogs,
    draining: BTreeSet<NodeId>,
    looked_at: BTreeSet<NodeId>,
}

impl Invariant for NoNodeLeavesWithWhatOwnersLack {
    fn name(&self) -> &'static str {
        "no_node_leaves_with_what_owners_lack"
    }

    fn watch(&mut self, cluster: &SimCluster, _: &[WrittenRecord]) -> InvariantVerdict {
        if cluster.elapsed() < self.next {
            return Ok(());
        }
        self.next = cluster.elapsed() + LOOK_EVERY;
        let all: Vec<_> = (0..cluster.nodes()).collect();
        for (_, view) in self.grown.look(cluster)? {
            for state in &view.states {
                self.draining.extend(state.draining());
                let gone: Vec<_> = self.gone(state);
                self.looked_at.extend(gone.iter().copied());
                gone.into_iter()
                    .try_for_each(|gone| left_nothing(cluster, &all, gone))?;
            }
        }
        Ok(())
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        // Checks once more, for nodes that were removed since the last check.
        self.next = Duration::ZERO;
        let looked = self.watch(&run.cluster, &[]);
        let seen = self.looked_at.len();
        let wanted = run.drained();
        Ok(looked.and_then(|()| match seen {
            seen if seen < wanted => Err(format!(
                "{wanted} nodes were drained, but only {seen} were checked"
            )),
            _ => Ok(()),
        }))
    }
}

impl NoNodeLeavesWithWhatOwnersLack {
    /// The nodes that were draining, are removed in this state, and were not checked yet.
    fn gone(&self, state: &ControlState) -> Vec<NodeId> {
        state
            .removed()
            .filter(|node| self.draining.contains(node) && !self.looked_at.contains(node))
            .collect()
    }
}

fn left_nothing(cluster: &SimCluster, all: &[usize], gone: NodeId) -> InvariantVerdict {
    let placed = PlacedNodes::of(cluster, all)?;
    let Some(node) = all
        .iter()
        .find(|node| node_on(cluster.disk(**node)) == Some(gone))
    else {
        return Ok(());
    };
    let disk = cluster
        .on_disk(*node)
        .map_err(|error| format!("node {node}: {error}"))?;
    for home in homes() {
        let unreadable = |error: super::UnreadableLog| format!("node {node}: {error}");
        let held = disk
            .elements(home)
            .map_err(unreadable)?
            .into_iter()
            .map(|element| element.id);
        let hints = disk
            .hints(home)
            .map_err(unreadable)?
            .into_iter()
            .map(|hint| hint.id());
        for id in held.chain(hints) {
            let owners = placed
                .table
                .owners(home)
                .iter()
                .filter_map(|owner| placed.nodes.get(owner));
            let lacks =
                |owner: &&usize| !cluster.disk(**owner).was_owned_at(&id, cluster.elapsed());
            if let Some(owner) = owners.into_iter().find(lacks) {
                return Err(format!(
                    "node {node} left the cluster with {id} of partition {home:?}, which its owner \
                     {owner} lacks"
                ));
            }
        }
    }
    Ok(())
}
