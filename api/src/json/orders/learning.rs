//! From `{"prefix":"geo://"}` to an order to learn.

use crate::database::{LearningMode, LearningOrder};
use crate::json::envelope::{once, subject};
use crate::json::path::JsonPath;
use crate::json::reader::JsonReader;
use model::{InputRefusal, RefusalCode};

/// Reads an object that may have a `prefix`, and either `dry_run` or `check`.
///
/// # Errors
///
/// A [`InputRefusal`] that names the first rule broken and the field.
pub fn parse_learning(bytes: &[u8]) -> Result<LearningOrder, InputRefusal> {
    let mut prefix = None;
    let mut dry_run = None;
    let mut check = None;
    let mut reader = JsonReader::new(bytes)?;
    reader.object(JsonPath::Body, |reader, key| {
        let path = JsonPath::Field(key);
        match key {
            "prefix" => once(&mut prefix, path, || subject(reader, path)),
            "dry_run" => once(&mut dry_run, path, || reader.boolean(path)),
            "check" => once(&mut check, path, || reader.boolean(path)),
            _ => Err(path.refuse(RefusalCode::UnknownField, "`prefix`, `dry_run` or `check`")),
        }
    })?;
    reader.end()?;
    // A check stores nothing either, so `dry_run` adds nothing to it.
    let mode = match (check, dry_run) {
        (Some(true), _) => LearningMode::Check,
        (_, Some(true)) => LearningMode::DryRun,
        _ => LearningMode::Store,
    };
    Ok(LearningOrder { prefix, mode })
}

#[test]
fn an_order_to_learn_stores_unless_it_says_otherwise() {
    let parse = |text: &str| parse_learning(text.as_bytes());
    for (text, mode) in [
        ("{}", LearningMode::Store),
        (r#"{"dry_run":false,"prefix":"a"}"#, LearningMode::Store),
        (r#"{"dry_run":true}"#, LearningMode::DryRun),
        (r#"{"dry_run":true,"check":true}"#, LearningMode::Check),
    ] {
        assert_eq!(parse(text).unwrap().mode, mode, "{text}");
    }
    for (text, field) in [(r#"{"prefix":""}"#, "prefix"), (r#"{"dry":true}"#, "dry")] {
        assert_eq!(parse(text).unwrap_err().field, field, "{text}");
    }
}
