//! How far the values of two things speak for their being one.

use super::{NamedThing, StatedValue};
use std::cmp::Ordering;
use std::collections::BTreeMap;

/// Numbers agree up to this relative difference,
const NEAR: f64 = 0.03;
/// and disagree beyond this one.
const FAR: f64 = 0.15;
/// The log-odds of a text that disagrees, and of a number that is twice the other.
const DISAGREEMENT: f64 = -2.0;
/// How many values of a thing lead to candidates.
const LEADING_VALUES_MAX: usize = 8;

/// All values of each property in order, each with its thing.
pub(super) struct ValueColumns<'a>(BTreeMap<usize, Vec<(&'a StatedValue, usize)>>);

/// The comparison of the values of two things.
#[derive(Default)]
pub(super) struct ValueEvidence {
    pub(super) compared: u32,
    pub(super) agreeing: u32,
    pub(super) log_odds: f64,
}

impl<'a> ValueColumns<'a> {
    pub(super) fn of(things: &'a [NamedThing]) -> Self {
        let mut columns = BTreeMap::<_, Vec<_>>::new();
        for (place, thing) in things.iter().enumerate() {
            for (property, value) in &thing.values {
                columns.entry(*property).or_default().push((value, place));
            }
        }
        for column in columns.values_mut() {
            column.sort_by(|one, other| one.0.partial_cmp(other.0).unwrap_or(Ordering::Equal));
        }
        Self(columns)
    }

    /// The things whose values are next to those of `thing`.
    pub(super) fn neighbours(&self, thing: &NamedThing) -> Vec<usize> {
        let mut found = Vec::new();
        for (property, value) in thing.values.iter().take(LEADING_VALUES_MAX) {
            let column = self.column(*property);
            let at = column.partition_point(|(other, _)| *other < value);
            let around = column.iter().skip(at.saturating_sub(2)).take(5);
            found.extend(around.map(|(_, place)| *place));
        }
        found
    }

    pub(super) fn evidence(&self, one: &NamedThing, other: &NamedThing) -> ValueEvidence {
        let mut evidence = ValueEvidence::default();
        let mut against = 0.0;
        for (property, own) in &one.values {
            let Some(theirs) = other.values.get(property) else {
                continue;
            };
            evidence.compared += 1;
            let distance = distance(own, theirs);
            if distance <= NEAR {
                evidence.agreeing += 1;
                evidence.log_odds += self.rarity(*property, own, distance);
            } else if distance > FAR {
                against += DISAGREEMENT * doublings(own, theirs);
            }
        }
        // The values of one thing depend on each other, as those of successive years do.
        let compared = f64::from(evidence.compared.max(1));
        evidence.log_odds *= compared.min(4.0).sqrt() / compared;
        // Sources that draw a border differently do so in every year: that is one disagreement.
        evidence.log_odds += against / compared;
        evidence
    }

    /// The log-odds of an agreement: the fewer things agree as well, the higher.
    fn rarity(&self, property: usize, value: &StatedValue, distance: f64) -> f64 {
        let (low, high) = match value {
            StatedValue::Number(number) if distance > 0.0 => {
                let reach = number.abs() * NEAR;
                (
                    StatedValue::Number(number - reach),
                    StatedValue::Number(number + reach),
                )
            }
            StatedValue::Number(_) | StatedValue::Text(_) => (value.clone(), value.clone()),
        };
        let column = self.column(property);
        let alike = column.partition_point(|(it, _)| **it <= high)
            - column.partition_point(|(it, _)| **it < low);
        let count = |count: usize| f64::from(u32::try_from(count).unwrap_or(u32::MAX));
        (0.7 * (count(column.len()) / count(alike.max(2))).ln()).min(3.0)
    }

    fn column(&self, property: usize) -> &[(&'a StatedValue, usize)] {
        self.0.get(&property).map_or(&[], Vec::as_slice)
    }
}

/// How often the smaller number doubles to reach the larger, up to three; one for other values.
fn doublings(one: &StatedValue, other: &StatedValue) -> f64 {
    match (one, other) {
        (StatedValue::Number(one), StatedValue::Number(other)) if one * other > 0.0 => {
            (one / other).log2().abs().min(3.0)
        }
        _ => 1.0,
    }
}

fn distance(one: &StatedValue, other: &StatedValue) -> f64 {
    match (one, other) {
        _ if one == other => 0.0,
        (StatedValue::Number(one), StatedValue::Number(other)) => {
            (one - other).abs() / one.abs().max(other.abs())
        }
        _ => 1.0,
    }
}
