//! Parses one line of an import: an unsigned claim, or a signed envelope that is sent unchanged.
//!
//! Fields are checked by the constructors of `model`, so the import refuses the same fields as a
//! node. Numbers are read from their literals, never through a lossy type. Text is normalised to
//! composed Unicode before it is signed.

mod validity;

use super::sources::LineDefaults;
use common::text::{moment, words};
use host::text_input::composed;
use intake::{ReadDay, json_fault};
use model::Stamp;
use model::id::VisualHash;
use model::record::{
    Confidence, FiniteNumber, Lifecycle, Meta, Object, Predicate, SourceClass, Subject, Text,
    Vector,
};
use model::{AgentId, Assertion, InputRefusal, RecordId, RefusalCode, Timestamp, canonical};
use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;
use signing::sole_author;
use std::borrow::Cow;
use validity::LineValidity;

/// A parsed line of an import.
#[derive(Debug)]
pub enum ImportLine {
    /// A record that is already signed.
    Envelope,
    /// A signed record and its time of acceptance, from the wrapper in which `feed` prints it.
    Fed(Stamp, Vec<u8>),
    /// A feed's word on why it lacks something that a copy needs.
    Limited(String),
    /// A feed's word that it has sent all records from before it was opened.
    Current,
    /// A feed's word that a record was erased.
    Erased,
    /// A feed's word that no node can read a record.
    Missing,
    /// A line of `feed` that holds no record, such as a cursor or a notice.
    Nothing,
    /// A claim that the import has to sign.
    Unsigned(Box<UnsignedClaim>),
}

/// A claim as its line gives it; missing fields come from its source.
#[derive(Debug)]
pub struct UnsignedClaim {
    /// The name of the source, which selects the signing key.
    pub source: String,
    /// The claim's date, from the line's `timestamp` or `published`; `None` if it has neither.
    pub timestamp: Option<Timestamp>,
    /// The entity that the claim is about.
    pub subject: Subject,
    /// The predicate to which the claim gives a value.
    pub predicate: Predicate,
    /// The claimed value.
    pub object: Object,
    confidence: Option<Confidence>,
    source_class: Option<SourceClass>,
    lifecycle: Option<Lifecycle>,
    source_hash: Option<RecordId>,
    parent_hash: Option<RecordId>,
    epoch: Option<RecordId>,
    visual_hash: Option<VisualHash>,
    vector: Vector,
    validity: LineValidity,
    /// The claim's metadata, including the unit of a numeric value.
    pub meta: Meta,
    /// Names of the line's unknown fields. Their values are kept in `meta`.
    pub unread: Vec<String>,
}

impl UnsignedClaim {
    /// Whether the value is blank text, which tables use for "unknown". If imported, it could win
    /// like any other value.
    pub fn has_no_value(&self) -> bool {
        matches!(&self.object, Object::Text(text) if text.as_str().trim().is_empty())
    }

    /// Builds the assertion for `agent` to sign, filling omitted fields from `defaults`.
    ///
    /// # Errors
    ///
    /// None in practice: every field was checked when the line was read.
    pub fn into_assertion(
        self,
        agent: AgentId,
        defaults: &LineDefaults,
        timestamp: Timestamp,
    ) -> Result<Assertion, InputRefusal> {
        Ok(Assertion {
            authors: sole_author(agent)?,
            timestamp,
            source_class: self
                .source_class
                .or(defaults.source_class)
                .unwrap_or(SourceClass::Community),
            subject: self.subject,
            predicate: self.predicate,
            object: self.object,
            confidence: self.confidence.unwrap_or(defaults.confidence),
            lifecycle: self.lifecycle.unwrap_or(defaults.lifecycle),
            source_hash: self.source_hash,
            parent_hash: self.parent_hash,
            epoch: self.epoch,
            visual_hash: self.visual_hash,
            vector: self.vector,
            validity: self.validity.spelt,
            meta: self.meta,
        })
    }
}

