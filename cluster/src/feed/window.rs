//! The latest entries of the feed, buffered for all readers.
//!
//! It never waits for a reader: if it is full, it drops the oldest entries, and a reader that has
//! not read them has to start elsewhere. The writer can wait for readers before it adds an entry
//! ([`FeedWindow::is_in_the_way`]).
//!
//! Invariant: every record of the window's partitions that is stamped above [`FeedWindow::floor`]
//! is either in the window or has yet to be added.

use super::FeedMarks;
use model::{Home, RecordId, Stamp};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// The approximate size of one set of marks in the window.
pub const MARKS_BYTES: usize = Home::COUNT as usize * size_of::<Stamp>();

/// An entry of the feed.
#[derive(Clone, Debug)]
pub enum FeedEntry<T> {
    /// A record to deliver to the feed's readers.
    Record {
        /// The record's id.
        id: RecordId,
        /// The record's partition.
        home: Home,
        /// The record's stamp when it was sent.
        stamp: Stamp,
        /// The record; `None` if it was erased since.
        what: Option<T>,
    },
    /// A checkpoint: all records up to these feed positions precede this entry.
    Reached(Arc<FeedMarks>),
    /// The body of a record was erased.
    Erased(RecordId),
    /// A record that no node has intact: a gap.
    Missing(RecordId),
}

/// A size-limited buffer of the latest feed entries, shared by all readers.
#[derive(Clone, Debug)]
pub struct FeedWindow<T> {
    said: VecDeque<(FeedEntry<T>, usize)>,
    /// The sequence number of the oldest buffered entry.
    first: u64,
    bytes: usize,
    bytes_max: usize,
    floor: FeedMarks,
    /// The ids of the records in the window.
    ids: BTreeSet<RecordId>,
    /// By reader, the number of the next entry that it reads.
    readers: BTreeMap<u64, u64>,
}

impl<T> FeedWindow<T> {
    /// Creates an empty feed buffer for the records after the positions in `floor`.
    pub fn new(floor: FeedMarks, bytes_max: usize) -> Self {
        let said = VecDeque::new();
        let ids = BTreeSet::new();
        let readers = BTreeMap::new();
        Self {
            said,
            first: 0,
            bytes: 0,
            bytes_max,
            floor,
            ids,
            readers,
        }
    }

    /// The feed positions at which this buffer starts. Every later record is either buffered or
    /// still to come.
    pub fn floor(&self) -> &FeedMarks {
        &self.floor
    }

    /// The sequence number of the oldest buffered entry.
    pub fn first(&self) -> u64 {
        self.first
    }

    /// The number that the next entry gets.
    pub fn end(&self) -> u64 {
        self.first + self.said.len() as u64
    }

    /// The entry of this number, unless it was dropped or does not exist yet.
    pub fn get(&self, number: u64) -> Option<&FeedEntry<T>> {
        let at = usize::try_from(number.checked_sub(self.first)?).ok()?;
        self.said.get(at).map(|(said, _)| said)
    }

    /// The ids of the records in the window.
    pub fn ids(&self) -> &BTreeSet<RecordId> {
        &self.ids
    }

    /// Adds a record of `bytes` bytes, unless the window has it already.
    pub fn record(&mut self, (id, home, stamp): (RecordId, Home, Stamp), what: T, bytes: usize) {
        if self.ids.insert(id) {
            self.push(
                FeedEntry::Record {
                    id,
                    home,
                    stamp,
                    what: Some(what),
                },
                bytes,
            );
        }
    }

    /// Adds a checkpoint: all records up to these feed positions have been sent.
    pub fn reached(&mut self, marks: Arc<FeedMarks>) {
        self.push(FeedEntry::Reached(marks), MARKS_BYTES);
    }

    /// Notes that no node has a record intact.
    pub fn missing(&mut self, id: RecordId) {
        self.push(FeedEntry::Missing(id), 0);
    }

    /// Removes the body of a record that was erased, and notes the erasure.
    pub fn erased(&mut self, id: RecordId) {
        if self.ids.contains(&id) {
            for (said, _) in &mut self.said {
                if let FeedEntry::Record {
                    id: other, what, ..
                } = said
                    && *other == id
                {
                    *what = None;
                }
            }
        }
        self.push(FeedEntry::Erased(id), 0);
    }

    /// Whether `bytes` more bytes would drop an entry that a reader has yet to read.
    pub fn is_in_the_way(&self, bytes: usize) -> bool {
        let bytes = bytes + size_of::<(FeedEntry<T>, usize)>();
        self.bytes + bytes > self.bytes_max && self.readers.values().any(|next| *next == self.first)
    }

    /// Whether a reader has read everything and waits for more.
    pub fn is_awaited(&self) -> bool {
        let end = self.end();
        self.readers.values().any(|next| *next == end)
    }

    /// Notes the next entry that a reader reads.
    pub fn reads(&mut self, reader: u64, next: u64) {
        self.readers.insert(reader, next);
    }

    /// Removes a reader. Returns whether others are left.
    pub fn leaves(&mut self, reader: u64) -> bool {
        self.readers.remove(&reader);
        !self.readers.is_empty()
    }

    /// The number of feed readers that share this buffer.
    pub fn readers(&self) -> usize {
        self.readers.len()
    }

    fn push(&mut self, said: FeedEntry<T>, bytes: usize) {
        let bytes = bytes + size_of::<(FeedEntry<T>, usize)>();
        self.bytes += bytes;
        self.said.push_back((said, bytes));
        while self.bytes > self.bytes_max
            && self.said.len() > 1
            && let Some((gone, bytes)) = self.said.pop_front()
        {
            self.first += 1;
            self.bytes -= bytes;
            if let FeedEntry::Record {
                id, home, stamp, ..
            } = gone
            {
                self.floor.raise(home, stamp);
                self.ids.remove(&id);
            }
        }
    }
}
