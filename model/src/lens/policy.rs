//! How the claims on a predicate are resolved, as its definition says.

use super::Lens;
use crate::comparison::{Tolerance, ValueComparison};

/// The lens settings in a predicate's definition. The default overrides nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PredicatePolicy {
    /// The default lens for this predicate. It must be one that picks a winner.
    pub lens: Option<Lens>,
    /// How the predicate's values are compared.
    pub comparison: ValueComparison,
    /// Whether `evidence` answers with the weighted median of the numbers.
    pub takes_median: bool,
}

/// A query's comparison options, which override those of the predicate's definition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RequestedComparison {
    /// Whether different spellings count as different values; `None` if the query does not say.
    pub exact: Option<bool>,
    /// The maximum difference between numbers that agree; `None` if the query does not say.
    pub tolerance: Option<Tolerance>,
}

impl RequestedComparison {
    /// Applies these options on top of the predicate's `defined` comparison.
    pub(super) fn over(self, defined: ValueComparison) -> ValueComparison {
        let inherited = defined.tolerance.filter(|_| self.exact != Some(true));
        ValueComparison {
            exact: (self.exact).unwrap_or(defined.exact && self.tolerance.is_none()),
            tolerance: self.tolerance.or(inherited),
        }
    }
}

/// Parses a comparison mode: true for `exact`, false for `natural`, and otherwise `None`.
pub fn is_exact(word: &str) -> Option<bool> {
    match word {
        "exact" => Some(true),
        "natural" => Some(false),
        _ => None,
    }
}
