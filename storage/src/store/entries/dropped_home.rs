//! The `m` `dropped` index entry, which tracks the removal of a partition that moved to other
//! nodes.

use super::summary::meta_key;
use crate::index::entry::IdEntry;
use crate::index::{Index, IndexError};
use crate::log::LogPosition;
use crate::store::error::{ReadError, unreadable};
use model::{Home, RecordId, Stamp};
use std::collections::BTreeMap;
use std::ops::ControlFlow;

/// Number of elements of a dropped partition processed per step. A step blocks appends for a few
/// milliseconds.
pub(crate) const STEP: usize = if cfg!(test) { 3 } else { 64 };

/// The progress of removing a dropped partition from the index: the 56-byte value of its `m`
/// `dropped` entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct DroppedHome {
    /// The partition's records before this position have been removed from the index, except erased
    /// ids.
    pub(crate) out: LogPosition,
    /// The position of the last `HomeDropped` frame. The partition's earlier records must be
    /// removed; `out` equals this once they are.
    pub(crate) before: LogPosition,
    /// The stamp and id of the last record processed while removing the dropped partition. Removal
    /// resumes after it.
    pub(crate) after: (Stamp, RecordId),
}

impl DroppedHome {
    /// The state of a partition that was never dropped.
    pub(crate) const NONE: Self = Self {
        out: LogPosition::START,
        before: LogPosition::START,
        after: (Stamp::ZERO, RecordId([0; RecordId::LENGTH])),
    };

    /// Whether the removal of the partition's records is still in progress.
    pub(crate) fn is_going(&self) -> bool {
        self.before > self.out
    }

    /// Whether the record of `entry` left the store with this partition: it was logged before the
    /// partition was dropped, and is not erased.
    pub(crate) fn takes(&self, entry: &IdEntry) -> bool {
        !entry.erased && entry.position < self.before
    }

    /// The key prefix of the index entries (`m` `dropped`) that track the removal of dropped
    /// partitions.
    fn prefix() -> Vec<u8> {
        meta_key(b"dropped")
    }

    /// The key of the index entry (`m` `dropped`) that tracks the removal of a dropped partition.
    pub(crate) fn key(home: Home) -> Vec<u8> {
        let mut key = Self::prefix();
        key.extend(home.number().to_be_bytes());
        key
    }

    /// Encodes the value: `out` (8 bytes), `before` (8), and the stamp (8) and id (32) of the last
    /// element processed.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut value = self.out.to_bits().to_le_bytes().to_vec();
        value.extend(self.before.to_bits().to_le_bytes());
        value.extend(self.after.0.to_bits().to_le_bytes());
        value.extend(self.after.1.0);
        value
    }

    /// Decodes an index value written by [`DroppedHome::encode`]; `None` if it is malformed.
    pub(crate) fn decode(value: &[u8]) -> Option<Self> {
        let (numbers, id) = value.split_at_checked(24)?;
        let mut numbers = numbers
            .as_chunks::<8>()
            .0
            .iter()
            .map(|bytes| u64::from_le_bytes(*bytes));
        let mut number = || numbers.next();
        let out = LogPosition::from_bits(number()?);
        let before = LogPosition::from_bits(number()?);
        Some(Self {
            out,
            before,
            after: (Stamp::from_bits(number()?), RecordId(id.try_into().ok()?)),
        })
    }

    /// Loads the state of every dropped partition from `index`.
    pub(crate) fn all(index: &dyn Index) -> Result<DroppedHomes, IndexError> {
        let mut all = BTreeMap::new();
        let mut broken = None;
        let prefix = Self::prefix();
        index.scan(&prefix, &[], &mut |key, value| {
            let number = key
                .strip_prefix(prefix.as_slice())
                .and_then(|number| number.try_into().ok());
            let home = number.and_then(|number| Home::from_number(u16::from_be_bytes(number)));
            match home.zip(Self::decode(value)) {
                Some((home, dropped)) => {
                    all.insert(home, dropped);
                    ControlFlow::Continue(())
                }
                None => {
                    broken = Some(unreadable("m", &key.escape_ascii()));
                    ControlFlow::Break(())
                }
            }
        })?;
        broken.map_or(Ok(all), Err)
    }
}

/// The removal state of every partition that was ever dropped.
pub(crate) type DroppedHomes = BTreeMap<Home, DroppedHome>;

/// Loads a partition's removal state from `index`; `DroppedHome::NONE` if it was never dropped.
pub(crate) fn dropped_in(index: &dyn Index, home: Home) -> Result<DroppedHome, ReadError> {
    let Some(value) = index.get(&DroppedHome::key(home))? else {
        return Ok(DroppedHome::NONE);
    };
    DroppedHome::decode(&value).ok_or_else(|| unreadable("m dropped", &home).into())
}

#[test]
fn the_entry_of_a_dropped_home_reads_back() {
    let out = LogPosition { segment: 1, at: 2 };
    let before = LogPosition {
        segment: 3,
        at: u32::MAX,
    };
    let dropped = DroppedHome {
        out,
        before,
        after: (Stamp::MAX, RecordId([7; 32])),
    };
    assert_eq!(DroppedHome::decode(&dropped.encode()), Some(dropped));
    assert_eq!(DroppedHome::decode(&dropped.encode()[1..]), None);
    assert!(dropped.is_going() && !DroppedHome::NONE.is_going());
}
