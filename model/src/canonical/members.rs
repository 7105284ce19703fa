//! Writes and reads the members of an opaque body. Each type of value has one spelling.
//!
//! Reading accepts input that is not canonical, so the caller must write the body again and
//! compare.

use super::bodies::integer;
use super::json::{JsonObject, array, hex_string, string};
use super::number::write_number;
use crate::comparison::Tolerance;
use crate::editions::{ContentDigest, EditionId};
use crate::id::{AgentId, RecordId};
use crate::lens::{Cardinality, Lens};
use crate::record::{
    Authors, Brief, CellKey, KeptCells, ModelName, ObjectType, Predicate, PrunedCells,
    RuleFallback, Subject, Vector,
};
use crate::time::{Stamp, Timestamp};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};

/// Collects the members of a body, in any order.
#[derive(Debug, Default)]
pub struct MemberWriter(BTreeMap<&'static str, Vec<u8>>);

impl MemberWriter {
    /// Adds a member, unless its value is `None` or an empty list. The key must be ASCII.
    pub(crate) fn put(&mut self, key: &'static str, value: &impl MemberValue) {
        if !value.is_absent() {
            value.write(self.0.entry(key).or_default());
        }
    }

    /// Adds a member whose value is `word`, unless that is empty.
    pub(crate) fn put_word(&mut self, key: &'static str, word: &str) {
        if !word.is_empty() {
            string(word, self.0.entry(key).or_default());
        }
    }

    /// Returns the canonical bytes of the body.
    pub(crate) fn finish(self) -> Vec<u8> {
        let mut out = Vec::with_capacity(512);
        let mut body = JsonObject::open(&mut out);
        for (key, value) in self.0 {
            body.key(key).extend(value);
        }
        body.close();
        out
    }
}

/// The members of a parsed body.
#[derive(Debug)]
pub struct MemberReader(Map<String, Value>);

impl MemberReader {
    /// Parses a body; `None` if it is no JSON object.
    pub(crate) fn parse(canonical: &[u8]) -> Option<Self> {
        serde_json::from_slice(canonical).ok().map(Self)
    }

    /// Reads a member; `None` if it is invalid, or absent although its type requires it.
    pub(crate) fn get<T: MemberValue>(&self, key: &str) -> Option<T> {
        self.0.get(key).map_or_else(T::absent, T::read)
    }

    /// Returns the text of a member, which is empty if the member is absent or no text.
    pub(crate) fn word(&self, key: &str) -> &str {
        self.0.get(key).and_then(Value::as_str).unwrap_or_default()
    }
}

/// Finds the `kind` of a canonical body without parsing the body. Quotes inside strings are
/// escaped, so only an object nested before it could mislead this, and no known kind has one.
pub(crate) fn kind_of(canonical: &[u8]) -> Option<&[u8]> {
    const KEY: &[u8] = b"\"kind\":\"";
    let rest = canonical.get(memchr::memmem::find(canonical, KEY)? + KEY.len()..)?;
    rest.split(|byte| *byte == b'"').next()
}

/// The value of a member.
pub(crate) trait MemberValue: Sized {
    fn write(&self, out: &mut Vec<u8>);

    fn read(value: &Value) -> Option<Self>;

    /// Whether a member with this value is left out.
    fn is_absent(&self) -> bool {
        false
    }

    /// The value of a member that is left out; `None` if it is required.
    fn absent() -> Option<Self> {
        None
    }
}

/// Implements [`MemberValue`] for types that are written as strings.
macro_rules! string_values {
    ($($name:ty: $print:expr, $parse:expr;)*) => {$(
        impl MemberValue for $name {
            fn write(&self, out: &mut Vec<u8>) {
                let print: fn(&Self) -> String = $print;
                string(&print(self), out);
            }

            fn read(value: &Value) -> Option<Self> {
                let parse: fn(&str) -> Option<Self> = $parse;
                parse(value.as_str()?)
            }
        }
    )*};
}

string_values! {
    AgentId: Self::to_string, Self::from_hex;
    Brief: |it| it.as_str().into(), |text| Self::new(text).ok();
    Cardinality: |it| it.as_str().into(), Self::from_word;
    ContentDigest: Self::to_string, Self::from_hex;
    EditionId: Self::to_string, Self::parse;
    KeptCells: |it| it.as_str().into(), Self::from_word;
    Lens: |it| it.as_str().into(), Self::from_word;
    ModelName: |it| it.as_str().into(), |text| Self::new(text).ok();
    ObjectType: |it| it.as_str().into(), Self::from_word;
    Predicate: |it| it.as_str().into(), |text| Self::new(text).ok();
    PrunedCells: |it| it.as_str().into(), Self::from_word;
    RecordId: Self::to_string, Self::from_hex;
    RuleFallback: |it| it.as_str().into(), Self::from_word;
    Stamp: Self::to_string, |text| text.parse().ok();
    String: Self::clone, |text| Some(text.into());
    Subject: |it| it.as_str().into(), |text| Self::new(text).ok();
    Tolerance: Self::to_string, Self::from_word;
}

impl MemberValue for u64 {
    fn write(&self, out: &mut Vec<u8>) {
        integer(*self, out);
    }

    fn read(value: &Value) -> Option<Self> {
        value.as_u64().filter(|number| *number < Timestamp::LIMIT)
    }
}

impl MemberValue for Timestamp {
    fn write(&self, out: &mut Vec<u8>) {
        integer(self.ms(), out);
    }

    fn read(value: &Value) -> Option<Self> {
        Self::from_ms(value.as_u64()?)
    }
}

impl MemberValue for CellKey {
    fn write(&self, out: &mut Vec<u8>) {
        hex_string(&self.0, out);
    }

    fn read(value: &Value) -> Option<Self> {
        Self::from_hex(value.as_str()?)
    }
}

/// Bytes are written in hex.
impl MemberValue for Vec<u8> {
    fn write(&self, out: &mut Vec<u8>) {
        hex_string(self, out);
    }

    fn read(value: &Value) -> Option<Self> {
        crate::hex::parse_all(value.as_str()?)
    }
}

impl MemberValue for Authors {
    fn write(&self, out: &mut Vec<u8>) {
        array(self.as_slice().iter(), out, AgentId::write);
    }

    fn read(value: &Value) -> Option<Self> {
        Self::new(Vec::read(value)?).ok()
    }
}

impl MemberValue for Vector {
    fn write(&self, out: &mut Vec<u8>) {
        array(self.elements().map(f64::from), out, write_number);
    }

    fn read(value: &Value) -> Option<Self> {
        let elements = value.as_array()?.iter().map(Value::as_f64);
        Self::new(&elements.collect::<Option<Vec<_>>>()?).ok()
    }
}

impl<T: MemberValue + Ord> MemberValue for [T; 2] {
    fn write(&self, out: &mut Vec<u8>) {
        array(self.iter(), out, T::write);
    }

    fn read(value: &Value) -> Option<Self> {
        Vec::<T>::read(value)?.try_into().ok()
    }
}

impl<T: MemberValue> MemberValue for Option<T> {
    fn write(&self, out: &mut Vec<u8>) {
        if let Some(value) = self {
            value.write(out);
        }
    }

    fn read(value: &Value) -> Option<Self> {
        T::read(value).map(Some)
    }

    fn is_absent(&self) -> bool {
        self.is_none()
    }

    fn absent() -> Option<Self> {
        Some(None)
    }
}

/// Implements [`MemberValue`] for collections. An empty one is left out, and never written.
macro_rules! list_values {
    ($($list:ident),*) => {$(
        impl<T: MemberValue + Ord> MemberValue for $list<T> {
            fn write(&self, out: &mut Vec<u8>) {
                array(self.iter(), out, T::write);
            }

            fn read(value: &Value) -> Option<Self> {
                let elements = value.as_array().filter(|it| !it.is_empty())?;
                elements.iter().map(T::read).collect()
            }

            fn is_absent(&self) -> bool {
                self.is_empty()
            }

            fn absent() -> Option<Self> {
                Some(Self::new())
            }
        }
    )*};
}

list_values!(Vec, BTreeSet);
