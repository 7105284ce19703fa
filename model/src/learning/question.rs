//! A question as learning and weighing see it: who states which value.

use crate::AgentId;
use crate::lens::{ClaimValue, Millionths};

/// One voice states one value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VoiceTestimony {
    /// The number of the voice within its question.
    pub voice: usize,
    /// Whose record counts.
    pub author: AgentId,
    /// An index into [`ObservedQuestion::values`].
    pub value: usize,
    /// How sure the author is, after decay.
    pub confidence: Millionths,
    /// The trust in the author.
    pub trust: Millionths,
}

/// The claims of the deciding tier on one subject and predicate.
#[derive(Clone, Debug)]
pub struct ObservedQuestion<'a> {
    /// What is asked about.
    pub subject: &'a str,
    /// What is asked.
    pub predicate: &'a str,
    /// Whether several values can be true at once.
    pub many: bool,
    /// One for each group of values that agree.
    pub values: Vec<ClaimValue<'a>>,
    /// One for each voice and value, sorted by both. A voice may state several values.
    pub testimonies: Vec<VoiceTestimony>,
    /// The indexes of the values that are known to be true. Nobody need have stated them.
    pub gold: Vec<usize>,
    /// Whether that is known only by a decision outside a review. Curators decide where an answer
    /// is wrong, so such a question is no sample of the truth.
    pub is_correction: bool,
}
