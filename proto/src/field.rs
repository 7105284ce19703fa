//! Validation and encoding of fields that several messages share. Each error names the invalid
//! field.

use crate::limits::TEXT_BYTES_MAX;
use crate::malformed::{FieldFault, MalformedMessage};
use model::{Home, RecordId, Stamp};

/// Encodes an optional stamp, with 0 for `None`. No record is stamped zero.
pub(crate) fn optional_bits(stamp: Option<Stamp>) -> u64 {
    stamp.map_or(0, Stamp::to_bits)
}

/// Decodes a stamp written by [`optional_bits`], where 0 means `None`.
pub(crate) fn optional_stamp(bits: u64) -> Option<Stamp> {
    (bits != 0).then(|| Stamp::from_bits(bits))
}

pub(crate) fn required<T>(value: Option<T>, name: &'static str) -> Result<T, MalformedMessage> {
    value.ok_or(FieldFault::Missing.of(name))
}

/// Converts `bytes` to an array, and fails unless there are exactly `N`.
pub(crate) fn fixed<const N: usize>(
    bytes: &[u8],
    name: &'static str,
) -> Result<[u8; N], MalformedMessage> {
    <[u8; N]>::try_from(bytes).or(Err(FieldFault::Length(bytes.len()).of(name)))
}

/// Checks that the length of a list, text or byte string is at most `max`.
pub(crate) fn within(
    length: usize,
    max: usize,
    name: &'static str,
) -> Result<(), MalformedMessage> {
    if length <= max {
        Ok(())
    } else {
        Err(FieldFault::TooLong(max, length).of(name))
    }
}

pub(crate) fn texts(texts: &[String], name: &'static str) -> Result<(), MalformedMessage> {
    texts
        .iter()
        .try_for_each(|text| within(text.len(), TEXT_BYTES_MAX, name))
}

/// Truncates a text to at most `max` bytes, at a character boundary.
pub(crate) fn clipped(mut text: String, max: usize) -> String {
    text.truncate(text.floor_char_boundary(max));
    text
}

pub(crate) fn home(number: u32, name: &'static str) -> Result<Home, MalformedMessage> {
    u16::try_from(number)
        .ok()
        .and_then(Home::from_number)
        .ok_or(FieldFault::OutOfRange.of(name))
}

/// Checks that a required node id is not 0.
pub(crate) fn node(node: u64, name: &'static str) -> Result<u64, MalformedMessage> {
    if node == 0 {
        Err(FieldFault::OutOfRange.of(name))
    } else {
        Ok(node)
    }
}

/// Decodes an optional node id, with 0 for `None`.
pub(crate) fn optional_node(node: u64) -> Option<u64> {
    (node != 0).then_some(node)
}

/// Splits concatenated record ids. There must be 1 to `max` of them.
pub(crate) fn ids(
    bytes: &[u8],
    max: usize,
    name: &'static str,
) -> Result<Vec<RecordId>, MalformedMessage> {
    let (ids, rest) = bytes.as_chunks::<{ RecordId::LENGTH }>();
    if ids.is_empty() || !rest.is_empty() {
        return Err(FieldFault::Length(bytes.len()).of(name));
    }
    within(ids.len(), max, name)?;
    Ok(ids.iter().map(|id| RecordId(*id)).collect())
}

pub(crate) fn put_ids(ids: &[RecordId]) -> Vec<u8> {
    ids.iter().flat_map(|id| id.0).collect()
}

/// Unpacks `count` booleans from a bitmap, lowest bit first.
pub(crate) fn bits(
    bytes: &[u8],
    count: u32,
    max: usize,
    name: &'static str,
) -> Result<Vec<bool>, MalformedMessage> {
    let count = usize::try_from(count).unwrap_or(usize::MAX);
    within(count, max, "count")?;
    if bytes.len() != count.div_ceil(8) {
        return Err(FieldFault::Length(bytes.len()).of(name));
    }
    let mut bits: Vec<bool> = bytes
        .iter()
        .flat_map(|byte| (0..8).map(move |bit| byte >> bit & 1 == 1))
        .collect();
    if bits.drain(count..).any(|bit| bit) {
        Err(FieldFault::OutOfRange.of(name))
    } else {
        Ok(bits)
    }
}

/// Packs booleans into a bitmap. Returns their number and the bitmap.
pub(crate) fn put_bits(answers: &[bool]) -> (u32, Vec<u8>) {
    let byte = |bits: &[bool]| {
        bits.iter()
            .rev()
            .fold(0, |byte, bit| byte << 1 | u8::from(*bit))
    };
    (
        u32::try_from(answers.len()).unwrap_or(u32::MAX),
        answers.chunks(8).map(byte).collect(),
    )
}

/// Checks that `keys` are strictly ascending.
pub(crate) fn ascending<K: PartialOrd>(
    mut keys: impl Iterator<Item = K>,
    name: &'static str,
) -> Result<(), MalformedMessage> {
    if keys.by_ref().is_sorted_by(|a, b| a < b) {
        Ok(())
    } else {
        Err(FieldFault::Unordered.of(name))
    }
}

#[test]
fn a_text_is_cut_between_characters() {
    assert_eq!(clipped("aé".to_owned(), 2), "a");
    assert_eq!(clipped("aé".to_owned(), 3), "aé");
}

#[test]
fn ids_come_whole_and_at_least_one() {
    assert_eq!(ids(&[1; 64], 2, "ids"), Ok(vec![RecordId([1; 32]); 2]));
    assert_eq!(ids(&[], 2, "ids"), Err(FieldFault::Length(0).of("ids")));
    assert_eq!(
        ids(&[1; 33], 2, "ids"),
        Err(FieldFault::Length(33).of("ids"))
    );
    assert_eq!(
        ids(&[1; 96], 2, "ids"),
        Err(FieldFault::TooLong(2, 3).of("ids"))
    );
}
