//! Lets serde read a type through the strict [`JsonReader`], so that a refusal has a code and names
//! its field.
//!
//! It supports the types used in request bodies: structs, lists, strings, booleans, numbers, claim
//! values and unit enums. It always refuses unknown fields, and refuses `null` except for an
//! `Option<Option<_>>`.

use crate::json::path::JsonPath;
use crate::json::reader::JsonReader;
use model::canonical::number_literal;
use model::{InputRefusal, RefusalCode};
use serde::de::value::StrDeserializer;
use serde::de::{self, DeserializeOwned, DeserializeSeed, Visitor};
use std::borrow::Cow;
use std::fmt;

/// Reads a whole text as a `T`.
pub(super) fn deserialize<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, InputRefusal> {
    let mut reader = JsonReader::new(bytes)?;
    let value = read(&mut reader, JsonPath::Body, std::marker::PhantomData)?;
    reader.end()?;
    Ok(value)
}

/// Reads the value at `path`, and gives that path to an error that has none yet.
fn read<'de, Seed: DeserializeSeed<'de>>(
    reader: &mut JsonReader<'de>,
    path: JsonPath<'_>,
    seed: Seed,
) -> Result<Seed::Value, InputRefusal> {
    let value = StrictValue {
        reader,
        path,
        is_nullable: false,
    };
    seed.deserialize(value).map_err(|error| match error {
        ValueError::Refused(refusal) => refusal,
        ValueError::Invalid(code, expected) => path.refuse(code, expected),
        ValueError::Member(code, key, expected) => {
            JsonPath::Member(&path, key).refuse(code, expected)
        }
    })
}

#[derive(Debug, thiserror::Error)]
enum ValueError {
    #[error(transparent)]
    Refused(#[from] InputRefusal),
    /// The value that is being read breaks a rule.
    #[error("{1}")]
    Invalid(RefusalCode, String),
    /// A field of the object being read is missing or duplicated.
    #[error("{1}: {2}")]
    Member(RefusalCode, &'static str, &'static str),
}

impl de::Error for ValueError {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self::Invalid(RefusalCode::WrongType, message.to_string())
    }

    fn invalid_value(_: de::Unexpected<'_>, expected: &dyn de::Expected) -> Self {
        Self::Invalid(RefusalCode::OutOfRange, expected.to_string())
    }

    fn unknown_variant(_: &str, variants: &'static [&'static str]) -> Self {
        Self::Invalid(RefusalCode::UnknownValue, one_of(variants))
    }

    fn missing_field(key: &'static str) -> Self {
        Self::Member(RefusalCode::MissingField, key, "a value")
    }

    fn duplicate_field(key: &'static str) -> Self {
        Self::Member(RefusalCode::DuplicateKey, key, "every key once")
    }
}

/// Formats names as a list of alternatives: "a, b or c".
fn one_of(names: &[&str]) -> String {
    match names.split_last() {
        Some((last, others @ [_, ..])) => format!("`{}` or `{last}`", others.join("`, `")),
        _ => format!("`{}`", names.concat()),
    }
}

/// A serde deserialiser for the reader's next value.
struct StrictValue<'r, 'de> {
    reader: &'r mut JsonReader<'de>,
    path: JsonPath<'r>,
    /// Whether `null` is allowed. True inside an outer `Option`, which stands for an omitted field.
    is_nullable: bool,
}

macro_rules! whole_numbers {
    ($($method:ident $visit:ident),*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ValueError> {
            match self.reader.number(self.path)?.parse() {
                Ok(number) => visitor.$visit(number),
                Err(_) => Err((self.path.refuse(RefusalCode::OutOfRange, "a whole number")).into()),
            }
        }
    )*};
}

impl<'de> de::Deserializer<'de> for StrictValue<'_, 'de> {
    type Error = ValueError;

    /// Infers the type from the text. Claim values need this.
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ValueError> {
        match self.reader.peek() {
            Some(b'{') => visitor.visit_map(StrictObject::open(self, None)?),
            Some(b'"') => self.deserialize_string(visitor),
            Some(b't' | b'f') => self.deserialize_bool(visitor),
            _ => self.deserialize_f64(visitor),
        }
    }

