//! Lists: statements whose claims have positions.
//!
//! A list is one claim for each value, all with one timestamp. A value that is added later takes
//! that timestamp too, so that the others keep their votes and concurrent additions all stay. The
//! order counts unless the list says otherwise or its predicate has many values.

mod held;
mod orders;
mod rivals;

pub(super) use held::held;
pub(super) use orders::part_by_order;
pub(super) use rivals::rivals;

use super::order::OrderedClaim;
use super::{Cardinality, LensContext};
use std::collections::BTreeSet;

/// The meta key of a claim's place in its list, from 0.
pub const POSITION_META_KEY: &str = "position";
/// The meta key of the time at which a claim joined a list that was there, in milliseconds.
pub const ADDED_META_KEY: &str = "added";
/// The meta key under which the claims of a list may say [`ANY_ORDER`].
pub const ORDER_META_KEY: &str = "order";
/// Makes a list a set: its positions only say how to show it.
pub const ANY_ORDER: &str = "any";

/// Whether any of the candidates is of a list.
pub(super) fn has_positions(candidates: &[OrderedClaim<'_, '_>]) -> bool {
    candidates.iter().any(|one| one.claim.position.is_some())
}

/// The claims of one author, in the order of their list.
struct AuthorList<'s, 'c, 'a>(Vec<&'s OrderedClaim<'c, 'a>>);

impl<'s, 'c, 'a> AuthorList<'s, 'c, 'a> {
    /// Of claims that stand best first. A value at one position counts once: two writers have added
    /// it at the same time.
    fn new(mut claims: Vec<&'s OrderedClaim<'c, 'a>>) -> Self {
        let mut seen = BTreeSet::new();
        claims.retain(|one| seen.insert((one.group, one.claim.position)));
        claims.sort_by_key(|one| one.claim.list_order());
        Self(claims)
    }

    fn has_positions(&self) -> bool {
        self.0.iter().any(|one| one.claim.position.is_some())
    }

    fn is_ordered(&self, context: &LensContext) -> bool {
        // A table may have a column `position` of its own, which all values of a row share.
        let mut pairs = self.0.array_windows();
        let share_one =
            self.0.len() > 1 && pairs.all(|[a, b]| a.claim.position == b.claim.position);
        // A value that joins a set has a position, and gives the others no order.
        let unplaced = self.0.iter().filter(|one| one.claim.position.is_none());
        context.cardinality == Cardinality::One
            && self.has_positions()
            && unplaced.count() < 2
            && !share_one
            && !self.0.iter().any(|one| one.claim.is_of_a_set)
    }
}
