//! Tracks the partitions that this node still holds but no longer owns, and its drain progress.

use crate::replica::LocalReplica;
use ::cluster::NodeId;
use ::cluster::anti_entropy::drain_state::DrainState;
use ::cluster::anti_entropy::former_homes;
use ::cluster::placement::PlacementTable;
use model::Home;
use model::set::SetSum;
use proto::HomeHints;
use std::collections::{BTreeMap, BTreeSet};
use storage::store::{ReadError, StoreReader};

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

    /// The partitions that this node holds but does not own under `table`; `None` if the store
    /// cannot be read.
    fn held_of_others(&self, table: &PlacementTable) -> Option<BTreeSet<Home>> {
        orphaned_homes(self.node.store.reader(), table, self.node.id)
            .ok()
            .map(|held| held.into_keys().collect())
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
}

/// Returns the partitions that this node holds but does not own under `table`, with their
/// checksums.
pub(crate) fn orphaned_homes(
    reader: &StoreReader,
    table: &PlacementTable,
    me: NodeId,
) -> Result<BTreeMap<Home, SetSum>, ReadError> {
    let homes: BTreeMap<_, _> = reader.homes()?.into_iter().collect();
    let former = former_homes(table, me, homes.keys().copied()).into_iter();
    let with_records = former.map(|home| Ok(reader.holds_records(home)?.then_some(home)));
    let with_records = with_records.collect::<Result<Vec<_>, ReadError>>()?;
    Ok(with_records
        .into_iter()
        .flatten()
        .filter_map(|home| Some((home, *homes.get(&home)?)))
        .collect())
}

fn has_none(hints: &[HomeHints]) -> bool {
    #[cfg(feature = "planted")]
    if planted::is(planted::PlantedBug::DrainForgetsHints) {
        return true;
    }
    hints.iter().all(|hints| hints.hints == 0)
}
