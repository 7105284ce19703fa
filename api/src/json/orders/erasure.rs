//! From `{"id":"0f…"}` to the record that is to be erased.

use crate::database::ErasureOrder;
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
