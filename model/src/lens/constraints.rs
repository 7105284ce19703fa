//! The `constraints` lens, which shows every stated value and picks no winner.
//!
//! It is meant for predicates such as `must_use` and `forbidden`, where a second value does not
//! contradict the first. There an author's values hold until it supersedes or retracts them, as
//! with cardinality `many`. Values are sorted by their strongest claims, as ranked by
//! [`super::authority`].

use super::authority::{ScoredCandidate, strongest_first};
use super::decay::WeightDecay;
use super::order::OrderedClaim;
use super::resolution::RuleValue;
use super::voices::distinct;

/// Builds one row per distinct value. The candidates must be sorted newest first.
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

/// A claim with its rank by authority.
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
