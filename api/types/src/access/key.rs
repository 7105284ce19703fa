//! A client's key: the token that the client holds, and the entry that the control plane keeps.

use super::limits::KeyLimits;
use super::scope::KeyScope;
use model::hex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use utoipa::ToSchema;

/// Prefix of every token, so that people and secret scanners can recognise one.
const TOKEN: &str = "sdb_";
/// Replaces the key id in a machine token, which is valid only on the node's own machine.
const MACHINE: &str = "local";
const SECRET_BYTES: usize = 32;
/// How long before a key expires operators are warned.
pub const KEY_WARNING_MS: u64 = 14 * 24 * 3_600_000;

/// The id of an access key, printed as 16 hex digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyId(pub [u8; 8]);

impl KeyId {
    /// Reads 16 lower-case hex digits.
    pub fn parse(text: &str) -> Option<Self> {
        hex::parse(text).map(Self)
    }
}

impl fmt::Display for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&to_hex(&self.0))
    }
}

/// The parameters for creating an access key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewKey {
    /// The name of the key, for people.
    pub name: String,
    /// The scopes that the key grants.
    pub scopes: Vec<KeyScope>,
    /// The key's usage limits.
    pub limits: KeyLimits,
    /// When rotating a key, the id of the first key in its chain of rotations.
    pub family: Option<KeyId>,
    /// For a login key, the user's identity at the token issuer.
    pub person: Option<String>,
    /// When the key expires, in milliseconds since the Unix epoch; `None` for never.
    pub expires_at: Option<u64>,
}

/// New rights or limits for a key. A part that is `None` stays as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyUpdate {
    /// Replaces all of the key's scopes.
    pub scopes: Option<Vec<KeyScope>>,
    /// Replaces all of the key's limits.
    pub limits: Option<KeyLimits>,
}

/// A key as the control plane keeps it: with the hash of its secret, and never the secret.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClientKey {
    /// The key's id, 16 hex digits.
    pub id: String,
    /// The name of the key, for people.
    pub name: String,
    /// The BLAKE3 hash of the key's secret, in hex.
    pub hash: String,
    /// The key's [`KeyScope`]s, as text. Unknown scopes, written by a later release, grant nothing.
    pub scopes: Vec<String>,
    /// The key's usage limits.
    #[serde(default, skip_serializing_if = "KeyLimits::is_empty")]
    pub limits: KeyLimits,
    /// For a rotated key, the id of the first key in the chain. Enrolled agents belong to every key
    /// in the chain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub family: Option<String>,
    /// For a login key, the user's identity at the token issuer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<String>,
    /// When the key was created, in milliseconds since the Unix epoch.
    pub created_at: u64,
    /// When the key expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<u64>,
    /// When the key was revoked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revoked_at: Option<u64>,
    /// Fields written by later releases, preserved unchanged.
    #[serde(flatten)]
    pub more: BTreeMap<String, serde_json::Value>,
}

/// A new key with its token. The token is shown only once.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = IssuedKey)]
pub struct IssuedKey {
    /// The key's id, 16 hex digits.
    #[schema(pattern = "^[0-9a-f]{16}$")]
    pub id: String,
    /// The name of the key, for people.
    pub name: String,
    /// The token to send as `Authorization: Bearer …`. It cannot be shown again.
    #[schema(examples(
        "sdb_3b6a27bcceb6a42d_62a3a8d02a6f0d73653215771de243a63ac048a18b59da2962a3a8d02a6f0d73"
    ))]
    pub token: String,
    /// When the key expires, in milliseconds since the Unix epoch.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub expires_at: Option<u64>,
}

/// All access keys of the cluster.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Keys)]
pub struct KeyList {
    /// The keys, sorted by id.
    pub keys: Vec<ListedKey>,
}

/// A key, without its secret, which no node keeps.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Key)]
pub struct ListedKey {
    /// The key's id, 16 hex digits.
    #[schema(pattern = "^[0-9a-f]{16}$")]
    pub id: String,
    /// The name of the key, for people.
    pub name: String,
    /// The scopes that the key grants.
    #[schema(examples(json!(["read geo://", "feed"])))]
    pub scopes: Vec<String>,
    /// The key's usage limits, if any.
    #[serde(default, skip_serializing_if = "KeyLimits::is_empty")]
    pub limits: KeyLimits,
    /// How many bytes of records the key and its predecessors have stored, if it has a storage
    /// limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub stored_bytes: Option<u64>,
    /// `active`, `expired` or `revoked`.
    #[schema(pattern = "^(active|expired|revoked)$")]
    pub state: String,
    /// When the key was created, in milliseconds since the Unix epoch.
    pub created_at: u64,
    /// When the key expires.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub expires_at: Option<u64>,
    /// When the key was revoked.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub revoked_at: Option<u64>,
}

/// The bearer token that authenticates a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum AccessToken {
    /// The id and the secret of a client's access key.
    Key(KeyId, [u8; SECRET_BYTES]),
    /// An operator on the machine of the node.
    Machine([u8; SECRET_BYTES]),
}

