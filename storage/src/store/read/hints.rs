//! Reads hints: records kept for their partition's owners until all of them confirm receipt.
//!
//! Hints are visible only here, not to queries, reads by id or sets.

use super::reader::StoreReader;
use crate::index::entry::IndexTable;
use crate::index::entry::hint::{HintEntry, hint, hint_home, hint_home_key, hints_for};
use crate::log::{self, Frame};
use crate::store::entries::hint::hint_in;
use crate::store::error::{ReadError, unreadable};
use crate::store::shared::state::{IndexNeeds, SharedStore};
use crate::stored::StoredRecord;
use model::{Home, RecordId};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

/// Maximum bytes of frames in one page of hints. A single larger hint is still returned.
pub const HINT_PAGE_BYTES_MAX: u64 = 4 << 20;

/// A record kept for delivery to the owners of its partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hint {
    /// The partition whose owners should receive the record.
    pub home: Home,
    /// The record to deliver to the owners of its partition.
    pub record: StoredRecord,
}

/// A page of hints, ordered by partition and id.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HintPage {
    /// The hints of this page whose records could be read from the log.
    pub hints: Vec<Hint>,
    /// The hints whose frames are damaged. They can be discharged as usual once every owner has the
    /// id.
    pub damaged: Vec<(Home, RecordId)>,
    /// The cursor for the next page; `None` on the last page.
    pub next: Option<(Home, RecordId)>,
}

impl StoreReader {
    /// Returns the page of hints that follows `after`, across all partitions. It has at most
    /// `limit` hints and [`HINT_PAGE_BYTES_MAX`] bytes, unless the first hint is larger.
    ///
    /// Hints discharged concurrently may be included. Works during most of a rebuild. Costs one log
    /// read per hint.
    ///
    /// # Errors
    ///
    /// Returns [`ReadError::Rebuilding`] early in a rebuild, or another error if the index or the
    /// log is unavailable. Never returns [`ReadError::TooMany`] or [`ReadError::TooLarge`].
    pub fn hints(
        &self,
        after: Option<(Home, RecordId)>,
        limit: usize,
    ) -> Result<HintPage, ReadError> {
        self.hints_under(&IndexTable::Hint.prefix(), after, limit)
    }

    /// Reads a page of the hints for partition `home`. See [`StoreReader::hints`].
    ///
    /// # Errors
    ///
    /// Fails in the same cases as `hints`.
    pub fn hinted(
        &self,
        home: Home,
        after: Option<RecordId>,
        limit: usize,
    ) -> Result<HintPage, ReadError> {
        self.hints_under(&hints_for(home), after.map(|id| (home, id)), limit)
    }

    /// Returns the partitions and ids of up to `limit` hints after `after`, and whether more
    /// follow. Skips the partitions in `but` at no cost. Unlike [`StoreReader::hints`], it does not
    /// read the log, so damaged hints are listed with the others.
    ///
    /// # Errors
    ///
    /// Fails if the index is unavailable.
    pub fn hint_places(
        &self,
        after: Option<(Home, RecordId)>,
        limit: usize,
        but: &BTreeSet<Home>,
    ) -> Result<(Vec<(Home, RecordId)>, bool), ReadError> {
        let mut places = Vec::new();
        let mut more = false;
        let from = after.map(|(home, _)| home);
        let homes = self
            .hints_by_home()
            .into_keys()
            .filter(|home| Some(*home) >= from && !but.contains(home));
        for home in homes {
            let behind = behind(after.filter(|(first, _)| *first == home));
            self.shared
                .scan_hints(&hints_for(home), &behind, &mut |place, _| {
                    more = places.len() == limit;
                    if more {
                        return ControlFlow::Break(());
                    }
                    places.push(place);
                    ControlFlow::Continue(())
                })?;
            if more {
                break;
            }
        }
        Ok((places, more))
    }

    /// The number of hints in each partition that has any. Served from memory.
    pub fn hints_by_home(&self) -> BTreeMap<Home, u64> {
        self.shared.sums().hints().clone()
    }

    /// Reads the hinted record with this id; `None` if there is no such hint or it is damaged.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreReader::hints`].
    pub fn hint(&self, id: &RecordId) -> Result<Option<StoredRecord>, ReadError> {
        match self.shared.hint_of(id)? {
            Some((_, entry)) => self.shared.read_hint(id, &entry),
            None => Ok(None),
        }
    }

