//! A block is a list of changes in key order, stored as one sled value. Pages and the journal
//! consist of blocks.
//!
//! Each change has three lengths in LEB128, the rest of its key, and its value. The lengths are
//! those of the prefix that it shares with the key before it, of the rest of the key, and of the
//! value plus one; zero stands for a deletion. Source: the data blocks of LevelDB's tables.

use crate::varint::{push_length, take_length};
use std::io;

/// A key with its value, or with `None` if it is deleted.
pub(super) type KeyChange<'a> = (&'a [u8], Option<&'a [u8]>);

/// Initial capacity of a key buffer in bytes, enough for most keys.
const KEY_BYTES: usize = 128;

/// Encodes changes, which must come in ascending order of their keys.
#[derive(Debug)]
pub(super) struct BlockWriter {
    bytes: Vec<u8>,
    last_key: Vec<u8>,
}

/// Decodes a block, one change at a time.
#[derive(Debug)]
pub(super) struct BlockReader<'a> {
    rest: &'a [u8],
    key: Vec<u8>,
    /// The value of the current change; `None` at the end.
    value: Option<Option<&'a [u8]>>,
}

impl BlockWriter {
    pub(super) fn with_capacity(bytes: usize) -> Self {
        Self {
            bytes: Vec::with_capacity(bytes),
            last_key: Vec::with_capacity(KEY_BYTES),
        }
    }

    pub(super) fn push(&mut self, (key, value): KeyChange<'_>) {
        let pairs = key.iter().zip(&self.last_key);
        let shared = pairs.take_while(|(new, last)| new == last).count();
        let (_, suffix) = key.split_at(shared);
        for length in [shared, suffix.len(), value.map_or(0, |it| it.len() + 1)] {
            push_length(&mut self.bytes, length);
        }
        self.bytes.extend_from_slice(suffix);
        self.bytes.extend_from_slice(value.unwrap_or_default());
        self.last_key.truncate(shared);
        self.last_key.extend_from_slice(suffix);
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub(super) fn last_key(&self) -> &[u8] {
        &self.last_key
    }

    /// Empties the writer, so that its buffers can be reused for the next block.
    pub(super) fn clear(&mut self) {
        self.bytes.clear();
        self.last_key.clear();
    }
}

impl<'a> BlockReader<'a> {
    /// A reader at the first change whose key is at least `from`.
    pub(super) fn seek(block: &'a [u8], from: &[u8]) -> io::Result<Self> {
        let mut reader = Self {
            rest: block,
            key: Vec::with_capacity(KEY_BYTES),
            value: None,
        };
        reader.advance()?;
        while reader.current().is_some_and(|(key, _)| key < from) {
            reader.advance()?;
        }
        Ok(reader)
    }

    pub(super) fn current(&self) -> Option<KeyChange<'_>> {
        Some((&self.key, self.value?))
    }

    pub(super) fn advance(&mut self) -> io::Result<()> {
        self.value = match self.rest {
            [] => None,
            _ => Some(self.decode().ok_or_else(malformed)?),
        };
        Ok(())
    }

    fn decode(&mut self) -> Option<Option<&'a [u8]>> {
        let shared = take_length(&mut self.rest).filter(|shared| *shared <= self.key.len())?;
        let suffix = take_length(&mut self.rest)?;
        let value = take_length(&mut self.rest)?;
        self.key.truncate(shared);
        self.key.extend_from_slice(self.rest.split_off(..suffix)?);
        match value.checked_sub(1) {
            Some(length) => self.rest.split_off(..length).map(Some),
            None => Some(None),
        }
    }
}

/// The error for a block that cannot be decoded.
pub(super) fn malformed() -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        "a block of index entries is malformed",
    )
}

#[test]
fn a_block_has_its_documented_bytes_and_a_cut_one_is_refused() {
    let mut block = BlockWriter::with_capacity(0);
    block.push((b"ab", Some(b"1")));
    block.push((b"ac", None));
    block.push((b"acd", Some(&[7; 200])));
    let bytes = block.bytes();
    assert_eq!(&bytes[..15], b"\0\x02\x02ab1\x01\x01\0c\x02\x01\xc9\x01d");
    let reader = BlockReader::seek(bytes, b"abc").unwrap();
    assert_eq!(reader.current(), Some((&b"ac"[..], None)));
    assert_eq!(BlockReader::seek(bytes, b"b").unwrap().current(), None);
    BlockReader::seek(&bytes[..bytes.len() - 1], b"b").unwrap_err();
}
