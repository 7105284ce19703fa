//! How the claims on a predicate are resolved, as its definition says.

use super::Lens;
use crate::comparison::{Tolerance, ValueComparison};

/// What a predicate's definition says about lenses. By default nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PredicatePolicy {
    /// The lens of queries that name none. It picks a winner.
    pub lens: Option<Lens>,
    /// When two values agree.
    pub comparison: ValueComparison,
    /// Whether `evidence` answers with the weighted median of the numbers.
    pub takes_median: bool,
}

/// What a query says about comparing values. It takes precedence over the predicate's definition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RequestedComparison {
    /// Whether spellings stay apart.
    pub exact: Option<bool>,
    /// How far numbers may differ and agree.
    pub tolerance: Option<Tolerance>,
}

impl RequestedComparison {
    /// The comparison of a query on a predicate that is defined with `defined`.
    pub(super) fn over(self, defined: ValueComparison) -> ValueComparison {
        let inherited = defined.tolerance.filter(|_| self.exact != Some(true));
        ValueComparison {
            exact: (self.exact).unwrap_or(defined.exact && self.tolerance.is_none()),
            tolerance: self.tolerance.or(inherited),
        }
    }
}

/// Reads the word for a comparison: whether it is `exact`, and not `natural`.
pub fn is_exact(word: &str) -> Option<bool> {
    match word {
        "exact" => Some(true),
        "natural" => Some(false),
        _ => None,
    }
}
