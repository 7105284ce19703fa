//! The display names of agents and sources in answers.
//!
//! Only keys on this machine have unquoted names. Self-declared names are quoted, so that nobody
//! can impersonate a local agent.

use super::size::cut;
use answers::labels::with_stated_names;
use api_types::answer::{Claim, NamedSource};
use model::AgentId;
use serde_json::json;
use signing::identities::identity_of;
use signing::key_folder::NamedKey;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use stemedb_client::NodeClient;

/// Self-declared names and source titles are truncated to this many bytes.
const NAME_BYTES_MAX: usize = 120;

/// How long a server relies on what it has learned of its key's identity.
const IDENTITY_KEPT: Duration = Duration::from_secs(10);

/// The identity for which the agent's key signs, with the time at which that was looked up.
#[derive(Default)]
pub(super) struct OwnIdentity(Mutex<Option<(AgentId, Duration)>>);

impl OwnIdentity {
    /// Asks the node from time to time. A failure only costs the name.
    pub(super) fn get(&self, client: &NodeClient, key: &NamedKey, now: Duration) -> AgentId {
        let known = *host::lock(&self.0);
        if let Some((identity, _)) = known.filter(|(_, at)| now < *at + IDENTITY_KEPT) {
            return identity;
        }
        let found = identity_of(client, key.agent_id()).ok();
        let identity = found.or(known.map(|(it, _)| it)).unwrap_or(key.agent_id());
        *host::lock(&self.0) = Some((identity, now));
        identity
    }
}

/// The names of the agents and sources on one page of answers, by id.
#[derive(Clone, Copy)]
pub(super) struct AuthorNames<'a> {
    /// The names of the keys on this machine.
    pub(super) local: &'a BTreeMap<String, String>,
    /// The agents' self-declared names.
    pub(super) published: &'a BTreeMap<String, String>,
    pub(super) sources: &'a BTreeMap<String, Arc<NamedSource>>,
}

impl AuthorNames<'_> {
    /// Formats a claim's authors and source.
    pub(super) fn of(self, claim: &Claim) -> String {
        let authors: Vec<_> = claim.authors.iter().map(|id| self.agent(id)).collect();
        let authors = authors.join(" and ");
        let is_named = claim.authors.iter().any(|id| self.name(id).is_some());
        let source = claim
            .source_hash
            .as_ref()
            .and_then(|id| self.sources.get(id));
        let title = source.map(|it| {
            if it.title.is_empty() {
                &it.url
            } else {
                &it.title
            }
        });
        let has_namesakes = source.is_some_and(|it| it.has_namesakes);
        let id = claim.source_hash.as_ref().filter(|_| has_namesakes);
        let id = id.map(|id| format!(" ({id:.8})")).unwrap_or_default();
        let who = match title.filter(|title| !title.is_empty() && **title != authors) {
            Some(title) if is_named || claim.cites => {
                format!("{authors} citing {}{id}", quoted(title))
            }
            Some(title) if has_namesakes => format!("source {} of {authors}", quoted(title)),
            Some(title) => format!("source {}", quoted(title)),
            None => authors,
        };
        with_stated_names(who, claim)
    }

    /// Formats an agent's name. An id prefix is added if the name is missing or ambiguous.
    pub(super) fn agent(self, id: &str) -> String {
        self.name(id).unwrap_or_else(|| unnamed(id))
    }

    /// Replaces the id of the claim's first author with its name, in a sentence from the node.
    pub(super) fn in_sentence(self, sentence: &str, claim: &Claim) -> String {
        match claim.authors.first() {
            Some(id) => sentence.replace(&unnamed(id), &self.agent(id)),
            None => sentence.to_owned(),
        }
    }

    fn name(self, id: &str) -> Option<String> {
        if let Some(name) = self.local.get(id) {
            return Some(name.clone());
        }
        let name = self.published.get(id).filter(|name| !name.is_empty())?;
        let all = self.published.values().chain(self.local.values());
        Some(match all.filter(|other| *other == name).count() {
            1 => format!("agent {}", quoted(name)),
            _ => format!("{} {}", unnamed(id), quoted(name)),
        })
    }
}

fn unnamed(id: &str) -> String {
    format!("agent {id:.8}")
}

pub(super) fn quoted(name: &str) -> String {
    json!(cut(name.to_owned(), NAME_BYTES_MAX)).to_string()
}
