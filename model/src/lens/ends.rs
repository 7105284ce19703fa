//! Ends: an author's word that a value stops holding at some moment, and has held until then.
//!
//! An **end** is a `deprecated` claim of the value that is valid from that moment, and is marked to
//! spare the past. Like any deprecation, it replaces the value from then on. It also closes the
//! value's period: undated claims that are made later give way there, and earlier ones do not. So
//! an end changes no answer about the time before it.

use super::order::OrderedClaim;
use super::{Cardinality, LensContext, LensTerms, Rule, StoredClaim};
use crate::record::{SourceClass, Validity};
use crate::time::{Stamp, Timestamp, ValidTime};
use std::collections::{BTreeMap, BTreeSet};

/// The format version from which all nodes know that an end closes a period.
pub const ENDS_SINCE: u16 = 5;

/// The end of a claim's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ValueEnd {
    /// The first moment at which the value does not hold.
    pub at: ValidTime,
    /// Undated claims that are made from this time on give way to the value's past. It is never
    /// before `at`, since reads rely on such claims holding from their own time on.
    pub closed_at: ValidTime,
}

impl StoredClaim<'_> {
    /// Whether this claim is the end of a value.
    pub fn is_end(&self) -> bool {
        self.marks.mark_an_end(self.lifecycle, self.validity)
    }

    /// The claim's validity up to the end of its value.
    pub fn period(&self) -> Validity {
        self.validity.until(self.end.map(|it| it.at))
    }
}

/// Gives each claim the earliest end in force that its authors have stated for its value.
pub fn apply_ends(claims: &mut [StoredClaim<'_>], context: &LensContext, as_of: Stamp) {
    if !claims.iter().any(StoredClaim::is_end) {
        return;
    }
    let sifted = super::resolve(Rule::None.into(), claims, &LensTerms::at(as_of), context);
    let void = sifted.excluded.iter();
    let void = void.filter(|it| !it.reason.depends_on_period());
    let void = BTreeSet::from_iter(void.map(|it| it.claim));
    let mut ends = BTreeMap::<_, Vec<_>>::new();
    for (at, claim) in claims.iter().enumerate().filter(|(_, it)| it.is_end()) {
        let of_value = ends.entry((claim.authors, claim.value, claim.unit));
        of_value
            .or_default()
            .extend(claim.validity.from().map(|from| StatedEnd {
                from,
                stated: claim.clamped_timestamp(),
                is_in_force: !void.contains(&at),
            }));
    }
    for claim in claims.iter_mut().filter(|it| it.is_active()) {
        let of_value = ends.get(&(claim.authors, claim.value, claim.unit));
        claim.end = of_value.and_then(|ends| end_of(claim, ends));
    }
}

/// One end of a value, which may have been retracted.
struct StatedEnd {
    from: ValidTime,
    stated: Timestamp,
    is_in_force: bool,
}

fn end_of(claim: &StoredClaim<'_>, ends: &[StatedEnd]) -> Option<ValueEnd> {
    let own = ends.iter().filter(|end| {
        end.stated > claim.clamped_timestamp()
            && Some(end.from) > claim.validity.from()
            && claim.validity.contains(end.from)
    });
    let in_force = own.clone().filter(|it| it.is_in_force);
    let at = in_force.map(|it| it.from).min()?;
    // Moving an end must not reopen the period for the claims that have given way to it.
    let first_closed = own.map(|it| it.from.max(it.stated.into())).min()?;
    let closed_at = first_closed.max(at);
    Some(ValueEnd { at, closed_at })
}

/// Removes the undated claims that give way to a value which had ended when they were made, and
/// returns them. All `claims` must be valid at `moment`, and sorted newest first.
pub(super) fn take_yielding_to_ended<'c, 'a>(
    claims: &mut Vec<OrderedClaim<'c, 'a>>,
    moment: ValidTime,
    cardinality: Cardinality,
) -> Vec<OrderedClaim<'c, 'a>> {
    if claims.iter().all(|it| it.claim.end.is_none()) {
        return Vec::new();
    }
    let may_give_way = |it: &StoredClaim<'_>| {
        it.is_active() && it.marks.spares.is_some() && !it.validity.is_bounded()
    };
    // The time from which the claims of these authors, and of each tier, find a period closed.
    let mut by_authors = BTreeMap::new();
    let mut by_tier = BTreeMap::<SourceClass, ValidTime>::new();
    let mut replacing = BTreeMap::new();
    for one in claims.iter().filter(|it| it.claim.is_active()) {
        let claim = one.claim;
        let is_replaced =
            one.gap.is_some() || replacing.get(claim.authors) > Some(&claim.timestamp);
        if claim.replaces_other_values(cardinality) && !may_give_way(claim) {
            replacing.entry(claim.authors).or_insert(claim.timestamp);
        }
        let Some(end) = claim.end.filter(|it| moment < it.at && !is_replaced) else {
            continue;
        };
        let closed = end.closed_at;
        let note = |first: &mut ValidTime| *first = closed.min(*first);
        note(by_authors.entry(claim.authors).or_insert(closed));
        if !one.is_addition() {
            note(by_tier.entry(one.tier()).or_insert(closed));
        }
    }
    Vec::from_iter(claims.extract_if(.., |it| {
        let others = by_tier.range(..=it.tier()).map(|(_, closed)| closed);
        let mut closed = others.chain(by_authors.get(it.claim.authors));
        may_give_way(it.claim) && closed.any(|closed| *closed <= it.clamped.into())
    }))
}
