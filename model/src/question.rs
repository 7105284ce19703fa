//! A question: the subject and predicate that claims answer.

use crate::record::{Predicate, Subject};

/// What is said about a property of a subject. Ordered by the bytes of the subject, then of the
/// predicate.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Question {
    /// What it is about.
    pub subject: Subject,
    /// Which property.
    pub predicate: Predicate,
}

/// Selects questions by their names, or by the origin of their claims.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum QuestionSelector {
    /// Those about one subject.
    Subject {
        /// The subject.
        subject: Subject,
        /// Only this one.
        predicate: Option<Predicate>,
    },
    /// Those about subjects that start with some text.
    Prefix {
        /// The text, at most as long as a subject; empty for all subjects.
        prefix: String,
        /// Only those with this predicate.
        predicate: Option<Predicate>,
    },
    /// Those with one predicate.
    Predicate(Predicate),
    /// Those with a claim by this agent, or with one that rests on this source: its key, or its id.
    Origin([u8; 32]),
    /// All.
    All,
}
