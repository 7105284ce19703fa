//! OpenAPI schemas of the responses to writes and probes.

use super::request;
use crate::database::{self, ReadinessPart, ReportedFinding, Speaks, SubmitOutcome};
use crate::problem::Problem;
use crate::routes::effect::WriteEffect;
use model::StorageProof;
use serde::Serialize;
use utoipa::ToSchema;

/// The result of writing a record.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Receipt {
    /// The id of the record.
    id: String,
    /// `created`, `exists`, or `would_create` in a dry run.
    #[schema(value_type = String, examples("created"))]
    status: &'static str,
    /// A lower bound on the number of distinct nodes on which the record is durable.
    copies: u16,
    /// When a node first accepted the record: `<ms>.<counter>`; absent in a dry run of a new
    /// record.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples("1785000000000.0"))]
    received_at: Option<String>,
    /// For a vote: whether this node knows the claim voted on. If not, the vote is kept, since the
    /// claim may arrive later.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    target_known: Option<bool>,
    /// The effect of the record, if requested: whether it counts, and what it replaces.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    effect: Option<WriteEffect>,
    /// The signatures of the nodes that have the record on disk, if requested. With them, the
    /// receipt alone proves that the cluster accepted the record.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    signed_by: Vec<NodeSignature>,
}

/// A node's signed statement that it has synced a record to disk.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct NodeSignature {
    /// The public key of the node. Its first 16 digits are the node's id.
    #[schema(value_type = request::Hex64)]
    node: String,
    /// When the record was accepted, according to this node: `<ms>.<counter>`.
    #[schema(examples("1785000000000.0"))]
    received_at: String,
    /// The epoch of the placement table that the node used.
    epoch: u64,
    /// Covers `stemedb-v1-receipt:`, the 32 bytes of the id, and the stamp and the epoch as 8
    /// big-endian bytes each. The stamp is its milliseconds times 65,536, plus its counter.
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

/// Envelopes, one per line.
#[derive(Serialize, ToSchema)]
#[schema(format = Binary)]
pub(crate) struct EnvelopeLines(String);

/// An accepted line. It has a schema of its own because client generators need a name.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct TakenLine {
    /// The number of the line, from 1.
    line: u64,
    /// Its receipt.
    #[serde(flatten)]
    receipt: Receipt,
}

/// The result of one line.
#[derive(Debug, Serialize, ToSchema)]
#[serde(untagged)]
pub(crate) enum LineResult {
    /// The line was accepted.
    Taken(TakenLine),
    /// The line was not accepted.
    NotTaken {
        /// The number of the line, from 1.
        line: u64,
        /// `refused`: the line will never be accepted as it is. `failed`: sending it again may
        /// help.
        #[schema(value_type = String, examples("refused"))]
        status: &'static str,
        /// The error code for programs, as in problem details.
        #[schema(value_type = String, examples("bad_hex"))]
        code: &'static str,
        /// A human-readable description of the error.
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
    /// The node's permanent id.
    pub(crate) node_id: String,
    /// The versions of formats and protocol that it supports.
    pub(crate) speaks: Speaks,
    /// The version that the node uses; null before there is a cluster, and while the node does not
    /// support the active version.
    pub(crate) active_version: Option<u16>,
}

/// The node can serve.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Readiness {
    /// `ready`.
    #[schema(value_type = String, examples("ready"))]
    pub(crate) status: &'static str,
    /// Every readiness check.
    pub(crate) parts: Vec<ReadinessPart>,
    /// Problems that do not affect readiness, the worst first.
    pub(crate) findings: Vec<ReportedFinding>,
}
