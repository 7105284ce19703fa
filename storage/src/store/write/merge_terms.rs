//! The terms on which a record is taken: they follow from its source and the closed time.

use model::{Stamp, StoreRole};

/// From whom a store takes a record; it matters at or below the time that the store closed
/// ([`crate::store::StoreReader::close`]).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordSource {
    /// Another owner of its home, who holds it so: the smaller stamp and the smaller signatures
    /// stay.
    Owner {
        /// This store's records at or below it are settled, and do not change.
        settled: Option<Stamp>,
    },
    /// One whom this store follows: where it or this store has it at or below this stamp, it is
    /// taken exactly as it is, and else as from an owner.
    Followed {
        /// Up to when the other one has closed.
        until: Stamp,
    },
    /// Anyone else: a coordinator, the keeper of a hint, a former owner, an archive. At or below
    /// the closed time it gets a new stamp if it is not known, and changes nothing if it is.
    Other,
}

/// On which terms one incoming record is taken.
#[derive(Debug, Clone, Copy)]
pub(super) struct MergeTerms {
    /// Its stamp; `None` if the clock is to give it one.
    pub(super) stamp: Option<Stamp>,
    /// No stamp at or below it is taken, and nothing that has one changes; `None` where that does
    /// not count.
    pub(super) closed: Option<Stamp>,
    /// It is taken exactly as it is, whatever is known, if either has a stamp at or below this one.
    pub(super) follows: Option<Stamp>,
}

impl MergeTerms {
    /// Those of a record that the appender stamps itself, when it has closed so much.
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

    /// Whether it is taken exactly as it is in place of what is known under this stamp.
    pub(super) fn is_exact(&self, known: Option<Stamp>) -> bool {
        let is_below = |until| {
            [self.stamp, known]
                .into_iter()
                .flatten()
                .any(|stamp| stamp <= until)
        };
        self.follows.is_some_and(is_below)
    }

    /// Whether the record known under this stamp may change.
    pub(super) fn may_change(&self, known: Option<Stamp>) -> bool {
        known
            .zip(self.closed)
            .is_none_or(|(known, closed)| known > closed)
    }
}
