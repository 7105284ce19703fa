//! Reads single fields of records, whatever their kind.

use super::path::JsonPath;
use super::reader::JsonReader;
use model::canonical::number_literal;
use model::record::{
    BODY_VERSION, Brief, FiniteNumber, Meta, Object, Predicate, Subject, Text, Validity, Vector,
};
use model::{AgentId, InputRefusal, RecordId, RefusalCode, Timestamp, ValidTime};
use std::borrow::Cow;
use std::collections::BTreeSet;

pub(super) const COUNT: &str = "a whole number, 0 to 2^53 - 1";
pub(super) const HEX_64: &str = "64 lower-case hex digits";
pub(super) const TIME: &str = "whole milliseconds since the Unix epoch, 0 to 2^53 - 1";
pub(super) const TYPES: &str = "one of `Text`, `Number`, `Boolean`, `Reference`";

/// Fills `slot` with the result of `read`. Fails with a duplicate-key error if it is already set.
pub(super) fn once<T>(
    slot: &mut Option<T>,
    path: JsonPath<'_>,
    read: impl FnOnce() -> Result<T, InputRefusal>,
) -> Result<(), InputRefusal> {
    if slot.is_some() {
        return Err(path.refuse(RefusalCode::DuplicateKey, "every key once"));
    }
    *slot = Some(read()?);
    Ok(())
}

pub(super) fn required<T>(
    field: Option<T>,
    name: &'static str,
    expected: &'static str,
) -> Result<T, InputRefusal> {
    field.ok_or_else(|| InputRefusal::new(RefusalCode::MissingField, name, expected))
}

