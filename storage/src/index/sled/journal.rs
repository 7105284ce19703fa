//! The journal records changes to the memtable, so that it can be rebuilt when the index is opened.
//!
//! A record's key is `J` and its number (8 bytes, big-endian). Its value is a kind byte and a
//! block. After a crash, sled recovers a prefix of its writes, so only the last batch can be
//! incomplete; it is then discarded.

use super::block::{BlockReader, BlockWriter, malformed};
use super::compression::{compress, decompress};
use super::plain;
use crate::index::IndexBatch;
use ::sled::{Batch, Tree};
use std::io;

const PREFIX: u8 = b'J';
/// Record kind: part of a batch that continues in the next record.
const PART: u8 = 1;
/// Record kind: the last part of a batch.
const COMMIT: u8 = 2;
/// Record kind: the first and last key of a range whose changes moved from the memtable into pages.
const SWEPT: u8 = 3;
/// Number of obsolete journal records deleted with each new one, which spreads the cleanup over
/// many writes.
const REMOVED_PER_RECORD: usize = 4;

/// Tracks the range of journal records stored in sled.
#[derive(Debug, Default)]
pub(super) struct IndexJournal {
    first: u64,
    /// The number of the oldest journal record needed for recovery. The changes of earlier records
    /// are already in index pages.
    needed_from: u64,
    /// The number of the first journal record written since the current pass of moving buffered
    /// changes into pages began. The pass may miss changes from this record on.
    sweep_began: u64,
    next: u64,
}

impl IndexJournal {
    /// Reads the journal, and returns it with the memtable.
    pub(super) fn replay(tree: &Tree) -> io::Result<(Self, IndexBatch)> {
        let mut memtable = IndexBatch::default();
        let mut uncommitted = Vec::new();
        let mut numbers = None;
        for record in tree.scan_prefix([PREFIX]) {
            let (key, value) = record.map_err(plain)?;
            let number = u64::from_be_bytes(*key.last_chunk().ok_or_else(malformed)?);
            numbers.get_or_insert(number..number).end = number.saturating_add(1);
            match value.split_first() {
                Some((&PART, block)) => uncommitted.push((key, block.to_vec())),
                Some((&COMMIT, block)) => {
                    for (_, part) in uncommitted.drain(..) {
                        decode_into(&mut memtable, &part)?;
                    }
                    decode_into(&mut memtable, block)?;
                }
                Some((&SWEPT, block)) => {
                    let mut keys = BlockReader::seek(block, &[])?;
                    let first = keys.current().ok_or_else(malformed)?.0.to_vec();
                    keys.advance()?;
                    memtable.forget(&first, keys.current().ok_or_else(malformed)?.0);
                }
                _ => return Err(malformed()),
            }
        }
        // Remove the parts of an incomplete batch, or the next batch would commit them.
        for (key, _) in uncommitted {
            tree.remove(key).map_err(plain)?;
        }
        let numbers = numbers.unwrap_or_default();
        let journal = Self {
            first: numbers.start,
            needed_from: numbers.start,
            sweep_began: numbers.end,
            next: numbers.end,
        };
        Ok((journal, memtable))
    }

    /// Number of journal records that are still needed to recover the memtable.
    pub(super) fn needed_records(&self) -> u64 {
        self.next - self.needed_from
    }

    /// Appends a batch, in records of about `record_bytes`. Returns the number of records.
    pub(super) fn append(
        &mut self,
        tree: &Tree,
        batch: &IndexBatch,
        record_bytes: usize,
    ) -> io::Result<usize> {
        let mut block = BlockWriter::with_capacity(2 * record_bytes);
        let mut parts = 0;
        for change in batch.changes_from(&[]) {
            if block.bytes().len() >= record_bytes {
                self.write(tree, PART, &block)?;
                block.clear();
                parts += 1;
            }
            block.push(change);
        }
        self.write(tree, COMMIT, &block)?;
        Ok(parts + 1)
    }

    /// Adds a journal record to `writes` which says that all changes to the keys from `first` to
    /// `last` are in pages.
    pub(super) fn note_swept(&mut self, first: &[u8], last: &[u8], writes: &mut Batch) {
        let mut block = BlockWriter::with_capacity(first.len() + last.len());
        block.push((first, None));
        block.push((last, None));
        writes.insert(&key(self.next), [&[SWEPT], block.bytes()].concat());
        self.next += 1;
    }

    /// Records that a pass of moving buffered changes into pages has covered all keys, and that the
    /// next pass begins.
    pub(super) fn end_sweep(&mut self) {
        self.needed_from = std::mem::replace(&mut self.sweep_began, self.next);
    }

    fn write(&mut self, tree: &Tree, kind: u8, block: &BlockWriter) -> io::Result<()> {
        // Remove the oldest records first: any suffix of the journal gives its keys their latest
        // values.
        for obsolete in (self.first..self.needed_from).take(REMOVED_PER_RECORD) {
            tree.remove(key(obsolete)).map_err(plain)?;
            self.first += 1;
        }
        let value = [&[kind], &*compress(block.bytes())].concat();
        tree.insert(key(self.next), value).map_err(plain)?;
        self.next += 1;
        Ok(())
    }
}

fn key(number: u64) -> [u8; 9] {
    let mut key = [PREFIX; 9];
    let [_, rest @ ..] = &mut key;
    *rest = number.to_be_bytes();
    key
}

fn decode_into(memtable: &mut IndexBatch, block: &[u8]) -> io::Result<()> {
    let block = decompress(block)?;
    let mut changes = BlockReader::seek(&block, &[])?;
    while let Some((key, value)) = changes.current() {
        memtable.set(key, value);
        changes.advance()?;
    }
    Ok(())
}
