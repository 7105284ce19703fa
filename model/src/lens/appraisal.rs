//! Appraises a claim by its context: tier, trust and votes.
//!
//! The same for every lens, whether it asks for them or not. Nothing here compares claims.

use super::trust::TRUST_AT_START;
use super::{LensContext, Millionths, StoredClaim, VotePoll, WHOLE};
use crate::id::AgentId;
use crate::record::SourceClass;

/// What a claim counts for by what is known beside it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClaimAppraisal {
    /// The tier that counts: the weakest of the one it claims, `source_tier` and `granted_tier`.
    pub tier: SourceClass,
    /// The class of the source that it rests on, if that is known.
    pub source_tier: Option<SourceClass>,
    /// The strongest tier that is open to its authors, of several the weakest; none if nothing
    /// bounds them.
    pub granted_tier: Option<SourceClass>,
    /// The trust in the least trusted of its authors, in millionths.
    pub trust: Millionths,
    /// How it was voted on.
    pub votes: VotePoll,
    /// Whether it names a source that none of its authors signed.
    pub cites: bool,
}

impl ClaimAppraisal {
    /// Of a gold standard, where it is shown as a claim.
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

    /// What `claim` counts for. Cost: O(authors), with one look into each table of the context.
    pub(super) fn of(claim: &StoredClaim<'_>, context: &LensContext) -> Self {
        let authors = || claim.authors.iter().map(AgentId::from);
        let source_tier = claim
            .source
            .and_then(|source| context.sources.get(&source))
            .map(|source| source.class);
        let granted_tier = authors()
            .filter_map(|author| context.standing.granted(&author))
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
