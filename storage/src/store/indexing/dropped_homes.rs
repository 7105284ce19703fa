//! Notes that a partition moved away, and removes the entries of its records: a part of
//! [`IndexChanges`].
//!
//! [`crate::store::maintenance::dropped_homes`] documents the rules and runs the steps.

use super::change::{IndexChanges, frame_length};
use crate::index::entry::{IdEntry, Posting, claims_on, origin_key, predicate_key};
use crate::log::{self, Frame, LogPosition, LogReader};
use crate::reference::ReferenceAnchor;
use crate::store::entries::dropped_home::DroppedHome;
use crate::store::entries::element::HomeElement;
use crate::store::entries::posting_keys::RecordFiling;
use crate::store::entries::summary::{RetiredHint, superseded_key};
use crate::store::error::{ReadError, unreadable};
use crate::stored::StoredRecord;
use model::{Home, Question};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

impl IndexChanges<'_> {
    /// Applies a `HomeDropped` frame, which schedules the removal of the partition's earlier
    /// records.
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
            // The new `HomeDropped` frame supersedes the earlier one.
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

    pub(crate) fn put_dropped(&mut self, home: Home, dropped: DroppedHome) {
        self.batch.put(DroppedHome::key(home), dropped.encode());
        self.set.drop_home(home, dropped);
    }

    /// Removes the index entries of those `elements` whose records are stored before `before`.
    /// Erased ids stay.
    pub(crate) fn take_out(
        &mut self,
        home: Home,
        elements: &[HomeElement],
        before: LogPosition,
    ) -> Result<(), ReadError> {
        let mut later = BTreeMap::new();
        let mut unread = BTreeSet::new();
        for element in elements {
            let Some(known) = self.record(&element.id)? else {
                continue;
            };
            let entry = known.entry;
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
            self.remove_record(known)?;
            let count = self.counts.count(kind);
            *count = count.saturating_sub(1);
            self.garbage_at(position, length, 0);
            // The body stays in the log until its segment is compacted, so an erasure must still
            // find it.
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

    /// Removes the postings of a dropped record. Also removes its question's `p` and `a` entries,
    /// unless a claim stored after the drop needs them. `later` caches the authors and sources of
    /// such claims, by question.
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

    /// The authors and sources of the claims on `question` stored at or after `from`; `None` if
    /// there are no such claims.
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

/// The record that an `s` entry names; `None` if its frame is damaged, or its archive is not
/// well-formed.
fn read_before(log: &LogReader, entry: &IdEntry) -> Result<Option<StoredRecord>, ReadError> {
    let owned = match log.read(entry.position, entry.length) {
        // A `lost` frame may refer to a body that compaction has since dropped.
        Err(log::FrameReadError::Damaged(_) | log::FrameReadError::Gone(_)) => return Ok(None),
        read => read?,
    };
    let Frame::Record(record) = owned.frame() else {
        return Ok(None);
    };
    Ok(StoredRecord::new(&record, entry.stamp))
}
