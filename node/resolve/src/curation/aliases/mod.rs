//! Finds the other names of subjects and predicates: aliases that curators have stated, and the
//! other Unicode spelling of a subject.
//!
//! The coordinator of a read combines the names of a subject. It queries each name as an ordinary
//! subject, so owners may run a release that does not follow aliases.

mod graph;
pub mod refusals;
pub mod set;
#[cfg(test)]
mod tests;
mod update;

use crate::curation::aliases::set::AliasSet;
use api_types::access::SubjectScope;
use host::text_input::composed;
use model::lens::{ClaimValue, StoredClaim};
use model::record::{Predicate, Subject};
use model::search::SubjectPart;
use model::{Question, Stamp};
use plans::QuestionSelection;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The aliases that one read follows. By default none.
#[derive(Clone, Debug, Default)]
pub struct FollowedAliases {
    /// All aliases that are in force.
    pub set: Arc<AliasSet>,
    /// The read ignores subjects outside this scope, and their aliases.
    pub within: SubjectScope,
    /// If set, the read ignores subjects without this prefix, and their aliases.
    pub below: Option<Subject>,
}

/// Groups a list's subjects into rows: one per entity, however many names it has.
#[derive(Debug)]
pub struct SubjectRows {
    /// The aliases that join subjects into rows.
    pub aliases: FollowedAliases,
    /// The subjects of the list; empty for all.
    listed: Vec<SubjectPart>,
    known: BTreeMap<Subject, Arc<[Subject]>>,
}

/// Whether the selected claims may also be stored under an alias or another Unicode spelling.
pub fn has_other_names(selection: &QuestionSelection) -> bool {
    selection.follow_aliases
        || selection
            .subject
            .as_ref()
            .is_some_and(|subject| composed_name(subject).is_some())
}

/// Returns the subject in composed Unicode form, which commands sign. `None` if that is no
/// different.
pub fn composed_name(subject: &Subject) -> Option<Subject> {
    let composed = Some(subject.as_str())
        .filter(|name| !name.is_ascii())
        .map(composed)?;
    Subject::new(composed)
        .ok()
        .filter(|composed| composed != subject)
}

impl FollowedAliases {
    /// Creates an empty set of aliases, for a read restricted to `within`.
    pub fn none(within: &SubjectScope) -> Self {
        Self {
            within: within.clone(),
            ..Self::default()
        }
    }

    /// The stamp of the last record that may have changed the aliases.
    pub fn changed_at(&self) -> Stamp {
        self.set.changed_at
    }

    /// Returns a subject and its other names, including its composed Unicode form.
    pub fn subjects(&self, subject: &Subject) -> Vec<Subject> {
        let composed = composed_name(subject).filter(|name| self.sees(name));
        let spellings = Vec::from_iter([subject.clone()].into_iter().chain(composed));
        let names = (self.set.subjects).names(&spellings, &|name| self.sees(name));
        names.unwrap_or(spellings)
    }

    /// Whether no alias is in force, in any scope.
    pub fn is_empty(&self) -> bool {
        self.set.is_empty()
    }

