//! Requests to create, change, rotate or revoke an access key, and to log in for one.

use super::RequestBody;
use crate::access::{
    KeyId, KeyLimits, KeyScope, KeyUpdate, LOGIN_NAME, LimitKind, LoginTokens, NewKey,
};
use model::InputRefusal;
use model::RefusalCode::{BadHex, OutOfRange, UnknownValue};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Maximum length of a key's name, in bytes.
const NAME_BYTES_MAX: usize = 64;
/// Maximum number of scopes per key.
const SCOPES_MAX: usize = 32;
/// The expected value of each field in key requests, for error messages.
const KEY_FIELDS: &[(&str, &str)] = &[
    ("id", "the id of a key: 16 lower-case hex digits"),
    (
        "name",
        "a name of 1 to 64 bytes, without control characters, that does not begin with `login:`",
    ),
    ("scopes", "1 to 32 scopes"),
    (
        "limits",
        "a whole number, at least 1; at least 65536 for `bytes`",
    ),
    ("expires_at", "milliseconds, a whole number"),
    ("grace_ms", "milliseconds, a whole number"),
];

/// A request to create an access key.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = NewKey)]
pub struct NewKeyRequest {
    /// The name of the key, for people.
    #[schema(min_length = 1, max_length = 64)]
    pub name: String,
    /// The key's permissions: `read PREFIX`, `write PREFIX` (`*` for all subjects), `sign AGENT`,
    /// `enrol NUMBER`, `feed`, `export`, `audit`, `metrics`, `operate` or `root`.
    #[schema(min_items = 1, max_items = 32, examples(json!(["read geo://", "feed"])))]
    pub scopes: Vec<String>,
    /// The key's usage limits; none by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limits: Option<KeyLimits>,
    /// When the key expires, in milliseconds since the Unix epoch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<u64>,
}

impl RequestBody for NewKeyRequest {
    type Checked = NewKey;

    const EXPECTED: &[(&str, &str)] = KEY_FIELDS;

    fn check(self) -> Result<NewKey, InputRefusal> {
        if !(1..=NAME_BYTES_MAX).contains(&self.name.len())
            || self.name.contains(char::is_control)
            || self.name.starts_with(LOGIN_NAME)
        {
            return Err(Self::refuse(OutOfRange, "name"));
        }
        Ok(NewKey {
            name: self.name,
            scopes: scopes(&self.scopes)?,
            limits: limits(self.limits.unwrap_or_default())?,
            family: None,
            person: None,
            expires_at: self.expires_at,
        })
    }
}

/// New scopes or limits for a key.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = UpdatedKey)]
pub struct KeyChange {
    /// The id of the access key to change.
    #[schema(pattern = "^[0-9a-f]{16}$")]
    pub id: String,
    /// Replaces all of the key's scopes.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, min_items = 1, max_items = 32)]
    #[schema(examples(json!(["read geo://", "feed"])))]
    pub scopes: Option<Vec<String>>,
    /// Replaces all of the key's limits; `{}` removes them.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub limits: Option<KeyLimits>,
}

impl RequestBody for KeyChange {
    type Checked = (KeyId, KeyUpdate);

    const EXPECTED: &[(&str, &str)] = KEY_FIELDS;

    fn check(self) -> Result<Self::Checked, InputRefusal> {
        let id = key_id(&self.id)?;
        let scopes = self.scopes.as_deref().map(scopes).transpose()?;
        let limits = self.limits.map(limits).transpose()?;
        Ok((id, KeyUpdate { scopes, limits }))
    }
}

/// A key that is to be rotated.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = RotatedKey)]
pub struct KeyRotation {
    /// The id of the access key to rotate.
    #[schema(pattern = "^[0-9a-f]{16}$")]
    pub id: String,
    /// How long the previous secrets remain valid, in milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grace_ms: Option<u64>,
    /// When the new key expires, in milliseconds since the Unix epoch; `null` for never. If
    /// omitted, it expires when the old key would have.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub expires_at: Option<Option<u64>>,
}

impl RequestBody for KeyRotation {
    type Checked = (KeyId, Self);

    const EXPECTED: &[(&str, &str)] = KEY_FIELDS;

    fn check(self) -> Result<Self::Checked, InputRefusal> {
        Ok((key_id(&self.id)?, self))
    }
}

/// A request to revoke an access key.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = EndingKey)]
pub struct KeyRevocation {
    /// The id of the access key to revoke.
    #[schema(pattern = "^[0-9a-f]{16}$")]
    pub id: String,
    /// How long the key remains valid, in milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grace_ms: Option<u64>,
}

impl RequestBody for KeyRevocation {
    /// The key, and its `grace_ms`.
    type Checked = (KeyId, Option<u64>);

    const EXPECTED: &[(&str, &str)] = KEY_FIELDS;

    fn check(self) -> Result<Self::Checked, InputRefusal> {
        Ok((key_id(&self.id)?, self.grace_ms))
    }
}

impl RequestBody for LoginTokens {
    type Checked = Self;

    const EXPECTED: &[(&str, &str)] = &[(
        "id_token",
        "an ID token from the issuer: three dot-separated parts",
    )];

    fn check(self) -> Result<Self, InputRefusal> {
        match self.id_token.split('.').count() {
            3 => Ok(self),
            _ => Err(Self::refuse(UnknownValue, "id_token")),
        }
    }
}

fn key_id(text: &str) -> Result<KeyId, InputRefusal> {
    KeyId::parse(text).ok_or_else(|| KeyChange::refuse(BadHex, "id"))
}

fn scopes(texts: &[String]) -> Result<Vec<KeyScope>, InputRefusal> {
    if !(1..=SCOPES_MAX).contains(&texts.len()) {
        return Err(KeyChange::refuse(OutOfRange, "scopes"));
    }
    let unknown = |at| InputRefusal::new(UnknownValue, format!("scopes[{at}]"), KeyScope::EXPECTED);
    let scope = |(at, text): (usize, &String)| KeyScope::parse(text).ok_or_else(|| unknown(at));
    texts.iter().enumerate().map(scope).collect()
}

fn limits(limits: KeyLimits) -> Result<KeyLimits, InputRefusal> {
    let is_too_low = |kind: &LimitKind| kind.of(limits).is_some_and(|limit| limit < kind.min);
    match LimitKind::ALL.into_iter().find(is_too_low) {
        Some(kind) => Err(KeyChange::refuse(
            OutOfRange,
            &format!("limits.{}", kind.field),
        )),
        None => Ok(limits),
    }
}
