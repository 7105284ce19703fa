//! The notes that end claims for all of their periods. A long history needs only one of them.

use super::QuestionErasure;
use super::facts::{ClaimFacts, indices};
use crate::erasure::claim::signer;
use model::erasure::{ClaimPlace, ErasureNote};
use model::record::Validity;
use model::timeline::ReplacedClaim;
use std::collections::{BTreeMap, BTreeSet};

/// Up to this many replaced claims get a note each. One note for all would also end a claim that is
/// made later with an early date.
const SINGLE_NOTES_MAX: usize = 8;

impl QuestionErasure<'_> {
    /// Takes the claims out of `replaced` that need no gap, and returns the fewer notes that end
    /// them. Such a claim has one author, is replaced for all of its period, and hides no other.
    pub(super) fn take_wholly_ended(
        &self,
        replaced: &mut Vec<ReplacedClaim>,
        erased: &ClaimFacts<'_>,
    ) -> Vec<ErasureNote> {
        let claims = &self.question.claims;
        let is_whole = |at: usize, periods: &[Validity]| {
            (claims.get(at)).is_some_and(|own| periods.iter().any(|it| it.covers(own.validity)))
        };
        let whole = replaced.iter().filter(|it| is_whole(it.at, &it.periods));
        let mut ended = BTreeSet::from_iter(whole.map(|it| it.at));
        if ended.is_empty() {
            return Vec::new();
        }
        let counting = self.timeline.counting_periods();
        let of_source = (self.staying.values()).filter(|it| it.is_by_authors_of(erased));
        let hidden = of_source.clone().filter(|claim| {
            claim.body().lifecycle.is_active()
                && !ended.contains(&claim.at)
                && !claim.is_dropped()
                && !counting
                    .get(&claim.at)
                    .is_some_and(|it| is_whole(claim.at, it))
        });
        let hidden = self.timeline.picked(&indices(hidden));
        ended.retain(|at| {
            let alone = claims.get(*at).filter(|it| it.authors.len() == 1);
            alone.is_some_and(|claim| {
                let mut earlier = hidden.iter().filter(|it| it.timestamp < claim.timestamp);
                earlier.all(|it| it.validity.overlap(claim.validity).is_none())
            })
        });
        replaced.retain(|it| !ended.contains(&it.at));
        let mut by_place = BTreeMap::<_, Vec<_>>::new();
        for claim in of_source {
            let authors = claim.body().authors.as_slice();
            by_place
                .entry((authors, place(claim)))
                .or_default()
                .push(claim);
        }
        let places = by_place.into_values();
        (places.flat_map(|claims| ending_notes(&claims, &ended))).collect()
    }
}

/// The notes that end those of a source's `claims` in one place whose indices are in `ended`.
fn ending_notes(claims: &[&ClaimFacts<'_>], ended: &BTreeSet<usize>) -> Vec<ErasureNote> {
    let own = claims.iter().filter(|it| ended.contains(&it.at));
    let Some(last) = own.clone().max_by_key(|it| order(it)) else {
        return Vec::new();
    };
    let until = order(last);
    let must_stay = |it: &&ClaimFacts<'_>| {
        let has_effect = it.body().lifecycle.is_active() || it.view.is_end();
        has_effect && order(it) <= until && !ended.contains(&it.at)
    };
    if own.clone().count() <= SINGLE_NOTES_MAX || claims.iter().any(must_stay) {
        return Vec::from_iter(own.map(|it| ErasureNote::ended_claim(signer(it.view), it.view.id)));
    }
    vec![ErasureNote::EndedClaims {
        signer: last.signer(),
        place: place(last),
        until,
    }]
}

fn place(claim: &ClaimFacts<'_>) -> ClaimPlace {
    let cell = claim.cell();
    ClaimPlace::of(cell.subject, cell.predicate, claim.body().validity)
}

fn order(claim: &ClaimFacts<'_>) -> u64 {
    ClaimPlace::order_of(claim.mark, claim.body().timestamp)
}
