//! Identities: the keys that speak as one source or agent.
//!
//! An identity is named by its first key, and a key without links is an identity of its own. Lenses
//! see a claim's authors as identities. Curator rights, blocks and admission stay with the key that
//! signed.
//!
//! Which keys belong together depends on the set of [links](KeyLink), never on their order. Only a
//! revocation looks at the time of acceptance, as a block does, because a thief can sign any date.

mod membership;
#[cfg(test)]
mod tests;

use crate::id::{AgentId, ArchivedAgentId, RecordId};
use crate::lens::AuthorStanding;
use crate::record::KeyLink;
use crate::time::Stamp;
use icu_normalizer::ComposingNormalizerBorrowed;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Normalises a source's name for comparison: NFC, lower case and single spaces. Identities that
/// sign sources with the same such name are namesakes.
pub fn comparable_name(name: &str) -> String {
    let words = Vec::from_iter(name.split_whitespace()).join(" ");
    let composed = ComposingNormalizerBorrowed::new_nfc().normalize(&words);
    composed.to_lowercase()
}

/// Formats a name that several identities share, with the start of this identity's id.
pub fn name_with_id(name: &str, identity: AgentId) -> String {
    format!("{name} ({:.8})", identity.to_string())
}

/// A stored key link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownLink {
    /// The id of the link's record.
    pub id: RecordId,
    /// When a node accepted the link.
    pub received_at: Stamp,
    /// The link as it was signed.
    pub link: KeyLink,
}

crate::named_enum! {
    /// Whether a key is still used.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum KeyState {
        /// The key is in use.
        Active = "active",
        /// The key has a successor. Its records still count.
        Retired = "retired",
        /// The records that the key signed after its revocation do not count.
        Revoked = "revoked",
    }
}

/// The identities that links make. By default every key stands alone. Cloning takes constant time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Identities(Option<Arc<LinkedKeys>>);

#[derive(Debug, Default, PartialEq, Eq)]
struct LinkedKeys {
    /// The identity of each key that is not its first.
    identity_of: BTreeMap<AgentId, AgentId>,
    /// The keys besides the first of each identity that has any, in ascending order.
    other_keys: BTreeMap<AgentId, Vec<AgentId>>,
    retired: BTreeSet<AgentId>,
    /// For each revoked key, the stamp after which its records no longer count.
    revoked: BTreeMap<AgentId, Stamp>,
    /// All keys that were ever admitted to each identity that has lost one.
    ever_admitted: BTreeMap<AgentId, BTreeSet<AgentId>>,
    /// The identity that each of the lost keys was last found in.
    left: BTreeMap<AgentId, AgentId>,
    /// The identities that each key has asked to join, without being authorised yet.
    requests: BTreeMap<AgentId, BTreeSet<AgentId>>,
    digest: u64,
}

impl Identities {
    /// Works out the identities from `links`, in any order. `standing` must not be narrowed to a
    /// subject: only a curator of all subjects may authorise a key.
    pub fn of(links: &[KnownLink], standing: &AuthorStanding) -> Self {
        let linked = Some(membership::linked_keys(links, standing));
        Self((linked.filter(|it| *it != LinkedKeys::default())).map(Arc::new))
    }

    /// Whether no key is linked or revoked, so that answers are as they would be without links.
    pub fn is_empty(&self) -> bool {
        (self.0.as_ref()).is_none_or(|it| it.identity_of.is_empty() && it.revoked.is_empty())
    }

    /// The identity for which `key` speaks.
    pub fn identity(&self, key: AgentId) -> AgentId {
        let linked = self.0.as_ref().and_then(|it| it.identity_of.get(&key));
        linked.copied().unwrap_or(key)
    }

    /// All keys of the identity of `key`, the first key first.
    pub fn keys(&self, key: AgentId) -> impl Iterator<Item = AgentId> + Clone {
        let identity = self.identity(key);
        let others = self.0.as_ref().and_then(|it| it.other_keys.get(&identity));
        std::iter::once(identity).chain(others.into_iter().flatten().copied())
    }

