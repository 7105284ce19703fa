//! The identities that have a name or a key.

use super::Word;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The identities that match a look-up.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct IdentityList {
    /// The identities, sorted by id.
    pub identities: Vec<ShownIdentity>,
    /// False if another page follows, or the access key may not list all identities.
    pub complete: bool,
    /// Fetches the next page. An identity can be on several pages, each time with other sources.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
    /// True if the access key has prefixes, so that only the names of its sources are shown.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub names_hidden: bool,
    /// True if the requested name was erased or withdrawn, and so was that of a source with an
    /// erased import. A new key under the name may then repeat that import.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_have_erased_import: bool,
    /// The identities that `key` has asked to join, and that have not admitted it yet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub requests: Vec<String>,
    /// The links about `key`, whether they count or not, the newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<ShownKeyLink>,
}

impl IdentityList {
    /// Adds the page that this list's cursor has fetched.
    pub fn append(&mut self, page: Self) {
        self.complete = page.complete;
        self.cursor = page.cursor;
        self.identities.extend(page.identities);
        self.identities.sort_by(|one, other| one.id.cmp(&other.id));
        self.identities.dedup_by(|later, first| {
            let is_same = later.id == first.id;
            if is_same {
                first.names.append(&mut later.names);
                first.sources.append(&mut later.sources);
            }
            is_same
        });
        for identity in &mut self.identities {
            identity.names.sort_unstable();
            identity.names.dedup();
            let sources = &mut identity.sources;
            sources
                .sort_by(|one, other| (one.timestamp, &one.id).cmp(&(other.timestamp, &other.id)));
            sources.dedup_by(|one, other| one.id == other.id);
        }
    }
}

/// A source or an agent, with all its keys.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ShownIdentity {
    /// The identity's id, which is its first key.
    pub id: String,
    /// The titles of source records that its keys signed. Anybody may take any name.
    pub names: Vec<String>,
    /// The identity's keys, the first key first.
    pub keys: Vec<IdentityKey>,
    /// With `name`: the identity's source records of that title, the oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<IdentitySource>,
}

/// A source record that a key of an identity has signed. All its keys can cite it.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct IdentitySource {
    /// The id of the record.
    pub id: String,
    /// The source's address; empty if it has none.
    pub url: String,
    /// The source's tier.
    #[schema(value_type = String, examples("expert"))]
    pub source_class: Word,
    /// The signed timestamp of the record, in milliseconds since the Unix epoch.
    pub timestamp: u64,
}

/// One key of an identity.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct IdentityKey {
    /// The public key.
    pub key: String,
    /// `active`; `retired` if it has a successor; `revoked` if its later records do not count.
    #[schema(value_type = String, examples("active"))]
    pub state: Word,
}

/// A stored record that changes a key of an identity.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ShownKeyLink {
    /// The id of the record.
    pub id: String,
    /// The identity that the record names.
    pub identity: String,
    /// `join`, `retire`, `revoke` or `undo`.
    #[schema(value_type = String, examples("join"))]
    pub change: Word,
    /// The keys that signed the record.
    pub authors: Vec<String>,
}

impl ShownIdentity {
    /// The state of `key`; `None` if it is not a key of this identity.
    pub fn state_of(&self, key: &str) -> Option<&str> {
        let own = self.keys.iter().find(|it| it.key == key)?;
        Some(&own.state)
    }
}
