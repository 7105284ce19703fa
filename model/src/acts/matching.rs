//! Finds the claims that state a value which an act names.
//!
//! No tolerance applies: removing 100 must not remove 101.

use super::ActValue;
use super::question::{AgentView, ClaimSet};
use crate::comparison::{Quantity, ValueComparison, comparison_key, unit_in_force};
use crate::lens::{ClaimValue, StoredClaim};
use crate::units::WrittenUnit;
use std::collections::BTreeMap;

/// Upper bound on the relative rounding error of a unit conversion.
const CONVERSION_ERROR_MAX: f64 = 1e-9;

/// An index of claims by value.
pub(super) struct ValueIndex<'a> {
    view: &'a AgentView<'a>,
    by_key: BTreeMap<String, ClaimSet>,
    by_text: BTreeMap<String, ClaimSet>,
    /// Each numeric amount and its claim's index, grouped by unit. Includes texts such as `30 s`.
    amounts_by_unit: BTreeMap<&'a str, Vec<(f64, usize)>>,
}

impl<'a> ValueIndex<'a> {
    pub(super) fn of(view: &'a AgentView<'a>, claims: &ClaimSet) -> Self {
        let mut index = Self {
            view,
            by_key: BTreeMap::new(),
            by_text: BTreeMap::new(),
            amounts_by_unit: BTreeMap::new(),
        };
        for (at, claim) in view.each(claims) {
            index
                .by_key
                .entry(comparison_key(view.question.context.referent(claim.value)))
                .or_default()
                .insert(at);
            index
                .by_text
                .entry(claim.value.typed())
                .or_default()
                .insert(at);
            let stated = Quantity {
                value: claim.value,
                unit: unit_in_force(claim.unit, &view.question.context.unit),
            };
            if let Some((number, unit)) = amount(stated) {
                let amounts = index.amounts_by_unit.entry(unit).or_default();
                amounts.push((number, at));
            }
        }
        index
    }

    /// Finds the claims that state `wanted`, in any spelling or unit and under any alias. A number
    /// without a unit is read in each claim's own unit.
    pub(super) fn same(&self, wanted: &ActValue) -> ClaimSet {
        let context = self.view.question.context;
        let comparison = ValueComparison {
            tolerance: None,
            ..context.policy.comparison
        };
        let value = context.referent((&wanted.object).into());
        let unit = wanted.unit.as_deref();
        let is_same = |claim: &StoredClaim<'_>| {
            let stated = Quantity {
                value: context.referent(claim.value),
                unit: match unit_in_force(claim.unit, &context.unit) {
                    // Answers show a decision that has no unit in the unit of the rival claims.
                    "" if context.decisions.contains(&claim.id) => unit.unwrap_or_default(),
                    stated => stated,
                },
            };
            let wanted = Quantity {
                value,
                unit: unit.unwrap_or(stated.unit),
            };
            comparison.same(&context.predicate, stated, wanted)
        };
        let mut near = self.near_in_amount(Quantity {
            value,
            unit: unit.unwrap_or_default(),
        });
        let spelled = self.by_key.get(&comparison_key(value));
        near.extend(spelled.into_iter().flatten());
        self.view.those(&near, is_same)
    }

    /// Finds the claims to retract for `wanted`. Returns the exact matches if one of them counts.
    /// Otherwise matches any spelling and any type, because command-line arguments are untyped.
    pub(super) fn meant(&self, wanted: &ActValue, counting: &ClaimSet) -> ClaimSet {
        let value = ClaimValue::from(&wanted.object);
        let mut same = self.same(wanted);
        let equal = self.view.those(&same, |claim| claim.value == value);
        if !equal.is_disjoint(counting) {
            // Concurrent additions may have spelled one item in several ways.
            return &equal | &self.view.those(&same, |claim| claim.marks.is_addition());
        }
        let alike = self
            .by_text
            .get(&value.typed())
            .filter(|_| wanted.unit.is_none());
        same.extend(alike.into_iter().flatten());
        same
    }

    /// Finds the claims that may state the same amount. Parsing a unit is slow, so the value is
    /// converted once per unit instead of once per claim.
    fn near_in_amount(&self, wanted: Quantity<'_>) -> ClaimSet {
        let mut near = ClaimSet::new();
        if amount(wanted).is_none() {
            return near;
        }
        for (unit, amounts) in &self.amounts_by_unit {
            let Some(number) = wanted.in_unit(&self.view.question.context.predicate, unit) else {
                continue;
            };
            let reach = number.abs() * CONVERSION_ERROR_MAX;
            for &(stated, at) in amounts {
                if (stated - number).abs() <= reach {
                    near.insert(at);
                }
            }
        }
        near
    }
}

/// Extracts the number and unit from a numeric value, or from a text such as `30 s`.
fn amount(quantity: Quantity<'_>) -> Option<(f64, &str)> {
    let read = match quantity.value {
        ClaimValue::Text(text) => {
            Quantity::parse(text).filter(|it| WrittenUnit::read(it.unit).is_bare())?
        }
        ClaimValue::Number(_) | ClaimValue::Boolean(_) | ClaimValue::Reference(_) => quantity,
    };
    let ClaimValue::Number(number) = read.value else {
        return None;
    };
    Some((number, read.unit))
}
