//! A question: the subject and predicate that claims answer.

use crate::id::AgentId;
use crate::record::{Predicate, Subject};

/// A subject and a predicate. Ordered by the bytes of the subject, then of the predicate.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Question {
    /// The entity that the question is about.
    pub subject: Subject,
    /// The attribute that is asked for.
    pub predicate: Predicate,
}

impl Question {
    /// The start of the subject under which an agent publishes its name. The agent's id follows.
    pub const AGENT_SCHEME: &str = "agent://";
    /// The predicate under which an agent publishes its name.
    pub const AGENT_NAME: &str = "name";

    /// Whether the question asks for an agent's published name, which is not part of the data.
    pub fn is_agent_name(&self) -> bool {
        let id = self.subject.as_str().strip_prefix(Self::AGENT_SCHEME);
        id.and_then(AgentId::from_hex).is_some() && self.predicate.as_str() == Self::AGENT_NAME
    }
}

/// Selects questions by their names, or by the origin of their claims.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum QuestionSelector {
    /// The questions about one subject.
    Subject {
        /// The subject whose questions are selected.
        subject: Subject,
        /// Restricts the selection to this predicate.
        predicate: Option<Predicate>,
    },
    /// The questions whose subjects start with a prefix.
    Prefix {
        /// The prefix, no longer than a subject; empty for all subjects.
        prefix: String,
        /// Restricts the selection to this predicate.
        predicate: Option<Predicate>,
    },
    /// The questions with this predicate.
    Predicate(Predicate),
    /// The questions with a claim by this agent (a public key) or from this source (a record id).
    Origin([u8; 32]),
    /// All questions.
    All,
}
