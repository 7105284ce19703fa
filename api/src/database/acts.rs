//! Types for drafting acts: requests, drafts and errors.

use super::ReadError;
use api_types::access::SubjectScope;
use api_types::acts::ActOrder;
use model::acts::{ActDraft, ActRefusal};
use model::{Question, RecordId};

/// A request to draft one round of an act's records.
#[derive(Clone, Debug, PartialEq)]
pub struct ActPlan {
    /// The change that the agent wants to make to its own claims.
    pub order: ActOrder,
    /// The subjects whose aliases are followed.
    pub within: SubjectScope,
    /// The cluster's active format version.
    pub format: u16,
}

/// A request for the effect of a stored claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EffectPlan {
    /// The id of the stored claim whose effect is requested.
    pub claim: RecordId,
    /// The subject and predicate of the claim.
    pub question: Question,
    /// The subjects whose aliases are followed.
    pub within: SubjectScope,
}

/// The records drafted in one round of an act.
#[derive(Clone, Debug, PartialEq)]
pub struct ActRound {
    /// The unsigned records to sign, and their effect on the agent's earlier claims.
    pub draft: ActDraft,
    /// The cursor for the next round, if there is one.
    pub cursor: Option<String>,
}

/// Why an act could not be drafted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ActError {
    /// The requested change to the agent's claims was refused.
    #[error(transparent)]
    Refused(#[from] ActRefusal),
    /// Reading the existing claims failed.
    #[error(transparent)]
    Read(#[from] ReadError),
}
