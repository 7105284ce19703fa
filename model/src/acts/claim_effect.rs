//! The effect of a stored claim: the timeline of its authors' claims, without it and with it.

use super::OwnClaims;
use super::question::{ActQuestion, AgentView, ClaimSet};
use crate::lens::{self, ExclusionReason, LensTerms, Rule};
use crate::{AgentId, RecordId};

/// What a claim does, within its validity.
#[derive(Clone, Debug, PartialEq)]
pub struct ClaimEffect {
    /// Why it counts at no moment.
    pub exclusion: Option<ExclusionReason>,
    /// The claims that counted until it came, and those that it supersedes.
    pub replaced: OwnClaims,
    /// Whether other claims of its statement count beside it.
    pub is_beside_others: bool,
}

impl ActQuestion<'_> {
    /// The effect of a claim, if it is on this question.
    pub fn effect_of(&self, id: RecordId) -> Option<ClaimEffect> {
        let (at, claim) = (self.claims.iter().enumerate()).find(|(_, claim)| claim.id == id)?;
        let view = AgentView::of(self, AgentId::from(claim.authors.first()?));
        let by_its_authors = view.those(&view.upheld, |other| {
            other.authors.iter().any(|it| claim.authors.contains(it))
        });
        let counting = |claims: &ClaimSet| view.counting(claim.validity, claims, &[]);
        let mut earlier = view.those(&by_its_authors, |it| it.received_at < claim.received_at);
        let before = counting(&earlier);
        earlier.extend(by_its_authors.get(&at));
        let mut replaced = &before - &counting(&earlier);

        let terms = LensTerms {
            valid_at: Some(claim.validity.moment_near(self.as_of.into())),
            ..LensTerms::at(self.as_of)
        };
        let excluded = lens::resolve(Rule::None.into(), self.claims, &terms, self.context).excluded;
        let superseded =
            (excluded.iter()).filter(|it| it.reason == ExclusionReason::Superseded(id));
        replaced.extend(superseded.map(|it| it.claim));

        let now = counting(&by_its_authors);
        let exclusion = excluded.iter().find(|it| it.claim == at);
        let statement = view.those(&now, |other| {
            other.authors == claim.authors && other.timestamp == claim.timestamp
        });
        Some(ClaimEffect {
            exclusion: exclusion.filter(|_| !now.contains(&at)).map(|it| it.reason),
            replaced: view.listed(&replaced),
            is_beside_others: statement.iter().any(|other| *other != at),
        })
    }
}
