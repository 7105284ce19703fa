//! The criteria of a search for claims: words, and other properties that claims share.
//!
//! The searching node alone scores how well a claim fits: no answer of a lens depends on it.

use crate::record::{Predicate, Subject};
use crate::{AgentId, Question, RecordId, Stamp};

/// Subjects that are selected together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SubjectPart {
    /// A single one.
    One(Subject),
    /// All that begin so.
    Beginning(Subject),
}

impl SubjectPart {
    /// Whether a subject is among them.
    pub fn contains(&self, subject: &Subject) -> bool {
        match self {
            Self::One(one) => one == subject,
            Self::Beginning(prefix) => subject.as_str().starts_with(prefix.as_str()),
        }
    }

    /// The subject, or how those subjects begin.
    pub fn text(&self) -> &str {
        match self {
            Self::One(subject) | Self::Beginning(subject) => subject.as_str(),
        }
    }
}

/// The questions among which a search by likeness looks; by default all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QuestionScope {
    /// About one of these subjects, at most [`ClaimSearch::SUBJECTS_MAX`]; empty for any.
    pub subjects: Vec<SubjectPart>,
    /// With this predicate.
    pub predicate: Option<Predicate>,
}

impl QuestionScope {
    /// Whether a question is among them.
    pub fn contains(&self, Question { subject, predicate }: &Question) -> bool {
        let is_about = self.subjects.iter().any(|part| part.contains(subject));
        (is_about || self.subjects.is_empty())
            && self.predicate.as_ref().is_none_or(|only| only == predicate)
    }
}

/// Which claims are searched for: those to which all of this applies.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClaimSearch {
    /// Words of subject, predicate, value, notes or source; empty for any claim. At most
    /// [`ClaimSearch::WORDS_BYTES_MAX`].
    pub words: String,
    /// With an id in one of these ranges, ends included: at most [`ClaimSearch::IDS_MAX`]; empty
    /// for any.
    pub ids: Vec<[RecordId; 2]>,
    /// About one of these subjects, at most [`ClaimSearch::SUBJECTS_MAX`]; empty for any.
    pub subjects: Vec<SubjectPart>,
    /// With this predicate.
    pub predicate: Option<Predicate>,
    /// One of its authors.
    pub agent: Option<AgentId>,
    /// The source that it rests on.
    pub source: Option<RecordId>,
    /// Its value is a number from the first to the second of these.
    pub numbers: Option<[f64; 2]>,
    /// Its value is a day or a time that begins between these, in milliseconds since the Unix
    /// epoch.
    pub dates: Option<[i64; 2]>,
    /// Accepted later than this.
    pub after: Stamp,
    /// Accepted no later than this.
    pub until: Option<Stamp>,
    /// Whether the searcher may not read everything. Then nothing outside of `subjects` may change
    /// what is found, or its score.
    pub is_confined: bool,
}

impl ClaimSearch {
    /// The most bytes of words.
    pub const WORDS_BYTES_MAX: usize = 1_024;
    /// The most ranges of ids.
    pub const IDS_MAX: usize = 1_024;
    /// The most parts of all subjects.
    pub const SUBJECTS_MAX: usize = 4_096;
}

/// A question on which a claim was found.
#[derive(Clone, Debug, PartialEq)]
pub struct FoundClaim {
    /// The question.
    pub question: Question,
    /// Its best claim.
    pub id: RecordId,
    /// Whether that has every word.
    pub is_whole: bool,
    /// How well it fits, next to others that are as whole; zero where no words are asked for.
    pub score: f32,
    /// When it was accepted: of claims that fit alike the latest comes first.
    pub accepted: Stamp,
}

/// By what claims are counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CountedField {
    /// What they are about.
    Subject,
    /// The predicate.
    Predicate,
    /// Each of their authors.
    Agent,
    /// What they rest on.
    Source,
}

impl CountedField {
    /// All of them.
    pub const ALL: [Self; 4] = [Self::Subject, Self::Predicate, Self::Agent, Self::Source];

    /// The word that stands for it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Subject => "subject",
            Self::Predicate => "predicate",
            Self::Agent => "agent",
            Self::Source => "source",
        }
    }

    /// The field that a word stands for.
    pub fn from_word(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|field| field.as_str() == word)
    }
}
