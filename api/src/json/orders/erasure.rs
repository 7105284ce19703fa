//! From `{"id":"0f…"}` to the record that is to be erased, and likewise to a subject.

use crate::database::{ErasureOrder, SubjectErasureOrder};
use crate::json::envelope::{once, subject};
use crate::json::path::JsonPath;
use crate::json::reader::JsonReader;
use model::{InputRefusal, RecordId, RefusalCode};

/// Reads an object with an `id`, and `backups` if these are to be rewritten.
///
/// # Errors
///
/// A [`InputRefusal`] that names the first rule broken and the field.
pub fn parse_erasure(bytes: &[u8]) -> Result<ErasureOrder, InputRefusal> {
    let expected = "64 lower-case hex digits";
    let mut id = None;
    let mut backups = None;
    let mut reader = JsonReader::new(bytes)?;
    reader.object(JsonPath::Body, |reader, key| {
        let path = JsonPath::Field(key);
        let before = match key {
            "id" => {
                let read = RecordId::from_hex(&reader.string(path)?);
                let read = read.ok_or_else(|| path.refuse(RefusalCode::BadHex, expected))?;
                id.replace(read).is_some()
            }
            "backups" => backups.replace(reader.boolean(path)?).is_some(),
            _ => return Err(path.refuse(RefusalCode::UnknownField, "`id` or `backups`")),
        };
        if before {
            Err(path.refuse(RefusalCode::DuplicateKey, "every key once"))
        } else {
            Ok(())
        }
    })?;
    reader.end()?;
    let missing = || JsonPath::Field("id").refuse(RefusalCode::MissingField, expected);
    Ok(ErasureOrder {
        id: id.ok_or_else(missing)?,
        backups: backups.unwrap_or(false),
    })
}

/// Reads an object with a `subject`, and `dry_run` or `backups` if they are wanted.
///
/// # Errors
///
/// A [`InputRefusal`] that names the first rule broken and the field.
pub fn parse_subject_erasure(bytes: &[u8]) -> Result<SubjectErasureOrder, InputRefusal> {
    let mut named = None;
    let mut dry_run = None;
    let mut backups = None;
    let mut reader = JsonReader::new(bytes)?;
    reader.object(JsonPath::Body, |reader, key| {
        let path = JsonPath::Field(key);
        match key {
            "subject" => once(&mut named, path, || subject(reader, path)),
            "dry_run" => once(&mut dry_run, path, || reader.boolean(path)),
            "backups" => once(&mut backups, path, || reader.boolean(path)),
            _ => Err(path.refuse(
                RefusalCode::UnknownField,
                "`subject`, `dry_run` or `backups`",
            )),
        }
    })?;
    reader.end()?;
    let missing = || JsonPath::Field("subject").refuse(RefusalCode::MissingField, "a subject");
    Ok(SubjectErasureOrder {
        subject: named.ok_or_else(missing)?,
        dry_run: dry_run.unwrap_or(false),
        backups: backups.unwrap_or(false),
    })
}

#[test]
fn a_misspelt_preview_erases_no_subject() {
    let parse = |text: &str| parse_subject_erasure(text.as_bytes());
    assert!(parse(r#"{"subject":"a","dry_run":true}"#).unwrap().dry_run);
    for (text, field) in [
        (r#"{"subject":"a","dryrun":true}"#, "dryrun"),
        (r#"{"subject":"a","dry_run":"true"}"#, "dry_run"),
        (r#"{"subject":""}"#, "subject"),
        ("{}", "subject"),
    ] {
        assert_eq!(parse(text).unwrap_err().field, field, "{text}");
    }
}

#[test]
fn a_record_is_named_by_its_id_and_backups_are_left_alone_unless_they_are_named() {
    let id = "0f".repeat(32);
    for (more, backups) in [
        ("", false),
        (r#","backups":false"#, false),
        (r#","backups":true"#, true),
    ] {
        let expected = ErasureOrder {
            id: RecordId::from_hex(&id).unwrap(),
            backups,
        };
        let text = format!(r#"{{"id":"{id}"{more}}}"#);
        assert_eq!(parse_erasure(text.as_bytes()), Ok(expected), "{text}");
    }
    for (text, code) in [
        ("{}".to_owned(), RefusalCode::MissingField),
        (r#"{"backups":true}"#.into(), RefusalCode::MissingField),
        (
            format!(r#"{{"id":"{id}","id":"{id}"}}"#),
            RefusalCode::DuplicateKey,
        ),
        (r#"{"id":7}"#.into(), RefusalCode::WrongType),
        (r#"{"id":"0F"}"#.into(), RefusalCode::BadHex),
        (
            format!(r#"{{"id":"{id}","backups":"yes"}}"#),
            RefusalCode::WrongType,
        ),
        (
            format!(r#"{{"id":"{id}","why":"x"}}"#),
            RefusalCode::UnknownField,
        ),
        ("[]".into(), RefusalCode::WrongType),
    ] {
        assert_eq!(
            parse_erasure(text.as_bytes()).unwrap_err().code,
            code,
            "{text}"
        );
    }
}
