//! The entry `m` `dropped`: that a partition moved away, and how far its records are removed.

use super::summary::meta_key;
use crate::index::entry::IdEntry;
use crate::index::{Index, IndexError};
use crate::log::LogPosition;
use crate::store::error::{ReadError, unreadable};
use model::{Home, RecordId, Stamp};
use std::collections::BTreeMap;
use std::ops::ControlFlow;

/// How many elements of a dropped home one step goes over: a few milliseconds, during which no
/// record is appended.
pub(crate) const STEP: usize = if cfg!(test) { 3 } else { 64 };

/// What the log says of a home that moved away, and how far the index reflects it: the entry `m`
/// `dropped` home, 56 bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct DroppedHome {
    /// Of what lies before it, only erased ids are in the index.
    pub(crate) out: LogPosition,
    /// The last `home dropped` frame: the home's records before it are to go. Equal to `out` once
    /// they are gone.
    pub(crate) before: LogPosition,
    /// The last element that the steps went over, if `before` lies after `out`.
    pub(crate) after: (Stamp, RecordId),
}

impl DroppedHome {
    /// No frame says that the home moved away.
    pub(crate) const NONE: Self = Self {
        out: LogPosition::START,
        before: LogPosition::START,
        after: (Stamp::ZERO, RecordId([0; RecordId::LENGTH])),
    };

    /// Whether there is still something to be taken out.
    pub(crate) fn is_going(&self) -> bool {
        self.before > self.out
    }

    /// Whether what an `i` entry names is no record of this store any more.
    pub(crate) fn takes(&self, entry: &IdEntry) -> bool {
        !entry.erased && entry.position < self.before
    }

    /// The prefix of their keys.
    fn prefix() -> Vec<u8> {
        meta_key(b"dropped")
    }

    /// The key for a home.
    pub(crate) fn key(home: Home) -> Vec<u8> {
        let mut key = Self::prefix();
        key.extend(home.number().to_be_bytes());
        key
    }

    /// The value: `out` (8), `before` (8), the stamp (8) and the id (32) of the last element gone
    /// over.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut value = self.out.to_bits().to_le_bytes().to_vec();
        value.extend(self.before.to_bits().to_le_bytes());
        value.extend(self.after.0.to_bits().to_le_bytes());
        value.extend(self.after.1.0);
        value
    }

    /// The inverse of [`DroppedHome::encode`].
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

    /// What an index says of all homes.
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

/// What an index says of all homes that ever moved away.
pub(crate) type DroppedHomes = BTreeMap<Home, DroppedHome>;

/// What an index says of a home.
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
