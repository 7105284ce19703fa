//! Compares the winning values of two answers to a question.

use crate::comparison::{
    DatePrecision, Quantity, ValueComparison, WrittenDate, unit_in_force, unit_key,
};
use crate::lens::{ClaimValue, Resolution};
use std::collections::BTreeMap;

/// A winning value, with its effective unit if it is a number.
type HeldQuantity<'a> = (ClaimValue<'a>, String);

/// The winning values of an answer. The default is empty.
#[derive(Debug, Default)]
pub struct HeldValues<'a> {
    /// The values, in list order.
    values: Vec<HeldQuantity<'a>>,
    is_ordered: bool,
    /// The predicate, if its numbers are compared across units.
    converting: Option<&'a str>,
    /// Maps every spelling of a winning value to a number that identifies the value.
    spellings: BTreeMap<HeldQuantity<'a>, usize>,
}

impl<'a> HeldValues<'a> {
    /// Extracts the winning values from a resolution. `stated` returns the value and the stated
    /// unit of the claim at an index.
    pub fn of(
        resolution: &Resolution,
        predicate: &'a str,
        stated: impl Fn(usize) -> Option<(ClaimValue<'a>, &'a str)>,
    ) -> Self {
        let summary = resolution.summary.as_ref();
        // Decisions that name no unit all take the same one from the other claims.
        let decided = summary.filter(|it| it.decision.is_some());
        let implied = decided.and_then(|it| it.implied_units.values().next());
        let defined = implied.or(summary.map(|it| &it.unit));
        let quantity = |claim| {
            let (value, unit) = stated(claim)?;
            let unit = unit_key(unit_in_force(unit, defined.map_or("", String::as_str)));
            Some((
                value,
                if value.is_number() {
                    unit.to_owned()
                } else {
                    String::new()
                },
            ))
        };
        let values: Vec<_> = resolution.held().into_iter().filter_map(quantity).collect();
        let mut spellings: BTreeMap<_, _> = values.iter().cloned().zip(0..).collect();
        let rows = summary
            .iter()
            .flat_map(|it| &it.support)
            .flat_map(|it| &it.rows);
        for (row, number) in rows.filter(|row| row.stands).zip(values.len()..) {
            let shown = stated(row.claim).map(|(value, _)| precision(value));
            let forms = row
                .variants
                .iter()
                .copied()
                .chain([row.claim])
                .filter_map(quantity);
            // A year agrees with its days, but going from a year to a day still counts as a change.
            let alike = forms.filter(|(value, _)| Some(precision(*value)) == shown);
            spellings.extend(alike.map(|it| (it, number)));
        }
        Self {
            values,
            is_ordered: resolution.is_ordered(),
            converting: summary.and_then(|it| it.converts_units.then_some(predicate)),
            spellings,
        }
    }

    /// Whether the answer has no value.
    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// Whether both answers have the same values. Two spellings match if either answer has both,
    /// and two ordered lists match only in the same order.
    pub fn are_the_same(&self, other: &Self) -> bool {
        let are_alike_in = |judge: &Self| {
            let [ones, others] = [self, other].map(|held| {
                let mut numbers =
                    Vec::from_iter(held.values.iter().map(|it| judge.spellings.get(it)));
                if !(self.is_ordered && other.is_ordered) {
                    numbers.sort_unstable();
                }
                numbers
            });
            ones == others
        };
        are_alike_in(self) || are_alike_in(other) || self.have_equal_amounts(other)
    }

    /// Whether both answers have identical values, in the same order if either is ordered.
    pub(super) fn are_written_alike(&self, other: &Self) -> bool {
        let [mut ones, mut others] = [self, other].map(|held| Vec::from_iter(&held.values));
        if !(self.is_ordered || other.is_ordered) {
            ones.sort_unstable();
            others.sort_unstable();
        }
        ones == others
    }

    /// Whether both answers have equal values after unit conversion.
    fn have_equal_amounts(&self, other: &Self) -> bool {
        let Some(predicate) = self.converting.and(other.converting) else {
            return false;
        };
        let [mut ones, mut others] = [self, other].map(|held| {
            Vec::from_iter(held.values.iter().map(|(value, unit)| Quantity {
                value: *value,
                unit,
            }))
        });
        if !(self.is_ordered && other.is_ordered) {
            let first = ones.iter().find(|it| it.value.is_number());
            let unit = first.map_or("", |it| it.unit);
            let key = |it: &Quantity<'_>| {
                let amount = it.in_unit(predicate, unit).filter(|_| it.value.is_number());
                amount.map_or_else(|| (it.value.typed(), 0), |it| (String::new(), it.to_bits()))
            };
            ones.sort_by_cached_key(key);
            others.sort_by_cached_key(key);
        }
        let are_equal = |(one, other): (Quantity<'_>, Quantity<'_>)| match one.value.is_number()
            && other.value.is_number()
        {
            true => ValueComparison::default().same(predicate, one, other),
            false => one.value == other.value,
        };
        ones.len() == others.len() && ones.into_iter().zip(others).all(are_equal)
    }
}

fn precision(value: ClaimValue<'_>) -> Option<DatePrecision> {
    let ClaimValue::Text(text) = value else {
        return None;
    };
    WrittenDate::read(text).map(|date| date.precision)
}
