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
    /// Metadata of the result, including the cursor for the next page.
    pub meta: ContestedMeta,
}

/// Contested questions, and their number.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ContestedResult<A = Answer> {
    /// The questions: conflicts of substance first, and within each kind the most contested first.
    #[schema(value_type = Vec<ListedConflict>)]
    pub questions: Vec<ListedConflict<A>>,
    /// The number of contested questions on all pages.
    pub total: u64,
    /// The number of contested questions by `kind`.
    pub counts: ConflictCounts,
}

/// How many questions have a conflict of each kind.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ConflictCounts {
    /// Questions whose claims state different things.
    pub substance: u64,
    /// Questions whose claims state numbers that are close.
    pub near_numbers: u64,
    /// Questions whose claims spell one value differently.
    pub spelling: u64,
}

/// A question on which claims differ.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ListedConflict<A = Answer> {
    /// The subject of the question.
    pub subject: String,
    /// The predicate on which the claims differ.
    pub predicate: String,
    /// The most contested period; omitted if the claims in it have no validity period.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<ShownPeriod>,
    /// How the claimed values differ: `spelling`, `near_numbers` or `substance`.
    #[schema(value_type = String, examples("substance"))]
    pub kind: Word,
    /// How much the authors disagree, 0 to 1.
    #[schema(value_type = f64)]
    pub score: Decimal,
    /// The range of the conflicting numbers, as a fraction of the largest; 1 if the values are not
    /// numbers.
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
    /// The first 100 values with their support under the default lens, as `/v1/query` gives them.
    #[serde(default)]
    pub values: Vec<SupportedValue>,
    /// How many values were omitted from `values`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub values_left_out: Option<usize>,
    /// With `role=decides`, the default lens's answer without the author's claims.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub without: Option<HeldAnswer>,
}

/// Metadata for a page of contested questions.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ContestedMeta {
    /// The names of sources and authors, and the cursor.
    #[serde(flatten)]
    pub page: PageMeta,
    /// The progress of the node's scan for disputes, which shows how complete the list is.
    pub survey: SurveyProgress,
}

/// The names of a page's sources and authors, and the cursor for the next page.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct PageMeta {
    /// Where the next page begins; null on the last page.
    pub cursor: Option<String>,
    /// The names of the sources that claims on this page cite, by id: the first hundred.
    #[schema(value_type = BTreeMap<String, NamedSource>)]
    pub sources: BTreeMap<String, Arc<NamedSource>>,
    /// With `names`, the self-declared names of the authors on this page, by id.
    pub agents: BTreeMap<String, String>,
    /// True if a node has lost records, or a write named by the request's write token is
    /// unreachable.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_be_incomplete: bool,
}

/// The progress of the survey, the node's summary of all disputes. Each request advances it.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
pub struct SurveyProgress {
    /// Whether the survey reflects all records. If not, repeat the request.
    pub complete: bool,
    /// How many passes over all questions the node has made.
    pub passes: u32,
    /// How many questions the node has read since the last pass began.
    pub questions_checked: u64,
    /// Whether there are more disputes or authors than the node keeps, or a question was only
    /// partly read.
    pub truncated: bool,
}

/// One page of the authors.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AuthorList {
    /// The authors, sorted by learned weight, then by the share of disputes won.
    pub authors: Vec<AuthorSummary>,
    /// The number of authors on all pages.
    pub total: u64,
    /// Where the next page begins; null on the last page.
    pub cursor: Option<String>,
    /// The progress of the node's scan for disputes, which shows how complete the statistics are.
    pub survey: SurveyProgress,
}

/// An author's reliability and results in disputes.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AuthorSummary {
    /// The author's public key.
    pub agent_id: String,
    /// The author's self-declared name. Anybody can take any name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub name: Option<String>,
    /// A source that the author both signed and cites.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub source: Option<CitedSource>,
    /// The author's learned reliability; omitted before any learning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub reliability: Option<ShownReliability>,
    /// The number of disputed questions on which the author supports the answer.
    pub wins: u64,
    /// The number of disputes in which the author's value ties with an opposing one. They are
    /// neither won nor lost.
    #[serde(default)]
    pub ties: u64,
    /// The number of disputed questions on which the author opposes the answer.
    pub losses: u64,
    /// The number of disputed questions whose answer would change without this author.
    pub decides: u64,
    /// The number of questions that only this author answers.
    pub alone: u64,
}

/// A source, with its id.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CitedSource {
    /// The id of the source record.
    pub id: String,
    /// The source's title, URL and tier.
    #[serde(flatten)]
    pub named: NamedSource,
}

/// An author, and the other authors who tend to agree with it.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AuthorProfile {
    /// The author; null if the survey has not reached it yet.
    pub author: Option<AuthorSummary>,
    /// Up to ten other authors, sorted by how many losing values they share with this author.
    pub resembles: Vec<SimilarAuthor>,
    /// The progress of the node's scan for disputes, which shows how complete the statistics are.
    pub survey: SurveyProgress,
}

/// An author who has claims on the same disputed questions as the profiled author.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SimilarAuthor {
    /// The other author's public key, reliability and results in disputes.
    pub author: AuthorSummary,
    /// The number of disputed questions on which both authors have a claim.
    pub shared: u64,
    /// The number of shared questions on which the two authors agree.
    pub agreed: u64,
    /// The number of shared questions on which both state the same losing value, which independent
    /// sources rarely do.
    pub agreed_losing: u64,
}
