//! Lists: statements whose claims have positions.
//!
//! A list has one claim for each value. It is stated as a whole, grows by [`additions`], and
//! shrinks by retractions. The order counts unless the list says otherwise or its predicate has
//! many values.

mod additions;
mod held;
mod orders;
mod rivals;

pub(super) use additions::{has_additions, take_repeated, uphold_additions};
pub(super) use held::held;
pub(super) use orders::part_by_order;
pub(super) use rivals::rivals;

use super::order::OrderedClaim;
use super::statements::all_differ;
use super::{Cardinality, LensContext};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The meta key for a claim's zero-based position in its list.
pub const POSITION_META_KEY: &str = "position";
/// The meta key for the time at which a claim was appended to a list whose timestamp it took, in
/// milliseconds. Additions were written so before format version 4.
pub const ADDED_META_KEY: &str = "added";
/// The meta key that marks a list as unordered when set to [`ANY_ORDER`].
pub const ORDER_META_KEY: &str = "order";
/// The `order` value that makes a list a set, whose positions only affect display.
pub const ANY_ORDER: &str = "any";

/// Whether any candidate has a list position.
pub(super) fn has_positions(candidates: &[OrderedClaim<'_, '_>]) -> bool {
    candidates.iter().any(|one| one.claim.position.is_some())
}

/// Sorts equally new additions by position and value, and the other candidates too if they have
/// lists. By their ids, the same lists would merge differently on each subject.
pub(super) fn order_ties(candidates: &mut [OrderedClaim<'_, '_>], cardinality: Cardinality) {
    if (candidates.array_windows()).all(|[a, b]| a.clamped != b.clamped) {
        return;
    }
    let stated = || candidates.iter().filter(|it| !it.is_addition());
    let mut rows = BTreeSet::new();
    let has_lists = cardinality == Cardinality::Many
        || stated().any(|it| it.claim.position.is_some())
        || (!all_differ(candidates) && stated().any(|it| !rows.insert((it.claim.authors, it.row))));
    for one in candidates.iter_mut() {
        one.ties_by_value = has_lists || one.is_addition();
    }
    candidates.sort_by_key(|it| {
        let value = (it.claim.position, it.quantity(), it.claim.authors);
        (Reverse(it.clamped), it.ties_by_value.then_some(value))
    });
}

/// The claims of one author, in the order of their list.
struct AuthorList<'s, 'c, 'a>(Vec<&'s OrderedClaim<'c, 'a>>);

impl<'s, 'c, 'a> AuthorList<'s, 'c, 'a> {
    /// Builds a list from claims sorted best first. Drops duplicates of a value at the same
    /// position, which come from concurrent additions.
    fn new(mut claims: Vec<&'s OrderedClaim<'c, 'a>>) -> Self {
        let mut seen = BTreeSet::new();
        claims.retain(|one| seen.insert((one.group, one.claim.position)));
        claims.sort_by_key(|one| (one.is_addition(), one.claim.list_order()));
        Self(claims)
    }

    fn has_positions(&self) -> bool {
        self.0.iter().any(|one| one.claim.position.is_some())
    }

    fn is_ordered(&self, context: &LensContext) -> bool {
        // A table may have a column `position` of its own, which all values of a row share.
        let mut pairs = self.0.array_windows();
        let share_one = self.0.len() > 1
            && pairs.all(|[a, b]| a.claim.position == b.claim.position && !b.is_addition());
        // A value appended to a set has a position, but that does not make the set ordered.
        let unplaced = self.0.iter().filter(|one| one.claim.position.is_none());
        context.cardinality == Cardinality::One
            && self.has_positions()
            && unplaced.count() < 2
            && !share_one
            && !self.0.iter().any(|one| one.claim.is_of_a_set)
    }
}
