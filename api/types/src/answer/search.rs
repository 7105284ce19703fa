//! The answers to searches, and the lists of names in use.

use super::{Answer, Decimal, NamedSource, Word};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use utoipa::ToSchema;

/// What was found.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SearchAnswer {
    /// One page of hits.
    pub result: SearchResult,
    /// How they were found.
    pub meta: SearchMeta,
}

/// Some of what was found.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SearchResult<A = Answer> {
    /// Best first; newest first if the search has no words.
    #[schema(value_type = Vec<SearchHit>)]
    pub hits: Vec<SearchHit<A>>,
}

/// A question on which a claim was found.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SearchHit<A = Answer> {
    /// How well its best claim matches, relative to the other hits of this search.
    #[schema(value_type = f64)]
    pub score: Decimal,
    /// Whether that claim matches every search word, exactly or by a variant of it.
    pub all_words: bool,
    /// True if it matches a word only as the beginning of a longer one, or as misspelt.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub guessed: bool,
    /// With `vector`, its cosine with that claim's vector, if the claim has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>, nullable = false)]
    pub similarity: Option<Decimal>,
    /// The id of that claim. It counts in the answer, though another one may have won.
    pub claim: String,
    /// The question with its answer, as `GET /v1/query` gives it.
    #[schema(value_type = Answer)]
    pub answer: A,
    /// If the answer lists only its strongest claims: where a query continues each list.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub claims_from: Option<usize>,
}

/// How it was found.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SearchMeta {
    /// How contradictions were resolved.
    #[schema(value_type = String, examples("authority"))]
    pub lens: Word,
    /// The names of the sources that claims on this page cite (`source_hash`), by id.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = BTreeMap<String, NamedSource>)]
    pub sources: BTreeMap<String, Arc<NamedSource>>,
    /// With `names`, the self-declared names of the authors on this page, by id.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub agents: BTreeMap<String, String>,
    /// True if a node has lost records that this answer may depend on, until other nodes have sent
    /// them back or an operator has accepted the loss; or if a token's write is out of reach.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_be_incomplete: bool,
    /// True if the latest claims may be missing, because an index or a node has not caught up.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub index_behind: bool,
    /// The words that no claim has, and that were taken as beginnings or as misspelt.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub guessed_words: Vec<String>,
    /// Where the next page begins; null on the last page. A page may be short, or even empty.
    pub cursor: Option<String>,
}

/// The names in use.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Terms {
    /// What the claims were grouped by.
    #[schema(value_type = String, examples("predicate"))]
    pub by: Word,
    /// In byte order.
    pub terms: Vec<CountedTerm>,
    /// True if a node has lost records that this answer may depend on, until other nodes have sent
    /// them back or an operator has accepted the loss; or if a token's write is out of reach.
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
    /// How many claims have it, including replaced ones.
    pub claims: u64,
    /// The title of a source.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub title: Option<String>,
    /// Where a source was found.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub url: Option<String>,
    /// The tier of a source, unless each claim declares its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("expert"))]
    pub source_class: Option<Word>,
}
