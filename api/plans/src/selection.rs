//! Selects the questions of a read, and the records that they rest on.

use crate::ConflictFilter;
use api_types::access::SubjectScope;
use model::near::SimilarityQuery;
use model::record::{Embedding, ModelName, Predicate, Subject, TableEdition};
use model::search::SubjectPart;
use model::{Home, RecordBody, SubjectTail};
use std::collections::BTreeSet;

/// Selects the questions of a query. They must match every field that is set; the default selects
/// all questions.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct QuestionSelection {
    /// The exact subject. Never set together with `prefix`.
    pub subject: Option<Subject>,
    /// A byte prefix of the subject.
    pub prefix: Option<Subject>,
    /// Whether `prefix` matches only whole path segments.
    pub whole_segments: bool,
    /// The last path segments of the subject. Never set together with `near`.
    pub tail: Option<SubjectTail>,
    /// Selects only questions with this predicate.
    pub predicate: Option<Predicate>,
    /// Only claims similar to this vector or image. The search may miss some matches.
    pub near: Option<SimilarityQuery>,
    /// Whether claims under other names of a subject or a predicate count as claims on it.
    pub follow_aliases: bool,
    /// The whole list that this selection is one part of, if aliases are followed. An entity with
    /// names in several parts is shown in only one.
    pub part_of: Option<WholeList>,
    /// Only questions with a claim that a curator has quarantined.
    pub quarantined: bool,
    /// Only questions whose conflict matches this filter.
    pub conflicts: Option<ConflictFilter>,
    /// Further restricts the selection to the subjects in this scope.
    pub within: SubjectScope,
}

impl QuestionSelection {
    /// Whether the selection names both a subject and a predicate.
    pub fn is_one_question(&self) -> bool {
        self.subject.is_some() && self.predicate.is_some()
    }

    /// The selected ranges of subjects in ascending order, whatever `within` is; empty for all.
    pub fn listed(&self) -> Vec<SubjectPart> {
        match (&self.subject, &self.prefix) {
            (Some(subject), _) => vec![SubjectPart::One(subject.clone())],
            (None, Some(prefix)) => SubjectPart::under(prefix, self.whole_segments),
            (None, None) => Vec::new(),
        }
    }

    /// Like [`Self::listed`], but only what lies `within` the scope; `None` if nothing does.
    pub fn readable(&self) -> Option<Vec<SubjectPart>> {
        self.within.narrowed(self.listed())
    }

    /// Whether `prefix` selects a subject, or is not set.
    pub fn is_under_prefix(&self, subject: &Subject) -> bool {
        self.prefix.as_ref().is_none_or(|prefix| {
            let is_open = !self.whole_segments || prefix.as_str().ends_with('/');
            let rest = subject.as_str().strip_prefix(prefix.as_str());
            rest.is_some_and(|rest| is_open || rest.is_empty() || rest.starts_with('/'))
        })
    }

    /// Whether questions are ordered by similarity rather than by name.
    pub fn is_ranked(&self) -> bool {
        self.near.is_some() && self.subject.is_none()
    }

    /// The model of the selection's vector, if it names one.
    pub fn model(&self) -> Option<&ModelName> {
        self.near.as_ref()?.model()
    }

    /// Whether a record may decide answers on whole subjects without being about one of them.
    pub fn may_rest_on(&self, body: &RecordBody) -> bool {
        self.predicate.is_none() && self.near.is_none() && body.home() == Home::GLOBAL
    }

    /// Whether a selected subject may begin with `prefix`. No prefix stands for all subjects.
    pub fn meets_prefix(&self, prefix: Option<&Subject>) -> bool {
        let prefix = prefix.map_or("", Subject::as_str);
        let is_below = |selected: &Subject| selected.as_str().starts_with(prefix);
        self.subject.as_ref().is_none_or(is_below)
            && (self.prefix.as_ref())
                .is_none_or(|it| is_below(it) || prefix.starts_with(it.as_str()))
    }

    /// Whether a table with these prefixes may have a selected subject. No prefix stands for all
    /// subjects.
    pub fn meets_table(&self, prefixes: &BTreeSet<Subject>) -> bool {
        let any = |is_met: &dyn Fn(&str) -> bool| {
            prefixes.is_empty() || prefixes.iter().any(|it| is_met(it.as_str()))
        };
        let covers =
            |subject: &Subject| any(&|it| TableEdition::prefix_covers(it, subject.as_str()));
        let meets = |prefix: &Subject| covers(prefix) || any(&|it| it.starts_with(prefix.as_str()));
        self.subject.as_ref().is_none_or(covers)
            && self.prefix.as_ref().is_none_or(meets)
            && self.within.meets_table(prefixes)
    }

    /// Whether a record is about the selected subjects and predicate.
    pub fn is_about(&self, body: &RecordBody) -> bool {
        let Self {
            subject,
            prefix,
            predicate,
            near,
            whole_segments: _,
            follow_aliases: _,
            tail: _,
            part_of: _,
            quarantined: _,
            conflicts: _,
            within,
        } = self;
        let embedded = body.view::<Embedding>().map(|it| it.subject);
        let (subjects, property): ([Option<&Subject>; 2], _) = match body {
            RecordBody::Assertion(claim) => ([Some(&claim.subject), None], Some(&claim.predicate)),
            RecordBody::GoldStandard(gold) => ([Some(&gold.subject), None], Some(&gold.predicate)),
            RecordBody::Vote(vote) => ([Some(&vote.subject), None], None),
            RecordBody::Retraction(retraction) => ([retraction.subject(), None], None),
            RecordBody::Alias(alias) => ([Some(alias.pair.from()), Some(alias.pair.to())], None),
            RecordBody::Source(_) | RecordBody::Epoch(_) | RecordBody::Outcome(_) => {
                ([None, None], None)
            }
            RecordBody::Opaque(_) => ([embedded.as_ref(), None], None),
        };
        let any = |is_meant: &dyn Fn(&Subject) -> bool| {
            subjects.iter().flatten().any(|subject| is_meant(subject))
        };
        within.lists(body)
            && near
                .as_ref()
                .is_none_or(|near| body.assertion().is_some_and(|claim| near.fits_body(claim)))
            && subject
                .as_ref()
                .is_none_or(|wanted| any(&|subject| subject == wanted))
            && (prefix.is_none() || any(&|subject| self.is_under_prefix(subject)))
            && predicate
                .as_ref()
                .is_none_or(|wanted| property == Some(wanted))
    }

    /// Narrows the selection to one subject or prefix of the list.
    pub fn narrow(&mut self, part: SubjectPart) {
        self.part_of = self.follow_aliases.then(|| WholeList(self.listed()));
        (self.prefix, self.whole_segments) = (None, false);
        match part {
            SubjectPart::One(subject) => self.subject = Some(subject),
            SubjectPart::Beginning(prefix) => self.prefix = Some(prefix),
        }
    }
}

/// The [ranges](QuestionSelection::listed) of a listing that is split into several queries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WholeList(pub Vec<SubjectPart>);
