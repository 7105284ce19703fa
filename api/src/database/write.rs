//! Types of writes: requests, answers and errors.

use crate::access::QuotaExceeded;
use api_types::admin::{AckLevel, AckScope};
use api_types::answer::Receipt;
use model::{InputRefusal, RecordId, Stamp};
use std::sync::Arc;

/// How a batch is to be taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct SubmitTerms {
    /// How many copies must be durable before the answer.
    pub ack: AckLevel,
    /// Verify and look up, but store nothing.
    pub dry_run: bool,
}

/// The answer to an envelope that was taken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteReceipt {
    /// The id of the record.
    pub id: RecordId,
    /// What became of it.
    pub outcome: SubmitOutcome,
    /// Of a vote: whether its target is known here. A vote on nothing known is kept; its target may
    /// come later.
    pub target_known: Option<bool>,
    /// For [`DatabaseReads::after_writes`](super::DatabaseReads::after_writes).
    pub token: Option<Arc<str>>,
}

impl WriteReceipt {
    /// When a node first accepted the record, if one has.
    pub fn stamp(&self) -> Option<Stamp> {
        match self.outcome {
            SubmitOutcome::Created(it) | SubmitOutcome::Exists(it) => Some(it.received_at),
            SubmitOutcome::WouldCreate => None,
        }
    }
}

/// What became of an envelope that was taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SubmitOutcome {
    /// It is new.
    Created(DurableRecord),
    /// It was there already, as durable as asked.
    Exists(DurableRecord),
    /// Of a dry run: it is new and would be stored.
    WouldCreate,
}

/// Where and since when a record is durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DurableRecord {
    /// On how many different nodes, at least.
    pub copies: u16,
    /// Where they are, if the cluster has several zones.
    pub scope: Option<AckScope>,
    /// When a node first accepted it.
    pub received_at: Stamp,
}

/// Why an envelope was not taken. Sending the same envelope again is always safe.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// It breaks a rule. Mend it; as it is it will never be taken.
    #[error("refused: {0}")]
    Refused(#[from] InputRefusal),
    /// It was erased here for ever. Give up on it.
    #[error("the record was erased")]
    Erased,
    /// The sender's key does not allow it. Ask an operator for one that does.
    #[error("forbidden: {0}")]
    Forbidden(String),
    /// Its first author has sent more records than it may. Retry a little later.
    #[error("too many records of one agent")]
    Quota(QuotaExceeded),
    /// The sender's key has stored all that it may. Ask an operator for one that may store more.
    #[error("{max} bytes are stored")]
    StorageExceeded {
        /// How many bytes its key may store.
        max: u64,
    },
    /// There is no room on the disk. Retry when the operator has made some.
    #[error("the disk is full")]
    DiskFull,
    /// The node does not take writes now. Retry on another node; `what` names the part, for people.
    #[error("not ready: {what}")]
    NotReady {
        /// The part that is not ready, for people: `clock: ahead of its peers by 12 s`.
        what: String,
    },
    /// Fewer copies are durable than asked for, and the record may still become durable. Retry.
    #[error("{durable} of {wanted} copies in time, no answer from {who}")]
    Unavailable {
        /// On how many nodes it is durable, at least.
        durable: u16,
        /// On how many it was to be.
        wanted: u16,
        /// Who did not answer, for people.
        who: String,
        /// After how many seconds to try again.
        retry_after_s: u32,
        /// Whether a node keeps it that did not have it before, as far as is known.
        is_new: bool,
    },
    /// Too much is in flight. Retry a little later.
    #[error("overloaded")]
    Overloaded,
    /// A fault of the node itself, already logged by it. Retry on another node.
    #[error("internal fault")]
    Fault,
}

impl SubmitError {
    /// Whether the same envelope may be taken later, or by another node.
    pub fn passes(&self) -> bool {
        match self {
            Self::Refused(_) | Self::Erased | Self::Forbidden(_) | Self::StorageExceeded { .. } => {
                false
            }
            Self::Quota(_)
            | Self::DiskFull
            | Self::NotReady { .. }
            | Self::Unavailable { .. }
            | Self::Overloaded
            | Self::Fault => true,
        }
    }
}

/// The answer to an erasure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ErasureReceipt {
    /// The body is gone for every reader; compaction removes its bytes.
    Erased,
    /// It was erased before.
    AlreadyErased,
    /// It is decided, and these nodes follow once they can. To ask again tells how far it is.
    UnderWay {
        /// The names of the nodes that may still have it.
        still_at: Vec<String>,
    },
}

/// Which backups may still hold the body of an erased record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BackupCopies {
    /// The names of the nodes that have yet to rewrite theirs.
    pub nodes: Vec<String>,
    /// When the last of them expires, in milliseconds since the Unix epoch, if they are left to
    /// expire.
    pub until_ms: Option<u64>,
}

/// Why a record was not erased.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EraseError {
    /// No record of that name is known here.
    #[error("no such record")]
    NotFound,
    /// As for a write that is not taken.
    #[error(transparent)]
    Submit(#[from] SubmitError),
}

impl From<WriteReceipt> for Receipt {
    fn from(receipt: WriteReceipt) -> Self {
        let (status, durable) = match receipt.outcome {
            SubmitOutcome::Created(durable) => ("created", Some(durable)),
            SubmitOutcome::Exists(durable) => ("exists", Some(durable)),
            SubmitOutcome::WouldCreate => ("would_create", None),
        };
        Self {
            id: receipt.id.to_string(),
            status: status.into(),
            copies: durable.map_or(0, |durable| durable.copies),
            ack: durable.and_then(|durable| durable.scope),
            received_at: durable.map(|durable| durable.received_at.to_string()),
            write_token: receipt.token.as_deref().map(str::to_owned),
            target_known: receipt.target_known,
            effect: None,
            signed_by: Vec::new(),
        }
    }
}