/// Parses one line of JSON input.
///
/// # Errors
///
/// [`InputRefusal`] if the line is invalid; it names the field and the expected value.
pub fn parse(line: &[u8]) -> Result<ImportLine, InputRefusal> {
    let malformed = |error: serde_json::Error| {
        // The import numbers the lines: the JSON parser always reports line 1.
        let why = json_fault(line, &error).replace("at line 1 column ", "at column ");
        let expected = format!("one JSON object per line: {why}");
        InputRefusal::new(RefusalCode::MalformedJson, "body", expected)
    };
    let mut fields: JsonFields<'_> = serde_json::from_slice(line).map_err(malformed)?;
    if let Some(twice) = fields.first_duplicate() {
        return Err(InputRefusal::new(
            RefusalCode::DuplicateKey,
            twice,
            "each key once",
        ));
    }
    if fields.take("signatures").is_some() {
        return Ok(ImportLine::Envelope);
    }
    if fields.raw("kind") == Some("\"notice\"") {
        return Ok(ImportLine::Nothing);
    }
    match fed(&fields) {
        Some(fed) => Ok(fed),
        None => unsigned(fields).map(|claim| ImportLine::Unsigned(Box::new(claim))),
    }
}

/// Recognises a line of `feed` output; `None` for any other line.
fn fed(fields: &JsonFields<'_>) -> Option<ImportLine> {
    let names = fields.0.iter().map(|(name, _)| name.as_ref());
    let mut names: Vec<&str> = (names.len() <= 3).then(|| names.collect())?;
    names.sort_unstable();
    let word = |name| serde_json::from_str::<&str>(fields.raw(name)?).ok();
    match names.as_slice() {
        ["id", "received_at", "record"] => {
            let accepted = word("received_at").and_then(|it| it.parse().ok());
            let record = fields.raw("record")?.as_bytes().to_vec();
            Some(ImportLine::Fed(accepted.unwrap_or(Stamp::MAX), record))
        }
        ["detail", "notice"] if word("notice") == Some("limited") => {
            serde_json::from_str(fields.raw("detail")?)
                .ok()
                .map(ImportLine::Limited)
        }
        ["detail", "notice"] if word("notice") == Some("context") => {
            fed(&serde_json::from_str(fields.raw("detail")?).ok()?)
        }
        ["detail", "notice"] if word("notice") == Some("current") => Some(ImportLine::Current),
        ["erased"] => Some(ImportLine::Erased),
        ["missing"] => Some(ImportLine::Missing),
        ["cursor"] | ["detail", "notice"] => Some(ImportLine::Nothing),
        _ => None,
    }
}

fn unsigned(mut fields: JsonFields<'_>) -> Result<UnsignedClaim, InputRefusal> {
    let is_exact = fields.raw("v") == Some("2");
    fields.only("v", if is_exact { "2" } else { "1" })?;
    fields.only("kind", "\"assertion\"")?;
    if fields.take("authors").is_some() {
        return Err(InputRefusal::new(
            RefusalCode::UnknownField,
            "authors",
            "no authors, since the import signs with the source's key",
        ));
    }
    fields.no_misspelt()?;
    let stated = fields.optional("timestamp", |raw| timestamp("timestamp", raw))?;
    // A date before 1970 stays in `fields`, so that `meta` keeps it.
    let published = match fields.early_day("published") {
        None => fields.optional("published", published)?.flatten(),
        early => early,
    };
    let validity = LineValidity::take(&mut fields, is_exact)?;
    Ok(UnsignedClaim {
        source: fields.required("source", source)?,
        timestamp: stated.or(published),
        subject: fields.required("subject", |raw| Subject::new(text("subject", raw)?.trim()))?,
        predicate: fields.required("predicate", |raw| {
            Predicate::new(text("predicate", raw)?.trim())
        })?,
        object: fields.required("object", object)?,
        confidence: fields.optional("confidence", |raw| {
            Confidence::new(number("confidence", raw)?.get())
        })?,
        source_class: fields.optional("source_class", |raw| {
            let expected = || words(SourceClass::ALL, SourceClass::as_str);
            word("source_class", raw, SourceClass::from_word, expected)
        })?,
        lifecycle: fields.optional("lifecycle", |raw| {
            word("lifecycle", raw, Lifecycle::from_word, || {
                words(Lifecycle::ALL, Lifecycle::as_str)
            })
        })?,
        source_hash: fields.optional("source_hash", |raw| id("source_hash", raw))?,
        parent_hash: fields.optional("parent_hash", |raw| id("parent_hash", raw))?,
        epoch: fields.optional("epoch", |raw| id("epoch", raw))?,
        visual_hash: fields.optional("visual_hash", |raw| {
            let hash = VisualHash::from_hex(&text("visual_hash", raw)?);
            hash.ok_or_else(|| {
                InputRefusal::new(
                    RefusalCode::BadHex,
                    "visual_hash",
                    "16 lower-case hex digits",
                )
            })
        })?,
        vector: fields.optional("vector", vector)?.unwrap_or_default(),
        validity,
        unread: fields.unread(),
        meta: meta(fields)?,
    })
}

