//! Finds the claims that state a value which an act names.
//!
//! No tolerance applies: who removes 100 does not mean 101.

use super::ActValue;
use super::question::{AgentView, ClaimSet};
use crate::comparison::{Quantity, ValueComparison, comparison_key, unit_in_force};
use crate::lens::{ClaimValue, StoredClaim};
use std::collections::BTreeMap;

/// Some claims, by their values.
pub(super) struct ValueIndex<'a> {
    view: &'a AgentView<'a>,
    by_key: BTreeMap<String, ClaimSet>,
    by_text: BTreeMap<String, ClaimSet>,
    numbers_by_unit: BTreeMap<&'a str, ClaimSet>,
}

impl<'a> ValueIndex<'a> {
    pub(super) fn of(view: &'a AgentView<'a>, claims: &ClaimSet) -> Self {
        let mut index = Self {
            view,
            by_key: BTreeMap::new(),
            by_text: BTreeMap::new(),
            numbers_by_unit: BTreeMap::new(),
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
            if claim.value.is_number() {
                index
                    .numbers_by_unit
                    .entry(claim.unit)
                    .or_default()
                    .insert(at);
            }
        }
        index
    }

    /// The claims of a value, in any spelling or unit and under any alias. A bare number has the
    /// unit of each claim.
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
                    // Answers show it in the unit of the claims that it decides between.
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
        let converted = unit.into_iter().flat_map(|unit| {
            let numbers = self.numbers_by_unit.iter();
            numbers.filter_map(move |(other, claims)| (*other != unit).then_some(claims))
        });
        let near = converted.chain(self.by_key.get(&comparison_key(value)));
        near.flat_map(|claims| self.view.those(claims, is_same))
            .collect()
    }

    /// The claims that somebody means who takes a value back: of this very spelling if one of
    /// those counts. Else of any, and of any type, since a command line has only texts.
    pub(super) fn meant(&self, wanted: &ActValue, counting: &ClaimSet) -> ClaimSet {
        let value = ClaimValue::from(&wanted.object);
        let mut same = self.same(wanted);
        let equal = self.view.those(&same, |claim| claim.value == value);
        if !equal.is_disjoint(counting) {
            return equal;
        }
        let alike = self
            .by_text
            .get(&value.typed())
            .filter(|_| wanted.unit.is_none());
        same.extend(alike.into_iter().flatten());
        same
    }
}
