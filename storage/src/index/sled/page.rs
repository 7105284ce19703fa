//! A page: the entries of one range of keys, as a block in sled.
//!
//! It is stored under the greatest key that it may hold, so the page of a key is the first one at
//! or after it. The last page has no such bound. An empty page is not stored, and its range falls
//! to the next one.

use super::block::{BlockReader, BlockWriter, KeyChange};
use super::compression::{compress, decompress};
use super::plain;
use crate::index::EntryVisitor;
use ::sled::{Batch, IVec, Tree};
use std::borrow::Cow;
use std::cmp::Ordering;
use std::io;
use std::ops::ControlFlow;

/// Prefix of a page's sled key, followed by the page's upper bound.
const BOUNDED: &[u8] = b"P";
/// The key of the last page, and the last key in sled.
const LAST: &[u8] = b"Q";
/// A compressed page may be this many times as long as a plain one, once it is decompressed.
const PLAIN_FACTOR_MAX: usize = 2;

/// Changed pages, which are written atomically.
#[derive(Debug, Default)]
pub(super) struct PageWrites {
    pub(super) batch: Batch,
    /// Number of pages that the batch stores.
    pub(super) pages: usize,
    /// The sled keys of the pages that the batch replaces or removes.
    pub(super) outdated: Vec<IVec>,
}

/// The index entries of one range of keys, read from sled as one block.
#[derive(Debug)]
pub(super) struct IndexPage {
    sled_key: IVec,
    stored: IVec,
    /// The block, unless it is stored plain.
    decompressed: Option<Vec<u8>>,
}

impl IndexPage {
    /// Reads the page whose range contains `key`.
    pub(super) fn of(tree: &Tree, key: &[u8]) -> io::Result<Self> {
        let found = tree.range(sled_key(key)..).next();
        let found = found.transpose().map_err(plain)?;
        let (sled_key, stored) = found.unwrap_or_else(|| (LAST.into(), IVec::default()));
        let decompressed = match decompress(&stored)? {
            Cow::Owned(block) => Some(block),
            Cow::Borrowed(_) => None,
        };
        Ok(Self {
            sled_key,
            stored,
            decompressed,
        })
    }

    pub(super) fn sled_key(&self) -> &IVec {
        &self.sled_key
    }

    fn block(&self) -> &[u8] {
        self.decompressed.as_deref().unwrap_or(&self.stored)
    }

    /// The greatest key that the page may hold; `None` for the last page.
    pub(super) fn bound(&self) -> Option<&[u8]> {
        self.sled_key.strip_prefix(BOUNDED)
    }

    /// Whether `key` is at or below the page's upper bound.
    pub(super) fn reaches(&self, key: &[u8]) -> bool {
        self.bound().is_none_or(|bound| key <= bound)
    }

    pub(super) fn get(&self, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let entries = BlockReader::seek(self.block(), key)?;
        let entry = entries.current().filter(|(found, _)| *found == key);
        Ok(entry.and_then(|(_, value)| value).map(<[u8]>::to_vec))
    }

    /// Visits the page's entries from `from` on, with `changes` overlaid, until `visit` breaks.
    pub(super) fn scan<'a>(
        &self,
        from: &[u8],
        changes: impl Iterator<Item = KeyChange<'a>>,
        visit: &mut EntryVisitor<'_>,
    ) -> io::Result<ControlFlow<()>> {
        let mut entries = BlockReader::seek(self.block(), from)?;
        let mut changes = changes.peekable();
        loop {
            let order = match (entries.current(), changes.peek()) {
                (Some((stored, _)), Some((changed, _))) => stored.cmp(changed),
                (Some(_), None) => Ordering::Less,
                (None, Some(_)) => Ordering::Greater,
                (None, None) => return Ok(ControlFlow::Continue(())),
            };
            let next = match order {
                Ordering::Less => entries.current(),
                Ordering::Equal | Ordering::Greater => changes.next(),
            };
            if let Some((key, Some(value))) = next
                && visit(key, value).is_break()
            {
                return Ok(ControlFlow::Break(()));
            }
            if order.is_le() {
                entries.advance()?;
            }
        }
    }

    /// Adds the page with `changes` to `writes`, split evenly if it outgrows `bytes_max`.
    pub(super) fn rewrite<'a>(
        &self,
        changes: impl Iterator<Item = KeyChange<'a>>,
        bytes_max: usize,
        writes: &mut PageWrites,
    ) -> io::Result<()> {
        let mut merged = BlockWriter::with_capacity(2 * self.block().len());
        let _whole = self.scan(&[], changes, &mut |key, value| {
            merged.push((key, Some(value)));
            ControlFlow::Continue(())
        })?;
        let block = merged.bytes();
        if block == self.block() {
            return Ok(());
        }
        writes.outdated.push(self.sled_key.clone());
        let stored = compress(block);
        let bytes = stored.len().max(block.len().div_ceil(PLAIN_FACTOR_MAX));
        match bytes.div_ceil(bytes_max) {
            0 => writes.batch.remove(&self.sled_key),
            1 => writes.insert(self.sled_key.clone(), &stored),
            parts => self.split(block, parts, writes)?,
        }
        Ok(())
    }

    fn split(&self, block: &[u8], parts: usize, writes: &mut PageWrites) -> io::Result<()> {
        let part_bytes = block.len().div_ceil(parts);
        let mut part = BlockWriter::with_capacity(2 * part_bytes);
        let mut entries = BlockReader::seek(block, &[])?;
        while let Some(entry) = entries.current() {
            if part.bytes().len() >= part_bytes {
                writes.insert(sled_key(part.last_key()).into(), &compress(part.bytes()));
                part.clear();
            }
            part.push(entry);
            entries.advance()?;
        }
        writes.insert(self.sled_key.clone(), &compress(part.bytes()));
        Ok(())
    }
}

/// The sled key of a page whose upper bound is `bound`.
pub(super) fn sled_key(bound: &[u8]) -> Vec<u8> {
    [BOUNDED, bound].concat()
}

impl PageWrites {
    fn insert(&mut self, sled_key: IVec, stored: &[u8]) {
        self.batch.insert(sled_key, stored);
        self.pages += 1;
    }
}
