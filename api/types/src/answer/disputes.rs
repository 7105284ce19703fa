//! Lists of contested questions and of authors, and the order of conflicts.

use super::{
    Answer, ClaimObject, Conflict, Decimal, HeldAnswer, NamedSource, Position, ShownPeriod,
    ShownReliability, SupportedValue, Word,
};
use model::comparison::{ConflictKind, UNIT_META_KEY};
use model::units::{UnitConversion, WrittenUnit};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use utoipa::ToSchema;

/// What a stronger kind of conflict adds to the weight: more than any score, in billionths.
const KIND_WEIGHT: u64 = 2_000_000_000;

/// One page of the contested questions.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ContestedList {
    /// The questions, and how many there are.
    pub result: ContestedResult,
    /// What names them, and where the list goes on.
    pub meta: ContestedMeta,
}

/// Contested questions, and their number.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ContestedResult<A = Answer> {
    /// Conflicts of substance first, and of each kind the most contested.
    #[schema(value_type = Vec<ListedConflict>)]
    pub questions: Vec<ListedConflict<A>>,
    /// How many there are on all pages.
    pub total: u64,
    /// How many there are with each `kind`.
    pub counts: ConflictCounts,
}

/// How many questions have a conflict of each kind.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ConflictCounts {
    /// The claims say different things.
    pub substance: u64,
    /// They state numbers that are close.
    pub near_numbers: u64,
    /// They spell one value differently.
    pub spelling: u64,
}

/// A question on which claims differ.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ListedConflict<A = Answer> {
    /// What the question is about.
    pub subject: String,
    /// The predicate.
    pub predicate: String,
    /// The most contested period, unless that is of claims without one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<ShownPeriod>,
    /// `spelling`, `near_numbers` or `substance`.
    #[schema(value_type = String, examples("substance"))]
    pub kind: Word,
    /// How much the authors disagree, 0 to 1.
    #[schema(value_type = f64)]
    pub score: Decimal,
    /// How far numbers lie apart, as a share of the largest; 1 for other values.
    #[schema(value_type = f64)]
    pub spread: Decimal,
    /// If claims have validity periods, a time in the most contested one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub valid_at: Option<String>,
    /// In how many other periods the question is contested.
    pub other_periods: usize,
    /// The answer of the lens `skeptic`, with at most 20 claims for each value.
    #[schema(value_type = Answer)]
    pub answer: A,
    /// The answer of the default lens.
    pub holds: HeldAnswer,
    /// The first 100 values with their support under that lens, as `/v1/query` gives them.
    #[serde(default)]
    pub values: Vec<SupportedValue>,
    /// How many more values there are.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub values_left_out: Option<usize>,
    /// With `role=decides`, that answer without the author's claims.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub without: Option<HeldAnswer>,
}

/// What stands beside a page of contested questions.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ContestedMeta {
    /// The names, and the cursor.
    #[serde(flatten)]
    pub page: PageMeta,
    /// How complete the list is.
    pub survey: SurveyProgress,
}

/// What names the claims of a page, and where the next page begins.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct PageMeta {
    /// Where the next page begins; null on the last page.
    pub cursor: Option<String>,
    /// The names of the sources that claims on this page cite, by id: the first hundred.
    #[schema(value_type = BTreeMap<String, NamedSource>)]
    pub sources: BTreeMap<String, Arc<NamedSource>>,
    /// With `names`, the self-declared names of the authors on this page, by id.
    pub agents: BTreeMap<String, String>,
    /// True if a node has lost records, or if a token's write is out of reach.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_be_incomplete: bool,
}

/// How far the node's summary of all disputes is. Each request advances it.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
pub struct SurveyProgress {
    /// Whether it reflects all records. If not, ask again.
    pub complete: bool,
    /// How often the node has gone over all questions.
    pub passes: u32,
    /// How many questions it has read since the last pass began.
    pub questions_checked: u64,
    /// Whether there are more disputes or authors than the node keeps, or a question was not read
    /// whole.
    pub truncated: bool,
}

