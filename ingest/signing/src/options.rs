//! Code shared by the commands that sign: their options, sending a record, and parsing values.

use super::key_folder::{KeyFolder, NamedKey, OWN_KEY};
use super::{not_ahead, refused};
use api_types::json::submit_path;
use common::failure::CommandFailure;
use common::text::{parse_moment, words};
use host::text_input::composed;
use model::record::{Object, SourceClass, Subject, Text};
use model::{InputRefusal, RecordId, RecordKind, Timestamp, canonical};
use serde_json::Value;
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;

/// The signing key and the time.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct SigningOptions {
    /// The signing key: a file, or its name [default: default.key in the key folder]
    #[arg(long, value_name = "FILE", env = "STEMEDB_KEY", hide_env_values = true)]
    pub key: Option<PathBuf>,
    /// The time to sign [default: now]
    #[arg(long, value_name = "TIME", value_parser = parse_moment)]
    pub timestamp: Option<Timestamp>,
}

impl SigningOptions {
    /// The timestamp to sign: `--timestamp`, or else `now`.
    ///
    /// # Errors
    ///
    /// Returns an [`InputRefusal`] if the timestamp is more than a day in the future.
    pub fn time(&self, now: Timestamp) -> Result<Timestamp, InputRefusal> {
        self.timestamp.map_or(Ok(now), |time| not_ahead(time, now))
    }

    /// Returns the signing key and the timestamp to sign.
    pub fn key_and_time(
        &self,
        keys: &Path,
        now: Timestamp,
    ) -> Result<(NamedKey, Timestamp), CommandFailure> {
        let key = self.key(keys)?;
        Ok((key, self.time(now).map_err(|why| refused(&why))?))
    }

    /// The key in the given file or, if there is no such file, the identity of that name.
    pub fn key(&self, keys: &Path) -> Result<NamedKey, CommandFailure> {
        let path = self.key.clone().unwrap_or_else(|| keys.join(OWN_KEY));
        if path.exists() && !path.is_dir() {
            return NamedKey::read(&path);
        }
        if let Some(name) = self.key.as_deref().and_then(Path::to_str)
            && let Ok(found) = super::key_folder::find(&KeyFolder::new(keys, true).stored(), name)
        {
            return NamedKey::read(&found.path);
        }
        let how = if self.key.is_some() {
            format!(" --out {}", path.display())
        } else {
            String::new()
        };
        Err(CommandFailure::Failed(format!(
            "there is no key {}: make one with `stemedb identity add{how}`",
            path.display()
        )))
    }
}

/// Fetches the subject that determines a record's partition; `None` for a global record.
///
/// # Errors
///
/// [`CommandFailure::Refused`] if the node does not know the record.
pub fn subject_of(client: &NodeClient, id: RecordId) -> Result<Option<String>, CommandFailure> {
    let reply = client.get(&format!("/v1/records/{id}"), &[])?;
    if reply.status == 404 {
        return Err(CommandFailure::Refused(format!(
            "no record with the id {id} is known (yet); `record add vote` takes the --subject \
             of its claim"
        )));
    }
    let record = reply.taken()?;
    let of_all = record
        .get("kind")
        .is_some_and(|kind| kind == RecordKind::GoldStandard.as_str());
    let subject = record.get("subject").filter(|_| !of_all);
    Ok(subject.and_then(Value::as_str).map(str::to_owned))
}

/// Posts a record and returns its receipt, with the effect. `is_signed` also requests the nodes'
/// signatures.
///
/// # Errors
///
/// Returns a [`CommandFailure`] if the node rejects the record or does not respond.
pub fn post_for_effect(
    client: &NodeClient,
    kind: RecordKind,
    line: &[u8],
    is_signed: bool,
) -> Result<Value, CommandFailure> {
    let mut terms = vec![("effect", "true".to_owned())];
    terms.extend(is_signed.then(|| ("signed", "true".to_owned())));
    let reply = client.post(submit_path(kind), &terms, "application/json", line)?;
    Ok(reply.taken()?)
}

