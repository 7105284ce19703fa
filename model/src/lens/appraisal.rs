//! Appraises a claim by its context: tier, trust and votes.
//!
//! The appraisal is the same for every lens, even one that does not use it. Nothing here compares
//! claims.

use super::trust::TRUST_AT_START;
use super::{LensContext, Millionths, StoredClaim, VotePoll, WHOLE};
use crate::id::AgentId;
use crate::record::SourceClass;

/// A claim's effective tier, trust and votes, as derived from its context.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClaimAppraisal {
    /// The effective tier: the weakest of the claim's own tier, `source_tier` and `granted_tier`.
    pub tier: SourceClass,
    /// The tier of the claim's source, if the source is known.
    pub source_tier: Option<SourceClass>,
    /// The weakest tier limit among the claim's authors; `None` if no author is limited.
    pub granted_tier: Option<SourceClass>,
    /// The lowest trust among the claim's authors, in millionths.
    pub trust: Millionths,
    /// The votes on the claim.
    pub votes: VotePoll,
    /// Whether the claim cites a source that none of its authors signed.
    pub cites: bool,
}

impl ClaimAppraisal {
    /// The appraisal of a gold standard that an answer shows as a claim.
    pub(super) const OF_GOLD: Self = Self {
        tier: SourceClass::Regulatory,
        source_tier: None,
        granted_tier: None,
        trust: WHOLE,
        cites: false,
        votes: VotePoll {
            weight: 0,
            voters: 0,
        },
    };

    /// Appraises `claim`. Cost: O(authors) lookups in the context.
    pub(super) fn of(claim: &StoredClaim<'_>, context: &LensContext) -> Self {
        let authors = || claim.authors.iter().map(AgentId::from);
        let source_tier = claim
            .source
            .and_then(|source| context.sources.get(&source))
            .map(|source| source.class);
        // An identity's grant covers all its keys, but a key cannot shed a limit of its own.
        let linked = claim.linked_signers.into_iter().flatten();
        let own_limits =
            linked.filter_map(|key| context.standing.tiers.get(&AgentId::from(key)).copied());
        let granted_tier = authors()
            .filter_map(|author| context.standing.granted(&author))
            .chain(own_limits)
            .max();
        let trusted = |author| {
            context
                .trust
                .get(&author)
                .copied()
                .unwrap_or(TRUST_AT_START)
        };
        Self {
            tier: [source_tier, granted_tier]
                .into_iter()
                .flatten()
                .fold(claim.source_class, SourceClass::max),
            source_tier,
            granted_tier,
            trust: authors().map(trusted).min().unwrap_or(TRUST_AT_START),
            cites: context.citations.contains(&claim.id),
            votes: context.polls.get(&claim.id).copied().unwrap_or_default(),
        }
    }
}
