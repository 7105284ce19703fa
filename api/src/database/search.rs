//! Types for searching claims by words and fields, and for counting them.

use super::{AnswerPage, ResolvedQuestion};
use api_types::access::SubjectScope;
use api_types::answer::UnembeddedClaim;
use model::comparison::AmountRange;
use model::lens::Millionths;
use model::record::ModelName;
use model::search::{ClaimSearch, CountedField, FoundClaim, SearchRank, SearchWeights};
use model::{RecordId, Stamp};
use std::num::NonZeroUsize;
use std::sync::Arc;

/// A request to search claims.
#[derive(Clone, Debug, PartialEq)]
pub struct SearchPlan {
    /// The conditions that claims must match.
    pub search: ClaimSearch,
    /// Only claims with a quantity in this range. The index has no units, so hits are checked one
    /// by one.
    pub amounts: Option<AmountRange>,
    /// The maximum number of questions to return.
    pub limit: NonZeroUsize,
    /// The scoring weights of an earlier page, so that all pages rank alike.
    pub weights: Option<SearchWeights>,
    /// Whether to wait a moment for an index that lacks the latest claims.
    pub waits: bool,
    /// The subjects among which aliases are followed; `None` ignores aliases. A question is then
    /// reported under the name that a list would show, whichever name its claim has.
    pub aliases: Option<SubjectScope>,
}

/// A page of search matches.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SearchPage {
    /// The best-matching claim of each question, best first.
    pub found: Vec<FoundClaim>,
    /// Whether more matches follow.
    pub has_more: bool,
    /// Claims up to this time were searched.
    pub as_of: Stamp,
    /// The weights used for scoring, if the search has words.
    pub weights: Option<SearchWeights>,
    /// The search words that were matched as prefixes or misspellings.
    pub guessed_words: Vec<String>,
    /// Whether the latest claims may be missing.
    pub is_behind: bool,
    /// The default lens of the cluster at the time of the search, if a node was asked.
    pub default_lens: Option<model::lens::Lens>,
}

/// A page of search matches, with their answers.
#[derive(Debug, Default)]
pub struct HitPage {
    /// The matches, best first.
    pub hits: Vec<AnsweredMatch>,
    /// The rank below which the next page begins, if more may follow.
    pub next: Option<SearchRank>,
    /// The metadata of the first batch of matches. Its time and weights apply to all pages.
    pub first: SearchPage,
}

/// A question that a search found, with its answer.
#[derive(Debug)]
pub struct AnsweredMatch {
    /// The best-matching claim among those that count.
    pub best: FoundClaim,
    /// The claim to show: `best`, or an equally good match from a later period.
    pub shown: RecordId,
    /// The similarity of the shown claim to the search vector.
    pub likeness: Option<Millionths>,
    /// A page holding the question's single answer.
    pub page: AnswerPage,
    /// The answer that holds now, if `page` has that of another period.
    pub present: Option<Arc<ResolvedQuestion>>,
}

/// A request to count claims, grouped by a field.
#[derive(Clone, Debug, PartialEq)]
pub struct CountPlan {
    /// The conditions that claims must match.
    pub search: ClaimSearch,
    /// The field to group by.
    pub field: CountedField,
    /// Only groups whose name sorts after this one.
    pub after: String,
    /// The maximum number of groups to return.
    pub limit: NonZeroUsize,
    /// Whether to wait a moment for an index that lacks the latest claims.
    pub waits: bool,
}

/// A page of claim counts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CountPage {
    /// Each group's name and number of claims, in byte order of the names.
    pub names: Vec<(String, u64)>,
    /// Whether the latest claims may be missing.
    pub is_behind: bool,
}

/// A request to list the claims that have no vector of a model.
#[derive(Clone, Debug, PartialEq)]
pub struct UnembeddedPlan {
    /// The model whose vectors are wanted.
    pub model: ModelName,
    /// The length of the wanted vectors; `None` if any length counts.
    pub dimensions: Option<u32>,
    /// Whether to list only subjects that the access key may also write.
    pub is_writable_only: bool,
    /// Whether to wait briefly for the index to take in the latest records.
    pub waits: bool,
    /// The subjects of the claims, and where the page begins.
    pub search: ClaimSearch,
    /// The maximum number of claims to return.
    pub limit: NonZeroUsize,
}

/// A page of the claims that have no vector of a model.
#[derive(Debug, Default)]
pub struct UnembeddedPage {
    /// The claims, newest first.
    pub claims: Vec<UnembeddedClaim>,
    /// The rank below which the next page begins, if more follow.
    pub next: Option<SearchRank>,
    /// Whether the latest claims may be missing.
    pub is_behind: bool,
}
