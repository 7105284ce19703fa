//! Rules that hold side by side: the lens shows every stated value and picks no winner.
//!
//! Made for predicates such as `must_use` and `forbidden`, where a second value does not contradict
//! the first: there an author's rules stand until it supersedes or retracts them, as where a
//! predicate has many values. Values stand in the order of their strongest claims, and these in
//! that of [`super::authority`].

use super::authority::{ScoredCandidate, strongest_first};
use super::decay::WeightDecay;
use super::order::OrderedClaim;
use super::resolution::RuleValue;
use super::voices::distinct;

/// A row per distinct value of the candidates, which stand newest first.
pub(super) fn rows(candidates: &[OrderedClaim<'_, '_>], decay: WeightDecay) -> Vec<RuleValue> {
    let strongest_first = strongest_first(candidates, decay);
    let mut members: Vec<_> = strongest_first.iter().enumerate().collect();
    members.sort_unstable_by(|(a, first), (b, second)| {
        let [first, second] = [first, second].map(|scored| scored.candidate.quantity());
        first.cmp(&second).then(a.cmp(b))
    });
    let same_value = |(_, a): &StrongestClaim<'_, '_, '_, '_>,
                      (_, b): &StrongestClaim<'_, '_, '_, '_>| {
        a.candidate.quantity() == b.candidate.quantity()
    };
    let mut groups: Vec<_> = members.chunk_by(same_value).collect();
    groups.sort_unstable_by_key(|group| group.first().map(|(rank, _)| *rank));
    groups.into_iter().map(row).collect()
}

/// A claim and its place among the strongest.
type StrongestClaim<'m, 's, 'c, 'a> = (usize, &'m ScoredCandidate<'s, 'c, 'a>);

fn row(group: &[StrongestClaim<'_, '_, '_, '_>]) -> RuleValue {
    let named = group
        .iter()
        .flat_map(|(_, scored)| scored.candidate.claim.authors);
    RuleValue {
        claims: group.iter().map(|(_, scored)| scored.ranked()).collect(),
        authors: distinct(named),
    }
}
