//! Search responses, and the lists of names in use.

use super::{Answer, Decimal, NamedSource, Word};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use utoipa::ToSchema;

/// The response to a search.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SearchAnswer {
    /// One page of hits.
    pub result: SearchResult,
    /// Metadata of the search, including the cursor for the next page.
    pub meta: SearchMeta,
}

/// One page of search hits.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SearchResult<A = Answer> {
    /// The hits, best first; newest first if the search has no words.
    #[schema(value_type = Vec<SearchHit>)]
    pub hits: Vec<SearchHit<A>>,
}

/// A question with a claim that matches the search.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SearchHit<A = Answer> {
    /// How well the best claim matches, relative to the other hits of this search.
    #[schema(value_type = f64)]
    pub score: Decimal,
    /// Whether the best claim matches every search word, exactly or by a variant.
    pub all_words: bool,
    /// True if a search word matched only as a prefix or after spelling correction.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub guessed: bool,
    /// With `vector`, the cosine similarity to the best claim's vector, if the claim has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>, nullable = false)]
    pub similarity: Option<Decimal>,
    /// The id of the best-matching claim. It counts in the answer, though another may have won.
    pub claim: String,
    /// The question with its answer, as `GET /v1/query` gives it.
    #[schema(value_type = Answer)]
    pub answer: A,
    /// With `valid_at=each`, the answer that holds now, if the words match another period better.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Answer>, nullable = false)]
    pub present: Option<A>,
    /// If the answer lists only its strongest claims: the `claims_from` with which a query gets
    /// more.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub claims_from: Option<usize>,
}

/// Metadata for a page of search hits.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SearchMeta {
    /// The lens that resolved the answers.
    #[schema(value_type = String, examples("authority"))]
    pub lens: Word,
    /// The names of the sources that claims on this page cite (`source_hash`), by id.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = BTreeMap<String, NamedSource>)]
    pub sources: BTreeMap<String, Arc<NamedSource>>,
    /// With `names`, the self-declared names of the authors on this page, by id.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub agents: BTreeMap<String, String>,
    /// True if a write named by the request's write token is unreachable, or if a node has lost
    /// records that this answer may depend on. A loss counts until it is repaired or accepted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_be_incomplete: bool,
    /// True if the latest claims may be missing, because an index or a node has not caught up.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub index_behind: bool,
    /// The search words that occur in no claim, and were treated as prefixes or misspellings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub guessed_words: Vec<String>,
    /// Where the next page begins; null on the last page. A page may be short, or even empty.
    pub cursor: Option<String>,
}

/// One page of the subjects, predicates, agents or sources in use.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Terms {
    /// The field by which the claims were grouped.
    #[schema(value_type = String, examples("predicate"))]
    pub by: Word,
    /// The names with their counts, in byte order.
    pub terms: Vec<CountedTerm>,
    /// True if a write named by the request's write token is unreachable, or if a node has lost
    /// records that this answer may depend on. A loss counts until it is repaired or accepted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_be_incomplete: bool,
    /// True if the latest claims may be missing, because an index or a node has not caught up.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub index_behind: bool,
    /// The `after` value for the next page; null on the last page.
    pub cursor: Option<String>,
}

/// A name, and how many claims have it.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CountedTerm {
    /// A subject, a predicate, or the id of an agent or a source.
    pub name: String,
    /// How many claims use the name, including replaced ones.
    pub claims: u64,
    /// The title of a source.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub title: Option<String>,
    /// The URL of a source.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub url: Option<String>,
    /// The tier of a source, unless each claim declares its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("expert"))]
    pub source_class: Option<Word>,
}

/// One page of the claims that have no vector of a model.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct UnembeddedClaims {
    /// The claims, newest first.
    pub claims: Vec<UnembeddedClaim>,
    /// True if the latest claims may be missing, because an index or a node has not caught up.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub index_behind: bool,
    /// Where the next page begins; null on the last page.
    pub cursor: Option<String>,
}

/// A claim that needs a record of the kind `embedding`.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct UnembeddedClaim {
    /// The claim's id, which is the `target` of the embedding.
    pub id: String,
    /// The claim's subject, which the embedding must name too.
    pub subject: String,
    /// The text to give to the model.
    pub text: String,
}
