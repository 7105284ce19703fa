//! Parses requests to create a key,
//! `{"name":"team","scopes":["read geo://"],"limits":{"requests":200}}`, and to change,
//! rotate or end one, `{"id":"3b6a27bcceb6a42d"}`.

use crate::access::{KeyId, KeyLimits, KeyScope, KeyUpdate, LOGIN_NAME, LimitKind, NewKey};
use crate::json::path::JsonPath;
use crate::json::reader::JsonReader;
use model::{InputRefusal, RefusalCode};

/// The longest name of a key, in bytes.
const NAME_BYTES_MAX: usize = 64;
/// The most scopes of one key.
const SCOPES_MAX: usize = 32;
const NAME: &str =
    "a name of 1 to 64 bytes, without control characters, that does not begin with `login:`";
const SCOPES: &str = "1 to 32 scopes";
const LIMIT: &str = "a whole number, at least 1; at least 65536 for `bytes`";
const MOMENT: &str = "milliseconds, a whole number";
const HEX: &str = "the id of a key: 16 lower-case hex digits";

/// Reads `name`, `scopes`, `limits` if it has some, and `expires_at` if it is to end by itself.
///
/// # Errors
///
/// A [`InputRefusal`] that names the first rule broken and the field.
pub fn parse_new_key(bytes: &[u8]) -> Result<NewKey, InputRefusal> {
    let mut name = None;
    let mut scopes = None;
    let mut limits = None;
    let mut expires_at = None;
    let mut reader = JsonReader::new(bytes)?;
    reader.object(JsonPath::Body, |reader, key| {
        let path = JsonPath::Field(key);
        let is_again = match key {
            "name" => name.replace(key_name(reader, path)?).is_some(),
            "scopes" => scopes.replace(key_scopes(reader, path)?).is_some(),
            "limits" => limits.replace(key_limits(reader, path)?).is_some(),
            "expires_at" => expires_at.replace(millis(reader, path)?).is_some(),
            _ => {
                let expected = "`name`, `scopes`, `limits` and `expires_at`";
                return Err(path.refuse(RefusalCode::UnknownField, expected));
            }
        };
        once(is_again, path)
    })?;
    reader.end()?;
    let missing =
        |field, expected| JsonPath::Field(field).refuse(RefusalCode::MissingField, expected);
    Ok(NewKey {
        name: name.ok_or_else(|| missing("name", NAME))?,
        scopes: scopes.ok_or_else(|| missing("scopes", SCOPES))?,
        limits: limits.unwrap_or_default(),
        family: None,
        person: None,
        expires_at,
    })
}

/// Reads `id`, and `grace_ms` if the key is to hold for so long yet.
///
/// # Errors
///
/// A [`InputRefusal`] that names the first rule broken and the field.
pub fn parse_ending_key(bytes: &[u8]) -> Result<(KeyId, Option<u64>), InputRefusal> {
    let mut id = None;
    let mut grace_ms = None;
    let mut reader = JsonReader::new(bytes)?;
    reader.object(JsonPath::Body, |reader, key| {
        let path = JsonPath::Field(key);
        let is_again = match key {
            "id" => id.replace(key_id(reader, path)?).is_some(),
            "grace_ms" => grace_ms.replace(millis(reader, path)?).is_some(),
            _ => return Err(path.refuse(RefusalCode::UnknownField, "`id` and `grace_ms`")),
        };
        once(is_again, path)
    })?;
    reader.end()?;
    Ok((id.ok_or_else(missing_id)?, grace_ms))
}

/// A key that is to be rotated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct KeyRotation {
    pub(crate) id: KeyId,
    /// For how long the earlier secrets still hold.
    pub(crate) grace_ms: u64,
    /// The end of the new key, which may be never; `None` keeps that of the old one.
    pub(crate) expires_at: Option<Option<u64>>,
}

