//! The response to a write.

use super::Word;
use crate::admin::AckScope;
use crate::schema::Hex64;
use model::StorageProof;
use model::record::SourceClass;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The result of writing a record.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Receipt {
    /// The id of the record that was written.
    pub id: String,
    /// `created`, `exists`, or `would_create` in a dry run.
    #[schema(value_type = String, examples("created"))]
    pub status: Word,
    /// A lower bound on the number of distinct nodes on which the record is durable.
    pub copies: u16,
    /// How the copies are spread over zones; absent in a cluster with one zone.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub ack: Option<AckScope>,
    /// When a node first accepted the record: `<ms>.<counter>`; absent in a dry run of a new
    /// record.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples("1785000000000.0"))]
    pub received_at: Option<String>,
    /// Send this token in the header `stemedb-write-token` to read this write from any node. In a
    /// batch, only some lines have a token, which also covers all earlier lines. The last accepted
    /// line always has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub write_token: Option<String>,
    /// For a vote: whether this node knows the claim voted on. If not, the vote is kept, since the
    /// claim may arrive later.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub target_known: Option<bool>,
    /// The effect of the record, if requested: whether it counts, and what it replaces.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub effect: Option<WriteEffect>,
    /// The signatures of the nodes that have the record on disk, if requested. With them, the
    /// receipt alone proves that the cluster accepted the record.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub signed_by: Vec<NodeSignature>,
}

/// The effect of a record.
#[derive(Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = Effect)]
pub struct WriteEffect {
    /// Whether the record counts in answers. For a claim, this refers to its own validity period.
    pub counts: bool,
    /// A human-readable explanation of the written record's effect.
    pub explanation: String,
    /// The author's earlier claims that the record replaces, up to about 20.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub replaces: Vec<ReplacedClaim>,
    /// For a claim with the meta key `decision`: whether a curator signed it. If not, it is an
    /// ordinary claim.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub by_curator: Option<bool>,
}

/// A limit that operators have set on the claims of an agent.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AgentLimit {
    /// The strongest tier that the agent's claims can have; null if they do not count at all.
    pub tier: Option<String>,
    /// A human-readable explanation, with the command that lifts the limit.
    pub explanation: String,
}

/// A claim that no longer counts.
#[derive(Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ReplacedClaim {
    /// The id of the claim that was replaced.
    pub id: String,
    /// The claim's value, as human-readable text.
    pub value: String,
    /// When the claim was made, in milliseconds since the Unix epoch.
    pub timestamp: u64,
}

/// A node's signed statement that it has synced a record to disk.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct NodeSignature {
    /// The public key of the node. Its first 16 digits are the node's id.
    #[schema(value_type = Hex64)]
    pub node: String,
    /// When the record was accepted, according to this node: `<ms>.<counter>`.
    #[schema(examples("1785000000000.0"))]
    pub received_at: String,
    /// The epoch of the placement table that the node used.
    pub epoch: u64,
    /// The node's signature over `stemedb-v1-receipt:`, the 32 bytes of the id, and the stamp and
    /// the epoch as 8 big-endian bytes each. The stamp is its milliseconds times 65,536, plus its
    /// counter.
    #[schema(pattern = "^[0-9a-f]{128}$")]
    pub signature: String,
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
    /// Adds the record's effect, and the signatures of the nodes that store it.
    pub fn with(self, effect: Option<WriteEffect>, proofs: Vec<StorageProof>) -> Self {
        Self {
            effect,
            signed_by: proofs.into_iter().map(NodeSignature::from).collect(),
            ..self
        }
    }
}

impl AgentLimit {
    /// Whether a claim that states the tier `claimed` counts less than that, or not at all.
    pub fn lowers(&self, claimed: SourceClass) -> bool {
        (self.tier.as_deref()).is_none_or(|tier| SourceClass::from_word(tier) > Some(claimed))
    }
}

impl WriteEffect {
    const WITHOUT_EFFECT: &str = "Recorded, without effect: ";

    /// Describes the effect of a written record that replaces no earlier claim.
    pub fn of(counts: bool, explanation: impl Into<String>) -> Self {
        Self {
            counts,
            explanation: explanation.into(),
            replaces: Vec::new(),
            by_curator: None,
        }
    }

    /// Describes a record that has no effect, for the given reason.
    pub fn none(because: impl std::fmt::Display) -> Self {
        Self::of(false, format!("{}{because}.", Self::WITHOUT_EFFECT))
    }

    /// The reason that was given to [`Self::none`], or else the whole explanation.
    pub fn reason(&self) -> &str {
        let reason = self.explanation.trim_start_matches(Self::WITHOUT_EFFECT);
        reason.trim_end_matches('.')
    }
}
