//! Look-ups of identities by name or by key.

use model::identities::{KeyState, KnownLink};
use model::record::SourceClass;
use model::{AgentId, RecordId, Stamp, Timestamp};

/// The identities to list: those with `name`, and that of `key`. With neither, all that have a
/// source or a link.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IdentityPlan {
    /// The title of a source, in any case and spacing.
    pub name: Option<String>,
    /// Any key of an identity.
    pub key: Option<AgentId>,
    /// The `cursor` of the previous page.
    pub after: Option<Stamp>,
}

impl IdentityPlan {
    /// Plans a look-up of the identity of `key`.
    pub fn of_key(key: AgentId) -> Self {
        Self {
            key: Some(key),
            ..Self::default()
        }
    }
}

/// The result of a look-up of identities.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IdentityPage {
    /// The identities, sorted by id.
    pub identities: Vec<ListedIdentity>,
    /// True if this page lacks sources.
    pub is_cut: bool,
    /// The stamp of the last source that was read, if another page may follow.
    pub cursor: Option<Stamp>,
    /// If the plan's name has ended: the keys that may have had it, and have an erased import.
    pub erased_importers: Vec<AgentId>,
    /// The identities that the plan's key has asked to join, and that have not admitted it yet.
    pub requests: Vec<AgentId>,
    /// The links about the plan's key, the newest first.
    pub links: Vec<KnownLink>,
}

/// An identity with its keys and sources.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedIdentity {
    /// The identity's first key.
    pub id: AgentId,
    /// All keys of the identity, the first key first.
    pub keys: Vec<(AgentId, KeyState)>,
    /// Sources in force that its keys signed, sorted by timestamp and id. If the plan has a name,
    /// only those of that title.
    pub sources: Vec<TitledSource>,
}

/// A source record, which gives its signers a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TitledSource {
    /// The id of the record.
    pub id: RecordId,
    /// The source's title.
    pub title: String,
    /// The source's address; empty if it has none.
    pub url: String,
    /// The source's tier.
    pub source_class: SourceClass,
    /// The signed timestamp of the record.
    pub timestamp: Timestamp,
    /// The keys that signed the record.
    pub signers: Vec<AgentId>,
}

impl ListedIdentity {
    /// Whether `key` is one of the identity's keys.
    pub fn has_key(&self, key: &AgentId) -> bool {
        self.keys.iter().any(|(own, _)| own == key)
    }
}
