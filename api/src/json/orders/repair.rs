//! Parses `{"paused":false,"now":true}` into a change of the repair controls.

use crate::database::{REPAIR_RATES, RepairSteering};
use crate::json::path::JsonPath;
use crate::json::reader::JsonReader;
use model::{InputRefusal, RefusalCode};

const FIELDS: &str = "`paused`, `bytes_per_second` or `now`";

/// Reads an object with at least one of `paused`, `bytes_per_second` and `now`.
///
/// # Errors
///
/// A [`InputRefusal`] that names the first rule broken and the field.
pub fn parse_steering(bytes: &[u8]) -> Result<RepairSteering, InputRefusal> {
    let mut paused = None;
    let mut bytes_per_second = None;
    let mut now = None;
    let mut reader = JsonReader::new(bytes)?;
    reader.object(JsonPath::Body, |reader, key| {
        let path = JsonPath::Field(key);
        let before = match key {
            "paused" => paused.replace(reader.boolean(path)?).is_some(),
            "bytes_per_second" => bytes_per_second.replace(rate(reader, path)?).is_some(),
            "now" => now.replace(reader.boolean(path)?).is_some(),
            _ => return Err(path.refuse(RefusalCode::UnknownField, FIELDS)),
        };
        if before {
            Err(path.refuse(RefusalCode::DuplicateKey, "every key once"))
        } else {
            Ok(())
        }
    })?;
    reader.end()?;
    if paused.is_none() && bytes_per_second.is_none() && now.is_none() {
        return Err(JsonPath::Body.refuse(RefusalCode::MissingField, FIELDS));
    }
    Ok(RepairSteering {
        paused,
        bytes_per_second,
        now: now.unwrap_or(false),
    })
}

fn rate(reader: &mut JsonReader<'_>, path: JsonPath<'_>) -> Result<u64, InputRefusal> {
    let rate = reader
        .number(path)?
        .parse()
        .ok()
        .filter(|rate| REPAIR_RATES.contains(rate));
    let expected = || {
        format!(
            "a whole number from {} to {}",
            REPAIR_RATES.start(),
            REPAIR_RATES.end()
        )
    };
    rate.ok_or_else(|| path.refuse(RefusalCode::OutOfRange, expected()))
}

#[test]
fn steering_names_only_the_controls_to_change() {
    let parse = |text: &str| parse_steering(text.as_bytes());
    let none = RepairSteering::default();
    assert_eq!(
        parse(r#"{"paused":true}"#),
        Ok(RepairSteering {
            paused: Some(true),
            ..none
        })
    );
    assert_eq!(
        parse(r#"{"now":true,"bytes_per_second":65536,"paused":false}"#),
        Ok(RepairSteering {
            paused: Some(false),
            bytes_per_second: Some(65_536),
            now: true
        })
    );
    for (text, code, field) in [
        ("{}", RefusalCode::MissingField, "body"),
        ("[]", RefusalCode::WrongType, "body"),
        (r#"{"paused":1}"#, RefusalCode::WrongType, "paused"),
        (
            r#"{"now":true,"now":true}"#,
            RefusalCode::DuplicateKey,
            "now",
        ),
        (
            r#"{"bytes_per_second":65535}"#,
            RefusalCode::OutOfRange,
            "bytes_per_second",
        ),
        (
            r#"{"bytes_per_second":1e6}"#,
            RefusalCode::OutOfRange,
            "bytes_per_second",
        ),
        (
            r#"{"bytes_per_second":"4MiB"}"#,
            RefusalCode::WrongType,
            "bytes_per_second",
        ),
        (r#"{"pause":true}"#, RefusalCode::UnknownField, "pause"),
    ] {
        let refusal = parse(text).unwrap_err();
        assert_eq!(
            (refusal.code, refusal.field.as_ref()),
            (code, field),
            "{text}"
        );
    }
}