/// When a claim was published; an empty text means that the date is unknown.
fn published(raw: &RawValue) -> Result<Option<Timestamp>, InputRefusal> {
    let wrong = |expected| InputRefusal::new(RefusalCode::OutOfRange, "published", expected);
    match text("published", raw)?.as_str() {
        "" => Ok(None),
        // A year alone would be taken for milliseconds.
        number if number.bytes().all(|byte| byte.is_ascii_digit()) => {
            Err(wrong("a day as in 2026-07-14".to_owned()))
        }
        time => moment(time).map(Some).map_err(wrong),
    }
}

fn object(raw: &RawValue) -> Result<Object, InputRefusal> {
    let expected = "{\"type\":\"Text\"|\"Number\"|\"Boolean\"|\"Reference\",\"value\":...}";
    let mut fields = nested("object", raw, expected)?;
    let kind = fields.required("object.type", |raw| string("object.type", raw))?;
    let value = fields.required("object.value", Ok)?;
    if let Some((name, _)) = fields.0.first() {
        return Err(InputRefusal::new(
            RefusalCode::UnknownField,
            format!("object.{name}"),
            expected,
        ));
    }
    match &*kind {
        "Text" => Text::new(text("object.value", value)?).map(Object::Text),
        "Number" => number("object.value", value).map(Object::Number),
        "Boolean" => match value.get() {
            "true" => Ok(Object::Boolean(true)),
            "false" => Ok(Object::Boolean(false)),
            _ => Err(InputRefusal::new(
                RefusalCode::WrongType,
                "object.value",
                "true or false",
            )),
        },
        "Reference" => {
            let subject = Subject::new(text("object.value", value)?);
            subject
                .map(Object::Reference)
                .map_err(|refusal| InputRefusal {
                    field: "object.value".into(),
                    ..refusal
                })
        }
        _ => Err(InputRefusal::new(
            RefusalCode::UnknownValue,
            "object.type",
            "Text, Number, Boolean or Reference",
        )),
    }
}

fn vector(raw: &RawValue) -> Result<Vector, InputRefusal> {
    let wrong = |_| InputRefusal::new(RefusalCode::WrongType, "vector", "an array of numbers");
    let elements: Vec<&RawValue> = serde_json::from_str(raw.get()).map_err(wrong)?;
    // Embedding services print the shortest decimal for a 32-bit float, which is a different number
    // as `f64`. Round to the nearest `f32` to recover the value.
    let element = |(position, raw): (usize, &&RawValue)| match raw.get().parse::<f32>() {
        Ok(nearest) => Ok(f64::from(nearest)),
        Err(_) => Err(InputRefusal::new(
            RefusalCode::WrongType,
            format!("vector[{position}]"),
            "a number",
        )),
    };
    Vector::new(
        &elements
            .iter()
            .enumerate()
            .map(element)
            .collect::<Result<Vec<_>, _>>()?,
    )
}

/// Builds the metadata from `meta` and all unknown fields. Unknown fields that are not strings are
/// stored as JSON text.
fn meta(mut fields: JsonFields<'_>) -> Result<Meta, InputRefusal> {
    let given = fields.optional("meta", |raw| nested("meta", raw, "an object of strings"))?;
    let mut pairs = Vec::new();
    for (name, raw) in given.into_iter().flat_map(|given| given.0) {
        pairs.push((composed(&name), text(&format!("meta.{name}"), raw)?));
    }
    for (name, raw) in fields.0 {
        let value =
            serde_json::from_str::<String>(raw.get()).unwrap_or_else(|_| raw.get().to_owned());
        pairs.push((composed(&name), composed(&value)));
    }
    if pairs.is_empty() {
        Ok(Meta::default())
    } else {
        Meta::new(pairs)
    }
}

fn nested<'a>(
    field: &'static str,
    raw: &'a RawValue,
    expected: &'static str,
) -> Result<JsonFields<'a>, InputRefusal> {
    let wrong = |_| InputRefusal::new(RefusalCode::WrongType, field, expected);
    let fields: JsonFields<'a> = serde_json::from_str(raw.get()).map_err(wrong)?;
    match fields.first_duplicate() {
        Some(twice) => Err(InputRefusal::new(
            RefusalCode::DuplicateKey,
            format!("{field}.{twice}"),
            "each key once",
        )),
        None => Ok(fields),
    }
}

fn text(field: &str, raw: &RawValue) -> Result<String, InputRefusal> {
    string(field, raw).map(|text| composed(&text))
}

