//! Types of acts: what a database is asked to draft, and what it answers.

use super::ReadError;
use api_types::access::SubjectScope;
use api_types::acts::ActOrder;
use model::acts::{ActDraft, ActRefusal};
use model::{Question, RecordId};

/// One round of an act.
#[derive(Clone, Debug, PartialEq)]
pub struct ActPlan {
    /// What the client asks for.
    pub order: ActOrder,
    /// The subjects whose aliases are followed.
    pub within: SubjectScope,
    /// The version of the formats that is active.
    pub format: u16,
}

/// A stored claim whose effect is wanted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EffectPlan {
    /// Its id.
    pub claim: RecordId,
    /// Its question.
    pub question: Question,
    /// The subjects whose aliases are followed.
    pub within: SubjectScope,
}

/// The drafts of one round.
#[derive(Clone, Debug, PartialEq)]
pub struct ActRound {
    /// The records, and their effect.
    pub draft: ActDraft,
    /// That of the next round, if there is one.
    pub cursor: Option<String>,
}

/// Why an act has no drafts.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ActError {
    /// The act cannot be carried out as it is.
    #[error(transparent)]
    Refused(#[from] ActRefusal),
    /// As for any read.
    #[error(transparent)]
    Read(#[from] ReadError),
}
