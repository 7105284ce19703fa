//! Decides whether two values agree, as people would judge it.
//!
//! Texts agree if they differ only in spelling, and numbers if they lie within a [`Tolerance`].
//! From version 6 of the lenses on, so do equal amounts in different units and references to one
//! thing, and a coarser value supports a finer one that it contains. Where in doubt values stay
//! apart: a false conflict is shown to somebody, a false agreement is not.

mod amount;
mod centres;
mod date;
mod groups;
mod instant;
mod meaning;
mod precision;
mod range;
mod spelling;
#[cfg(test)]
mod tests;
mod tolerance;
mod unit;

pub(crate) use amount::CommonUnits;
pub(crate) use date::{DatePrecision, WrittenDate};
pub use groups::{ConflictKind, ValueGroups};
pub(crate) use instant::order_of_instants;
pub(crate) use meaning::{ComparedValue, MeaningRules};
pub use range::AmountRange;
pub(crate) use spelling::with_folded_letters;
pub use tolerance::Tolerance;
pub use unit::{UNIT_META_KEY, unit_in_force, unit_key, unit_of_truth};

use crate::lens::ClaimValue;
use crate::record::SourceClass;
use icu_normalizer::ComposingNormalizerBorrowed;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// A value with its unit. Two are equal only if they are written alike.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Quantity<'a> {
    /// The claimed value, without its unit.
    pub value: ClaimValue<'a>,
    /// Its [unit in force](unit_in_force), which counts only for a number. May be empty.
    pub unit: &'a str,
}

/// How values are compared. The default is as people compare them, without a tolerance.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ValueComparison {
    /// If true, differently spelled texts and numbers in different units never agree.
    pub exact: bool,
    /// The maximum difference between numbers that agree. Applies even if `exact` is set.
    pub tolerance: Option<Tolerance>,
}

impl ValueComparison {
    /// Only equal values agree.
    pub const EXACT: Self = Self {
        exact: true,
        tolerance: None,
    };

    /// Whether two values of a predicate are equal, allowing for spelling, units and the tolerance.
    /// An absolute tolerance is in the unit of `one`.
    pub fn same(self, predicate: &str, one: Quantity<'_>, other: Quantity<'_>) -> bool {
        self.joins(predicate, [one, other], false)
    }

    /// Whether two values are the [same](Self::same), or one contains the other, as a year does a
    /// day.
    pub fn compatible(self, predicate: &str, one: Quantity<'_>, other: Quantity<'_>) -> bool {
        self.joins(predicate, [one, other], !self.exact)
    }

    fn joins(self, predicate: &str, pair: [Quantity<'_>; 2], heeds_precision: bool) -> bool {
        let pair @ [one, other] = pair.map(|Quantity { value, unit }| Quantity {
            value,
            unit: if value.is_number() {
                unit_key(unit.trim())
            } else {
                ""
            },
        });
        if one.unit == other.unit && self.agree(one.value, other.value) {
            return true;
        }
        let rules = MeaningRules {
            comparison: self,
            heeds_precision,
            predicate,
            unit: one.unit,
            referents: &BTreeMap::new(),
        };
        let values = pair.map(|quantity| ComparedValue {
            quantity,
            written: None,
            tier: SourceClass::Anecdotal,
            weight: 1,
        });
        rules.may_join(values.into_iter()) && {
            let mut groups = ValueGroups::by_unit(&pair.map(|it| (it.unit, it.value)), Self::EXACT);
            rules.join(&values, &mut groups);
            groups.groups == 1
        }
    }

    /// Whether two values of one unit agree by their spelling or the tolerance. Symmetric; with a
    /// tolerance not transitive, so that more than two values need [`ValueGroups`].
    pub fn agree(self, one: ClaimValue<'_>, other: ClaimValue<'_>) -> bool {
        match (one, other, self.tolerance) {
            _ if one == other => true,
            (ClaimValue::Number(one), ClaimValue::Number(other), Some(tolerance)) => {
                tolerance.covers(one, other)
            }
            (ClaimValue::Text(_), ClaimValue::Text(_), _) => {
                !self.exact && comparison_key(one) == comparison_key(other)
            }
            _ => false,
        }
    }
}

/// Returns a key that is equal for exactly those values that agree without a tolerance.
///
/// Learned models store it, so the key of a value must not change.
pub fn comparison_key(value: ClaimValue<'_>) -> String {
    let mut key = String::new();
    write_key(value, &mut key);
    key
}

/// Appends a value's comparison key: a type letter, a colon and the normalised value.
fn write_key(value: ClaimValue<'_>, out: &mut String) {
    match value {
        ClaimValue::Text(text) => {
            let text = composed(text);
            if let Some(instant) = instant::WrittenInstant::read(&text) {
                instant.write_key(out);
            } else {
                out.push_str("t:");
                spelling::write_folded(&text, out);
            }
        }
        ClaimValue::Number(number) => {
            out.push_str("n:");
            out.push_str(ryu_js::Buffer::new().format(number));
        }
        ClaimValue::Boolean(truth) => out.push_str(if truth { "b:true" } else { "b:false" }),
        ClaimValue::Reference(subject) => {
            out.push_str("r:");
            out.push_str(&composed(subject));
        }
    }
}

/// Trims a text and normalises it to NFC, as for equality.
fn composed(text: &str) -> Cow<'_, str> {
    let text = text.trim();
    if text.is_ascii() {
        return Cow::Borrowed(text);
    }
    ComposingNormalizerBorrowed::new_nfc().normalize(text)
}
