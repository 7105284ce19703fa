//! Types of searches: by words, and by properties that claims share.

use crate::access::SubjectScope;
use model::Question;
use model::search::{ClaimSearch, CountedField, FoundClaim};
use std::num::NonZeroUsize;

/// What is searched for.
#[derive(Clone, Debug, PartialEq)]
pub struct SearchPlan {
    /// Which claims.
    pub search: ClaimSearch,
    /// The most questions.
    pub limit: NonZeroUsize,
    /// Only those that fit less well than this one, which was found before.
    pub after: Option<Question>,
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
    /// The default lens of the cluster at the time of the search, if a node was asked.
    pub default_lens: Option<model::lens::Lens>,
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
}
