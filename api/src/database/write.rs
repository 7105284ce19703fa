//! Types of writes: requests, receipts and errors.

use crate::access::QuotaExceeded;
use api_types::ErasedMatch;
use api_types::admin::{AckLevel, AckScope};
use api_types::answer::Receipt;
use model::record::Subject;
use model::{InputRefusal, RecordId, Stamp};
use std::sync::Arc;

/// The options for submitting a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct SubmitTerms {
    /// How many copies must be durable before the write is acknowledged.
    pub ack: AckLevel,
    /// Verify and look up, but store nothing.
    pub dry_run: bool,
    /// Whether to refuse records about what an operator has erased, and how values are compared.
    pub refuses_erased: Option<ErasedMatch>,
}

/// The receipt for an accepted envelope.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteReceipt {
    /// The id of the record that was accepted.
    pub id: RecordId,
    /// Whether the record is new, and how durable it is.
    pub outcome: SubmitOutcome,
    /// For a vote, whether its target is known here. A vote on an unknown target is kept, since the
    /// target may arrive later.
    pub target_known: Option<bool>,
    /// The write token, for [`DatabaseReads::after_writes`](super::DatabaseReads::after_writes).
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

/// The outcome for an accepted envelope.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SubmitOutcome {
    /// The record was new and is now durable.
    Created(DurableRecord),
    /// The record already existed, and is as durable as requested.
    Exists(DurableRecord),
    /// In a dry run: the record is new and would be stored.
    WouldCreate,
}

/// Where and since when a record is durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DurableRecord {
    /// The record is durable on at least this many nodes.
    pub copies: u16,
    /// How the copies are spread over zones, if the cluster has several.
    pub scope: Option<AckScope>,
    /// When a node first accepted the record.
    pub received_at: Stamp,
}

/// Why an envelope was not accepted. Sending the same envelope again is always safe.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// The envelope is invalid, and will never be accepted unchanged.
    #[error("refused: {0}")]
    Refused(#[from] InputRefusal),
    /// The record was permanently erased. Do not retry.
    #[error("the record was erased")]
    Erased,
    /// The record is about this erased subject, and the sender asked for such records to be
    /// refused.
    #[error("the subject was erased")]
    ErasedSubject(Subject),
    /// The sender's key does not allow the write. Ask an operator for one that does.
    #[error("forbidden: {0}")]
    Forbidden(String),
    /// The record's first author has exceeded its rate limit. Retry a little later.
    #[error("too many records from one agent")]
    Quota(QuotaExceeded),
    /// The sender's key has reached its storage limit. Ask an operator to raise it.
    #[error("{max} bytes are stored")]
    StorageExceeded {
        /// The key's storage limit, in bytes.
        max: u64,
    },
    /// The disk is full. Retry once an operator has freed space.
    #[error("the disk is full")]
    DiskFull,
    /// The node does not accept writes now. Retry on another node.
    #[error("not ready: {what}")]
    NotReady {
        /// The component that is not ready, and why: `clock: ahead of its peers by 12 s`.
        what: String,
    },
    /// Fewer copies are durable than asked for, and the record may still become durable. Retry.
    #[error("{durable} of {wanted} copies in time, not confirmed by {who}")]
    Unavailable {
        /// The record is durable on at least this many nodes.
        durable: u16,
        /// The number of copies required to acknowledge the write.
        wanted: u16,
        /// A human-readable description of the nodes that refused the record or did not respond.
        who: String,
        /// Seconds to wait before retrying.
        retry_after_s: u32,
        /// Whether a node is known to have stored the record for the first time.
        is_new: bool,
    },
    /// Too many requests are in flight. Retry a little later.
    #[error("overloaded")]
    Overloaded,
    /// An internal error, which the node has already logged. Retry on another node.
    #[error("internal fault")]
    Fault,
}

impl SubmitError {
    /// Whether the error is transient: the envelope may be accepted later, or by another node.
    pub fn passes(&self) -> bool {
        match self {
            Self::Refused(_)
            | Self::Erased
            | Self::ErasedSubject(_)
            | Self::Forbidden(_)
            | Self::StorageExceeded { .. } => false,
            Self::Quota(_)
            | Self::DiskFull
            | Self::NotReady { .. }
            | Self::Unavailable { .. }
            | Self::Overloaded
            | Self::Fault => true,
        }
    }
}

/// The result of an erasure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ErasureReceipt {
    /// The body is gone for every reader; compaction removes its bytes.
    Erased,
    /// The record was already erased.
    AlreadyErased,
    /// The erasure is committed, but some nodes have yet to apply it. Repeat the request to poll.
    UnderWay {
        /// The names of the nodes that may still have the record.
        still_at: Vec<String>,
    },
}

/// The backups that may still hold the body of an erased record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BackupCopies {
    /// The names of the nodes that have yet to rewrite their backups.
    pub nodes: Vec<String>,
    /// When the last backup that may hold the erased record expires, in milliseconds since the Unix
    /// epoch, if backups are left to expire.
    pub until_ms: Option<u64>,
}

/// Why a record was not erased.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EraseError {
    /// No record with that id is known here.
    #[error("no such record")]
    NotFound,
    /// Writing the erasure failed.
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