pub(super) fn version(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<u64, InputRefusal> {
    match number(reader, path)?.get() {
        1.0 => Ok(BODY_VERSION),
        2.0 => Ok(Validity::EXACT_BODY_VERSION),
        _ => Err(path.refuse(RefusalCode::UnknownValue, "1")),
    }
}

/// A value of `object.value` before its type is known.
enum ScalarText<'a> {
    Text(Cow<'a, str>),
    Number(FiniteNumber),
    Boolean(bool),
}

pub(super) fn object(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<Object, InputRefusal> {
    let mut kind = None;
    let mut value = None;
    let shape = r#"a type and a value, like {"type": "Text", "value": "Sucre"}"#;
    reader.object_like(path, shape, |reader, key| {
        let path = JsonPath::Member(&path, key);
        match key {
            "type" => once(&mut kind, path, || reader.string(path)),
            "value" => once(&mut value, path, || scalar(reader, path)),
            _ => Err(path.refuse(RefusalCode::UnknownField, "`type` and `value`")),
        }
    })?;
    let at = JsonPath::Member(&path, "value");
    let missing =
        |key, expected| JsonPath::Member(&path, key).refuse(RefusalCode::MissingField, expected);
    let kind = kind.ok_or_else(|| missing("type", TYPES))?;
    let value = value.ok_or_else(|| missing("value", "a value that matches `type`"))?;
    match (&*kind, value) {
        ("Text", ScalarText::Text(text)) => Text::new(text).map(Object::Text),
        ("Reference", ScalarText::Text(text)) => Subject::new(text)
            .map(Object::Reference)
            .map_err(|refusal| at.relocate(refusal)),
        ("Number", ScalarText::Number(number)) => Ok(Object::Number(number)),
        ("Boolean", ScalarText::Boolean(boolean)) => Ok(Object::Boolean(boolean)),
        ("Text" | "Reference", ScalarText::Number(_) | ScalarText::Boolean(_)) => {
            Err(at.refuse(RefusalCode::WrongType, "a string"))
        }
        ("Number", ScalarText::Text(_) | ScalarText::Boolean(_)) => {
            Err(at.refuse(RefusalCode::WrongType, "a number"))
        }
        ("Boolean", ScalarText::Text(_) | ScalarText::Number(_)) => {
            Err(at.refuse(RefusalCode::WrongType, "true or false"))
        }
        _ => Err(JsonPath::Member(&path, "type").refuse(RefusalCode::UnknownValue, TYPES)),
    }
}

pub(super) fn brief(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<Brief, InputRefusal> {
    Brief::new(reader.string(path)?).map_err(|refusal| path.relocate(refusal))
}

pub(super) fn text(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<String, InputRefusal> {
    reader.string(path).map(Cow::into_owned)
}

/// Parses a string into a type whose constructor checks it.
pub(super) fn checked_text<'a, T>(
    reader: &mut JsonReader<'a>,
    path: JsonPath<'_>,
    new: fn(Cow<'a, str>) -> Result<T, InputRefusal>,
) -> Result<T, InputRefusal> {
    new(reader.string(path)?)
}

/// Parses a number into a type whose constructor checks it.
pub(super) fn checked_number<T>(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
    new: fn(f64) -> Result<T, InputRefusal>,
) -> Result<T, InputRefusal> {
    new(number(reader, path)?.get())
}

pub(super) fn boolean(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<bool, InputRefusal> {
    reader.boolean(path)
}

/// Parses a field that is either left out or has this one value.
pub(super) fn marker(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
    value: &str,
) -> Result<(), InputRefusal> {
    match reader.string(path)? == value {
        true => Ok(()),
        false => Err(path.refuse(RefusalCode::UnknownValue, format!("`{value}`"))),
    }
}

pub(super) fn id(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<RecordId, InputRefusal> {
    hex(reader, path, RecordId::from_hex, HEX_64)
}

pub(super) fn agent(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<AgentId, InputRefusal> {
    hex(reader, path, AgentId::from_hex, HEX_64)
}

/// Parses an array of at most `max` ids, which may be empty.
pub(super) fn ids(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
    max: usize,
    expected: &'static str,
) -> Result<Vec<RecordId>, InputRefusal> {
    array(reader, path, id, max, expected)
}

/// Parses a count, which has the same range as a timestamp.
pub(super) fn count(reader: &mut JsonReader<'_>, path: JsonPath<'_>) -> Result<u64, InputRefusal> {
    let read = time(reader, path).map(Timestamp::ms);
    read.map_err(|refusal| path.refuse(refusal.code, COUNT))
}

pub(super) fn subject(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<Subject, InputRefusal> {
    Subject::new(reader.string(path)?).map_err(|refusal| path.relocate(refusal))
}

fn scalar<'a>(
    reader: &mut JsonReader<'a>,
    path: JsonPath<'_>,
) -> Result<ScalarText<'a>, InputRefusal> {
    match reader.peek() {
        Some(b't' | b'f') => reader.boolean(path).map(ScalarText::Boolean),
        Some(b'-' | b'0'..=b'9') => number(reader, path).map(ScalarText::Number),
        _ => reader.string(path).map(ScalarText::Text),
    }
}

pub(super) fn number(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<FiniteNumber, InputRefusal> {
    number_literal(reader.number(path)?).map_err(|refusal| path.relocate(refusal))
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "a whole number from 0 to 2^53"
)]
pub(super) fn time(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<Timestamp, InputRefusal> {
    let number = number(reader, path)?.get();
    let whole = (number.fract() == 0.0 && (0.0..9_007_199_254_740_992.0).contains(&number))
        .then_some(number as u64);
    whole
        .and_then(Timestamp::from_ms)
        .ok_or_else(|| path.refuse(RefusalCode::OutOfRange, TIME))
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "a whole number; one that saturates is refused"
)]
pub(super) fn bound(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<ValidTime, InputRefusal> {
    let number = number(reader, path)?.get();
    ValidTime::from_ms(number as i64)
        .filter(|_| number.fract() == 0.0)
        .ok_or_else(|| path.refuse(RefusalCode::OutOfRange, Validity::EXPECTED))
}

pub(super) fn vector(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<Vector, InputRefusal> {
    let expected = "at most 4,096 numbers";
    let element = |reader: &mut JsonReader<'_>, path: JsonPath<'_>| Ok(number(reader, path)?.get());
    Vector::new(&array(reader, path, element, Vector::COUNT_MAX, expected)?)
}

pub(super) fn meta(reader: &mut JsonReader<'_>, path: JsonPath<'_>) -> Result<Meta, InputRefusal> {
    let mut pairs: Vec<(String, String)> = Vec::new();
    let mut count_max = Meta::COUNT_MAX;
    reader.object(path, |reader, key| {
        count_max += usize::from(Meta::is_mark(key));
        check_count(pairs.len(), count_max, path, "at most 32 entries")?;
        let path = JsonPath::Member(&path, key);
        if pairs.iter().any(|(earlier, _)| earlier == key) {
            return Err(path.refuse(RefusalCode::DuplicateKey, "every key once"));
        }
        pairs.push((key.to_owned(), reader.string(path)?.into_owned()));
        Ok(())
    })?;
    Meta::new(pairs)
}

pub(super) fn word<T>(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
    parse: impl Fn(&str) -> Option<T>,
    expected: &'static str,
) -> Result<T, InputRefusal> {
    parse(&reader.string(path)?).ok_or_else(|| path.refuse(RefusalCode::UnknownValue, expected))
}

pub(super) fn hex<T>(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
    parse: impl Fn(&str) -> Option<T>,
    expected: &'static str,
) -> Result<T, InputRefusal> {
    parse(&reader.string(path)?).ok_or_else(|| path.refuse(RefusalCode::BadHex, expected))
}

/// Fails if an element at `position` would exceed the list's `max` length. Call it before parsing
/// the element.
pub(super) fn check_count(
    position: usize,
    max: usize,
    path: JsonPath<'_>,
    expected: &'static str,
) -> Result<(), InputRefusal> {
    if position < max {
        Ok(())
    } else {
        Err(path.refuse(RefusalCode::TooLarge, expected))
    }
}

pub(super) fn predicate(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<Predicate, InputRefusal> {
    Predicate::new(reader.string(path)?).map_err(|refusal| path.relocate(refusal))
}

/// Parses an array of at most `max` elements.
pub(super) fn array<T>(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
    read: impl Fn(&mut JsonReader<'_>, JsonPath<'_>) -> Result<T, InputRefusal>,
    max: usize,
    expected: &'static str,
) -> Result<Vec<T>, InputRefusal> {
    let mut elements = Vec::new();
    reader.array(path, |reader, position| {
        check_count(position, max, path, expected)?;
        elements.push(read(reader, JsonPath::Element(&path, position))?);
        Ok(())
    })?;
    Ok(elements)
}

/// Parses a non-empty array. The canonical form omits empty arrays, so they are refused.
pub(super) fn list<T>(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
    read: impl Fn(&mut JsonReader<'_>, JsonPath<'_>) -> Result<T, InputRefusal>,
    max: usize,
    expected: &'static str,
) -> Result<Vec<T>, InputRefusal> {
    let elements = array(reader, path, read, max, expected)?;
    match elements.is_empty() {
        true => Err(path.refuse(RefusalCode::Empty, expected)),
        false => Ok(elements),
    }
}

/// Parses a non-empty set. It is signed as written, so it must already be strictly ascending.
pub(super) fn ascending<T: Ord>(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
    read: impl Fn(&mut JsonReader<'_>, JsonPath<'_>) -> Result<T, InputRefusal>,
    max: usize,
    expected: &'static str,
) -> Result<BTreeSet<T>, InputRefusal> {
    let elements = list(reader, path, read, max, expected)?;
    match elements.is_sorted_by(|one, next| one < next) {
        true => Ok(elements.into_iter().collect()),
        false => Err(path.refuse(RefusalCode::UnknownValue, expected)),
    }
}

/// Parses a set of synonyms.
pub(super) fn values(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<Vec<Brief>, InputRefusal> {
    list(reader, path, brief, usize::MAX, "two or more values")
}

pub(super) fn pair(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<[Subject; 2], InputRefusal> {
    const PAIR: &str = "two subjects";
    let names = list(reader, path, subject, usize::MAX, PAIR)?;
    (names.try_into()).or(Err(path.refuse(RefusalCode::WrongType, PAIR)))
}
