//! Counts the sources of an import's claims, and the questions that they share.

use super::access_rights::AccessRights;
use super::sources::KnownSources;
use common::text::{grouped, harmless};
use model::AgentId;
use model::record::SourceClass;
use signing::key_folder::as_read;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use stemedb_client::NodeClient;

/// Maximum number of sources on which an import has a note of one kind.
const SOURCES_NOTED_MAX: usize = 10;
/// Maximum source names compared with each other to find typos.
const NAMES_COMPARED: usize = 200;

/// Maximum questions tracked to find those that several sources answer.
const QUESTIONS_WATCHED_MAX: usize = 100_000;
/// Minimum shared questions for suggesting `stemedb learn`. Fewer say little about reliability.
const SHARED_QUESTIONS_MIN: usize = 20;
/// Minimum sources for suggesting `stemedb learn`. Fewer cannot be ranked by their agreement.
const SHARING_SOURCES_MIN: usize = 4;

/// Finds out whether sources answer the same questions, so that learning can compare them.
#[derive(Debug, Default)]
pub(super) struct SharedQuestions {
    /// The first agent to answer each question, keyed by the question's hash.
    first: BTreeMap<u64, AgentId>,
    shared: BTreeSet<u64>,
    sharing: BTreeSet<AgentId>,
}

impl SharedQuestions {
    /// Records that `agent` made a claim on a question.
    pub(super) fn note(&mut self, agent: AgentId, subject: &str, predicate: &str) {
        if self.are_enough() {
            return;
        }
        let question = BuildHasherDefault::<DefaultHasher>::new().hash_one((subject, predicate));
        match self.first.get(&question).copied() {
            Some(first) if first != agent => {
                self.shared.insert(question);
                self.sharing.extend([first, agent]);
            }
            None if self.first.len() < QUESTIONS_WATCHED_MAX => {
                self.first.insert(question, agent);
            }
            Some(_) | None => {}
        }
    }

    /// Suggests `stemedb learn` if enough sources answer the same questions.
    pub(super) fn hint(&self) -> Option<String> {
        let hint = "several sources answer the same questions: `stemedb learn` finds out which of \
                    them to believe";
        self.are_enough().then(|| hint.to_owned())
    }

    fn are_enough(&self) -> bool {
        self.shared.len() >= SHARED_QUESTIONS_MIN && self.sharing.len() >= SHARING_SOURCES_MIN
    }
}

/// The number of claims from each source.
#[derive(Debug, Default)]
pub struct SourceCounts(BTreeMap<(AgentId, String), SourceClaims>);

#[derive(Debug)]
struct SourceClaims {
    name: String,
    claims: u64,
    classes: BTreeSet<&'static str>,
}

impl SourceCounts {
    /// Adds one claim, and its tier, to the totals of the source `name`.
    pub(super) fn count(&mut self, agent: AgentId, name: &str, class: SourceClass) {
        let entry = self.0.entry((agent, name.to_owned()));
        let source = entry.or_insert_with(|| SourceClaims {
            name: name.to_owned(),
            claims: 0,
            classes: BTreeSet::new(),
        });
        source.claims += 1;
        source.classes.insert(class.as_str());
    }

    /// Warns of each source whose name looks like a typo of one in `table`, or of one with more
    /// claims.
    pub(super) fn misspelt(&self, table: &KnownSources) -> Vec<String> {
        let listed: BTreeSet<_> = table.names().map(as_read).collect();
        let sources = || self.0.values().take(NAMES_COMPARED);
        let unlisted = sources().filter(|source| !listed.contains(&as_read(&source.name)));
        let hints = unlisted.filter_map(|source| {
            let larger = sources().filter(|other| other.claims > source.claims);
            let mut others = table.names().chain(larger.map(|other| other.name.as_str()));
            let meant = others.find(|other| is_misspelt(&source.name, other))?;
            Some(format!(
                "{:?} counts as a source of its own; did you mean {meant:?}?",
                source.name
            ))
        });
        hints.take(SOURCES_NOTED_MAX).collect()
    }

    /// Asks the node about the largest sources, and describes each whose claims do not count, or
    /// count with a weaker tier than they state. A failed request only costs its note.
    pub(super) fn limited(&self, client: &NodeClient) -> Vec<String> {
        let largest = self.largest_first().into_iter().take(SOURCES_NOTED_MAX);
        let notes = largest.filter_map(|(agent, source)| {
            let limit = AccessRights::fetch(client, Some(agent)).ok()?.limit?;
            let mut classes = source
                .classes
                .iter()
                .filter_map(|it| SourceClass::from_word(it));
            (classes.any(|claimed| limit.lowers(claimed)))
                .then(|| harmless(&format!("{}: {}", source.name, limit.explanation)))
        });
        notes.collect()
    }

    fn largest_first(&self) -> Vec<(AgentId, &SourceClaims)> {
        let mut sources = Vec::from_iter(self.0.iter().map(|((agent, _), it)| (*agent, it)));
        sources.sort_by_key(|(_, it)| (Reverse(it.claims), &it.name));
        sources
    }

    /// The name, the tiers and the number of claims of each source, most claims first.
    pub fn rows(&self) -> Vec<[String; 3]> {
        let rows = self.largest_first().into_iter().map(|(_, source)| {
            let classes = Vec::from_iter(source.classes.iter().copied());
            [
                harmless(&source.name),
                classes.join(", "),
                grouped(source.claims),
            ]
        });
        rows.collect()
    }
}

/// Whether `name` is `other` with a typo in one word. `Atlas 1` and `Atlas 2`, or `Lab A` and
/// `Lab B`, count as different names.
fn is_misspelt(name: &str, other: &str) -> bool {
    let [name, other] = [name, other].map(as_read);
    let mut words = name.split(' ').zip(other.split(' '));
    let is_word = |word: &str| word.len() > 3 && !word.contains(char::is_numeric);
    strsim::osa_distance(&name, &other) == 1
        && words.any(|(one, other)| one != other && is_word(other))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn learning_is_proposed_if_four_sources_share_enough_questions() {
        let is_proposed = |sources: u8, questions: u8, are_shared: bool| {
            let mut shared = SharedQuestions::default();
            for source in 0..sources {
                let predicate = if are_shared { 0 } else { source }.to_string();
                for question in 0..questions {
                    shared.note(AgentId([source; 32]), &question.to_string(), &predicate);
                }
            }
            shared.hint().is_some()
        };
        assert!(is_proposed(4, 20, true));
        assert!(!is_proposed(4, 19, true) && !is_proposed(3, 99, true));
        assert!(!is_proposed(9, 99, false));
    }
}