/// The name of the claim's source. It must not be blank, since its key would then stand for no
/// source.
fn source(raw: &RawValue) -> Result<String, InputRefusal> {
    let name = string("source", raw)?;
    if name.trim().is_empty() {
        let expected = "the name of the claim's source";
        return Err(InputRefusal::new(RefusalCode::Empty, "source", expected));
    }
    Ok(name.into_owned())
}

/// Parses a JSON string, borrowing it if it has no escapes.
fn string<'a>(field: &str, raw: &'a RawValue) -> Result<Cow<'a, str>, InputRefusal> {
    let quoted = raw
        .get()
        .strip_prefix('"')
        .and_then(|it| it.strip_suffix('"'));
    if let Some(plain) = quoted.filter(|it| !it.contains('\\')) {
        return Ok(plain.into());
    }
    serde_json::from_str(raw.get()).map_err(|_other_type| {
        InputRefusal::new(RefusalCode::WrongType, field.to_owned(), "a string")
    })
}

fn number(field: &str, raw: &RawValue) -> Result<FiniteNumber, InputRefusal> {
    if !raw
        .get()
        .starts_with(|first: char| first == '-' || first.is_ascii_digit())
    {
        return Err(InputRefusal::new(
            RefusalCode::WrongType,
            field.to_owned(),
            "a number",
        ));
    }
    canonical::number_literal(raw.get()).map_err(|refusal| InputRefusal {
        field: field.to_owned().into(),
        ..refusal
    })
}

fn timestamp(field: &str, raw: &RawValue) -> Result<Timestamp, InputRefusal> {
    // Programs may use a counter from 1 as `timestamp`, so a number there is never read as a year.
    let counted = raw.get().parse().ok().filter(|_| field == "timestamp");
    if let Some(Ok(time)) = counted.map(Timestamp::meant_by) {
        return Ok(time);
    }
    let text = serde_json::from_str::<String>(raw.get()).unwrap_or_else(|_| raw.get().to_owned());
    moment(&text)
        .map_err(|expected| InputRefusal::new(RefusalCode::OutOfRange, field.to_owned(), expected))
}

fn id(field: &'static str, raw: &RawValue) -> Result<RecordId, InputRefusal> {
    let id = RecordId::from_hex(&text(field, raw)?);
    id.ok_or_else(|| InputRefusal::new(RefusalCode::BadHex, field, "64 lower-case hex digits"))
}

fn word<T>(
    field: &'static str,
    raw: &RawValue,
    from_word: fn(&str) -> Option<T>,
    expected: impl Fn() -> String,
) -> Result<T, InputRefusal> {
    from_word(&text(field, raw)?)
        .ok_or_else(|| InputRefusal::new(RefusalCode::UnknownValue, field, expected()))
}

/// The names of the optional fields in a JSON line of an import.
const FIELDS: [&str; 12] = [
    "confidence",
    "lifecycle",
    "timestamp",
    "source_class",
    "source_hash",
    "parent_hash",
    "visual_hash",
    "valid_from",
    "valid_to",
    "published",
    "epoch",
    "vector",
];
/// Known fields that are not in `FIELDS`. They are never treated as misspellings.
const USUAL: [&str; 5] = ["subject", "predicate", "object", "source", "meta"];
/// Minimum length of a field name for typo detection. Shorter names are often one letter from a
/// real word: `vector` and `sector`.
const LONG_NAME: usize = 9;

/// Whether `name` is `field` in another spelling, as in `validFrom`, or with one wrong letter.
fn is_meant(name: &str, field: &str) -> bool {
    fn letters(name: &str) -> impl Iterator<Item = char> {
        let letters = name.chars().filter(|letter| letter.is_alphanumeric());
        letters.flat_map(char::to_lowercase)
    }
    let is_near = || {
        field.len() >= LONG_NAME
            && field != "published" // a publisher is something else
            && name.chars().count().abs_diff(field.len()) <= 1
            && strsim::osa_distance(name, field) == 1
    };
    letters(name).eq(letters(field)) || is_near()
}

/// The fields of a JSON object in their original order, with unparsed values.
struct JsonFields<'a>(Vec<(Cow<'a, str>, &'a RawValue)>);

impl<'a> JsonFields<'a> {
    fn first_duplicate(&self) -> Option<String> {
        let mut names: Vec<&str> = self.0.iter().map(|(name, _)| name.as_ref()).collect();
        names.sort_unstable();
        names
            .array_windows()
            .find(|[a, b]| a == b)
            .map(|[twice, _]| (*twice).to_owned())
    }

