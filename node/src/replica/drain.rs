//! Tracks the partitions that this node still holds but no longer owns, and its drain progress.

use crate::membership::reports::has_finding;
use crate::replica::LocalReplica;
use ::cluster::NodeId;
use ::cluster::anti_entropy::drain_state::DrainState;
use ::cluster::anti_entropy::drain_wait::{DrainWait, OwnerHindrance};
use ::cluster::anti_entropy::former_homes;
use ::cluster::findings::Code;
use ::cluster::placement::{PlacementTable, homes};
use host::lock;
use model::Home;
use model::set::SetSum;
use proto::HomeHints;
use std::collections::{BTreeMap, BTreeSet};
use storage::store::{ReadError, StoreReader};

/// The checksums of some partitions' sets.
pub(crate) type HomeChecksums = BTreeMap<Home, SetSum>;

impl LocalReplica {
    /// Counts the partitions that this node holds without owning them, or is still removing from
    /// its index. Returns the total number of partitions if the store cannot be read.
    pub(crate) fn count_former_homes(&self) -> u16 {
        let state = self.node.control_state();
        let Some(table) = state.table() else { return 0 };
        let going = former_homes(table, self.node.id, self.node.store.reader().going());
        let held = self
            .held_of_others(table)
            .map(|held| held.union(&going).count());
        held.map_or(Home::COUNT, |homes| {
            u16::try_from(homes).unwrap_or(u16::MAX)
        })
    }

    /// Whether partitions are still to move between nodes, or to be removed from this one.
    pub(crate) fn has_partitions_moving(&self) -> bool {
        self.node.control_state().homes_to_move() > 0 || self.count_former_homes() > 0
    }

    /// The partitions that this node holds but does not own under `table`; `None` if the store
    /// cannot be read. It never waits for the disk, so a partition with only tombstones counts
    /// until [`Self::orphaned_homes`] has read it.
    fn held_of_others(&self, table: &PlacementTable) -> Option<BTreeSet<Home>> {
        let mut held = former_sums(self.node.store.reader(), table, self.node.id).ok()?;
        let emptied = lock(&self.emptied_homes);
        held.retain(|home, sum| emptied.get(home) != Some(sum));
        Some(held.into_keys().collect())
    }

    /// Reads the partitions that this node holds records of but does not own, with their checksums.
    /// Returns `None` if there is no placement table yet, or the store cannot be read.
    pub(crate) async fn orphaned_homes(&self) -> Option<HomeChecksums> {
        let table = self.node.table()?;
        let me = self.node.id;
        let read = self.node.store.read(move |reader| {
            let mut held = HomeChecksums::new();
            let mut emptied = HomeChecksums::new();
            for (home, sum) in former_sums(reader, &table, me)? {
                match reader.holds_records(home)? {
                    true => held.insert(home, sum),
                    false => emptied.insert(home, sum),
                };
            }
            Ok::<_, ReadError>((held, emptied))
        });
        let (held, emptied) = read.await.ok()?.ok()?;
        *lock(&self.emptied_homes) = emptied;
        Some(held)
    }

    /// Advances this node's drain, given the hints that it holds. [`crate::status`] calls it before
    /// each report.
    pub(crate) fn advance_drain(&self, hints: &[HomeHints]) -> DrainState {
        let state = self.node.control_state();
        let is_spare = state.is_spare(self.node.id) && !self.node.is_removal_deferred();
        // Index entries left by a dropped partition do not matter: no owner needs them.
        let holds_none = || {
            state
                .table()
                .and_then(|table| self.held_of_others(table))
                .is_some_and(|held| held.is_empty())
        };
        self.health
            .note_drain(is_spare, is_spare && holds_none() && has_none(hints))
    }

    /// What this node's drain waits for; `None` unless it is draining. `leader` leads the control
    /// plane.
    pub(crate) fn drain_wait(&self, leader: impl FnOnce() -> Option<NodeId>) -> Option<DrainWait> {
        let state = self.node.control_state();
        let table = state.table().filter(|_| self.node.is_draining())?;
        if !state.is_spare(self.node.id) {
            return Some(match state.is_paused() {
                true => DrainWait::Resume,
                false => DrainWait::Moves {
                    homes: homes()
                        .filter(|home| table.holds(self.node.id, *home))
                        .count(),
                    hindered: self.hindrances(self.node.member_ids()),
                },
            });
        }
        let held = self.held_of_others(table)?;
        let mut hints = self.node.store.reader().hints_by_home();
        hints.retain(|_, count| *count > 0);
        if !held.is_empty() || !hints.is_empty() {
            let left = held.iter().chain(hints.keys());
            let owners = left.flat_map(|home| table.owners(*home)).copied();
            return Some(DrainWait::Confirmations {
                homes: held.len(),
                hints: hints.values().sum(),
                hindered: self.hindrances(owners.collect()),
            });
        }
        Some(match self.health.drain_state() {
            _ if self.node.is_removal_deferred() => DrainWait::Clients,
            DrainState::Open | DrainState::Shut => DrainWait::Writes,
            DrainState::Ready => DrainWait::Removal(leader()),
        })
    }

    /// Those of `nodes` that cannot take this node's records now, each with the reason.
    fn hindrances(&self, nodes: BTreeSet<NodeId>) -> BTreeMap<NodeId, OwnerHindrance> {
        const REPORTED: [(Code, OwnerHindrance); 3] = [
            (Code::DiskFull, OwnerHindrance::DiskFull),
            (Code::DiskStalled, OwnerHindrance::DiskStalled),
            (Code::RepairPaused, OwnerHindrance::RepairPaused),
        ];
        let reports = self.node.reports.lately(self.node.now());
        let hindrance = |node: NodeId| {
            if node != self.node.id && !self.node.view.borrow().alive.contains_key(&node) {
                return Some((node, OwnerHindrance::Silent));
            }
            let report = reports.get(&node)?;
            let (_, why) = REPORTED
                .iter()
                .find(|(code, _)| has_finding(report, *code))?;
            Some((node, *why))
        };
        nodes.into_iter().filter_map(hindrance).collect()
    }
}

/// The checksums of the partitions that have records or tombstones here, but other owners.
fn former_sums(
    reader: &StoreReader,
    table: &PlacementTable,
    me: NodeId,
) -> Result<HomeChecksums, ReadError> {
    let mut sums: HomeChecksums = reader.homes()?.into_iter().collect();
    let former = former_homes(table, me, sums.keys().copied());
    sums.retain(|home, _| former.contains(home));
    Ok(sums)
}

fn has_none(hints: &[HomeHints]) -> bool {
    #[cfg(feature = "planted")]
    if planted::is(planted::PlantedBug::DrainForgetsHints) {
        return true;
    }
    hints.iter().all(|hints| hints.hints == 0)
}
