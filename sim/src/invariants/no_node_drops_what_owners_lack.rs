//! A node drops the records of a partition only after every owner has them.
//!
//! When the frame that drops a partition becomes durable on a disk, every record that the node held
//! there as an owner has been durable on the disk of each owner. Owners are those of the table that
//! the frame names. Owners that never come back are skipped.
//!
//! This holds because a former owner keeps a record until every current owner has confirmed it.

use super::control_log::GrownControlLogs;
use super::standing::PlacedNodes;
use super::{Invariant, InvariantVerdict};
use crate::cluster::SimCluster;
use crate::history::WrittenRecord;
use crate::run::{RunFailure, SimRun};
use crate::world::DroppedRecord;
use cluster::control::ControlState;
use cluster::placement::PlacementTable;
use std::collections::BTreeMap;
use std::time::Duration;

/// How often the control logs are checked.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// Checks that a former owner drops a record only after all current owners have it.
#[derive(Debug, Default)]
pub struct NoNodeDropsWhatOwnersLack {
    next: Duration,
    grown: GrownControlLogs,
    tables: BTreeMap<u64, PlacementTable>,
}

impl Invariant for NoNodeDropsWhatOwnersLack {
    fn name(&self) -> &'static str {
        "no_node_drops_what_owners_lack"
    }

    fn watch(&mut self, cluster: &SimCluster, _: &[WrittenRecord]) -> InvariantVerdict {
        if cluster.elapsed() < self.next {
            return Ok(());
        }
        self.next = cluster.elapsed() + LOOK_EVERY;
        self.look(cluster)
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        let cluster = &run.cluster;
        let checked = self.look(cluster).and_then(|()| {
            let placed = PlacedNodes::of(cluster, &run.staying())?;
            // Drained nodes are checked as well: they have dropped the most.
            (0..cluster.nodes()).try_for_each(|node| self.check_disk(cluster, &placed, node))
        });
        Ok(checked)
    }
}

impl NoNodeDropsWhatOwnersLack {
    fn look(&mut self, cluster: &SimCluster) -> InvariantVerdict {
        for (_, view) in self.grown.look(cluster)? {
            for table in view.states.iter().filter_map(ControlState::table) {
                self.tables
                    .entry(table.epoch().0)
                    .or_insert_with(|| table.clone());
            }
        }
        Ok(())
    }

    fn check_disk(
        &self,
        cluster: &SimCluster,
        placed: &PlacedNodes,
        node: usize,
    ) -> InvariantVerdict {
        for DroppedRecord {
            id,
            home,
            epoch,
            at,
        } in cluster.disk(node).given_up()
        {
            let table = self
                .tables
                .get(&epoch)
                .ok_or_else(|| format!("node {node} dropped records at unknown epoch {epoch}"))?;
            let owners = table
                .owners(home)
                .iter()
                .filter_map(|owner| placed.nodes.get(owner));
            if let Some(owner) = owners
                .copied()
                .find(|owner| !cluster.disk(*owner).was_owned_at(&id, at))
            {
                return Err(format!(
                    "node {node} dropped {id} at {at:?} with partition {home:?}, in epoch {epoch}, \
                     before node {owner} had it"
                ));
            }
        }
        Ok(())
    }
}