    whole_numbers! {
        deserialize_u8 visit_u64, deserialize_u16 visit_u64, deserialize_u32 visit_u64,
        deserialize_u64 visit_u64, deserialize_i64 visit_i64
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ValueError> {
        let number = number_literal(self.reader.number(self.path)?);
        visitor.visit_f64(number.map_err(|refusal| self.path.relocate(refusal))?.get())
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ValueError> {
        visitor.visit_bool(self.reader.boolean(self.path)?)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ValueError> {
        visitor.visit_string(self.reader.string(self.path)?.into_owned())
    }

    fn deserialize_option<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value, ValueError> {
        if self.is_nullable && self.reader.peek() == Some(b'n') {
            self.reader.skip(self.path)?;
            return visitor.visit_none();
        }
        self.is_nullable = true;
        visitor.visit_some(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ValueError> {
        self.reader.open(b'[', self.path, "an array")?;
        visitor.visit_seq(StrictArray {
            array: self,
            position: 0,
        })
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ValueError> {
        visitor.visit_map(StrictObject::open(self, Some(fields))?)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ValueError> {
        visitor.visit_enum(StrDeserializer::new(&self.reader.string(self.path)?))
    }

    serde::forward_to_deserialize_any! {
        u128 i8 i16 i32 i128 f32 char str bytes byte_buf unit unit_struct
        newtype_struct tuple tuple_struct map identifier ignored_any
    }
}

struct StrictArray<'r, 'de> {
    array: StrictValue<'r, 'de>,
    position: usize,
}

impl<'de> de::SeqAccess<'de> for StrictArray<'_, 'de> {
    type Error = ValueError;

    fn next_element_seed<Seed: DeserializeSeed<'de>>(
        &mut self,
        seed: Seed,
    ) -> Result<Option<Seed::Value>, ValueError> {
        if self.array.reader.ends(b']', self.position == 0)? {
            return Ok(None);
        }
        let path = JsonPath::Element(&self.array.path, self.position);
        self.position += 1;
        Ok(Some(read(self.array.reader, path, seed)?))
    }
}

struct StrictObject<'r, 'de> {
    object: StrictValue<'r, 'de>,
    /// The allowed field names; `None` if the target is not a struct.
    fields: Option<&'static [&'static str]>,
    /// The key that was read last.
    key: Option<Cow<'de, str>>,
}

impl<'r, 'de> StrictObject<'r, 'de> {
    fn open(
        object: StrictValue<'r, 'de>,
        fields: Option<&'static [&'static str]>,
    ) -> Result<Self, InputRefusal> {
        object.reader.open(b'{', object.path, "an object")?;
        Ok(Self {
            object,
            fields,
            key: None,
        })
    }
}

impl<'de> de::MapAccess<'de> for StrictObject<'_, 'de> {
    type Error = ValueError;

    fn next_key_seed<Seed: DeserializeSeed<'de>>(
        &mut self,
        seed: Seed,
    ) -> Result<Option<Seed::Value>, ValueError> {
        if self.object.reader.ends(b'}', self.key.is_none())? {
            return Ok(None);
        }
        let key: &str = self.key.insert(self.object.reader.key()?);
        if let Some(fields) = self.fields.filter(|fields| !fields.contains(&key)) {
            let path = JsonPath::Member(&self.object.path, key);
            return Err((path.refuse(RefusalCode::UnknownField, one_of(fields))).into());
        }
        seed.deserialize(StrDeserializer::new(key)).map(Some)
    }

    fn next_value_seed<Seed: DeserializeSeed<'de>>(
        &mut self,
        seed: Seed,
    ) -> Result<Seed::Value, ValueError> {
        let path = JsonPath::Member(&self.object.path, self.key.as_deref().unwrap_or_default());
        Ok(read(self.object.reader, path, seed)?)
    }
}
