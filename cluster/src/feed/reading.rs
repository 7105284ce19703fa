//! The position of one reader.

use super::{FeedEntry, FeedMarks, FeedWindow};
use model::{Home, RecordId};
use std::collections::BTreeSet;
use std::sync::Arc;

/// One reader's position in a window, and its cursor.
///
/// Invariant: the reader has every record up to the cursor, from this window or from before.
#[derive(Clone, Debug)]
pub struct WindowReader {
    next: u64,
    cursor: FeedMarks,
    /// Ids of records to skip because the reader received them elsewhere, and the number of the
    /// buffer's next entry at that time. Cleared once the reader has passed that point.
    known: Option<(Arc<BTreeSet<RecordId>>, u64)>,
}

/// The result of a feed reader's attempt to get its next entry from the shared buffer.
#[derive(Debug)]
pub enum WindowStep<'a, T> {
    /// An entry that the reader does not have yet.
    New(&'a FeedEntry<T>),
    /// There is no new entry yet.
    Nothing,
    /// The window has dropped entries that the reader had not read. The reader has to start
    /// elsewhere, from its cursor.
    Behind,
}

impl WindowReader {
    /// Creates a feed reader that resumes at `cursor`; `None` if the buffer may lack later records
    /// of the partitions `homes`.
    pub fn from<T>(
        cursor: FeedMarks,
        window: &FeedWindow<T>,
        homes: &BTreeSet<Home>,
    ) -> Option<Self> {
        cursor.cover(window.floor(), homes).then(|| Self {
            next: window.first(),
            cursor,
            known: None,
        })
    }

    /// Creates a feed reader that skips all entries buffered so far. Every record accepted from now
    /// on must be stamped above `cursor`.
    pub fn from_now<T>(cursor: FeedMarks, window: &FeedWindow<T>) -> Self {
        Self {
            next: window.end(),
            cursor,
            known: None,
        }
    }

    /// Makes the reader skip the `known` records, which it has already received elsewhere.
    #[must_use]
    pub fn knowing<T>(self, known: Arc<BTreeSet<RecordId>>, window: &FeedWindow<T>) -> Self {
        Self {
            known: Some((known, window.end())),
            ..self
        }
    }

    /// The number of the next entry to read.
    pub fn next(&self) -> u64 {
        self.next
    }

    /// The feed position in each partition up to which this reader has received all records.
    pub fn cursor(&self) -> &FeedMarks {
        &self.cursor
    }

    /// Reads the next entry that is new to this reader.
    pub fn step<'a, T>(&mut self, window: &'a FeedWindow<T>) -> WindowStep<'a, T> {
        if self.next < window.first() {
            return WindowStep::Behind;
        }
        while let Some(said) = window.get(self.next) {
            self.next += 1;
            match said {
                FeedEntry::Record { what: None, .. } => {}
                FeedEntry::Record {
                    id, home, stamp, ..
                } => {
                    let is_known = self
                        .known
                        .as_ref()
                        .is_some_and(|(known, _)| known.contains(id));
                    if *stamp > self.cursor.of(*home) && !is_known {
                        return WindowStep::New(said);
                    }
                }
                FeedEntry::Reached(marks) => {
                    self.cursor.raise_all(marks);
                    return WindowStep::New(said);
                }
                FeedEntry::Erased(_) | FeedEntry::Missing(_) => return WindowStep::New(said),
            }
        }
        if self
            .known
            .as_ref()
            .is_some_and(|(_, until)| self.next >= *until)
        {
            self.known = None;
        }
        WindowStep::Nothing
    }
}
