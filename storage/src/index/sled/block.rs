//! A block is a list of changes in key order, stored as one sled value. Pages and the journal
//! consist of blocks.
//!
//! A change stores only those bytes of its key and value that follow the prefixes which they share
//! with the change before it, and its lengths only if they differ from that change's. So the
//! entries of a row store its partition, time and place in the log once.
//! `docs/internals/formats.md` has the layout. Source: the data blocks of LevelDB's tables, which
//! do this for keys.

use model::varint::{push_length, take_length};
use smallvec::SmallVec;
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

/// The lengths of a change, which the next one has too unless it says otherwise.
#[derive(Debug, Clone, Copy, Default)]
struct ChangeLengths {
    key: usize,
    value_tag: usize,
}

/// A key or a value as it is stored.
#[derive(Debug, Clone, Copy)]
struct EncodedField<'a> {
    /// The number of bytes that it shares with the same field of the change before.
    shared: usize,
    suffix: &'a [u8],
}

impl EncodedField<'_> {
    /// Turns the field of the change before into this one.
    fn apply_to(self, bytes: &mut Vec<u8>) {
        bytes.truncate(self.shared);
        bytes.extend_from_slice(self.suffix);
    }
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
    ///
    /// The changes before it are not decoded. A key that shares more with the key before it than
    /// that one shares with `from` is less than `from` too.
    pub(super) fn seek(mut rest: &'a [u8], from: &[u8]) -> io::Result<Self> {
        let mut lengths = ChangeLengths::default();
        let mut current = DecodedChange::default();
        let mut shared_with_from = 0;
        // The stored fields that the latest value consists of.
        let mut value_parts = SmallVec::<[EncodedField<'a>; 16]>::new();
        let mut is_at_end = true;
        while is_at_end && !rest.is_empty() {
            let [key, value] = take_change(&mut rest, &mut lengths).ok_or_else(malformed)?;
            while (value_parts.last()).is_some_and(|part| part.shared >= value.shared) {
                value_parts.pop();
            }
            value_parts.push(value);
            if key.shared <= shared_with_from {
                let (prefix, wanted) = from.split_at(key.shared);
                let (equal, differing) = split_shared(key.suffix, wanted);
                shared_with_from = key.shared + equal;
                if differing.first() >= wanted.get(equal) {
                    current.key.extend_from_slice(prefix);
                    key.apply_to(&mut current.key);
                    is_at_end = false;
                }
            }
        }
        for part in value_parts {
            part.apply_to(&mut current.value);
        }
        current.value_tag = lengths.value_tag;
        Ok(Self {
            rest,
            current,
            is_at_end,
        })
    }

    pub(super) fn current(&self) -> Option<KeyChange<'_>> {
        let change = &self.current;
        let value = (change.value_tag > 0).then_some(change.value.as_slice());
        (!self.is_at_end).then_some((&change.key, value))
    }

    pub(super) fn advance(&mut self) -> io::Result<()> {
        self.is_at_end = self.rest.is_empty();
        if !self.is_at_end {
            let Self { rest, current, .. } = self;
            let mut lengths = ChangeLengths {
                key: current.key.len(),
                value_tag: current.value_tag,
            };
            let [key, value] = take_change(rest, &mut lengths).ok_or_else(malformed)?;
            key.apply_to(&mut current.key);
            value.apply_to(&mut current.value);
            current.value_tag = lengths.value_tag;
        }
        Ok(())
    }
}

/// Takes the key and the value of the next change, and updates `lengths` to theirs. Returns `None`
/// if the block is malformed.
#[inline]
fn take_change<'a>(
    rest: &mut &'a [u8],
    lengths: &mut ChangeLengths,
) -> Option<[EncodedField<'a>; 2]> {
    let shared_key = take_length(rest).filter(|it| *it <= lengths.key)?;
    let shape = take_length(rest)?;
    let shared_value = Some(shape >> 1).filter(|it| *it <= lengths.value_tag.saturating_sub(1))?;
    if shape & HAS_LENGTHS != 0 {
        lengths.key = take_length(rest)?;
        lengths.value_tag = take_length(rest)?;
    }
    let mut field = |length: usize, shared| {
        let suffix = rest.split_off(..length.checked_sub(shared)?)?;
        Some(EncodedField { shared, suffix })
    };
    Some([
        field(lengths.key, shared_key)?,
        field(lengths.value_tag.saturating_sub(1), shared_value)?,
    ])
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

#[cfg(test)]
proptest::proptest! {
    #[test]
    fn a_reader_gives_the_changes_from_any_key_on(
        changes in proptest::collection::btree_map(
            "[ab]{0,12}",
            proptest::option::of("[ab]{0,24}"),
            0..40,
        ),
        from in "[ab]{0,12}",
    ) {
        fn as_bytes<'a>((key, value): (&'a String, &'a Option<String>)) -> KeyChange<'a> {
            (key.as_bytes(), value.as_ref().map(String::as_bytes))
        }
        let mut block = BlockWriter::with_capacity(0);
        changes.iter().for_each(|change| block.push(as_bytes(change)));
        let mut reader = BlockReader::seek(block.bytes(), from.as_bytes()).unwrap();
        for expected in changes.range(from..) {
            proptest::prop_assert_eq!(reader.current(), Some(as_bytes(expected)));
            reader.advance().unwrap();
        }
        proptest::prop_assert_eq!(reader.current(), None);
    }
}