/// Parses a claim's value as `object_type`, or infers the type if that is `None`.
///
/// # Errors
///
/// Returns an [`InputRefusal`] if the value is not valid for its type.
pub fn object(value: &str, object_type: Option<&str>) -> Result<Object, InputRefusal> {
    let in_value = |refusal: InputRefusal| InputRefusal {
        field: "object.value".into(),
        ..refusal
    };
    let number = |text| {
        canonical::number_literal(text)
            .map_err(in_value)
            .map(Object::Number)
    };
    let boolean = match value {
        "true" => Some(true),
        "false" => Some(false),
        _ => None,
    };
    match object_type.map(str::to_ascii_lowercase).as_deref() {
        Some("text") => Text::new(composed(value)).map(Object::Text),
        Some("number") => number(value),
        Some("reference") => Subject::new(composed(value))
            .map_err(in_value)
            .map(Object::Reference),
        Some(_) => boolean.map(Object::Boolean).ok_or_else(|| {
            InputRefusal::new(
                model::RefusalCode::WrongType,
                "object.value",
                "true or false",
            )
        }),
        None if boolean.is_some() => Ok(Object::Boolean(value == "true")),
        None if prints_as_typed(value) => number(value),
        None => Text::new(composed(value)).map(Object::Text),
    }
}

/// Whether the text is a number in canonical form. A version such as `1.10` is not.
fn prints_as_typed(value: &str) -> bool {
    let is_json = serde_json::from_str::<serde_json::Number>(value).is_ok();
    is_json
        && canonical::number_literal(value).is_ok_and(|number| {
            let mut printed = Vec::new();
            canonical::write_number(number.get(), &mut printed);
            printed == value.as_bytes()
        })
}

/// Parses a tier given on the command line.
///
/// # Errors
///
/// Fails with the list of valid tiers if `word` is not one.
pub fn source_class(word: &str) -> Result<SourceClass, String> {
    SourceClass::from_word(word)
        .ok_or_else(|| format!("expected {}", words(SourceClass::ALL, SourceClass::as_str)))
}

/// Parses a record id given on the command line.
///
/// # Errors
///
/// Fails unless the text is 64 lower-case hex digits.
pub fn record_id(text: &str) -> Result<RecordId, String> {
    RecordId::from_hex(text).ok_or_else(|| "expected 64 lower-case hex digits".to_owned())
}

#[test]
fn a_key_is_a_file_or_the_name_of_an_identity() {
    let folder = tempfile::tempdir().unwrap();
    let alice = KeyFolder::new(folder.path(), false)
        .key_of("Alice")
        .unwrap();
    let agent = |name: &str| {
        let signing = SigningOptions {
            key: Some(name.into()),
            timestamp: None,
        };
        signing.key(folder.path()).map(|key| key.agent_id())
    };
    assert_eq!(agent("alice").unwrap(), alice.agent_id());
    assert!(
        agent("bob")
            .unwrap_err()
            .to_string()
            .contains("there is no key bob")
    );
}

#[test]
fn a_value_is_of_the_type_it_looks_like_or_is_said_to_be() {
    let parsed = |value, object_type| format!("{:?}", object(value, object_type));
    for (value, object_type, expected) in [
        ("La Paz", None, "Ok(Text(\"La Paz\"))"),
        ("", None, "Ok(Text(\"\"))"),
        ("263", None, "Ok(Number(FiniteNumber(263.0)))"),
        ("263", Some("Text"), "Ok(Text(\"263\"))"),
        ("0263", None, "Ok(Text(\"0263\"))"),
        ("1.1", None, "Ok(Number(FiniteNumber(1.1)))"),
        ("1.10", None, "Ok(Text(\"1.10\"))"),
        ("1e3", None, "Ok(Text(\"1e3\"))"),
        ("9007199254740993", None, "Ok(Text(\"9007199254740993\"))"),
        ("true", None, "Ok(Boolean(true))"),
        ("geo://x", Some("reference"), "Ok(Reference(\"geo://x\"))"),
    ] {
        assert_eq!(parsed(value, object_type), expected);
    }
    assert!(parsed("9007199254740993", Some("number")).contains("OutOfRange"));
    assert!(parsed("yes", Some("boolean")).contains("true or false"));
}
