//! Joins groups of spellings by what their values mean, as lenses do from version 6 on.
//!
//! First, equal amounts and references to one thing are merged. The distinct values are then
//! sorted, and [`super::centres`] clusters those that are near or contain each other.

use super::amount::{CommonAmount, CommonUnits, split_amount};
use super::centres::ValueCentres;
use super::date::WrittenDate;
use super::groups::look_near;
use super::precision::WrittenForms;
use super::{ConflictKind, Quantity, ValueComparison, ValueGroups};
use crate::lens::{ClaimValue, Millionths};
use crate::record::SourceClass;
use std::cmp::{Ordering, Reverse};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// A value as a claim states it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ComparedValue<'a> {
    /// The value, with the [key](super::unit_key) of its unit.
    pub quantity: Quantity<'a>,
    /// The original quantity, if the claim says that an import converted it.
    pub written: Option<Quantity<'a>>,
    pub tier: SourceClass,
    pub weight: Millionths,
}

/// The settings for comparing a question's values by meaning.
#[derive(Clone, Copy)]
pub(crate) struct MeaningRules<'a> {
    pub comparison: ValueComparison,
    /// Whether a value supports a finer one that it contains.
    pub heeds_precision: bool,
    pub predicate: &'a str,
    /// The predicate's unit; may be empty.
    pub unit: &'a str,
    /// Maps each subject that has aliases to its canonical name.
    pub referents: &'a BTreeMap<String, String>,
}

