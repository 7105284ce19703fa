//! Puts the winning values in list order. It never changes which values win.
//!
//! A lens names the best claim of each value, and these may be of different authors. One list gives
//! the order and the repeats: a curator's decision, else the fullest of the strongest tier. The
//! values that it lacks follow in the order of the next lists, and added values come last.

use super::{AuthorList, has_positions};
use crate::lens::order::OrderedClaim;
use crate::lens::{DecidingReason, LensContext, ListedClaims, WinningClaim};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Orders the winning values of `decision` as a list. Cost: O(n log n).
pub(in crate::lens) fn held(
    decision: &WinningClaim,
    candidates: &[OrderedClaim<'_, '_>],
    context: &LensContext,
) -> ListedClaims {
    if !has_positions(candidates) {
        return ListedClaims::default();
    }
    let by_number: BTreeMap<_, _> = candidates.iter().map(|one| (one.at, one)).collect();
    let standing = decision
        .standing()
        .filter_map(|one| by_number.get(&one.claim).copied());
    let mut unlisted: BTreeMap<_, _> = standing.map(|best| (best.group, best)).collect();
    let ranked = decision.standing().chain(&decision.runners_up);
    let ranked = ranked.filter_map(|one| by_number.get(&one.claim).copied());
    let supporting = ranked.filter(|one| {
        unlisted
            .get(&one.group)
            .is_some_and(|best| one.tier() <= best.tier())
    });
    let (mut added, stated): (Vec<_>, Vec<_>) = supporting.partition(|one| one.is_addition());
    let mut lists = by_author(stated.into_iter());
    if added.is_empty() && !lists.iter().any(AuthorList::has_positions) {
        return ListedClaims::default();
    }
    // Merge repeats that were separated only by an outvoted value.
    let outvoted = candidates
        .iter()
        .filter(|one| !unlisted.contains_key(&one.group));
    let outvoted: BTreeSet<_> = outvoted.map(|one| one.claim.authors).collect();
    for AuthorList(own) in &mut lists {
        own.dedup_by(|next, one| next.group == one.group && outvoted.contains(&one.claim.authors));
    }
    // With a single winning value, or a curator's choice, the winner's own list must stay first.
    let chosen = [
        DecidingReason::Decided,
        DecidingReason::PreferredSource,
        DecidingReason::SameSource,
    ];
    if !chosen.contains(&decision.reason) && !decision.beside.is_empty() {
        lists.sort_by_cached_key(|list| {
            let tier = list.0.iter().map(|one| one.tier()).min();
            (
                tier,
                Reverse((list.has_positions(), list.0.len(), list.is_ordered(context))),
            )
        });
    }
    let mut claims = Vec::new();
    for list in &lists {
        append(list, &mut unlisted, &mut claims);
    }
    added.sort_by_key(|one| (one.claim.list_order(), one.quantity()));
    claims.extend(
        added
            .iter()
            .filter_map(|one| Some(unlisted.remove(&one.group)?.at)),
    );
    // Gold standards that nobody claims.
    let numbers = decision.standing().map(|one| one.claim);
    claims.extend(numbers.filter(|number| !by_number.contains_key(number)));
    let first = lists.into_iter().take(1).flat_map(|list| list.0);
    let extended = AuthorList(first.chain(added).collect());
    let is_ordered = claims.len() > 1 && extended.is_ordered(context);
    ListedClaims { claims, is_ordered }
}

/// Groups claims, given best first, into one list per author, ordered by each list's best claim.
fn by_author<'s, 'c, 'a>(
    claims: impl Iterator<Item = &'s OrderedClaim<'c, 'a>>,
) -> Vec<AuthorList<'s, 'c, 'a>> {
    let mut first_ranks = BTreeMap::new();
    let mut lists = BTreeMap::<usize, Vec<_>>::new();
    for (rank, one) in claims.enumerate() {
        let first = *first_ranks.entry(one.claim.authors).or_insert(rank);
        lists.entry(first).or_default().push(one);
    }
    lists.into_values().map(AuthorList::new).collect()
}

/// Appends the values of `list` that are still unlisted, with their repeats. Each value is
/// represented by its best claim.
fn append(
    list: &AuthorList<'_, '_, '_>,
    unlisted: &mut BTreeMap<usize, &OrderedClaim<'_, '_>>,
    claims: &mut Vec<usize>,
) {
    // For each value, find the entry that its best claim replaces: the one at the same position, or
    // else the first.
    let mut places = BTreeMap::new();
    for one in &list.0 {
        if let Some(best) = unlisted.get(&one.group)
            && (one.claim.position == best.claim.position || !places.contains_key(&one.group))
        {
            places.insert(one.group, (one, best.at));
        }
    }
    for one in &list.0 {
        let Some((place, best)) = places.get(&one.group) else {
            continue;
        };
        unlisted.remove(&one.group);
        if one.at == place.at {
            claims.push(*best);
        } else if one.claim.timestamp == place.claim.timestamp {
            claims.push(one.at);
        }
    }
}