    /// The keys that once shared an identity with `key`, and no longer do.
    pub fn former_keys(&self, key: AgentId) -> BTreeSet<AgentId> {
        let Some(linked) = &self.0 else {
            return BTreeSet::new();
        };
        let identity = self.identity(key);
        let left = self
            .keys(key)
            .filter_map(|it| linked.left.get(&it).copied());
        let shared = left.chain([identity]);
        let ever = shared.filter_map(|it| linked.ever_admitted.get(&it));
        let others = ever.flatten().filter(|it| self.identity(**it) != identity);
        others.copied().collect()
    }

    /// Whether the identity of `key` has more than one key.
    pub fn is_linked(&self, key: AgentId) -> bool {
        self.keys(key).nth(1).is_some()
    }

    /// All keys of the identities of `agents`: those that may retract the records of `agents`.
    pub fn keys_of_all<'k>(&self, agents: &'k [AgentId]) -> Cow<'k, [AgentId]> {
        if !agents.iter().any(|agent| self.is_linked(*agent)) {
            return Cow::Borrowed(agents);
        }
        let keys = BTreeSet::from_iter(agents.iter().flat_map(|agent| self.keys(*agent)));
        Cow::Owned(Vec::from_iter(keys))
    }

    /// Whether one of `signers` has the same identity as one of `authors`.
    pub fn share<Signer, Author>(&self, signers: &[Signer], authors: &[Author]) -> bool
    where
        for<'a> AgentId: From<&'a Signer> + From<&'a Author>,
    {
        signers.iter().map(AgentId::from).any(|signer| {
            let mut authors = authors.iter().map(AgentId::from);
            authors.any(|author| self.identity(author) == self.identity(signer))
        })
    }

    /// The identities of a record's `signers`, distinct and ascending; `None` if they are the
    /// signers themselves.
    pub fn authors(&self, signers: &[ArchivedAgentId]) -> Option<Vec<ArchivedAgentId>> {
        let identity = |signer: &ArchivedAgentId| ArchivedAgentId(self.identity(signer.into()).0);
        let has_changed = signers.iter().any(|signer| identity(signer) != *signer);
        has_changed.then(|| Vec::from_iter(BTreeSet::from_iter(signers.iter().map(identity))))
    }

    /// Whether `key` is active, retired or revoked.
    pub fn state(&self, key: AgentId) -> KeyState {
        match self.0.as_deref() {
            Some(linked) if linked.revoked.contains_key(&key) => KeyState::Revoked,
            Some(linked) if linked.retired.contains(&key) => KeyState::Retired,
            Some(_) | None => KeyState::Active,
        }
    }

    /// The keys that belong to an identity with several keys, or that are revoked.
    pub fn known_keys(&self) -> impl Iterator<Item = AgentId> {
        let linked = self.0.iter();
        let keys = linked.flat_map(|it| {
            let members = it.other_keys.keys().chain(it.identity_of.keys());
            members.chain(it.revoked.keys())
        });
        keys.copied()
    }

    /// The identities that `key` has asked to join, and to which nobody has admitted it yet.
    pub fn requests(&self, key: AgentId) -> impl Iterator<Item = AgentId> {
        let asked = self.0.as_ref().and_then(|it| it.requests.get(&key));
        asked.into_iter().flatten().copied()
    }

    /// A hash of the linked and revoked keys, by which a cache can tell that they have changed.
    pub fn digest(&self) -> u64 {
        self.0.as_ref().map_or(0, |it| it.digest)
    }

    /// Returns `standing` with these identities, in which revoked keys are blocked.
    pub fn applied_to(&self, standing: &AuthorStanding) -> AuthorStanding {
        let mut standing = AuthorStanding {
            identities: self.clone(),
            ..standing.clone()
        };
        let blocked = &mut standing.admission.blocked;
        for (key, at) in self.0.iter().flat_map(|it| &it.revoked) {
            let until = blocked.get(key).map_or(*at, |until| *until.min(at));
            blocked.insert(*key, until);
        }
        standing
    }
}
