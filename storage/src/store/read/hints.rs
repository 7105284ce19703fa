//! Reading hints: records kept for owners of their home, until each has confirmed them.
//!
//! A hint is found here and nowhere else: no query, no read by id and no set knows it.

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

/// The most bytes of frames that one page of hints holds, unless its first is longer.
pub const HINT_PAGE_BYTES_MAX: u64 = 4 << 20;

/// A record that is kept for others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hint {
    /// For whose owners.
    pub home: Home,
    /// The record.
    pub record: StoredRecord,
}

/// A page of hints, in the order of home and id.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HintPage {
    /// Those that can be read.
    pub hints: Vec<Hint>,
    /// Those whose frames are damaged: once every owner has the id, they can be discharged like any
    /// other.
    pub damaged: Vec<(Home, RecordId)>,
    /// Where the next page goes on; `None` if this is the last.
    pub next: Option<(Home, RecordId)>,
}

impl StoreReader {
    /// The hints behind `after`, of all homes: at most `limit`, of at most [`HINT_PAGE_BYTES_MAX`]
    /// bytes unless the first is longer. Hints discharged meanwhile may or may not be among them.
    /// Goes on during most of a rebuild. Cost: a read of the log each.
    ///
    /// # Errors
    ///
    /// [`ReadError::Rebuilding`] and the others but [`ReadError::TooMany`] and
    /// [`ReadError::TooLarge`].
    pub fn hints(
        &self,
        after: Option<(Home, RecordId)>,
        limit: usize,
    ) -> Result<HintPage, ReadError> {
        self.hints_under(&IndexTable::Hint.prefix(), after, limit)
    }

    /// [`StoreReader::hints`] for the owners of one home.
    ///
    /// # Errors
    ///
    /// As there.
    pub fn hinted(
        &self,
        home: Home,
        after: Option<RecordId>,
        limit: usize,
    ) -> Result<HintPage, ReadError> {
        self.hints_under(&hints_for(home), after.map(|id| (home, id)), limit)
    }

    /// The homes and ids of the hints behind `after`, of all homes but some: at most `limit`, and
    /// whether there are more. As [`StoreReader::hints`], but damaged hints are among them. Cost:
    /// no read of the log, and none for the homes left out.
    ///
    /// # Errors
    ///
    /// As there.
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

    /// How many hints there are for the owners of each home that has any. Cost: none to speak of.
    pub fn hints_by_home(&self) -> BTreeMap<Home, u64> {
        self.shared.sums().hints().clone()
    }

    /// The record with this id that is kept for others, if there is one that can be read.
    ///
    /// # Errors
    ///
    /// As [`StoreReader::hints`].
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
                Some(record) => page.hints.push(Hint { home, record }),
                // Delivered meanwhile, and compacted away.
                None if self.shared.hint_entry(home, &id)? != Some(entry) => {}
                None => page.damaged.push((home, id)),
            }
        }
        Ok(page)
    }
}

impl SharedStore {
    /// The entry of the hint of `id` for the owners of `home`.
    pub(crate) fn hint_entry(
        &self,
        home: Home,
        id: &RecordId,
    ) -> Result<Option<HintEntry>, ReadError> {
        self.index_with(IndexNeeds::Ids, |index, _| hint_in(index, home, id))
    }

    /// The hint of `id`, whatever its home.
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
    /// [`ReadError::Log`] if the disk refuses.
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

    /// Visits hints in the order of home and id. `visit` must not come back here.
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

/// The key to go on from behind a place; from the beginning if there is none.
fn behind(after: Option<(Home, RecordId)>) -> Vec<u8> {
    let Some((home, id)) = after else {
        return Vec::new();
    };
    let mut key = HintEntry::key(home, &id);
    key.push(0);
    key
}
