//! Outcomes.

use super::field::Authors;
use crate::id::{AgentId, RecordId};
use crate::time::Timestamp;
use rkyv::{Archive, Deserialize, Serialize};

/// A record of whether an agent's claim agrees with a gold standard. Well-formed, not signed.
///
/// If a curator signed it, it changes the agent's trust. It is stored in the global partition.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[rkyv(derive(Debug))]
pub struct Outcome {
    /// The agents that sign the outcome.
    pub authors: Authors,
    /// When the authors judged the claim.
    pub timestamp: Timestamp,
    /// The agent whose claim was judged.
    pub agent: AgentId,
    /// Whether the claim agrees with the gold standard.
    pub correct: bool,
    /// The id of the claim that was judged.
    pub claim: RecordId,
    /// The id of the gold standard against which the claim was judged.
    pub gold: RecordId,
}
