//! A review: the questions to judge next, and what the judgements so far show. Also the list of
//! all decisions.

use super::{Decimal, HeldAnswer, ResolvedCell, ShownDecision, ShownPeriod, TableMeta, Word};
use crate::acts::RequestedValue;
use model::review::{AccuracyInterval, ReviewTally, StratumTally};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// The progress of a curator's review of sampled questions, with the questions to judge next.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ReviewAnswer {
    /// The questions, the estimate and the proposals.
    pub result: ReviewResult,
    /// Metadata of the table scan, including any gaps.
    pub meta: TableMeta,
}

/// The next questions to judge, and the results of the review so far.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ReviewResult {
    /// The next questions, in the order in which to judge them.
    pub questions: Vec<ReviewQuestion>,
    /// How many sampled questions were skipped, because they have too many claims or choices, or a
    /// decision would also overrule a shorter period.
    pub questions_left_out: u64,
    /// The estimated accuracy of the answers.
    pub estimate: ReviewEstimate,
    /// The next step: `judge_more`, `enough` (more judgements would barely narrow the interval) or
    /// `nothing_left`.
    #[schema(value_type = String, examples("judge_more"))]
    pub advice: Word,
    /// The estimate and the advice, for people.
    pub explanation: String,
    /// With `proposals=true`: the rules and tolerances that the judgements suggest.
    pub proposals: Vec<ReviewProposal>,
}

/// A randomly sampled question. To judge it, perform the act `decide` for its period, and copy
/// `sample` and `basis` into each claim's `meta`.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ReviewQuestion {
    /// The subject, under its preferred name.
    pub subject: String,
    /// The predicate of the question to judge.
    pub predicate: String,
    /// The validity period; omitted if it is unbounded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<ShownPeriod>,
    /// Identifies the set of cells that the question was sampled from; `review` means all cells.
    #[schema(examples("review"))]
    pub sample: String,
    /// Digests of what the sources stated when the question was drawn. The judgement lapses when
    /// they state something else.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub basis: Option<String>,
    /// True if the predicate has many values, or a source states a list.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub list: bool,
    /// A few other cells of the same row, to help a person identify the subject.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub about: BTreeMap<String, ResolvedCell>,
    /// The values or lists that the sources state. To avoid bias, neither their sources nor the
    /// current winner are shown.
    pub choices: Vec<Vec<RequestedValue>>,
}

/// The estimated accuracy of a table's answers.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ReviewEstimate {
    /// The accuracy over all cells; omitted until both strata have a judgement.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub accuracy: Option<ShownAccuracy>,
    /// The review statistics for the table cells on which sources disagree.
    pub contested: ShownStratum,
    /// The review statistics for the table cells on which sources do not disagree.
    pub uncontested: ShownStratum,
    /// How many table cells curators have decided. The accuracy estimate counts them as correct.
    pub decided: u64,
    /// How many judged cells were not read because there are too many. The rest are the newest
    /// judgements of reviews, and a random sample of the gold standards.
    pub decided_left_out: u64,
    /// How many curator judgements the accuracy estimate ignores, because they may have shaped the
    /// current rules or weights, or were sampled from other cells.
    pub earlier_judgements: u64,
    /// How many cells are open again, because their sources have changed since a review.
    #[serde(default)]
    pub lapsed_judgements: u64,
}

/// A stratum of cells (contested or uncontested), and the results of its sample.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ShownStratum {
    /// How many of the stratum's cells no curator has decided.
    pub open: u64,
    /// How many judgements are used for the estimate.
    pub judged: u64,
    /// How many judgements found that the answer was already right.
    pub right: u64,
    /// The accuracy of the undecided cells; omitted if there are none, or no judgements.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub accuracy: Option<ShownAccuracy>,
}

/// The estimated share of correct answers, from 0 to 1, with its confidence interval.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
pub struct ShownAccuracy {
    /// The estimated share of correct answers, from 0 to 1.
    #[schema(value_type = f64)]
    pub estimate: Decimal,
    /// The lower end of the 95 % confidence interval.
    #[schema(value_type = f64)]
    pub low: Decimal,
    /// The upper end of the 95 % confidence interval.
    #[schema(value_type = f64)]
    pub high: Decimal,
}

/// A rule or tolerance that the review's judgements suggest.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ReviewProposal {
    /// The predicate that the proposal applies to.
    pub predicate: String,
    /// A human-readable description of the proposal and its reason.
    pub explanation: String,
    /// To accept the proposal, a curator adds `authors` and `timestamp` to this record, and signs
    /// it. The record keeps the other settings of the current rule or definition.
    #[schema(value_type = Object)]
    pub record: Map<String, Value>,
}

impl ReviewEstimate {
    /// Builds the estimate from a tally, assuming that no decided cell or judgement was skipped.
    pub fn of(tally: ReviewTally) -> Self {
        let stratum = |tally: StratumTally| ShownStratum {
            open: tally.open,
            judged: tally.judged,
            right: tally.right,
            accuracy: tally.accuracy().map(Into::into),
        };
        Self {
            accuracy: tally.accuracy().map(Into::into),
            contested: stratum(tally.contested),
            uncontested: stratum(tally.uncontested),
            decided: tally.decided,
            decided_left_out: 0,
            earlier_judgements: 0,
            lapsed_judgements: 0,
        }
    }
}

impl From<AccuracyInterval> for ShownAccuracy {
    fn from(interval: AccuracyInterval) -> Self {
        let rounded = |share: f64| Decimal((share * 1e6).round() / 1e6);
        Self {
            estimate: rounded(interval.estimate),
            low: rounded(interval.low),
            high: rounded(interval.high),
        }
    }
}

/// One page of the table cells that curators have decided.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DecisionList {
    /// The curators' decisions on this page.
    pub result: DecisionsResult,
    /// How the table was read, and where the next page begins.
    pub meta: TableMeta,
}

/// The curators' decisions on one page, each for a cell of the table.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DecisionsResult {
    /// The decisions, newest first.
    pub decisions: Vec<ListedDecision>,
    /// The number of decisions on all pages.
    pub total: u64,
}

/// A cell of the table that a curator has decided.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ListedDecision {
    /// The subject, under its preferred name.
    pub subject: String,
    /// The predicate whose value the curator decided.
    pub predicate: String,
    /// The validity period; omitted if it is unbounded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<ShownPeriod>,
    /// The answer that results from the decision.
    pub holds: HeldAnswer,
    /// Who decided, and why.
    pub decision: ShownDecision,
    /// When the decision was accepted, in milliseconds since the Unix epoch.
    pub decided_at: u64,
    /// The decision's records. Retract all of them to undo it.
    pub records: Vec<DecidingRecord>,
}

/// A claim or a gold standard that is part of a decision.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DecidingRecord {
    /// The id of the deciding claim or gold standard.
    pub id: String,
    /// The subject to name when retracting the record; omitted for a gold standard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub subject: Option<String>,
}