    /// Maps every name of each entity that `claims` reference to that entity's smallest name. Uses
    /// the aliases that apply to `subject`, and omits entities without an alias.
    pub(crate) fn referents(
        &self,
        subject: &Subject,
        claims: &[StoredClaim<'_>],
    ) -> BTreeMap<String, String> {
        let mut referents = BTreeMap::new();
        if self.is_empty() {
            return referents;
        }
        for claim in claims {
            if let ClaimValue::Reference(name) = claim.value
                && !referents.contains_key(name)
                && let Ok(name) = Subject::new(name)
                && self.sees(&name)
                && self.is_aliased(&name)
            {
                let alone = vec![name];
                let names = self
                    .set
                    .subjects
                    .names_for(subject, &alone, &|name| self.sees(name));
                let names = names.unwrap_or(alone);
                let least = names.iter().min().map_or("", Subject::as_str);
                referents.extend(
                    names
                        .iter()
                        .map(|name| (name.to_string(), least.to_owned())),
                );
            }
        }
        referents
    }

    /// The names of a predicate, the preferred one first.
    pub fn predicates<'a>(&'a self, predicate: &'a Predicate) -> &'a [Predicate] {
        let names = self.set.predicates.get(predicate);
        names.map_or(std::slice::from_ref(predicate), |names| names)
    }

    /// Returns the preferred name among a predicate's aliases, or the predicate itself if it has
    /// none.
    pub fn preferred<'a>(&'a self, predicate: &'a Predicate) -> &'a Predicate {
        self.predicates(predicate).first().unwrap_or(predicate)
    }

    /// The predicates that have an alias.
    pub fn aliased_predicates(&self) -> impl Iterator<Item = &Predicate> {
        self.set.predicates.keys()
    }

    /// Returns up to `max` subjects in `part` that have an alias, ascending from `first` to `last`.
    pub fn aliased_subjects(
        &self,
        part: Option<&SubjectPart>,
        first: Option<&Subject>,
        last: Option<&Subject>,
        max: usize,
    ) -> Vec<Subject> {
        let start = part.map(|(SubjectPart::One(start) | SubjectPart::Beginning(start))| start);
        let is_in_part = |name: &Subject| {
            part.is_none_or(|part| part.contains(name)) && last.is_none_or(|last| name <= last)
        };
        let is_seen = |name: &Subject| self.sees(name);
        let names = (self.set.subjects).linked(first.max(start), is_in_part, &is_seen);
        names.take(max).cloned().collect()
    }

    /// Whether an alias can affect answers on the subjects in `part` and the predicate `only`.
    /// `None` stands for all subjects, or all predicates.
    pub fn concern(&self, part: Option<&SubjectPart>, only: Option<&Predicate>) -> bool {
        let predicates = &self.set.predicates;
        only.map_or(!predicates.is_empty(), |only| predicates.contains_key(only))
            || !self.aliased_subjects(part, None, None, 1).is_empty()
    }

    /// Returns a question under every combination of its names, including the original.
    pub fn questions(&self, question: &Question) -> Vec<Question> {
        let subjects = match self.is_aliased(&question.subject) {
            true => self.subjects(&question.subject),
            false => vec![question.subject.clone()],
        };
        let of_subject = |subject: Subject| {
            let predicates = self.predicates(&question.predicate).iter().cloned();
            predicates.map(move |predicate| Question {
                subject: subject.clone(),
                predicate,
            })
        };
        subjects.into_iter().flat_map(of_subject).collect()
    }

    /// Yields the question's subject and predicate, each only if it has too many aliases to follow.
    pub fn unfollowed(&self, question: &Question) -> impl Iterator<Item = String> {
        let Question { subject, predicate } = question;
        let subject = self
            .has_too_many_names(subject)
            .then(|| subject.to_string());
        let predicate = self.is_unfollowed(predicate).then(|| predicate.to_string());
        subject.into_iter().chain(predicate)
    }

    /// Whether a subject has too many aliases to follow.
    pub fn has_too_many_names(&self, subject: &Subject) -> bool {
        let names =
            || (self.set.subjects).names(std::slice::from_ref(subject), &|it| self.sees(it));
        self.is_aliased(subject) && names().is_none()
    }

    /// Whether a predicate has too many aliases to follow.
    pub fn is_unfollowed(&self, predicate: &Predicate) -> bool {
        self.set
            .predicates
            .get(predicate)
            .is_some_and(|names| names.len() == 1)
    }

    /// Starts grouping the `listed` subjects into rows. An empty list means all subjects.
    pub fn rows(&self, listed: Vec<SubjectPart>) -> SubjectRows {
        SubjectRows {
            aliases: self.clone(),
            listed,
            known: BTreeMap::new(),
        }
    }

    /// Whether a subject is visible to this read.
    pub fn sees(&self, subject: &Subject) -> bool {
        let is_below = |prefix: &Subject| subject.as_str().starts_with(prefix.as_str());
        self.within.contains(subject) && self.below.as_ref().is_none_or(is_below)
    }

    /// Whether a subject has an alias.
    pub fn is_aliased(&self, subject: &Subject) -> bool {
        (self.set.subjects).is_linked(subject, &|name| self.sees(name))
    }
}

impl SubjectRows {
    /// Returns the names of the row that holds a subject's claims, displayed name first. Empty if
    /// no row holds them.
    pub fn of(&mut self, subject: &Subject) -> Arc<[Subject]> {
        if !self.aliases.sees(subject) {
            return Arc::default();
        }
        if !self.aliases.is_aliased(subject) {
            let alone = self.lists(subject).then(|| subject.clone());
            return alone.into_iter().collect();
        }
        if !self.known.contains_key(subject) {
            let graph = &self.aliases.set.subjects;
            let is_seen = |name: &Subject| self.aliases.sees(name);
            let rows = graph.rows(subject, &is_seen, &|name| self.lists(name));
            self.known.extend(rows);
        }
        self.known.get(subject).cloned().unwrap_or_default()
    }

    /// Returns the question under which the list displays the claims on `question`, or `None` if it
    /// omits them. A predicate that was `asked` for by name keeps that name.
    pub fn shown(&mut self, question: &Question, asked: Option<&Predicate>) -> Option<Question> {
        let subject = self.of(&question.subject).first()?.clone();
        let predicate = asked.unwrap_or_else(|| self.aliases.preferred(&question.predicate));
        Some(Question {
            subject,
            predicate: predicate.clone(),
        })
    }

    /// Whether `subject` matches a listed subject or prefix. An empty list matches every subject.
    pub fn lists(&self, subject: &Subject) -> bool {
        self.listed.is_empty() || self.listed.iter().any(|part| part.contains(subject))
    }
}
