//! A block is a list of changes in key order, stored as one sled value. Pages and the journal
//! consist of blocks.
//!
//! A change stores only those bytes of its key and value that follow the prefixes which they share
//! with the change before it, and its lengths only if they differ from that change's. So the
//! entries of a row store its partition, time and place in the log once. `docs/formats.md` has the
//! layout. Source: the data blocks of LevelDB's tables, which do this for keys.

use model::varint::{push_length, take_length};
use std::io;

/// A key with its value, or with `None` if it is deleted.
pub(super) type KeyChange<'a> = (&'a [u8], Option<&'a [u8]>);

/// Initial capacity of the buffer for a key or a value, in bytes; enough for most.
const FIELD_BYTES: usize = 128;
/// The bit of a change's second number which says that its lengths follow.
const HAS_LENGTHS: usize = 1;

/// Encodes changes, which must come in ascending order of their keys.
#[derive(Debug)]
pub(super) struct BlockWriter {
    bytes: Vec<u8>,
    last: DecodedChange,
}

/// Decodes a block, one change at a time.
#[derive(Debug)]
pub(super) struct BlockReader<'a> {
    rest: &'a [u8],
    current: DecodedChange,
    is_at_end: bool,
}

/// The change against which the next one is encoded. A block begins after the empty one.
#[derive(Debug)]
struct DecodedChange {
    key: Vec<u8>,
    value: Vec<u8>,
    /// The length of the value plus one, or zero for a deletion.
    value_tag: usize,
}

impl Default for DecodedChange {
    fn default() -> Self {
        Self {
            key: Vec::with_capacity(FIELD_BYTES),
            value: Vec::with_capacity(FIELD_BYTES),
            value_tag: 0,
        }
    }
}

impl BlockWriter {
    pub(super) fn with_capacity(bytes: usize) -> Self {
        Self {
            bytes: Vec::with_capacity(bytes),
            last: DecodedChange::default(),
        }
    }

    pub(super) fn push(&mut self, (key, value): KeyChange<'_>) {
        let Self { bytes, last } = self;
        let value_tag = value.map_or(0, |it| it.len() + 1);
        let has_lengths = key.len() != last.key.len() || value_tag != last.value_tag;
        let (shared_key, key_suffix) = split_shared(key, &last.key);
        let (shared_value, value_suffix) = split_shared(value.unwrap_or_default(), &last.value);
        push_length(bytes, shared_key);
        push_length(bytes, shared_value << 1 | usize::from(has_lengths));
        if has_lengths {
            push_length(bytes, key.len());
            push_length(bytes, value_tag);
        }
        bytes.extend_from_slice(key_suffix);
        bytes.extend_from_slice(value_suffix);
        last.key.truncate(shared_key);
        last.key.extend_from_slice(key_suffix);
        last.value.truncate(shared_value);
        last.value.extend_from_slice(value_suffix);
        last.value_tag = value_tag;
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub(super) fn last_key(&self) -> &[u8] {
        &self.last.key
    }

    /// Empties the writer, so that its buffer can be reused for the next block.
    pub(super) fn clear(&mut self) {
        self.bytes.clear();
        self.last = DecodedChange::default();
    }
}

impl<'a> BlockReader<'a> {
    /// A reader at the first change whose key is at least `from`.
    pub(super) fn seek(block: &'a [u8], from: &[u8]) -> io::Result<Self> {
        let mut reader = Self {
            rest: block,
            current: DecodedChange::default(),
            is_at_end: false,
        };
        reader.advance()?;
        while reader.current().is_some_and(|(key, _)| key < from) {
            reader.advance()?;
        }
        Ok(reader)
    }

    pub(super) fn current(&self) -> Option<KeyChange<'_>> {
        let change = &self.current;
        let value = (change.value_tag > 0).then_some(change.value.as_slice());
        (!self.is_at_end).then_some((&change.key, value))
    }

    pub(super) fn advance(&mut self) -> io::Result<()> {
        self.is_at_end = self.rest.is_empty();
        if !self.is_at_end {
            self.decode().ok_or_else(malformed)?;
        }
        Ok(())
    }

    fn decode(&mut self) -> Option<()> {
        let Self { rest, current, .. } = self;
        let shared_key = take_length(rest).filter(|it| *it <= current.key.len())?;
        let shape = take_length(rest)?;
        let shared_value = Some(shape >> 1).filter(|it| *it <= current.value.len())?;
        let mut key_length = current.key.len();
        if shape & HAS_LENGTHS != 0 {
            key_length = take_length(rest)?;
            current.value_tag = take_length(rest)?;
        }
        let value_length = current.value_tag.saturating_sub(1);
        let key_suffix = rest.split_off(..key_length.checked_sub(shared_key)?)?;
        let value_suffix = rest.split_off(..value_length.checked_sub(shared_value)?)?;
        current.key.truncate(shared_key);
        current.key.extend_from_slice(key_suffix);
        current.value.truncate(shared_value);
        current.value.extend_from_slice(value_suffix);
        Some(())
    }
}

/// Returns the length of the prefix that `bytes` shares with `last`, and the rest of `bytes`.
fn split_shared<'a>(bytes: &'a [u8], last: &[u8]) -> (usize, &'a [u8]) {
    let words = bytes.as_chunks::<8>().0.iter().zip(last.as_chunks::<8>().0);
    let whole = 8 * words.take_while(|(new, last)| new == last).count();
    let pairs = bytes.iter().zip(last).skip(whole);
    let shared = whole + pairs.take_while(|(new, last)| new == last).count();
    (shared, bytes.split_at(shared).1)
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
    block.push((b"aa", Some(b"12")));
    block.push((b"ab", Some(b"13")));
    block.push((b"ac", None));
    block.push((b"acd", Some(&[7; 200])));
    let bytes = block.bytes();
    let expected = b"\0\x01\x02\x03aa12\x01\x02b3\x01\x01\x02\0c\x02\x01\x03\xc9\x01d";
    assert_eq!(&bytes[..expected.len()], expected);
    let reader = BlockReader::seek(bytes, b"ab").unwrap();
    assert_eq!(reader.current(), Some((&b"ab"[..], Some(&b"13"[..]))));
    let reader = BlockReader::seek(bytes, b"abc").unwrap();
    assert_eq!(reader.current(), Some((&b"ac"[..], None)));
    assert_eq!(BlockReader::seek(bytes, b"b").unwrap().current(), None);
    BlockReader::seek(&bytes[..bytes.len() - 1], b"b").unwrap_err();
}
