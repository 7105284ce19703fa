//! A review: the questions to judge next, and what the judgements so far show. Also the list of
//! all decisions.

use super::{Decimal, HeldAnswer, ResolvedCell, ShownDecision, ShownPeriod, TableMeta, Word};
use crate::acts::RequestedValue;
use model::review::{AccuracyInterval, ReviewTally, StratumTally};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// The state of a review.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ReviewAnswer {
    /// The questions, the estimate and the proposals.
    pub result: ReviewResult,
    /// How the table was read, and what it lacks.
    pub meta: TableMeta,
}

/// What to judge, and what has come of it.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ReviewResult {
    /// The next questions, in the order in which to judge them.
    pub questions: Vec<ReviewQuestion>,
    /// How many more were drawn that cannot be judged: they have too many claims or choices, or a
    /// decision would also overrule a shorter period.
    pub questions_left_out: u64,
    /// How often the answers are right.
    pub estimate: ReviewEstimate,
    /// `judge_more`, `enough` if more would hardly narrow the interval, or `nothing_left`.
    #[schema(value_type = String, examples("judge_more"))]
    pub advice: Word,
    /// The estimate and the advice, for people.
    pub explanation: String,
    /// With `proposals=true`: the rules and tolerances that the judgements suggest.
    pub proposals: Vec<ReviewProposal>,
}

/// A question that was drawn at random. To judge it, carry out the act `decide` for its period, and
/// give each claim its `sample` in `meta`.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ReviewQuestion {
    /// The subject, under its preferred name.
    pub subject: String,
    /// The predicate.
    pub predicate: String,
    /// Omitted for all time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<ShownPeriod>,
    /// Names the cells that it was drawn from: `review` for all.
    #[schema(examples("review"))]
    pub sample: String,
    /// True if its predicate has many values, or a source states a list.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub list: bool,
    /// A few other cells of its row, by which a person can tell what the subject is.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub about: BTreeMap<String, ResolvedCell>,
    /// What its sources state, each a value or a list. So as not to sway the judge, nothing tells
    /// who states a choice, or which one holds.
    pub choices: Vec<Vec<RequestedValue>>,
}

/// How often the answers of a table are right.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ReviewEstimate {
    /// Of all cells; omitted until both strata have a judgement.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub accuracy: Option<ShownAccuracy>,
    /// The cells on which sources disagree.
    pub contested: ShownStratum,
    /// The other cells.
    pub uncontested: ShownStratum,
    /// How many cells curators have decided. They count as right.
    pub decided: u64,
    /// How many of these were not read, since there are too many. The rest is a random sample.
    pub decided_left_out: u64,
    /// How many judgements do not count: they may have shaped the present rules or weights, or were
    /// drawn from other cells.
    pub earlier_judgements: u64,
}

/// A class of cells, and its sample.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ShownStratum {
    /// How many of its cells no curator has decided.
    pub open: u64,
    /// How many judgements count.
    pub judged: u64,
    /// In how many of them the answer would have been right by itself.
    pub right: u64,
    /// Of the open cells; omitted without any, or without a judgement.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub accuracy: Option<ShownAccuracy>,
}

/// A share of right answers, from 0 to 1.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
pub struct ShownAccuracy {
    /// The likeliest.
    #[schema(value_type = f64)]
    pub estimate: Decimal,
    /// The lower end of its 95 % confidence interval.
    #[schema(value_type = f64)]
    pub low: Decimal,
    /// The upper end.
    #[schema(value_type = f64)]
    pub high: Decimal,
}

/// A rule or a tolerance.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ReviewProposal {
    /// Its predicate.
    pub predicate: String,
    /// What it says and why, for people.
    pub explanation: String,
    /// To accept it, a curator adds `authors` and `timestamp` to this record, and signs it. It
    /// keeps what the present rule or definition says of other things.
    #[schema(value_type = Object)]
    pub record: Map<String, Value>,
}

impl ReviewEstimate {
    /// Of a tally in which all decided cells were read, and all judgements count.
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

/// One page of decisions.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DecisionList {
    /// The decisions.
    pub result: DecisionsResult,
    /// How the table was read, and where the next page begins.
    pub meta: TableMeta,
}

/// The decisions of a page.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DecisionsResult {
    /// The newest first.
    pub decisions: Vec<ListedDecision>,
    /// How many there are on all pages.
    pub total: u64,
}

/// A cell of the table that a curator has decided.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ListedDecision {
    /// The subject, under its preferred name.
    pub subject: String,
    /// The predicate.
    pub predicate: String,
    /// Omitted for all time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<ShownPeriod>,
    /// What holds by it.
    pub holds: HeldAnswer,
    /// Who decided, and why.
    pub decision: ShownDecision,
    /// When it was accepted, in milliseconds since the Unix epoch.
    pub decided_at: u64,
    /// Retract all of these to undo it.
    pub records: Vec<DecidingRecord>,
}

/// A claim or a gold standard that is part of a decision.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DecidingRecord {
    /// Its id.
    pub id: String,
    /// The subject that its retraction names; omitted for a gold standard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub subject: Option<String>,
}
