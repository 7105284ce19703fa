//! A fast path for undisputed questions, which are the majority in a merged table.

use super::LensFeature;
use super::{Lens, LensContext, LensTerms, StoredClaim};

/// Returns one of the claims if all state exactly the same single value and none is excluded. That
/// value then wins under the lens, with this unit and period, and without a tie or conflict.
///
/// On `None` the fast path does not apply, and the caller must resolve the claims. Cost: O(n),
/// without allocation.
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
            && claim.is_active()
            && claim.received_at <= terms.as_of
            && chosen(claim)
    };
    let has_winner = lens.rule.picks_winner() && context.has(LensFeature::EquivalentValues);
    let is_unanimous = claims.iter().all(repeats) && are_unjudged(claims, context);
    (has_winner && is_undecided && is_valid && is_unanimous).then_some(first)
}

/// Whether no other record or ruling can exclude any of the claims. Their lifecycle, their validity
/// and their authors' later claims still can.
pub(crate) fn are_unjudged(claims: &[StoredClaim<'_>], context: &LensContext) -> bool {
    context.retractions.is_empty()
        && context.superseded_epochs.is_empty()
        && context.editions.excluded.is_empty()
        && context.editions.gaps.is_empty()
        && context.uncurated_decisions.is_empty()
        && context.standing.admission.is_open()
        && context.sources.values().all(|it| it.withdrawn_by.is_none())
        && claims.iter().all(|claim| claim.parent.is_none())
}
