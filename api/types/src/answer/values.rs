//! The per-value details of an answer: support, decisions, spreads and reliability.

use super::{ClaimObject, Decimal, Word};
use model::learning::{AuthorRecord, GoldRecord};
use model::lens::NumberSpread;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Who supports the winner and who opposes it. Omitted if `meta.lens_version` is 4.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct AnswerSupport {
    /// The meaning of `confidence`: the winner's `share` of all support, a `probability` calibrated
    /// by gold standards, the confidence that its authors `stated`, or 1 because a curator
    /// `decided`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("share"))]
    pub confidence_kind: Option<Word>,
    /// Whether an opposing value is as good as the winner's.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub tie: Option<bool>,
    /// How the claims differ: `spelling`, `near_numbers` or `substance`; omitted if they do not.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("substance"))]
    pub conflict_kind: Option<Word>,
    /// How many runners-up agree with the winner, or with a value beside it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub supporting: Option<usize>,
    /// How many runners-up disagree.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub opposing: Option<usize>,
    /// A row for each value, best first. With `claims`, only the rows up to the last one that a
    /// listed claim names.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub values: Option<Vec<SupportedValue>>,
    /// The curators' decision on this question, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub decision: Option<ShownDecision>,
    /// The id of the curators' rule, if it has chosen the winner or joined synonyms.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub rule: Option<String>,
    /// For a weighted median, the spread of the numbers.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub spread: Option<ShownSpread>,
}

/// One value, in all its spellings.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SupportedValue {
    /// The value, as its best claim states it.
    pub object: ClaimObject,
    /// The unit of a number, from its claim or else from the predicate's definition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples("kg"))]
    pub unit: Option<String>,
    /// How the value relates to the answer: `winner`, `beside` or `opposed`.
    #[schema(value_type = String, examples("winner"))]
    pub stance: Word,
    /// Other spellings of the value, or numbers within the tolerance.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub variants: Vec<ClaimObject>,
    /// The unit of each variant, empty for none; omitted if all have the value's unit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub variant_units: Vec<String>,
    /// How many sources state the value; authors who repeat one source count once.
    pub sources: usize,
    /// Under `evidence`, the sum of confidence times reliability in the deciding tier.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>, nullable = false)]
    pub weight: Option<Decimal>,
    /// `weight` as a share of the weight of all sources in the tier, 0 to 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>, nullable = false)]
    pub share: Option<Decimal>,
}

/// The decision of curators on a question.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ShownDecision {
    /// The id of the record; retract it to undo the decision.
    pub id: String,
    /// How the curators decided the question: `decision` or `gold_standard`.
    #[schema(value_type = String, examples("decision"))]
    pub kind: Word,
    /// The reason that the curators gave.
    pub reason: String,
    /// The curators who signed the decision.
    pub curators: Vec<String>,
    /// Whether a claim disagrees that the curator had not seen.
    pub challenged: bool,
    /// True if a source states something else than when the curator decided, or nothing any more.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sources_changed: bool,
}

/// The spread of the numbers claimed for a question.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ShownSpread {
    /// The smallest number claimed for the question.
    #[schema(value_type = f64)]
    pub min: Decimal,
    /// The weighted lower quartile.
    #[schema(value_type = f64)]
    pub lower_quartile: Decimal,
    /// The weighted upper quartile.
    #[schema(value_type = f64)]
    pub upper_quartile: Decimal,
    /// The largest number claimed for the question.
    #[schema(value_type = f64)]
    pub max: Decimal,
}

/// The learned reliability of an author.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ShownReliability {
    /// On how many questions the author agrees with the gold standard or, without one, with the
    /// winner. Agreement is not truth: see `checked`.
    pub right: u32,
    /// The number of questions on which learning compared the author's value with a gold standard
    /// or the winner.
    pub of: u32,
    /// The author's track record on questions with a gold standard; absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checked: Option<ShownGoldRecord>,
    /// The weight of the author's claims.
    #[schema(value_type = f64)]
    pub weight: Decimal,
}

/// How an author has done against gold standards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ShownGoldRecord {
    /// On how many questions the author stated the true value.
    pub right: u32,
    /// How many of the author's questions have a gold standard.
    pub of: u32,
}

impl From<GoldRecord> for ShownGoldRecord {
    fn from(GoldRecord { right, of }: GoldRecord) -> Self {
        Self { right, of }
    }
}

impl From<AuthorRecord> for ShownReliability {
    fn from(record: AuthorRecord) -> Self {
        Self {
            right: record.agrees,
            of: record.of,
            checked: record.checked.map(Into::into),
            weight: Decimal::of_millionths(record.weight),
        }
    }
}

impl From<NumberSpread> for ShownSpread {
    fn from(spread: NumberSpread) -> Self {
        Self {
            min: Decimal(spread.min),
            lower_quartile: Decimal(spread.lower_quartile),
            upper_quartile: Decimal(spread.upper_quartile),
            max: Decimal(spread.max),
        }
    }
}
