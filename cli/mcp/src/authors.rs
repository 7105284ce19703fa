//! What agents and sources are called in answers.
//!
//! Only a key on this machine has a bare name. Names that others chose stand in quotes, so that
//! nobody passes for an agent of this machine.

use super::size::cut;
use answers::labels::with_stated_names;
use api_types::answer::{Claim, NamedSource};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most bytes of a name that somebody else chose.
const NAME_BYTES_MAX: usize = 120;

/// The names that go with one page of answers, each by its id.
#[derive(Clone, Copy)]
pub(super) struct AuthorNames<'a> {
    /// Of the keys on this machine.
    pub(super) local: &'a BTreeMap<String, String>,
    /// What agents call themselves.
    pub(super) published: &'a BTreeMap<String, String>,
    pub(super) sources: &'a BTreeMap<String, Arc<NamedSource>>,
}

impl AuthorNames<'_> {
    /// Who made a claim, and from which source.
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
        let who = match title.filter(|title| !title.is_empty() && **title != authors) {
            Some(title) if is_named || claim.cites => format!("{authors} citing {}", quoted(title)),
            Some(title) => format!("source {}", quoted(title)),
            None => authors,
        };
        with_stated_names(who, claim)
    }

    /// An agent by its name. The start of its id tells apart those without one, and namesakes.
    pub(super) fn agent(self, id: &str) -> String {
        self.name(id).unwrap_or_else(|| unnamed(id))
    }

    /// A sentence of the node, which knows the author of this claim only by its id.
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
