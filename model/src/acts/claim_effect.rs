//! Finds the effect of a stored claim by comparing its authors' timeline with and without it.

use super::OwnClaims;
use super::question::{ActQuestion, AgentView, ClaimSet};
use crate::lens::{self, ExclusionReason, LensTerms, Rule};
use crate::{AgentId, RecordId};

/// The effect of a stored claim on its authors' other claims, within its validity period.
#[derive(Clone, Debug, PartialEq)]
pub struct ClaimEffect {
    /// Why the claim never counts; `None` if it counts at some time.
    pub exclusion: Option<ExclusionReason>,
    /// The claims that stopped counting when this one arrived, and those that it supersedes.
    pub replaced: OwnClaims,
    /// True if other claims of the same statement, or of the list that it extends, also count.
    pub is_beside_others: bool,
}

impl ActQuestion<'_> {
    /// Computes the effect of the claim `id`; `None` if it is not on this question.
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
            other.authors == claim.authors
                && (other.timestamp == claim.timestamp || claim.marks.is_addition())
        });
        Some(ClaimEffect {
            exclusion: exclusion.filter(|_| !now.contains(&at)).map(|it| it.reason),
            replaced: view.listed(&replaced),
            is_beside_others: statement.iter().any(|other| *other != at),
        })
    }
}
