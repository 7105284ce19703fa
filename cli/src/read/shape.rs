//! Answers of a node, as far as tables show them. Fields that are not shown are not read.

use super::decided::{DecidedReply, RulingReply};
use crate::text::grouped;
use serde::Deserialize;
use serde_json::Number;
use std::collections::BTreeMap;

#[derive(Deserialize)]
pub(super) struct QueryReply {
    pub(super) result: PageReply,
    pub(super) meta: AnswerMeta,
}

#[derive(Deserialize)]
pub(super) struct PageReply {
    pub(super) answers: Vec<AnswerReply>,
}

#[derive(Deserialize)]
pub(super) struct AnswerMeta {
    pub(super) lens: String,
    #[serde(default)]
    pub(super) as_of: String,
    pub(super) cursor: Option<String>,
    /// How old the data may be; none if its age is unknown.
    pub(super) freshness_ms: Option<u64>,
    #[serde(default)]
    pub(super) damaged: Vec<UnansweredReply>,
    #[serde(default)]
    pub(super) may_be_incomplete: bool,
    #[serde(default)]
    pub(super) abridged: Vec<AbridgedReply>,
    #[serde(default)]
    pub(super) more_claims: Vec<MoreClaimsReply>,
    /// What claims of the page rest on, by id; an earlier release does not say.
    #[serde(default)]
    pub(super) sources: BTreeMap<String, SourceReply>,
    /// What authors call themselves, by id.
    #[serde(default)]
    pub(super) agents: BTreeMap<String, String>,
}

/// A source, as people know it.
#[derive(Clone, Debug, Deserialize, serde::Serialize)]
pub(super) struct SourceReply {
    pub(super) title: String,
    #[serde(default)]
    pub(super) url: String,
}

/// A question on which only the newest claims count.
#[derive(Deserialize)]
pub(super) struct AbridgedReply {
    pub(super) subject: String,
    pub(super) predicate: String,
    pub(super) claims_left_out: u64,
}

/// An answer that lists only a part of its claims.
#[derive(Deserialize)]
pub(super) struct MoreClaimsReply {
    subject: String,
    predicate: String,
    claims_from: u64,
}

impl MoreClaimsReply {
    pub(super) fn text(&self) -> String {
        format!(
            "{}  {}  has more claims than are listed: a query with --claims-from {} goes on",
            crate::text::harmless(&self.subject),
            crate::text::harmless(&self.predicate),
            self.claims_from
        )
    }
}

/// A question without an answer, since a claim on it is damaged.
#[derive(Deserialize)]
pub(super) struct UnansweredReply {
    pub(super) subject: String,
    pub(super) predicate: String,
    pub(super) position: String,
}

#[derive(Deserialize)]
pub(super) struct AnswerReply {
    pub(super) subject: String,
    pub(super) predicate: String,
    /// The lens that answered, which may be the predicate's own.
    pub(super) lens: Option<String>,
    #[serde(flatten)]
    pub(super) outcome: OutcomeReply,
    pub(super) excluded: Vec<ExcludedReply>,
}

/// Which of these it is follows from the fields; the order matters, for the later are looser.
#[derive(Deserialize)]
#[serde(untagged)]
pub(super) enum OutcomeReply {
    Layers {
        winner: Option<Box<ClaimReply>>,
        tiers: Vec<TierReply>,
        cross_tier: ConflictReply,
    },
    Conflict {
        conflict: ConflictReply,
        decision: Option<RulingReply>,
    },
    Candidates {
        candidates: Vec<ClaimReply>,
    },
    Constraints {
        constraints: Vec<ConstraintReply>,
    },
    Decision(Box<DecidedReply>),
}

/// What binds an agent that is about to act.
#[derive(Deserialize)]
pub(super) struct ConstraintsReply {
    pub(super) result: BindingsReply,
    pub(super) meta: AnswerMeta,
}

#[derive(Deserialize)]
pub(super) struct BindingsReply {
    pub(super) must_use: Vec<BindingReply>,
    pub(super) forbidden: Vec<BindingReply>,
    pub(super) excluded: Vec<ExcludedReply>,
}

/// A rule, and the subject that it is said of.
#[derive(Deserialize)]
pub(super) struct BindingReply {
    pub(super) subject: String,
    pub(super) is_conflicting: bool,
    #[serde(flatten)]
    pub(super) constraint: ConstraintReply,
}

#[derive(Deserialize)]
pub(super) struct ConstraintReply {
    pub(super) object: ObjectReply,
    pub(super) claims: Vec<ClaimReply>,
}

#[derive(Deserialize)]
pub(super) struct TierReply {
    pub(super) tier: String,
    pub(super) winner: ClaimReply,
    #[serde(default)]
    pub(super) beside: Vec<ClaimReply>,
    pub(super) explanation: String,
    pub(super) conflict: ConflictReply,
}

#[derive(Deserialize)]
pub(super) struct ConflictReply {
    pub(super) verdict: String,
    pub(super) score: Option<f64>,
    pub(super) kind: Option<String>,
    pub(super) values: Vec<PositionReply>,
}

impl ConflictReply {
    /// Whether two claims state the same, be it in other spellings.
    pub(super) fn agree(&self, one: &ClaimReply, other: &ClaimReply) -> bool {
        let has_both = |position: &PositionReply| {
            let has = |object: &ObjectReply| {
                position.object == *object || position.variants.contains(object)
            };
            has(&one.object) && has(&other.object)
        };
        one.object == other.object || self.values.iter().any(has_both)
    }
}

#[derive(Deserialize)]
pub(super) struct PositionReply {
    pub(super) object: ObjectReply,
    #[serde(default)]
    pub(super) variants: Vec<ObjectReply>,
    pub(super) share: Option<f64>,
    pub(super) claims: Vec<ClaimReply>,
}

#[derive(Deserialize)]
pub(super) struct ExcludedReply {
    pub(super) explanation: String,
    pub(super) claim: ClaimReply,
}

#[derive(Deserialize, PartialEq, Eq)]
#[serde(tag = "type", content = "value")]
pub(super) enum ObjectReply {
    Text(String),
    Number(Number),
    Boolean(bool),
    Reference(String),
}

#[derive(Deserialize)]
pub(super) struct ClaimReply {
    pub(super) id: String,
    pub(super) object: ObjectReply,
    pub(super) confidence: f64,
    pub(super) source_class: String,
    pub(super) effective_tier: String,
    pub(super) weight: Option<f64>,
    pub(super) trust: f64,
    pub(super) votes: Option<VotesReply>,
    pub(super) authors: Vec<String>,
    pub(super) timestamp: u64,
    pub(super) source_hash: Option<String>,
    pub(super) value_row: Option<usize>,
    pub(super) stance: Option<String>,
    pub(super) reliability: Option<ReliabilityReply>,
}

impl ClaimReply {
    /// How often its author was right, like `90 of 100`, if that was learned.
    pub(super) fn record(&self) -> Option<String> {
        let ReliabilityReply { right, of } = self.reliability.as_ref()?;
        (*of > 0).then(|| format!("{} of {}", grouped((*right).into()), grouped((*of).into())))
    }
}

#[derive(Deserialize)]
pub(super) struct ReliabilityReply {
    pub(super) right: u32,
    pub(super) of: u32,
}

#[derive(Deserialize)]
pub(super) struct VotesReply {
    pub(super) weight: f64,
    pub(super) voters: u32,
}
