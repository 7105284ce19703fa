//! The rules for merging a record, which depend on its sender and the closed time.

use model::{Stamp, StoreRole};

/// The kind of sender of a merged record. It decides how stamps at or below the closed time
/// ([`crate::store::StoreReader::close`]) are treated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordSource {
    /// Another owner of the partition, which has stored the record. The smaller stamp and the
    /// smaller signatures win.
    Owner {
        /// If set, this store's records at or below this stamp are final and do not change.
        settled: Option<Stamp>,
    },
    /// A node whose history this store adopts. If either copy is stamped at or below `until`, the
    /// sender's copy is stored unchanged. Otherwise the sender is treated as an owner.
    Followed {
        /// The sender's closed time, up to which its copies of records override this store's.
        until: Stamp,
    },
    /// Any other sender: a coordinator, a stand-in, a former owner or an archive. At or below the
    /// closed time, a new record gets a new stamp, and a stored record is unchanged.
    Other,
}

/// The rules for merging one incoming record.
#[derive(Debug, Clone, Copy)]
pub(super) struct MergeTerms {
    /// The record's stamp; `None` if the clock must assign one.
    pub(super) stamp: Option<Stamp>,
    /// Stamps at or below this are not accepted, and records stored there do not change. `None`
    /// means no restriction.
    pub(super) closed: Option<Stamp>,
    /// If either copy of the record is stamped at or below this, the incoming copy overwrites the
    /// stored one instead of being merged with it.
    pub(super) follows: Option<Stamp>,
}

impl MergeTerms {
    /// Returns the merge rules for a record that this node stamps itself. A stored copy stamped at
    /// or below `closed` is left unchanged.
    pub(super) fn new(closed: Stamp) -> Self {
        Self {
            stamp: None,
            closed: Some(closed),
            follows: None,
        }
    }

    pub(super) fn of(stamp: Stamp, role: StoreRole, source: RecordSource, closed: Stamp) -> Self {
        let (closed, follows) = match (role, source) {
            #[cfg(feature = "planted")]
            (StoreRole::Owned, RecordSource::Other)
                if planted::is(planted::PlantedBug::MinMergeBelowClosedFrontier) =>
            {
                (None, None)
            }
            (StoreRole::Owned, RecordSource::Other) => (Some(closed), None),
            (StoreRole::Owned, RecordSource::Followed { until }) => (None, Some(until)),
            (StoreRole::Owned, RecordSource::Owner { settled }) => (settled, None),
            (StoreRole::Hint, _) => (None, None),
        };
        Self {
            stamp: Some(stamp).filter(|stamp| closed.is_none_or(|closed| *stamp > closed)),
            closed,
            follows,
        }
    }

    /// Whether the incoming copy of a record overwrites the stored copy instead of being merged
    /// with it. `known` is the stored copy's stamp.
    pub(super) fn is_exact(&self, known: Option<Stamp>) -> bool {
        let is_below = |until| {
            [self.stamp, known]
                .into_iter()
                .flatten()
                .any(|stamp| stamp <= until)
        };
        self.follows.is_some_and(is_below)
    }

    /// Whether a merge may change the stored record, which it may not if its stamp `known` is at or
    /// below `self.closed`.
    pub(super) fn may_change(&self, known: Option<Stamp>) -> bool {
        known
            .zip(self.closed)
            .is_none_or(|(known, closed)| known > closed)
    }
}