/// Reads `id`, and `grace_ms` and `expires_at` if they are there.
pub(crate) fn parse_rotation(bytes: &[u8]) -> Result<KeyRotation, InputRefusal> {
    let mut id = None;
    let mut grace_ms = None;
    let mut expires_at = None;
    let mut reader = JsonReader::new(bytes)?;
    reader.object(JsonPath::Body, |reader, key| {
        let path = JsonPath::Field(key);
        let is_again = match key {
            "id" => id.replace(key_id(reader, path)?).is_some(),
            "grace_ms" => grace_ms.replace(millis(reader, path)?).is_some(),
            "expires_at" if reader.peek() == Some(b'n') => {
                reader.skip(path)?;
                expires_at.replace(None).is_some()
            }
            "expires_at" => expires_at.replace(Some(millis(reader, path)?)).is_some(),
            _ => {
                let expected = "`id`, `grace_ms` and `expires_at`";
                return Err(path.refuse(RefusalCode::UnknownField, expected));
            }
        };
        once(is_again, path)
    })?;
    reader.end()?;
    Ok(KeyRotation {
        id: id.ok_or_else(missing_id)?,
        grace_ms: grace_ms.unwrap_or(0),
        expires_at,
    })
}

/// Reads `id`, and `scopes` and `limits` if they are to change.
pub(crate) fn parse_key_update(bytes: &[u8]) -> Result<(KeyId, KeyUpdate), InputRefusal> {
    let mut id = None;
    let mut update = KeyUpdate::default();
    let mut reader = JsonReader::new(bytes)?;
    reader.object(JsonPath::Body, |reader, key| {
        let path = JsonPath::Field(key);
        let is_again = match key {
            "id" => id.replace(key_id(reader, path)?).is_some(),
            "scopes" => update.scopes.replace(key_scopes(reader, path)?).is_some(),
            "limits" => update.limits.replace(key_limits(reader, path)?).is_some(),
            _ => {
                let expected = "`id`, `scopes` and `limits`";
                return Err(path.refuse(RefusalCode::UnknownField, expected));
            }
        };
        once(is_again, path)
    })?;
    reader.end()?;
    Ok((id.ok_or_else(missing_id)?, update))
}

fn key_id(reader: &mut JsonReader<'_>, path: JsonPath<'_>) -> Result<KeyId, InputRefusal> {
    let id = KeyId::parse(&reader.string(path)?);
    id.ok_or_else(|| path.refuse(RefusalCode::BadHex, HEX))
}

fn missing_id() -> InputRefusal {
    JsonPath::Field("id").refuse(RefusalCode::MissingField, HEX)
}

fn once(is_again: bool, path: JsonPath<'_>) -> Result<(), InputRefusal> {
    if is_again {
        Err(path.refuse(RefusalCode::DuplicateKey, "every key once"))
    } else {
        Ok(())
    }
}

fn key_name(reader: &mut JsonReader<'_>, path: JsonPath<'_>) -> Result<String, InputRefusal> {
    let name = reader.string(path)?;
    let is_sound = (1..=NAME_BYTES_MAX).contains(&name.len())
        && !name.contains(char::is_control)
        && !name.starts_with(LOGIN_NAME);
    if is_sound {
        Ok(name.into_owned())
    } else {
        Err(path.refuse(RefusalCode::OutOfRange, NAME))
    }
}

