//! Finds values that contain finer ones. A year contains its days, and a number contains the
//! numbers in another unit system that round to it.
//!
//! Between units that are whole multiples of each other nothing is taken to be rounded, so 5 kg
//! contains 11 lb, but neither 5.1 kg nor 5,100 g.

use super::amount::CommonAmount;
use super::date::WrittenDate;
use std::collections::BTreeSet;

/// Number of neighbours on each side with which a number is compared.
const NEIGHBOURS_MAX: usize = 32;

/// The ways in which some distinct values were written. One value may have several.
#[derive(Default)]
pub(super) struct WrittenForms<'a> {
    dates: BTreeSet<(WrittenDate, usize)>,
    amounts: Vec<RoundedAmount<'a>>,
}

struct RoundedAmount<'a> {
    value: usize,
    amount: CommonAmount<'a>,
    rounding: f64,
}

/// Pairs of a value and a coarser one that contains it.
#[derive(Default)]
pub(super) struct ValueContainers(BTreeSet<(usize, usize)>);

impl ValueContainers {
    /// The indices of the coarser values that contain `value`, as a year contains a day.
    pub(super) fn of(&self, value: usize) -> impl Iterator<Item = usize> {
        let pairs = self.0.range((value, 0)..=(value, usize::MAX));
        pairs.map(|(_, coarser)| *coarser)
    }
}

impl<'a> WrittenForms<'a> {
    pub(super) fn add_date(&mut self, value: usize, date: WrittenDate) {
        self.dates.insert((date, value));
    }

    pub(super) fn add_amount(&mut self, value: usize, amount: CommonAmount<'a>) {
        let rounding = amount.rounding();
        self.amounts.push(RoundedAmount {
            value,
            amount,
            rounding,
        });
    }

    /// Finds the pairs in which one value contains the other. Cost: O(n log n).
    pub(super) fn containers(&mut self) -> ValueContainers {
        let mut pairs = BTreeSet::new();
        for (date, finer) in &self.dates {
            for container in date.containers() {
                let stated = self.dates.range((container, 0)..=(container, usize::MAX));
                pairs.extend(stated.map(|(_, coarser)| (*finer, *coarser)));
            }
        }
        self.amounts.sort_by(|a, b| a.amount.order(&b.amount));
        for (place, coarser) in self.amounts.iter().enumerate() {
            let near = self.amounts.iter().take(place + NEIGHBOURS_MAX + 1);
            let near = near.skip(place.saturating_sub(NEIGHBOURS_MAX));
            let contained = near.filter(|finer| coarser.contains(finer));
            pairs.extend(contained.map(|finer| (finer.value, coarser.value)));
        }
        ValueContainers(pairs)
    }
}

impl RoundedAmount<'_> {
    fn contains(&self, other: &Self) -> bool {
        self.value != other.value
            && self.rounding >= other.rounding
            && self.amount.is_within(self.rounding, &other.amount)
            && (self.amount.number == other.amount.number
                || self.amount.needs_rounding(&other.amount))
    }
}
