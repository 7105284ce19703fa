//! Notes that a partition moved away, and removes the entries of its records: a part of
//! [`IndexChanges`].
//!
//! [`crate::store::maintenance::dropped_homes`] documents the rules and runs the steps.

use super::change::{IndexChanges, frame_length};
use crate::index::entry::IdEntry;
use crate::log::{self, Frame, LogPosition, LogReader};
use crate::store::entries::dropped_home::DroppedHome;
use crate::store::entries::element::HomeElement;
use crate::store::entries::posting_keys::RecordFiling;
use crate::store::entries::summary::{RetiredHint, superseded_key};
use crate::store::error::{ReadError, unreadable};
use crate::stored::StoredRecord;
use model::Home;
use std::collections::BTreeSet;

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
        let mut questions = BTreeSet::new();
        let mut rows = BTreeSet::new();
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
                    let filing = RecordFiling::of(&record);
                    filing
                        .posting_keys(position)
                        .for_each(|key| self.batch.delete(key));
                    rows.extend(
                        filing
                            .origins
                            .iter()
                            .filter_map(|it| Some((filing.row()?, *it))),
                    );
                    questions.extend(filing.question);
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
        for question in questions {
            self.release_question(&question, before)?;
        }
        for (row, origin) in rows {
            self.release_row(&row, &origin, before)?;
        }
        if unread.is_empty() {
            Ok(())
        } else {
            self.take_back_unread(&unread)
        }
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
