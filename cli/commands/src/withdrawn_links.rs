//! Finds how the withdrawal of a curator's work has changed the keys of identities, and spells the
//! commands that restore them.

use api_types::answer::ShownIdentity;
use model::identities::KeyState;
use signing::identities::{IdentityLookup, command, look_up};
use std::collections::BTreeMap;
use stemedb_client::NodeClient;

/// The identities that have several keys at one time, by id.
#[derive(Debug)]
pub(crate) struct LinkedIdentities(BTreeMap<String, ShownIdentity>);

/// The changes to the keys of identities.
#[derive(Debug, Default, serde::Serialize)]
pub(crate) struct WithdrawnLinks {
    /// How many keys have left their identities.
    pub(crate) links: u64,
    /// The commands that restore the links, retirements and revocations, in their order.
    pub(crate) restored_by: Vec<String>,
}

impl LinkedIdentities {
    /// Lists the identities, or says why that is impossible.
    pub(crate) fn fetch(client: &NodeClient) -> Result<Self, String> {
        match look_up(client, None, None).map_err(|why| why.to_string())? {
            IdentityLookup::Found(found) => {
                let linked = found.identities.into_iter().filter(|it| it.keys.len() > 1);
                Ok(Self(linked.map(|it| (it.id.clone(), it)).collect()))
            }
            IdentityLookup::Unknown(why) => Err(why.to_owned()),
        }
    }

    /// Compares these identities with those of a `later` time.
    pub(crate) fn compared_with(&self, later: &Self, client: &NodeClient) -> WithdrawnLinks {
        let mut withdrawn = WithdrawnLinks::default();
        let mut restore = |identity: &str, words: &[&str]| {
            let words = [words, &["--identity", identity]].concat();
            withdrawn.restored_by.push(command(&words, client, None));
        };
        // The curator had unlinked these keys.
        for (id, key) in later.links_missing_in(self) {
            restore(id, &["unlink", key]);
        }
        let mut links = 0;
        for (id, key) in self.links_missing_in(later) {
            restore(id, &["link", key]);
            links += 1;
        }
        let is = |state: &str, wanted: KeyState| state == wanted.as_str();
        for (id, identity) in &self.0 {
            let keys = || identity.keys.iter();
            let successor = keys().find(|it| is(&it.state, KeyState::Active));
            for ended in keys().filter(|it| later.state(id, &it.key) != self.state(id, &it.key)) {
                if is(&ended.state, KeyState::Revoked) {
                    restore(id, &["revoke", &ended.key]);
                } else if let Some(new) = successor.filter(|_| is(&ended.state, KeyState::Retired))
                {
                    restore(id, &["succeed", &new.key, "--replaces", &ended.key]);
                }
            }
        }
        WithdrawnLinks { links, ..withdrawn }
    }

    /// Lists each identity with each of its further keys that it does not have in `other`.
    fn links_missing_in<'s>(&'s self, other: &Self) -> Vec<(&'s str, &'s str)> {
        let mut missing = Vec::new();
        for (id, identity) in &self.0 {
            let keys = identity.keys.iter().map(|it| it.key.as_str());
            let keys = keys.filter(|key| *key != id.as_str() && other.state(id, key).is_none());
            missing.extend(keys.map(|key| (id.as_str(), key)));
        }
        missing
    }

    /// The state of `key` in `identity`; `None` if they are not linked.
    fn state(&self, identity: &str, key: &str) -> Option<&str> {
        self.0.get(identity)?.state_of(key)
    }
}