fn key_scopes(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<Vec<KeyScope>, InputRefusal> {
    let mut scopes = Vec::new();
    reader.array(path, |reader, position| {
        let path = JsonPath::Element(&path, position);
        let scope = KeyScope::parse(&reader.string(path)?);
        scopes
            .push(scope.ok_or_else(|| path.refuse(RefusalCode::UnknownValue, KeyScope::EXPECTED))?);
        Ok(())
    })?;
    if (1..=SCOPES_MAX).contains(&scopes.len()) {
        Ok(scopes)
    } else {
        Err(path.refuse(RefusalCode::OutOfRange, SCOPES))
    }
}

fn key_limits(reader: &mut JsonReader<'_>, path: JsonPath<'_>) -> Result<KeyLimits, InputRefusal> {
    let mut limits = KeyLimits::default();
    reader.object(path, |reader, key| {
        let path = JsonPath::Member(&path, key);
        let Some(kind) = LimitKind::ALL.into_iter().find(|kind| kind.field == key) else {
            let expected = "`requests`, `bytes`, `time_ms`, `parallel`, `storage_bytes`, \
                            `agent_records` and `agent_bytes`";
            return Err(path.refuse(RefusalCode::UnknownField, expected));
        };
        let number = reader.number(path)?.parse().ok();
        let number = number.filter(|number: &u64| *number >= kind.min);
        let number = number.ok_or_else(|| path.refuse(RefusalCode::OutOfRange, LIMIT))?;
        once((kind.slot)(&mut limits).replace(number).is_some(), path)
    })?;
    Ok(limits)
}

fn millis(reader: &mut JsonReader<'_>, path: JsonPath<'_>) -> Result<u64, InputRefusal> {
    let number = reader.number(path)?.parse().ok();
    number.ok_or_else(|| path.refuse(RefusalCode::OutOfRange, MOMENT))
}

#[test]
fn a_new_key_has_a_name_and_scopes() {
    let parse = |text: &str| parse_new_key(text.as_bytes());
    let new = NewKey {
        name: "team a".to_owned(),
        scopes: vec![KeyScope::parse("read geo://").unwrap(), KeyScope::Feed],
        limits: KeyLimits {
            requests: Some(200),
            bytes: Some(65_536),
            ..KeyLimits::default()
        },
        family: None,
        person: None,
        expires_at: Some(7),
    };
    let text = concat!(
        r#"{"scopes":["read geo://","feed"],"name":"team a","#,
        r#""limits":{"bytes":65536,"requests":200},"expires_at":7}"#,
    );
    assert_eq!(parse(text), Ok(new));
    for (text, code, field) in [
        (r#"{"name":"a"}"#, RefusalCode::MissingField, "scopes"),
        (r#"{"scopes":["feed"]}"#, RefusalCode::MissingField, "name"),
        (r#"{"name":""}"#, RefusalCode::OutOfRange, "name"),
        (r#"{"scopes":[]}"#, RefusalCode::OutOfRange, "scopes"),
        (
            r#"{"scopes":["feed","all"]}"#,
            RefusalCode::UnknownValue,
            "scopes[1]",
        ),
        (
            r#"{"expires_at":1.5}"#,
            RefusalCode::OutOfRange,
            "expires_at",
        ),
        (
            r#"{"name":"a","name":"a"}"#,
            RefusalCode::DuplicateKey,
            "name",
        ),
        (
            r#"{"limits":{"bytes":65535}}"#,
            RefusalCode::OutOfRange,
            "limits.bytes",
        ),
        (
            r#"{"limits":{"requests":0}}"#,
            RefusalCode::OutOfRange,
            "limits.requests",
        ),
        (
            r#"{"limits":{"rate":1}}"#,
            RefusalCode::UnknownField,
            "limits.rate",
        ),
        (r#"{"rate":1}"#, RefusalCode::UnknownField, "rate"),
    ] {
        let refusal = parse(text).unwrap_err();
        assert_eq!((refusal.code, refusal.field.as_ref()), (code, field));
    }
}

#[test]
fn a_key_that_ends_is_named_by_its_id() {
    let parse = |text: &str| parse_ending_key(text.as_bytes());
    let id = KeyId([0xab; 8]);
    assert_eq!(parse(r#"{"id":"abababababababab"}"#), Ok((id, None)));
    assert_eq!(
        parse(r#"{"grace_ms":5,"id":"abababababababab"}"#),
        Ok((id, Some(5)))
    );
    let code = |text| parse(text).unwrap_err().code;
    assert_eq!(code("{}"), RefusalCode::MissingField);
    assert_eq!(code(r#"{"id":"ab"}"#), RefusalCode::BadHex);
    assert_eq!(code(r#"{"name":"ab"}"#), RefusalCode::UnknownField);
}