    /// Maps a date before 1970, which a timestamp cannot hold, to a time on 1 January 1970,
    /// preserving order. `None` if the field is not such a date.
    fn early_day(&self, name: &str) -> Option<Timestamp> {
        const MS_FOR_A_DAY: u64 = 100;
        let day = self.day(name)?;
        let days = day.since(jiff::civil::Date::ZERO).ok()?.get_days();
        let days = u64::try_from(days).ok().filter(|_| day.year() < 1970)?;
        Timestamp::from_ms(days * MS_FOR_A_DAY)
    }

    /// The JSON text of a field.
    fn raw(&self, name: &str) -> Option<&'a str> {
        let (_, raw) = self.0.iter().find(|(known, _)| known == name)?;
        Some(raw.get())
    }

    /// Parses the date part of a field; `None` if it is absent, ambiguous or not a date.
    fn day(&self, name: &str) -> Option<jiff::civil::Date> {
        let text = self
            .raw(name)?
            .strip_prefix('"')?
            .split(['T', '"'])
            .next()?;
        match intake::read_day(text, None)? {
            ReadDay::Day(day) => Some(day),
            ReadDay::Either(..) => None,
        }
    }

    fn unread(&self) -> Vec<String> {
        let names = self.0.iter().map(|(name, _)| name.as_ref());
        names
            .filter(|name| *name != "meta" && !FIELDS.contains(name))
            .map(str::to_owned)
            .collect()
    }

    /// Refuses a field whose name is a misspelling of an optional field that the line lacks. Other
    /// unknown fields are kept in `meta`.
    fn no_misspelt(&self) -> Result<(), InputRefusal> {
        let has = |name: &str| self.0.iter().any(|(known, _)| known == name);
        for (name, _) in self
            .0
            .iter()
            .filter(|(name, _)| !FIELDS.contains(&name.as_ref()) && !USUAL.contains(&name.as_ref()))
        {
            if let Some(meant) = FIELDS
                .iter()
                .find(|field| !has(field) && is_meant(name, field))
            {
                return Err(InputRefusal::new(
                    RefusalCode::UnknownField,
                    name.clone().into_owned(),
                    format!("`{meant}`, or this field inside `meta` if it is not a typo"),
                ));
            }
        }
        Ok(())
    }

    /// Removes a field and returns its value. An `object.` prefix in `path` is ignored.
    fn take(&mut self, path: &str) -> Option<&'a RawValue> {
        let name = path.strip_prefix("object.").unwrap_or(path);
        let position = self.0.iter().position(|(known, _)| known == name)?;
        Some(self.0.remove(position).1)
    }

    fn optional<T>(
        &mut self,
        path: &'static str,
        read: impl FnOnce(&'a RawValue) -> Result<T, InputRefusal>,
    ) -> Result<Option<T>, InputRefusal> {
        match self.take(path) {
            Some(raw) if raw.get() == "null" => Err(InputRefusal::new(
                RefusalCode::UnknownField,
                path,
                "a value other than null (omit the field instead)",
            )),
            raw => raw.map(read).transpose(),
        }
    }

    fn required<T>(
        &mut self,
        path: &'static str,
        read: impl FnOnce(&'a RawValue) -> Result<T, InputRefusal>,
    ) -> Result<T, InputRefusal> {
        match self.take(path) {
            Some(raw) if raw.get() != "null" => read(raw),
            Some(_) | None => Err(InputRefusal::new(
                RefusalCode::MissingField,
                path,
                "this field",
            )),
        }
    }

    /// Removes a field that may only have one value.
    fn only(&mut self, name: &'static str, value: &'static str) -> Result<(), InputRefusal> {
        match self.take(name) {
            Some(raw) if raw.get() != value => {
                Err(InputRefusal::new(RefusalCode::UnknownValue, name, value))
            }
            _ => Ok(()),
        }
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for JsonFields<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct FieldCollector;
        impl<'de> Visitor<'de> for FieldCollector {
            type Value = JsonFields<'de>;

            fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
                let mut fields = Vec::new();
                while let Some((FieldName(name), value)) = map.next_entry()? {
                    fields.push((name, value));
                }
                Ok(JsonFields(fields))
            }
        }
        deserializer.deserialize_map(FieldCollector)
    }
}

/// A JSON key, borrowed if it has no escapes.
#[derive(serde::Deserialize)]
struct FieldName<'a>(#[serde(borrow)] Cow<'a, str>);

#[cfg(test)]
mod tests;
