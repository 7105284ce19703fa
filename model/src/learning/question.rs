//! A question as learning and weighing see it: who states which value.

use crate::AgentId;
use crate::lens::{ClaimValue, Millionths};

/// A value stated by one voice: an author, or all authors who repeat one source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VoiceTestimony {
    /// The number of the voice within its question.
    pub voice: usize,
    /// The author whose track record applies.
    pub author: AgentId,
    /// The stated value, as an index into [`ObservedQuestion::values`].
    pub value: usize,
    /// How sure the author is, after decay.
    pub confidence: Millionths,
    /// The trust in the author.
    pub trust: Millionths,
}

/// The claims of the deciding tier on one subject and predicate.
#[derive(Clone, Debug)]
pub struct ObservedQuestion<'a> {
    /// The question's subject.
    pub subject: &'a str,
    /// The question's predicate.
    pub predicate: &'a str,
    /// Whether several values can be true at once.
    pub many: bool,
    /// One representative for each group of values that agree.
    pub values: Vec<ClaimValue<'a>>,
    /// One testimony per voice and value, sorted by both. A voice may state several values.
    pub testimonies: Vec<VoiceTestimony>,
    /// The indexes of the values that are known to be true. Nobody need have stated them.
    pub gold: Vec<usize>,
    /// True if `gold` comes only from a decision made outside a review. Curators mostly decide
    /// where an answer is wrong, so such questions are a biased sample.
    pub is_correction: bool,
}