    fn hints_under(
        &self,
        prefix: &[u8],
        after: Option<(Home, RecordId)>,
        limit: usize,
    ) -> Result<HintPage, ReadError> {
        let mut entries = Vec::new();
        let mut bytes = 0;
        let mut more = false;
        self.shared
            .scan_hints(prefix, &behind(after), &mut |place, entry| {
                let first = entries.is_empty();
                bytes += u64::from(entry.length);
                more = entries.len() == limit || (!first && bytes > HINT_PAGE_BYTES_MAX);
                if more {
                    return ControlFlow::Break(());
                }
                entries.push((place, entry));
                ControlFlow::Continue(())
            })?;
        let next = entries.last().map(|(place, _)| *place).filter(|_| more);
        let mut page = HintPage {
            next,
            ..HintPage::default()
        };
        for ((home, id), entry) in entries {
            match self.shared.read_hint(&id, &entry)? {
                Some(record) if self.shared.notes.hides(&record) => {}
                Some(record) => page.hints.push(Hint { home, record }),
                // The hint was delivered and compacted away since the scan.
                None if self.shared.hint_entry(home, &id)? != Some(entry) => {}
                None => page.damaged.push((home, id)),
            }
        }
        Ok(page)
    }
}

impl SharedStore {
    /// Looks up the index entry of record `id`, kept as a hint for the owners of partition `home`.
    pub(crate) fn hint_entry(
        &self,
        home: Home,
        id: &RecordId,
    ) -> Result<Option<HintEntry>, ReadError> {
        self.index_with(IndexNeeds::Ids, |index, _| hint_in(index, home, id))
    }

    /// Looks up the hint for `id` in any partition.
    pub(crate) fn hint_of(&self, id: &RecordId) -> Result<Option<(Home, HintEntry)>, ReadError> {
        let home = self.index_with(IndexNeeds::Ids, |index, _| {
            let key = hint_home_key(id);
            let value = index.get(&key)?;
            value
                .map(|value| {
                    hint_home(&key, &value).ok_or_else(|| ReadError::from(unreadable("j", id)))
                })
                .transpose()
        })?;
        let Some((_, home)) = home else {
            return Ok(None);
        };
        Ok(self.hint_entry(home, id)?.map(|entry| (home, entry)))
    }

    /// The record of a hint; `None` if its frame is damaged or gone.
    ///
    /// # Errors
    ///
    /// Returns [`ReadError::Log`] if the read fails.
    pub(crate) fn read_hint(
        &self,
        id: &RecordId,
        entry: &HintEntry,
    ) -> Result<Option<StoredRecord>, ReadError> {
        let owned = match self.log.read(entry.position, entry.length) {
            Err(log::FrameReadError::Damaged(_) | log::FrameReadError::Gone(_)) => return Ok(None),
            read => read?,
        };
        let Frame::Hint(record) = owned.frame() else {
            return Ok(None);
        };
        let is_right = |record: &StoredRecord| {
            record.id() == *id && self.is_named_right(entry.position, record)
        };
        Ok(StoredRecord::new(&record, entry.stamp).filter(is_right))
    }

    /// Visits hints ordered by partition and id. `visit` must not call the store.
    fn scan_hints(
        &self,
        prefix: &[u8],
        from: &[u8],
        visit: &mut dyn FnMut((Home, RecordId), HintEntry) -> ControlFlow<()>,
    ) -> Result<(), ReadError> {
        self.index_with(IndexNeeds::Ids, |index, _| {
            let mut broken = None;
            index.scan(prefix, from, &mut |key, value| match hint(key)
                .zip(HintEntry::decode(value))
            {
                Some((place, entry)) => visit(place, entry),
                None => {
                    broken = Some(unreadable("h", &key.escape_ascii()));
                    ControlFlow::Break(())
                }
            })?;
            broken.map_or(Ok(()), |broken| Err(broken.into()))
        })
    }
}

/// The start key for scanning hints after `after`, or from the beginning for `None`.
fn behind(after: Option<(Home, RecordId)>) -> Vec<u8> {
    let Some((home, id)) = after else {
        return Vec::new();
    };
    let mut key = HintEntry::key(home, &id);
    key.push(0);
    key
}
