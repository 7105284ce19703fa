//! Parses `{"replication_factor":3}` into a change of the cluster's settings.

use crate::database::{NewSettings, REPLICATION_FACTORS};
use crate::json::path::JsonPath;
use crate::json::reader::JsonReader;
use model::lens::Lens;
use model::{InputRefusal, RefusalCode};
use std::num::NonZeroU8;

const FIELDS: &str = "`replication_factor`, `tiers_open`, `agents_open` or `default_lens`";
const DEFAULT_LENSES: &str = "a lens that picks a winner, such as `evidence` or `authority`";

/// Reads an object with at least one of `replication_factor`, `tiers_open`, `agents_open` and
/// `default_lens`.
///
/// # Errors
///
/// A [`InputRefusal`] that names the first rule broken and the field.
pub fn parse_settings(bytes: &[u8]) -> Result<NewSettings, InputRefusal> {
    let mut new = NewSettings::default();
    let mut reader = JsonReader::new(bytes)?;
    reader.object(JsonPath::Body, |reader, key| {
        let path = JsonPath::Field(key);
        let before = match key {
            "replication_factor" => new
                .replication_factor
                .replace(copies(reader, path)?)
                .is_some(),
            "tiers_open" => new.tiers_open.replace(reader.boolean(path)?).is_some(),
            "agents_open" => new.agents_open.replace(reader.boolean(path)?).is_some(),
            "default_lens" => new.default_lens.replace(lens(reader, path)?).is_some(),
            _ => return Err(path.refuse(RefusalCode::UnknownField, FIELDS)),
        };
        if before {
            Err(path.refuse(RefusalCode::DuplicateKey, "every key once"))
        } else {
            Ok(())
        }
    })?;
    reader.end()?;
    if new == NewSettings::default() {
        Err(JsonPath::Body.refuse(RefusalCode::MissingField, FIELDS))
    } else {
        Ok(new)
    }
}

fn copies(reader: &mut JsonReader<'_>, path: JsonPath<'_>) -> Result<NonZeroU8, InputRefusal> {
    let number = reader
        .number(path)?
        .parse()
        .ok()
        .filter(|copies| REPLICATION_FACTORS.contains(copies));
    number.ok_or_else(|| path.refuse(RefusalCode::OutOfRange, "a whole number from 2 to 7"))
}

fn lens(reader: &mut JsonReader<'_>, path: JsonPath<'_>) -> Result<Lens, InputRefusal> {
    let lens = Lens::from_word(&reader.string(path)?).filter(|lens| lens.rule.picks_winner());
    lens.ok_or_else(|| path.refuse(RefusalCode::UnknownValue, DEFAULT_LENSES))
}

#[test]
fn settings_name_the_values_to_change_and_copies_are_from_two_to_seven() {
    let parse = |text: &str| parse_settings(text.as_bytes());
    let three = NewSettings {
        replication_factor: NonZeroU8::new(3),
        ..NewSettings::default()
    };
    assert_eq!(parse(r#"{"replication_factor":3}"#), Ok(three));
    let both = NewSettings {
        tiers_open: Some(false),
        ..three
    };
    assert_eq!(
        parse(r#"{"tiers_open":false,"replication_factor":3}"#),
        Ok(both)
    );
    for (text, code) in [
        ("{}", RefusalCode::MissingField),
        (r#"{"replication_factor":1}"#, RefusalCode::OutOfRange),
        (r#"{"replication_factor":8}"#, RefusalCode::OutOfRange),
        (r#"{"replication_factor":2.0}"#, RefusalCode::OutOfRange),
        (r#"{"replication_factor":"2"}"#, RefusalCode::WrongType),
        (
            r#"{"replication_factor":2,"replication_factor":2}"#,
            RefusalCode::DuplicateKey,
        ),
        (r#"{"tiers_open":"no"}"#, RefusalCode::WrongType),
        (r#"{"default_lens":"skeptic"}"#, RefusalCode::UnknownValue),
        (r#"{"default_lens":"best"}"#, RefusalCode::UnknownValue),
        (r#"{"zone":"a"}"#, RefusalCode::UnknownField),
        ("[]", RefusalCode::WrongType),
    ] {
        assert_eq!(parse(text).unwrap_err().code, code, "{text}");
    }
}
