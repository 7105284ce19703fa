//! Removes the records of homes that moved away from the index, a bounded step at a time.
//!
//! Once the `home dropped` frame is written, the home's earlier records no longer belong to this
//! store, even before a step removes them. Reads by id, sets and writes go by
//! [`DroppedHome::before`]. A record that is appended later is new, has its own frame, and stays.
//! Hints stay, since they must still be delivered. Erased ids are final and keep their `i` entry
//! and their element, so that no sum changes when the home comes back.
//!
//! Only the index records the progress of the steps. A rebuild starts them again and ends with the
//! same entries.

use super::append::StoreWriter;
use super::change::{IndexChanges, frame_length, unreadable};
use super::elements::element_of;
use super::error::{AppendError, ReadError};
use super::filing::RecordFiling;
use super::read::{StoreReader, id_entry_in};
use super::set::{HomeElement, scan};
use super::shared::{IndexNeeds, IndexWriter, SharedStore};
use super::summary::{IndexSummary, RetiredHint, meta_key, superseded_key};
use crate::index::entry::set::ElementEntry;
use crate::index::entry::{IdEntry, Posting, claims_on, origin_key, predicate_key};
use crate::index::{Index, IndexBatch, IndexError};
use crate::log::{self, Frame, LogPosition, LogReader};
use crate::reference::ReferenceAnchor;
use crate::stored::StoredRecord;
use model::set::SetSum;
use model::{Home, Question, RecordId, Stamp};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;

/// How many elements of a dropped home one step goes over: a few milliseconds, during which no
/// record is appended.
pub(super) const STEP: usize = if cfg!(test) { 3 } else { 64 };

/// What the log says of a home that moved away, and how far the index reflects it: the entry `m`
/// `dropped` home, 56 bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct DroppedHome {
    /// Of what lies before it, only erased ids are in the index.
    pub(super) out: LogPosition,
    /// The last `home dropped` frame: the home's records before it are to go. Equal to `out` once
    /// they are gone.
    pub(super) before: LogPosition,
    /// The last element that the steps went over, if `before` lies after `out`.
    after: (Stamp, RecordId),
}

impl DroppedHome {
    /// No frame says that the home moved away.
    pub(super) const NONE: Self = Self {
        out: LogPosition::START,
        before: LogPosition::START,
        after: (Stamp::ZERO, RecordId([0; RecordId::LENGTH])),
    };

    /// Whether there is still something to be taken out.
    pub(super) fn is_going(&self) -> bool {
        self.before > self.out
    }

    /// Whether what an `i` entry names is no record of this store any more.
    pub(super) fn takes(&self, entry: &IdEntry) -> bool {
        !entry.erased && entry.position < self.before
    }

    /// The prefix of their keys.
    fn prefix() -> Vec<u8> {
        meta_key(b"dropped")
    }

    /// The key for a home.
    pub(super) fn key(home: Home) -> Vec<u8> {
        let mut key = Self::prefix();
        key.extend(home.number().to_be_bytes());
        key
    }

