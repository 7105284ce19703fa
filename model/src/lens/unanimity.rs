//! Most questions of a merged table have no dispute. What holds there needs no weighing.

use super::{Lens, LensContext, LensTerms, StoredClaim};
use crate::record::Lifecycle;

/// One of the claims, if all state the very same single value and nothing takes one of them out.
/// Then that value holds under the lens, in this unit and period, without a tie or a conflict.
///
/// `None` says nothing: resolve the claims. Cost: O(n), without allocation.
pub fn unanimous_claim<'c, 'a>(
    lens: Lens,
    claims: &'c [StoredClaim<'a>],
    terms: &LensTerms,
    context: &LensContext,
    chosen: &dyn Fn(&StoredClaim<'_>) -> bool,
) -> Option<&'c StoredClaim<'a>> {
    let first = claims.first()?;
    let is_undecided = context.decisions.is_empty() && context.gold.is_empty();
    let is_valid = terms.valid_at.is_none_or(|it| first.validity.contains(it));
    let repeats = |claim: &StoredClaim<'_>| {
        claim.value.key() == first.value.key()
            && (claim.unit, claim.validity) == (first.unit, first.validity)
            && claim.position.is_none()
            && !matches!(claim.lifecycle, Lifecycle::Deprecated | Lifecycle::Rejected)
            && claim.received_at <= terms.as_of
            && chosen(claim)
    };
    let has_winner = lens.rule.picks_winner() && context.has_version_6();
    let is_unanimous = claims.iter().all(repeats) && are_unjudged(claims, context);
    (has_winner && is_undecided && is_valid && is_unanimous).then_some(first)
}

/// Whether no other record and no ruling takes one of the claims out. Their lifecycle, their
/// validity and their author's later claims still may.
pub(crate) fn are_unjudged(claims: &[StoredClaim<'_>], context: &LensContext) -> bool {
    context.retractions.is_empty()
        && context.superseded_epochs.is_empty()
        && context.standing.admission.is_open()
        && context.sources.values().all(|it| it.withdrawn_by.is_none())
        && claims.iter().all(|claim| claim.parent.is_none())
}
