//! Anti-entropy: pairs of owners compare the record sets of the partitions that they share, and
//! send each other the missing records.
//!
//! - [`schedule`] picks the next peer to compare with, and `shared` picks the partitions.
//! - [`session`] compares and repairs, using the requests in [`question`].
//! - [`turns`] decides which of two nodes sends records.
//! - [`read_eligibility`] tracks which partitions this node may serve reads for meanwhile.
//! - [`catch_up`] tracks when a joining owner has all records of a partition in transit.
//! - [`crate::throttle`] limits how fast records are stored, and [`write_delay`] measures how much
//!   clients notice.
//! - [`handover`] sends the records of partitions that this node no longer owns to their owners.
//! - [`salvage`] recovers the records of a removed node.
//! - [`drain_state`] decides when a draining node may be removed.
//! - [`peer_sync`] reports the sync progress with each peer.
//!
//! None of them reads a record, sends anything, or reads a clock.

pub mod catch_up;
pub mod drain_state;
pub mod drain_wait;
pub mod handover;
pub mod peer_sync;
pub mod question;
pub mod read_eligibility;
pub mod salvage;
pub mod schedule;
pub mod session;
mod shared;
pub mod turns;
pub mod write_delay;

pub use crate::anti_entropy::shared::SharedHomes;

use crate::id::NodeId;
use crate::placement::PlacementTable;
use model::set::SetLeaf;
use model::{Home, RecordId, Stamp};
use std::collections::BTreeSet;

/// One element of a partition's record set. Lists of elements are sorted by stamp, then by id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SetElement {
    /// The record's stamp on this node.
    pub stamp: Stamp,
    /// The record's id.
    pub id: RecordId,
    /// The hash of the record's id, stamp and signatures.
    pub leaf: SetLeaf,
}

/// The records of a partition, up to a cutoff, that only one of two nodes had at the end of a
/// session.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HomeDifference {
    /// Records that this node still lacks.
    pub missing_here: MissingRecords,
    /// Records that the peer still lacks, as far as this node knows.
    pub missing_there: MissingRecords,
}

/// Records that a node lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MissingRecords {
    /// The ids of the missing records, at most [`MissingRecords::IDS_MAX`].
    pub ids: BTreeSet<RecordId>,
    /// Number of missing records that are not listed in `ids`.
    pub others: u64,
    /// The earliest stamp of a missing record; `None` if none is missing.
    pub oldest: Option<Stamp>,
}

impl MissingRecords {
    /// Maximum number of ids that are listed.
    pub const IDS_MAX: usize = 256;

    /// How many records are missing.
    pub fn count(&self) -> u64 {
        self.others.saturating_add(self.ids.len() as u64)
    }

    /// Counts a record as missing, and keeps its id if there is room.
    pub fn add(&mut self, id: RecordId, stamp: Stamp) {
        self.oldest = Some(self.oldest.map_or(stamp, |oldest| oldest.min(stamp)));
        if self.ids.len() < Self::IDS_MAX {
            self.ids.insert(id);
        } else if !self.ids.contains(&id) {
            self.others += 1;
        }
    }

    /// Adds `count` records of unknown id, all stamped at or after `since`.
    pub fn add_others(&mut self, count: u64, since: Stamp) {
        if count > 0 {
            self.oldest = Some(self.oldest.map_or(since, |oldest| oldest.min(since)));
            self.others = self.others.saturating_add(count);
        }
    }

    /// Adds `more`, which must not share any record with `self`.
    pub fn join(&mut self, more: Self) {
        let Self {
            ids,
            others,
            oldest,
        } = more;
        self.oldest = self.oldest.into_iter().chain(oldest).min();
        self.others = self.others.saturating_add(others);
        for id in ids {
            if self.ids.len() < Self::IDS_MAX {
                self.ids.insert(id);
            } else {
                self.others += 1;
            }
        }
    }
}

/// Returns the partitions in `held` that the table no longer assigns to `me`. Their records must be
/// handed over.
///
/// [`handover`] sends them. The result never includes [`Home::GLOBAL`].
pub fn former_homes(
    table: &PlacementTable,
    me: NodeId,
    held: impl IntoIterator<Item = Home>,
) -> BTreeSet<Home> {
    #[cfg(feature = "planted")]
    if planted::is(planted::PlantedBug::FormerOwnerDropsTooEarly) {
        return held
            .into_iter()
            .filter(|home| *home != Home::GLOBAL && !table.owns(me, *home))
            .collect();
    }
    held.into_iter()
        .filter(|home| *home != Home::GLOBAL && !table.holds(me, *home))
        .collect()
}

#[test]
fn homes_of_others_are_handed_over_except_the_global_home() {
    use crate::id::TableEpoch;
    use crate::placement::homes;
    let [a, b, c, d] = [1, 2, 3, 4].map(NodeId);
    let owners = |home: Home| match home.number() {
        0..100 => vec![a, b],
        100..200 => vec![b, c],
        _ => vec![c, a],
    };
    let table = PlacementTable::new(TableEpoch(1), homes().map(owners).collect()).unwrap();
    let numbers = |set: BTreeSet<Home>| set.into_iter().map(Home::number).collect::<Vec<_>>();
    assert_eq!(
        numbers(former_homes(&table, a, homes())),
        (100..200).collect::<Vec<_>>()
    );
    assert_eq!(
        numbers(former_homes(&table, d, homes())),
        (0..256).collect::<Vec<_>>()
    );
}
