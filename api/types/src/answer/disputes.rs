//! Lists of contested questions and of authors.

use super::{
    Answer, Decimal, HeldAnswer, NamedSource, ShownPeriod, ShownReliability, SupportedValue, Word,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use utoipa::ToSchema;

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