/// Hash of the secret that authenticates an operator on the node's own machine. Any user who can
/// read the node's data folder has the secret. No other node accepts it.
#[derive(Clone)]
pub struct MachineToken(blake3::Hash);

impl ClientKey {
    /// Creates a key from a random id and secret. Returns the entry to store and the token for the
    /// client.
    pub fn issue(
        new: NewKey,
        (id, secret): (KeyId, [u8; SECRET_BYTES]),
        created_at: u64,
    ) -> (Self, IssuedKey) {
        let key = Self {
            id: id.to_string(),
            name: new.name.clone(),
            hash: blake3::hash(&secret).to_hex().to_string(),
            scopes: new.scopes.iter().map(ToString::to_string).collect(),
            limits: new.limits,
            family: new.family.map(|family| family.to_string()),
            person: new.person,
            created_at,
            expires_at: new.expires_at,
            revoked_at: None,
            more: BTreeMap::new(),
        };
        let issued = IssuedKey {
            id: id.to_string(),
            name: new.name,
            token: AccessToken::Key(id, secret).print(),
            expires_at: new.expires_at,
        };
        (key, issued)
    }

    /// Applies new scopes or limits.
    pub fn update(&mut self, update: &KeyUpdate) {
        if let Some(scopes) = &update.scopes {
            self.scopes = scopes.iter().map(ToString::to_string).collect();
        }
        self.limits = update.limits.unwrap_or(self.limits);
    }

    /// Whether the key has the `root` scope, which allows everything.
    pub fn is_root(&self) -> bool {
        let mut scopes = self.scopes.iter();
        scopes.any(|scope| KeyScope::parse(scope) == Some(KeyScope::Root))
    }

    /// Returns the id that this key shares with its rotations: the id of the first key in the
    /// chain.
    pub fn family(&self) -> Option<KeyId> {
        KeyId::parse(self.family.as_ref().unwrap_or(&self.id))
    }

    /// Whether the key is neither expired nor revoked at `now_ms`.
    pub fn lasts(&self, now_ms: u64) -> bool {
        self.ends_at().is_none_or(|end| now_ms < end)
    }

    /// The key's expiry or revocation time, whichever is earlier; `None` if it has neither.
    pub fn ends_at(&self) -> Option<u64> {
        self.revoked_at.into_iter().chain(self.expires_at).min()
    }
}

impl AccessToken {
    /// Parses a bearer token; `None` if it is malformed.
    pub fn parse(text: &str) -> Option<Self> {
        let (id, secret) = text.strip_prefix(TOKEN)?.split_once('_')?;
        let secret = hex::parse(secret)?;
        Some(if id == MACHINE {
            Self::Machine(secret)
        } else {
            Self::Key(KeyId::parse(id)?, secret)
        })
    }

    /// Formats the bearer token, including its secret.
    pub fn print(&self) -> String {
        match self {
            Self::Key(id, secret) => format!("{TOKEN}{id}_{}", to_hex(secret)),
            Self::Machine(secret) => format!("{TOKEN}{MACHINE}_{}", to_hex(secret)),
        }
    }
}

/// The secret stays out of logs.
impl fmt::Debug for AccessToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key(id, _) => write!(f, "AccessToken::Key({id})"),
            Self::Machine(_) => f.write_str("AccessToken::Machine"),
        }
    }
}

impl MachineToken {
    /// Creates a machine token from its secret.
    pub fn new(secret: &[u8; SECRET_BYTES]) -> Self {
        Self(blake3::hash(secret))
    }

    /// Checks `secret` against this token in constant time.
    pub fn is(&self, secret: &[u8; SECRET_BYTES]) -> bool {
        blake3::hash(secret) == self.0
    }
}

impl fmt::Debug for MachineToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MachineToken")
    }
}

fn to_hex(bytes: &[u8]) -> String {
    let mut text = Vec::with_capacity(bytes.len() * 2);
    hex::push(bytes, &mut text);
    String::from_utf8(text).unwrap_or_default()
}

#[test]
fn a_token_reads_back_and_its_secret_is_kept_nowhere() {
    let new = NewKey {
        name: "team".to_owned(),
        scopes: vec![KeyScope::Feed],
        limits: KeyLimits::default(),
        family: None,
        person: None,
        expires_at: Some(9),
    };
    let id = KeyId([0xab; 8]);
    let secret = [0xcd; 32];
    let (kept, issued) = ClientKey::issue(new, (id, secret), 7);
    assert_eq!(
        AccessToken::parse(&issued.token),
        Some(AccessToken::Key(id, secret))
    );
    let text = serde_json::to_string(&kept).unwrap();
    assert!(!text.contains("cdcd"), "{text}");
    assert_eq!(serde_json::from_str::<ClientKey>(&text).unwrap(), kept);
    let machine = AccessToken::Machine(secret);
    assert_eq!(AccessToken::parse(&machine.print()), Some(machine));
    for wrong in ["", "sdb_", "sdb_ab_cd", "sdb_local_", &issued.token[1..]] {
        assert_eq!(AccessToken::parse(wrong), None, "{wrong}");
    }
    assert!(!format!("{machine:?}{id:?}").contains("cdcd"));
}
