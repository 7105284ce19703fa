//! Types of searches: by words, and by properties that claims share.

use super::AnswerPage;
use api_types::access::SubjectScope;
use model::comparison::AmountRange;
use model::lens::Millionths;
use model::search::{ClaimSearch, CountedField, FoundClaim, SearchRank, SearchWeights};
use model::{RecordId, Stamp};
use std::num::NonZeroUsize;

/// What is searched for.
#[derive(Clone, Debug, PartialEq)]
pub struct SearchPlan {
    /// Which claims.
    pub search: ClaimSearch,
    /// Only claims of these amounts. An index knows no units, so hits are checked one by one.
    pub amounts: Option<AmountRange>,
    /// The most questions.
    pub limit: NonZeroUsize,
    /// Those of an earlier page.
    pub weights: Option<SearchWeights>,
    /// Whether to wait a moment for an index that lacks the latest claims.
    pub waits: bool,
    /// If aliases are followed: between which subjects. A question is then found under the name
    /// that a list would show, whichever name the claim has.
    pub aliases: Option<SubjectScope>,
}

/// Some of what was found.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SearchPage {
    /// Questions with the claims that fit best, the best first.
    pub found: Vec<FoundClaim>,
    /// Whether there are more.
    pub has_more: bool,
    /// Claims up to this time were searched.
    pub as_of: Stamp,
    /// What the scores rest on, if the search has words.
    pub weights: Option<SearchWeights>,
    /// The words that are matched by a guess.
    pub guessed_words: Vec<String>,
    /// Whether the latest claims may be missing.
    pub is_behind: bool,
    /// The default lens of the cluster at the time of the search, if a node was asked.
    pub default_lens: Option<model::lens::Lens>,
}

/// Some of what was found, with the answers.
#[derive(Debug, Default)]
pub struct HitPage {
    /// The best first.
    pub hits: Vec<AnsweredMatch>,
    /// The rank below which the next page begins, if more may follow.
    pub next: Option<SearchRank>,
    /// The first batch of matches, without them. Its time and weights are those of all pages.
    pub first: SearchPage,
}

/// A question that was found.
#[derive(Debug)]
pub struct AnsweredMatch {
    /// Its best claim that counts.
    pub best: FoundClaim,
    /// That claim, or one of a later period that matches as well.
    pub shown: RecordId,
    /// How like that is to the vector of the search.
    pub likeness: Option<Millionths>,
    /// Its one answer.
    pub page: AnswerPage,
}

/// By what claims are counted.
#[derive(Clone, Debug, PartialEq)]
pub struct CountPlan {
    /// Which claims.
    pub search: ClaimSearch,
    /// By what.
    pub field: CountedField,
    /// Only names after this one.
    pub after: String,
    /// The most names.
    pub limit: NonZeroUsize,
    /// Whether to wait a moment for an index that lacks the latest claims.
    pub waits: bool,
}

/// Some of the names in use.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CountPage {
    /// Each with the number of its claims, in the order of their bytes.
    pub names: Vec<(String, u64)>,
    /// Whether the latest claims may be missing.
    pub is_behind: bool,
}