    /// The value: `out` (8), `before` (8), the stamp (8) and the id (32) of the last element gone
    /// over.
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut value = self.out.to_bits().to_le_bytes().to_vec();
        value.extend(self.before.to_bits().to_le_bytes());
        value.extend(self.after.0.to_bits().to_le_bytes());
        value.extend(self.after.1.0);
        value
    }

    /// The inverse of [`DroppedHome::encode`].
    pub(super) fn decode(value: &[u8]) -> Option<Self> {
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
    pub(super) fn all(index: &dyn Index) -> Result<DroppedHomes, IndexError> {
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
pub(super) type DroppedHomes = BTreeMap<Home, DroppedHome>;

/// What an index says of a home.
pub(super) fn dropped_in(index: &dyn Index, home: Home) -> Result<DroppedHome, ReadError> {
    let Some(value) = index.get(&DroppedHome::key(home))? else {
        return Ok(DroppedHome::NONE);
    };
    DroppedHome::decode(&value).ok_or_else(|| unreadable("m dropped", &home).into())
}

impl StoreWriter {
    /// Gives up what this store holds of a home as an owner, by the placement table of `epoch`:
    /// other nodes have all of it.
    ///
    /// Only if the set of the home has exactly the sum `held`, so that no record is dropped that
    /// arrived after the caller looked; and never of [`Home::GLOBAL`], which every node keeps. When
    /// this returns `true`, no record of the home that this store holds as its own is found by id,
    /// or is in the home's set, erased ids apart; the queries and the counts follow by and by, with
    /// [`super::StoreMaintenance::step`], and then the bodies leave the log as other garbage does.
    /// Hints for the home's owners stay. A record of the home that comes later is new. Cost: one
    /// sync, unless nothing is held.
    ///
    /// # Errors
    ///
    /// As [`StoreWriter::merge`]; the home may be dropped all the same.
    pub fn drop_home(&mut self, home: Home, epoch: u64, held: SetSum) -> Result<bool, AppendError> {
        let shared = Arc::clone(self.shared());
        let mut writer = shared.writer();
        shared.must_be_ready()?;
        if home == Home::GLOBAL
            || shared
                .root_held(home, Stamp::MAX)
                .map_err(AppendError::Index)?
                != held
        {
            return Ok(false);
        }
        if shared.holds_records(home).map_err(AppendError::Index)? {
            let frame = Frame::HomeDropped {
                home,
                now: shared.stamp(),
                epoch,
            };
            self.write(&mut writer, &[frame], &BTreeSet::new())?;
        }
        Ok(true)
    }
}

impl StoreReader {
    /// Whether this store holds a record of a home as its own, one that was not erased. Cost: one
    /// look, and one more for every erased id before the first other.
    ///
    /// # Errors
    ///
    /// As [`StoreReader::root`].
    pub fn holds_records(&self, home: Home) -> Result<bool, ReadError> {
        self.shared.holds_records(home)
    }
}

impl IndexChanges<'_> {
    /// The home moved away.
    pub(super) fn note_home_dropped(
        &mut self,
        position: LogPosition,
        frame: &Frame<'_>,
        home: Home,
    ) -> Result<(), ReadError> {
        let old = match self.get(&DroppedHome::key(home))? {
            Some(value) => {
                DroppedHome::decode(&value).ok_or_else(|| unreadable("m dropped", &home))?
            }
            None => DroppedHome::NONE,
        };
        if home == Home::GLOBAL || position <= old.before {
            return Ok(());
        }
        if old.before != LogPosition::START {
            // The later frame says all that the earlier one said.
            self.count_garbage(old.before, frame_length(frame), 0);
        }
        self.put_dropped(
            home,
            DroppedHome {
                out: old.out,
                before: position,
                ..DroppedHome::NONE
            },
        );
        self.rewrote = true;
        Ok(())
    }

    fn put_dropped(&mut self, home: Home, dropped: DroppedHome) {
        self.batch.put(DroppedHome::key(home), dropped.encode());
        self.set.drop_home(home, dropped);
    }

    /// Takes those of the elements out that lie before `before`, and all that is filed of them.
    fn take_out(
        &mut self,
        home: Home,
        elements: &[HomeElement],
        before: LogPosition,
    ) -> Result<(), ReadError> {
        let mut later = BTreeMap::new();
        let mut unread = BTreeSet::new();
        for element in elements {
            let Some(entry) = self.id_entry(&element.id)? else {
                continue;
            };
            if entry.erased || entry.position >= before {
                continue;
            }
            let IdEntry {
                position,
                length,
                stamp,
                kind,
                ..
            } = entry;
            match read_before(self.log, &entry)? {
                Some(record) => {
                    self.unfile(&RecordFiling::of(&record), &entry, before, &mut later)?
                }
                None => drop(unread.insert(position)),
            }
            self.batch.delete(IdEntry::key(&element.id));
            self.drop_element(&element.id, (home, element.stamp), element_of(element));
            let count = self.counts.count(kind);
            *count = count.saturating_sub(1);
            self.garbage_at(position, length, 0);
            // Its body is in the log until that segment is compacted, and an erasure has to reach
            // it.
            self.batch.put(
                superseded_key(&element.id, position),
                RetiredHint {
                    home,
                    stamp,
                    length,
                }
                .encode(),
            );
        }
        if unread.is_empty() {
            Ok(())
        } else {
            self.take_back_unread(&unread)
        }
    }

    /// Takes back what a record is filed under. A question and its speakers go with the first claim
    /// on it: no other claim from before the drop needs them, and `later` knows those of which
    /// there are claims behind it.
    fn unfile(
        &mut self,
        filing: &RecordFiling,
        entry: &IdEntry,
        before: LogPosition,
        later: &mut BTreeMap<Question, Option<BTreeSet<ReferenceAnchor>>>,
    ) -> Result<(), ReadError> {
        filing
            .posting_keys(entry.position)
            .for_each(|key| self.batch.delete(key));
        let Some((question, origins)) = &filing.claim else {
            return Ok(());
        };
        if !later.contains_key(question) {
            later.insert(question.clone(), self.speakers_from(question, before)?);
        }
        let speakers = later.get(question).and_then(Option::as_ref);
        if speakers.is_none() {
            self.batch.delete(predicate_key(question));
        }
        let silent = origins
            .iter()
            .filter(|origin| speakers.is_none_or(|speakers| !speakers.contains(origin)));
        silent.for_each(|origin| self.batch.delete(origin_key(origin, question)));
        Ok(())
    }

    /// Who made the claims on `question` that lie at or behind `from`; `None` if there are none.
    fn speakers_from(
        &self,
        question: &Question,
        from: LogPosition,
    ) -> Result<Option<BTreeSet<ReferenceAnchor>>, ReadError> {
        let prefix = claims_on(question);
        let mut postings = Vec::new();
        let mut broken = None;
        self.index()
            .scan(&prefix, &[], &mut |key, value| match Posting::decode_claim(
                key.get(prefix.len()..).unwrap_or_default(),
                value,
            ) {
                Some(posting) => {
                    postings.extend((posting.position >= from).then_some(posting));
                    ControlFlow::Continue(())
                }
                None => {
                    broken = Some(unreadable("q", &key.escape_ascii()));
                    ControlFlow::Break(())
                }
            })?;
        if let Some(broken) = broken {
            return Err(broken.into());
        }
        if postings.is_empty() {
            return Ok(None);
        }
        self.speakers_of(&postings)
            .map(|speakers| Some(speakers.into_iter().collect()))
    }
}

/// The record that an `i` entry names; `None` if its frame is damaged, or its archive is not
/// well-formed.
fn read_before(log: &LogReader, entry: &IdEntry) -> Result<Option<StoredRecord>, ReadError> {
    let owned = match log.read(entry.position, entry.length) {
        // A `lost` frame may tell of a body that compaction dropped since.
        Err(log::FrameReadError::Damaged(_) | log::FrameReadError::Gone(_)) => return Ok(None),
        read => read?,
    };
    let Frame::Record(record) = owned.frame() else {
        return Ok(None);
    };
    Ok(StoredRecord::new(&record, entry.stamp))
}

impl SharedStore {
    /// What the log says of a home that moved away.
    pub(super) fn dropped(&self, home: Home) -> DroppedHome {
        self.sums().dropped(home)
    }

    /// Takes one step of the drops that are under way. Returns how much it went over, 0 when none
    /// is.
    pub(super) fn drop_on(&self, writer: &mut IndexWriter) -> Result<u64, ReadError> {
        let Some((home, dropped)) = self.sums().going() else {
            return Ok(0);
        };
        let (summary, rewrote, concerned) = self.with_index(|index| {
            let (stamp, id) = dropped.after;
            let page = page(
                index,
                home,
                &behind(home, Some((stamp, id))),
                Stamp::MAX,
                STEP,
            )?;
            let mut changes =
                IndexChanges::new(index, &self.log, writer.summary.counts, self.place.set_key);
            changes.take_out(home, &page, dropped.before)?;
            let last = page.last().filter(|_| page.len() == STEP);
            let next = last.map(|last| DroppedHome {
                after: (last.stamp, last.id),
                ..dropped
            });
            changes.put_dropped(
                home,
                next.unwrap_or(DroppedHome {
                    out: dropped.before,
                    ..dropped
                }),
            );
            let summary = IndexSummary {
                counts: changes.counts,
                ..writer.summary
            };
            let rewrote = changes.rewrote;
            let (mut batch, set): (IndexBatch, _) = changes.into_batch(&mut self.sums())?;
            batch.put(IndexSummary::key(), summary.encode());
            let concerned = self.watches.concerned(&batch, writer.summary.postings);
            index.apply(batch)?;
            self.sums().publish(set);
            Ok((summary, rewrote, concerned))
        })?;
        writer.summary = summary;
        writer.rewrites += u64::from(rewrote);
        self.publish(&summary);
        self.watches.touch(concerned);
        Ok(STEP as u64)
    }

    /// Whether there is a record of a home that was neither dropped nor erased.
    fn holds_records(&self, home: Home) -> Result<bool, ReadError> {
        let mut after = None;
        let mut limit = 1;
        loop {
            let page = self.elements_held(home, behind(home, after), Stamp::MAX, limit)?;
            match page.last() {
                _ if page.iter().any(|element| !element.erased) => return Ok(true),
                Some(last) if page.len() == limit => {
                    (after, limit) = (Some((last.stamp, last.id)), STEP)
                }
                _ => return Ok(false),
            }
        }
    }

    /// The elements of a home from the key `from` on up to `until`, those left out that were
    /// dropped: at most `limit`.
    pub(super) fn elements_held(
        &self,
        home: Home,
        mut from: Vec<u8>,
        until: Stamp,
        limit: usize,
    ) -> Result<Vec<HomeElement>, ReadError> {
        let mut held = Vec::new();
        if limit == 0 {
            return Ok(held);
        }
        self.index_with(IndexNeeds::Postings, |index, _| {
            let dropped = self.dropped(home);
            loop {
                let wanted = limit - held.len();
                let mut found = page(index, home, &from, until, wanted)?;
                let is_last = found.len() < wanted;
                from = behind(home, found.last().map(|last| (last.stamp, last.id)));
                if dropped.is_going() {
                    let mut kept = Vec::with_capacity(found.len());
                    for element in found {
                        if element.erased
                            || !id_entry_in(index, &element.id)?
                                .is_some_and(|entry| dropped.takes(&entry))
                        {
                            kept.push(element);
                        }
                    }
                    found = kept;
                }
                held.extend(found);
                if is_last || held.len() == limit {
                    return Ok(std::mem::take(&mut held));
                }
            }
        })
    }

    /// The sum of the elements of a home up to `until`, those left out that were dropped. The
    /// writer is held, so that memory and index agree. Cost: while a drop is under way, a look at
    /// every element.
    pub(super) fn root_held(&self, home: Home, until: Stamp) -> Result<SetSum, ReadError> {
        if !self.dropped(home).is_going() {
            return self.index_with(IndexNeeds::Postings, |index, _| {
                self.root_in(index, home, until)
            });
        }
        let mut sum = SetSum::ZERO;
        for element in self.elements_held(home, Vec::new(), until, usize::MAX)? {
            sum.add(&self.place.set_key, element.leaf);
        }
        Ok(sum)
    }
}

/// Just behind the key of an element of a home; before that of every one for `None`.
pub(super) fn behind(home: Home, after: Option<(Stamp, RecordId)>) -> Vec<u8> {
    let Some((stamp, id)) = after else {
        return Vec::new();
    };
    let mut key = ElementEntry::key(home, stamp, &id);
    key.push(0);
    key
}

/// The elements of a home from the key `from` on up to `until`, as the index has them: at most
/// `limit`.
pub(super) fn page(
    index: &dyn Index,
    home: Home,
    from: &[u8],
    until: Stamp,
    limit: usize,
) -> Result<Vec<HomeElement>, ReadError> {
    let mut found = Vec::new();
    scan(index, home, from, until, &mut |element| {
        found.push(element);
        if found.len() == limit {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    })?;
    Ok(found)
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
