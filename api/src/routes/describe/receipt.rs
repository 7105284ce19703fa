//! OpenAPI schemas of the responses to writes, probes and erasures.

use super::request;
use crate::database::{self, ReadinessPart, ReportedFinding, Speaks, SubmitOutcome};
use crate::problem::Problem;
use crate::routes::effect::WriteEffect;
use model::StorageProof;
use serde::Serialize;
use utoipa::ToSchema;

/// What became of a record that was sent.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Receipt {
    /// Its name.
    id: String,
    /// `created`, `exists`, or `would_create` in a dry run.
    #[schema(value_type = String, examples("created"))]
    status: &'static str,
    /// On how many different nodes it is durable, at least.
    copies: u16,
    /// When a node first accepted it: `<ms>.<counter>`; not in a dry run of a new record.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples("1785000000000.0"))]
    received_at: Option<String>,
    /// Of a vote: whether the claim voted on is known here. If not, the vote is kept; the claim may
    /// come later.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    target_known: Option<bool>,
    /// What came of it, if that was asked for: whether it counts, and what it replaces.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    effect: Option<WriteEffect>,
    /// The nodes that have it on their disks, if that was asked for. With it the receipt proves by
    /// itself that the cluster took the record.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    signed_by: Vec<NodeSignature>,
}

/// The word of a node that it has synced a record.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct NodeSignature {
    /// The public key of the node. Its first 16 digits are the node's id.
    #[schema(value_type = request::Hex64)]
    node: String,
    /// When the record was accepted, as this node has it: `<ms>.<counter>`.
    #[schema(examples("1785000000000.0"))]
    received_at: String,
    /// The epoch of the placement table that the node went by.
    epoch: u64,
    /// Over `stemedb-v1-receipt:`, the 32 bytes of the id, and stamp and epoch with 8 bytes each,
    /// big-endian. The stamp is its milliseconds times 65,536, plus its counter.
    #[schema(pattern = "^[0-9a-f]{128}$")]
    signature: String,
}

impl From<StorageProof> for NodeSignature {
    fn from(proof: StorageProof) -> Self {
        Self {
            node: proof.node.to_string(),
            received_at: proof.received_at.to_string(),
            epoch: proof.epoch,
            signature: proof.signature.to_string(),
        }
    }
}

impl Receipt {
    pub(crate) fn with(self, effect: Option<WriteEffect>, proofs: Vec<StorageProof>) -> Self {
        Self {
            effect,
            signed_by: proofs.into_iter().map(NodeSignature::from).collect(),
            ..self
        }
    }
}

impl From<database::WriteReceipt> for Receipt {
    fn from(receipt: database::WriteReceipt) -> Self {
        let (status, durable) = match receipt.outcome {
            SubmitOutcome::Created(durable) => ("created", Some(durable)),
            SubmitOutcome::Exists(durable) => ("exists", Some(durable)),
            SubmitOutcome::WouldCreate => ("would_create", None),
        };
        Self {
            id: receipt.id.to_string(),
            status,
            copies: durable.map_or(0, |durable| durable.copies),
            received_at: durable.map(|durable| durable.received_at.to_string()),
            target_known: receipt.target_known,
            effect: None,
            signed_by: Vec::new(),
        }
    }
}

/// Envelopes, one a line.
#[derive(Serialize, ToSchema)]
#[schema(format = Binary)]
pub(crate) struct EnvelopeLines(String);

/// A line that was taken. Generators of clients want a name for it.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct TakenLine {
    /// The number of the line, from 1.
    line: u64,
    /// Its receipt.
    #[serde(flatten)]
    receipt: Receipt,
}

/// What became of one line.
#[derive(Debug, Serialize, ToSchema)]
#[serde(untagged)]
pub(crate) enum LineResult {
    /// It was taken.
    Taken(TakenLine),
    /// It was not.
    NotTaken {
        /// The number of the line, from 1.
        line: u64,
        /// `refused`: it will never be taken as it is. `failed`: sending it again may help.
        #[schema(value_type = String, examples("refused"))]
        status: &'static str,
        /// What a program should look at; as in problem details.
        #[schema(value_type = String, examples("bad_hex"))]
        code: &'static str,
        /// What happened, for people.
        detail: String,
        /// The field at fault.
        #[serde(skip_serializing_if = "Option::is_none")]
        field: Option<String>,
        /// What would have been accepted.
        #[serde(skip_serializing_if = "Option::is_none")]
        expected: Option<String>,
    },
}

impl LineResult {
    pub(crate) fn taken(line: u64, receipt: Receipt) -> Self {
        Self::Taken(TakenLine { line, receipt })
    }

    pub(crate) fn refused(line: u64, problem: &Problem) -> Self {
        Self::not_taken(line, "refused", problem)
    }

    pub(crate) fn failed(line: u64, problem: &Problem) -> Self {
        Self::not_taken(line, "failed", problem)
    }

    fn not_taken(line: u64, status: &'static str, problem: &Problem) -> Self {
        let (code, detail, field, expected) = problem.parts();
        let owned = |text: Option<&str>| text.map(str::to_owned);
        Self::NotTaken {
            line,
            status,
            code,
            detail: detail.to_owned(),
            field: owned(field),
            expected: owned(expected),
        }
    }
}

/// The node is alive.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Health {
    /// `healthy`.
    #[schema(value_type = String, examples("healthy"))]
    pub(crate) status: &'static str,
    /// The version of the program.
    #[schema(examples("0.1.0"))]
    pub(crate) version: String,
    /// The node's name, for ever.
    pub(crate) node_id: String,
    /// Which versions of formats and protocol it speaks.
    pub(crate) speaks: Speaks,
    /// Which of them it goes by; null before there is a cluster, and while it speaks none that is
    /// active.
    pub(crate) active_version: Option<u16>,
}

/// The node can serve.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Readiness {
    /// `ready`.
    #[schema(value_type = String, examples("ready"))]
    pub(crate) status: &'static str,
    /// Every part that must hold.
    pub(crate) parts: Vec<ReadinessPart>,
    /// What is not well all the same, the worst first.
    pub(crate) findings: Vec<ReportedFinding>,
}

/// A record was erased.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Erased {
    /// Its id.
    pub(crate) id: String,
    /// `erased`, `already_erased`, or `under_way` while some nodes may still have it.
    #[schema(value_type = String, examples("erased"))]
    pub(crate) status: &'static str,
    /// The nodes that may still have it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub(crate) still_at: Vec<String>,
    /// How many records of learned models this request erased with it, since they held what no
    /// other claim says. Learn again then.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub(crate) learned_records: Option<usize>,
    /// Once no node has it: the nodes whose log, indexes or audit may still hold something of it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub(crate) in_files_of: Vec<String>,
    /// The nodes of an earlier release, whose index and audit keep words of it. Ask again once they
    /// are upgraded.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub(crate) not_purged_at: Vec<String>,
    /// The nodes whose backups are to be rewritten and may still hold it. To ask again tells how
    /// far they are.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub(crate) in_backups_of: Vec<String>,
    /// When the last backup that may hold it expires, in milliseconds since the Unix epoch. Not
    /// there if none does, or if `backups` asked to rewrite them.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub(crate) in_backups_until_ms: Option<u64>,
}
