//! Finds the undated claims that give way to a claim for a certain period.
//!
//! "Ada works at Acme" does not correct "Ada worked at Helio from 2018 to 2021". A claim that
//! [spares](SparedPeriods) such periods is not valid within them. It gives way to
//! its own author, and to the statements of other authors whose tier is at least as strong. It
//! never gives way to a later addition, since an addition replaces nothing.

use super::Cardinality;
use super::order::OrderedClaim;
use super::statements::{is_active, replacements};
use crate::Timestamp;
use crate::id::ArchivedAgentId;
use crate::record::{SparedPeriods, Validity};
use std::collections::BTreeMap;

/// The authors of a claim, and its [moment](OrderedClaim::moment).
type AuthorsAt<'a> = (&'a [ArchivedAgentId], (Timestamp, Timestamp));

/// Removes the claims that give way, and returns them. All `claims` must be valid at one moment,
/// and sorted newest first. Cost: O(n log n).
pub(super) fn take_yielding<'c, 'a>(
    claims: &mut Vec<OrderedClaim<'c, 'a>>,
    cardinality: Cardinality,
) -> Vec<OrderedClaim<'c, 'a>> {
    let spares_some =
        |it: &OrderedClaim<'_, '_>| it.claim.marks.spares.is_some() && !it.claim.is_end();
    if !claims.iter().any(spares_some) || !claims.iter().any(is_dated) {
        return Vec::new();
    }
    let others = Vec::from_iter(claims.iter().filter(|it| !spares_some(it)).copied());
    let stated = shared_periods(&others, cardinality, |it| {
        (!it.is_addition()).then_some(it.claim.authors)
    });
    let added = added_periods(&others, cardinality);
    let mut yielding = Vec::from_iter(claims.extract_if(.., |it| {
        // An item that is added for tomorrow does not freeze tomorrow's list.
        let is_past = |period: &&Validity| SparedPeriods::Past.include(**period, it.clamped.into());
        let authors = it.claim.authors;
        let earlier = added.range(..(authors, it.moment())).next_back();
        let earlier = earlier.and_then(|((by, _), period)| (*by == authors).then_some(period));
        let own = [stated.get(authors), earlier.filter(is_past)];
        own.into_iter().flatten().any(|period| spares(it, *period))
    }));
    let by_tier = shared_periods(claims, cardinality, |it| {
        (!it.is_addition()).then(|| it.tier())
    });
    yielding.extend(claims.extract_if(.., |it| {
        (by_tier.range(..=it.tier())).any(|(_, period)| spares(it, *period))
    }));
    yielding
}

/// For each author and timestamp, the time that the dated additions up to that timestamp share.
fn added_periods<'a>(
    claims: &[OrderedClaim<'_, 'a>],
    cardinality: Cardinality,
) -> BTreeMap<AuthorsAt<'a>, Validity> {
    let mut periods = shared_periods(claims, cardinality, |it| {
        it.is_addition().then_some((it.claim.authors, it.moment()))
    });
    let mut so_far = BTreeMap::<_, Validity>::new();
    for ((authors, _), period) in &mut periods {
        let shared = so_far.entry(*authors).or_default();
        *shared = shared.overlap(*period).unwrap_or(*shared);
        *period = *shared;
    }
    periods
}

/// For each key, the time that all its dated claims in force share. One of their periods is spared
/// exactly if that time is.
fn shared_periods<'c, 'a, Key: Ord>(
    claims: &[OrderedClaim<'c, 'a>],
    cardinality: Cardinality,
    key_of: impl Fn(&OrderedClaim<'c, 'a>) -> Option<Key>,
) -> BTreeMap<Key, Validity> {
    let mut periods = BTreeMap::<_, Validity>::new();
    for (one, replacement) in claims.iter().zip(replacements(claims, cardinality)) {
        if let Some(key) = key_of(one).filter(|_| is_dated(one) && replacement.is_none()) {
            let shared = periods.entry(key).or_default();
            *shared = shared.overlap(one.claim.validity).unwrap_or(*shared);
        }
    }
    periods
}

fn is_dated(one: &OrderedClaim<'_, '_>) -> bool {
    one.claim.validity.is_bounded() && is_active(one)
}

fn spares(one: &OrderedClaim<'_, '_>, period: Validity) -> bool {
    is_active(one) && one.claim.spares(period)
}
