//! Responses that contain signed records: traces and gold standards.

use super::Word;
use crate::schema::AnyEnvelope;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

/// A record as it was signed.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SignedRecord {
    /// The id of the record: the BLAKE3 hash of the canonical bytes of the envelope without
    /// `signatures`.
    pub id: String,
    /// When a node accepted the record: `<ms>.<counter>`. Not signed.
    pub received_at: String,
    /// The record, verifiable offline.
    #[schema(value_type = AnyEnvelope)]
    pub envelope: Value,
    /// Never present: see `envelope.signatures`. Earlier versions of this document listed it here.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub agent_id: Option<String>,
    /// Never present: see `envelope.signatures`. Earlier versions of this document listed it here.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub signature: Option<String>,
}

/// A record that retracts or supersedes another, and whether it takes effect.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Judgement {
    /// Whether the judgement counts, because a curator or an author of its target signed it.
    pub counts: bool,
    /// The signed record that retracts or supersedes the other.
    #[serde(flatten)]
    pub record: SignedRecord,
}

/// A source or an epoch that the record names.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Named {
    /// The id of the source or epoch.
    pub id: String,
    /// The record; null if it is not known here.
    pub record: Option<SignedRecord>,
    /// For a source, the records that withdraw it; for an epoch, those that supersede it.
    pub judgements: Vec<Judgement>,
}

/// A record with everything that it depends on and that refers to it, each as it was signed.
/// `stemedb record verify --bundle` checks such an answer without a node.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct TraceShape {
    /// The record being traced, with its signatures.
    pub record: SignedRecord,
    /// The claims that the record follows, nearest first.
    pub ancestry: Vec<SignedRecord>,
    /// How the ancestry continues: `nothing` (it is complete), `unknown` (the next ancestor is not
    /// known here, or was erased) or `more` (request the trace of `beyond_id`).
    #[schema(value_type = String, examples("nothing"))]
    pub beyond: Word,
    /// The id of the record that precedes the last listed ancestor.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub beyond_id: Option<String>,
    /// The latest votes on the record, newest first.
    pub votes: Vec<SignedRecord>,
    /// How many votes count: each voter's newest vote on the question.
    pub votes_in_all: u32,
    /// Why the record does not count now, if it is a claim that a query without aliases would
    /// exclude. An undone or pruned import excludes claims without retracting each.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub excluded: Option<TracedExclusion>,
    /// The retractions of the record.
    pub retractions: Vec<Judgement>,
    /// The source that the record cites.
    pub source: Option<Named>,
    /// The epoch that the record belongs to.
    pub epoch: Option<Named>,
}

/// Why a traced claim does not count.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct TracedExclusion {
    /// The same word as in the `excluded` claims of a query.
    #[schema(value_type = String, examples("retracted"))]
    pub reason: Word,
    /// A human-readable explanation of why the claim is excluded.
    pub explanation: String,
    /// The retraction of the claim, of its import, or of its source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub retracted_by: Option<String>,
}

/// A page of gold standards.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct GoldStandards {
    /// The gold standards, earliest first.
    pub gold_standards: Vec<SignedRecord>,
    /// Where the next page begins, if there may be one.
    pub cursor: Option<String>,
}