/// A value's normalised meaning, which is equal for equivalent values.
#[derive(Clone, Copy)]
enum ValueMeaning<'a> {
    Amount(CommonAmount<'a>),
    Referent(&'a str),
    /// A value that is compared only by spelling. Holds the rank of its group's first value.
    Spelled(usize),
}

impl<'a> MeaningRules<'a> {
    /// Whether any of these values may agree beyond their spelling. It allocates nothing.
    pub(crate) fn may_join(&self, values: impl Iterator<Item = ComparedValue<'a>>) -> bool {
        let mut first_unit = None;
        let mut first_precision = None;
        for ComparedValue {
            quantity, written, ..
        } in values
        {
            let may_agree = match quantity.value {
                ClaimValue::Number(_) => {
                    self.comparison.tolerance.is_some()
                        || written.is_some()
                        || *first_unit.get_or_insert(quantity.unit) != quantity.unit
                }
                ClaimValue::Text(text) => split_amount(text).is_some(),
                ClaimValue::Reference(subject) => self.referents.contains_key(subject),
                ClaimValue::Boolean(_) => false,
            };
            let differs = |date: WrittenDate| {
                *first_precision.get_or_insert(date.precision) != date.precision
            };
            if may_agree || WrittenDate::of(quantity).is_some_and(differs) {
                return true;
            }
        }
        false
    }

    /// Merges `groups`, which group `values` by spelling, where their meanings agree. `values` must
    /// be sorted newest first. Cost: O(n log n).
    pub(crate) fn join(&self, values: &[ComparedValue<'a>], groups: &mut ValueGroups) {
        // In this order, neither a weaker nor a newer value changes the meaning of another.
        let mut ranked: Vec<_> = values
            .iter()
            .zip(&mut groups.group_of)
            .enumerate()
            .collect();
        ranked.sort_unstable_by_key(|(age, (value, _))| (value.tier, Reverse(*age)));
        let mut units = match self.comparison.exact {
            true => CommonUnits::none(),
            false => CommonUnits::new(self.predicate, self.unit),
        };
        let mut meanings = BTreeMap::new();
        let mut read = Vec::with_capacity(values.len());
        let mut seen = BTreeSet::new();
        for (rank, (_, (value, group))) in ranked.into_iter().enumerate() {
            let meaning = *meanings.entry(*group).or_insert_with(|| {
                self.meaning(value.quantity, &mut units)
                    .unwrap_or(ValueMeaning::Spelled(rank))
            });
            let is_new = self.heeds_precision && seen.insert((value.quantity, value.written));
            let amount = is_new.then(|| value.as_written(&mut units)).flatten();
            read.push(ReadValue {
                value,
                meaning,
                amount,
                group,
            });
        }
        let mut line: Vec<_> = meanings.into_values().collect();
        line.sort_by(ValueMeaning::order);
        line.dedup_by(|a, b| a.order(b).is_eq());
        self.gather(&line, &mut read);
        let numbers = read
            .iter()
            .filter(|one| one.value.quantity.value.is_number());
        let units: BTreeSet<_> = numbers
            .filter_map(|one| Some(one.meaning.amount()?.unit))
            .collect();
        groups.has_unlike_units = units.len() > 1;
        groups.renumber();
        groups.kind = self.kind(&line, groups);
    }

    fn meaning(
        &self,
        quantity: Quantity<'a>,
        units: &mut CommonUnits<'a>,
    ) -> Option<ValueMeaning<'a>> {
        if let ClaimValue::Reference(subject) = quantity.value {
            return Some(ValueMeaning::Referent(self.referents.get(subject)?));
        }
        units.amount(quantity).map(ValueMeaning::Amount)
    }

    /// Clusters the values, strongest tier first, and sets each one's group to its leader's index.
    fn gather(&self, line: &[ValueMeaning<'a>], read: &mut [ReadValue<'_, 'a>]) {
        let near = (0..line.len()).map(|place| self.near(line, place).unwrap_or(place..place + 1));
        let mut centres = ValueCentres::new(near.collect());
        let mut forms = WrittenForms::default();
        for tier in read.chunk_by_mut(|a, b| a.value.tier == b.value.tier) {
            for one in tier.iter_mut() {
                let place = line.partition_point(|other| other.order(&one.meaning).is_lt());
                *one.group = place;
                centres.state(place, one.value.weight);
                if let Some(amount) = one.amount {
                    forms.add_amount(place, amount);
                }
                if self.heeds_precision
                    && let Some(date) = WrittenDate::of(one.value.quantity)
                {
                    forms.add_date(place, date);
                }
            }
            centres.gather(&forms.containers());
            for one in tier {
                *one.group = centres.leader(*one.group).unwrap_or(*one.group);
            }
        }
    }

    /// The index range of the amounts within the tolerance of `line[place]`.
    fn near(&self, line: &[ValueMeaning<'a>], place: usize) -> Option<Range<usize>> {
        let tolerance = self.comparison.tolerance?;
        let (below, above) = line.split_at_checked(place)?;
        let centre = above.first()?.amount()?;
        let is_near = |other: &ValueMeaning<'_>| {
            other.amount().is_some_and(|other| {
                other.unit == centre.unit && tolerance.covers(centre.number, other.number)
            })
        };
        Some(below.partition_point(|other| !is_near(other))..place + above.partition_point(is_near))
    }

    fn kind(&self, line: &[ValueMeaning<'a>], groups: &ValueGroups) -> Option<ConflictKind> {
        let amounts: Option<Vec<_>> = line.iter().map(ValueMeaning::amount).collect();
        let is_one_quantity = |all: &Vec<CommonAmount<'_>>| {
            all.len() > 1 && all.array_windows().all(|[a, b]| a.unit == b.unit)
        };
        let Some(amounts) = amounts.filter(is_one_quantity) else {
            return (groups.groups == 1)
                .then_some(ConflictKind::Spelling)
                .or(groups.kind);
        };
        let numbers = amounts.iter().map(|amount| amount.number);
        match groups.groups == 1 || (self.comparison.tolerance.is_none() && look_near(numbers)) {
            true => Some(ConflictKind::NearNumbers),
            false => Some(ConflictKind::Substance),
        }
    }
}

/// A parsed value, with a reference to its group number.
struct ReadValue<'s, 'a> {
    value: &'s ComparedValue<'a>,
    meaning: ValueMeaning<'a>,
    /// The amount as originally written; `None` if it is unused or repeats an earlier value's.
    amount: Option<CommonAmount<'a>>,
    group: &'s mut usize,
}

impl<'a> ComparedValue<'a> {
    /// The amount before any conversion by an import. `written` is ignored unless it matches the
    /// stated number, so that a claim cannot state one number and count for another.
    fn as_written(&self, units: &mut CommonUnits<'a>) -> Option<CommonAmount<'a>> {
        let stated = units.amount(self.quantity)?;
        let written = self.written.and_then(|written| units.amount(written));
        written
            .filter(|written| written.is_within(written.rounding(), &stated))
            .or(Some(stated))
    }
}

impl<'a> ValueMeaning<'a> {
    fn amount(&self) -> Option<CommonAmount<'a>> {
        match self {
            Self::Amount(amount) => Some(*amount),
            Self::Referent(_) | Self::Spelled(_) => None,
        }
    }

    fn order(&self, other: &Self) -> Ordering {
        match (self, other) {
            (Self::Amount(one), Self::Amount(other)) => one.order(other),
            (Self::Referent(one), Self::Referent(other)) => one.cmp(other),
            (Self::Spelled(one), Self::Spelled(other)) => one.cmp(other),
            (Self::Amount(_), _) | (_, Self::Spelled(_)) => Ordering::Less,
            (_, Self::Amount(_)) | (Self::Spelled(_), _) => Ordering::Greater,
        }
    }
}