/// One page of the authors.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AuthorList {
    /// By learned weight, then by the share of disputes won.
    pub authors: Vec<AuthorSummary>,
    /// How many there are on all pages.
    pub total: u64,
    /// Where the next page begins; null on the last page.
    pub cursor: Option<String>,
    /// How complete the figures are.
    pub survey: SurveyProgress,
}

/// How an author fares.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AuthorSummary {
    /// Its key.
    pub agent_id: String,
    /// What it calls itself. Anybody can take any name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub name: Option<String>,
    /// A source that it signed, and cites.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub source: Option<CitedSource>,
    /// What was learned of it; omitted before any learning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub reliability: Option<ShownReliability>,
    /// On how many disputed questions it supports the answer.
    pub wins: u64,
    /// The disputes in which its value ties with an opposing one. They are neither won nor lost.
    #[serde(default)]
    pub ties: u64,
    /// On how many it opposes the answer.
    pub losses: u64,
    /// How many answers would be another without it, of those on which authors differ.
    pub decides: u64,
    /// How many questions only it answers.
    pub alone: u64,
}

/// A source, with its id.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CitedSource {
    /// The id of its record.
    pub id: String,
    /// Its title, address and tier.
    #[serde(flatten)]
    pub named: NamedSource,
}

/// One author, and those that side with it.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AuthorProfile {
    /// The author; null if the survey has not come to it yet.
    pub author: Option<AuthorSummary>,
    /// Up to ten others: those that share the most losing values with it first.
    pub resembles: Vec<SimilarAuthor>,
    /// How complete the figures are.
    pub survey: SurveyProgress,
}

/// An author that meets another in disputes.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SimilarAuthor {
    /// The author.
    pub author: AuthorSummary,
    /// On how many disputed questions both have a claim.
    pub shared: u64,
    /// On how many of these they agree.
    pub agreed: u64,
    /// On how many they agree on a value that loses, which independent sources rarely do.
    pub agreed_losing: u64,
}

impl Conflict {
    /// How far the values lie apart, as a share of the largest; 1 unless all are numbers whose
    /// units convert.
    pub fn spread(&self) -> f64 {
        let common = self.values.first().map_or("", unit_of);
        let converted = |object: &ClaimObject, unit: &str| {
            let number = object.number()?;
            if unit == common {
                return Some(number);
            }
            let [from, to] = [unit, common].map(WrittenUnit::read);
            UnitConversion::between(&from, &to, "")?.apply(number)
        };
        let stated = self.values.iter().flat_map(|value| {
            let unit = unit_of(value);
            let units = value
                .variant_units
                .iter()
                .map(String::as_str)
                .chain(std::iter::repeat(unit));
            std::iter::once((&value.object, unit)).chain(value.variants.iter().zip(units))
        });
        let numbers: Option<Vec<_>> = stated
            .map(|(object, unit)| converted(object, unit))
            .collect();
        let numbers = numbers.unwrap_or_default();
        let ends = |ends: (f64, f64), number: &f64| (ends.0.min(*number), ends.1.max(*number));
        let (least, most) = (numbers.iter()).fold((f64::INFINITY, f64::NEG_INFINITY), ends);
        let largest = least.abs().max(most.abs());
        if numbers.is_empty() || largest == 0.0 {
            return 1.0;
        }
        ((most - least) / largest).min(1.0)
    }
}

/// Under lens version 4, only the `meta` of its claims tells the unit of a value.
fn unit_of(value: &Position) -> &str {
    let stated = || value.claims.first()?.meta.get(UNIT_META_KEY);
    value
        .unit
        .as_ref()
        .or_else(stated)
        .map_or("", String::as_str)
}

/// The place of a conflict in a list, the greatest first: by its kind, and then the more contested
/// the further its values lie apart.
#[expect(clippy::cast_possible_truncation, reason = "both factors are 0 to 1")]
pub fn conflict_weight(kind: ConflictKind, score: f64, spread: f64) -> u64 {
    let weaker_kinds = ConflictKind::ALL.iter().filter(|other| **other < kind);
    weaker_kinds.count() as u64 * KIND_WEIGHT + (score * spread * 1e9) as u64
}
