//! The values of one question, sorted into groups that agree.

use super::{Tolerance, ValueComparison, write_key};
use crate::lens::ClaimValue;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Default threshold for classifying a conflict as `NearNumbers`: 1 %.
const NEAR: Tolerance = Tolerance::Relative(10_000);

/// Integers below this may be years or counts, so they are not treated as near each other.
const YEAR_MAX: f64 = 10_000.0;

crate::named_enum! {
    /// How the values on a question differ, from the least to the most serious.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum ConflictKind {
        /// The values are spellings of one text, date or amount, or names of one thing.
        Spelling = "spelling",
        /// The values are numbers within the tolerance, or within 1 % if none is set.
        NearNumbers = "near_numbers",
        /// The values mean different things.
        Substance = "substance",
    }
}

/// A grouping of values by agreement.
///
/// Groups and variants are numbered from 0 without gaps, whatever the order of the values: variants
/// in the order of [`ClaimValue`], groups in the order of their first variants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValueGroups {
    /// For each value, the index of its group. Values in one group agree.
    pub group_of: Vec<usize>,
    /// For each value, the index of its variant. Values of one variant are equal.
    pub variant_of: Vec<usize>,
    /// Number of groups of values that agree.
    pub groups: usize,
    /// How the values differ; `None` if all are equal.
    pub kind: Option<ConflictKind>,
    /// Whether there are numbers in units that were not compared.
    pub has_unlike_units: bool,
    /// Whether some values agree only because a curator's rule lists them as synonyms.
    pub has_synonyms: bool,
}

impl ValueGroups {
    /// Groups `values`, in which a value appears once for each time that it is stated.
    ///
    /// With a tolerance, numbers cluster around centres. The most often stated number is chosen
    /// first; ties go to the one with the most statements within its tolerance, then to the
    /// smallest. A centre takes only unassigned numbers within its own tolerance, so a chain of
    /// near numbers cannot join distant ones.
    ///
    /// Cost: O(n log n) comparisons, and one pass over each distinct text. No allocation for a
    /// value, unless it is a text that is not in NFC.
    pub fn of(values: &[ClaimValue<'_>], comparison: ValueComparison) -> Self {
        if values
            .iter()
            .skip(1)
            .all(|value| Some(value) == values.first())
        {
            return Self {
                group_of: vec![0; values.len()],
                variant_of: vec![0; values.len()],
                groups: values.len().min(1),
                kind: None,
                has_unlike_units: false,
                has_synonyms: false,
            };
        }
        let (mut variants, variant_of) = variants_of(values);
        let all_texts = variants.iter().all(|variant| variant.text().is_some());
        let mut one_spelling = false;
        if all_texts || !comparison.exact {
            join_spellings(&mut variants);
            one_spelling = variants.iter().all(|variant| variant.leader == 0);
        }
        if comparison.exact {
            for (index, variant) in variants.iter_mut().enumerate() {
                variant.leader = index;
            }
        }
        if let Some(tolerance) = comparison.tolerance {
            join_near_numbers(&mut variants, tolerance);
        }
        let (group_of_variant, groups) = number_groups(&variants);
        let kind = if one_spelling {
            ConflictKind::Spelling
        } else if comparison
            .tolerance
            .map_or_else(|| are_near_numbers(&variants), |_| groups == 1)
        {
            ConflictKind::NearNumbers
        } else {
            ConflictKind::Substance
        };
        let group = |variant: &usize| group_of_variant.get(*variant).copied().unwrap_or(0);
        Self {
            group_of: variant_of.iter().map(group).collect(),
            variant_of,
            groups,
            kind: Some(kind),
            has_unlike_units: false,
            has_synonyms: false,
        }
    }

    /// Groups values that have several units, each given with its [key](super::unit_key). Only
    /// those of one unit can agree. Groups and variants are numbered unit by unit.
    pub fn by_unit(values: &[(&str, ClaimValue<'_>)], comparison: ValueComparison) -> Self {
        let mut group_of = vec![0; values.len()];
        let mut variant_of = vec![0; values.len()];
        let places = group_of.iter_mut().zip(&mut variant_of);
        let mut sorted: Vec<_> = values.iter().zip(places).collect();
        sorted.sort_unstable_by_key(|((unit, _), _)| *unit);
        let mut groups = 0;
        let mut variants = 0;
        for alike in sorted.chunk_by_mut(|((one, _), _), ((other, _), _)| one == other) {
            let values: Vec<_> = alike.iter().map(|((_, value), _)| *value).collect();
            let found = Self::of(&values, comparison);
            let numbers = found.group_of.iter().zip(&found.variant_of);
            for ((_, (group, variant)), numbers) in alike.iter_mut().zip(numbers) {
                **group = groups + numbers.0;
                **variant = variants + numbers.1;
            }
            groups += found.groups;
            variants += found.variant_of.iter().max().map_or(0, |last| last + 1);
        }
        Self {
            group_of,
            variant_of,
            groups,
            kind: Some(ConflictKind::Substance),
            has_unlike_units: true,
            has_synonyms: false,
        }
    }

    /// Renumbers the groups without gaps, after some were merged or split.
    pub(crate) fn renumber(&mut self) {
        let mut by_variant: Vec<_> = self.variant_of.iter().zip(&mut self.group_of).collect();
        by_variant.sort_unstable();
        let mut numbers = BTreeMap::new();
        for (_, group) in by_variant {
            let next = numbers.len();
            *group = *numbers.entry(*group).or_insert(next);
        }
        self.groups = numbers.len();
    }
}

/// One of the distinct values claimed on a question.
struct ValueVariant<'a> {
    value: ClaimValue<'a>,
    /// Number of times that the value is stated.
    stated: usize,
    /// Index of the variant that represents this one's group.
    leader: usize,
}

impl ValueVariant<'_> {
    fn text(&self) -> Option<&str> {
        let ClaimValue::Text(text) = self.value else {
            return None;
        };
        Some(text)
    }

    fn number(&self) -> Option<f64> {
        let ClaimValue::Number(number) = self.value else {
            return None;
        };
        Some(number)
    }
}

/// Returns the sorted distinct values, each in its own group, and each input's variant index.
fn variants_of<'a>(values: &[ClaimValue<'a>]) -> (Vec<ValueVariant<'a>>, Vec<usize>) {
    let mut variant_of = vec![0; values.len()];
    let mut sorted: Vec<_> = values.iter().zip(&mut variant_of).collect();
    // Each text is scanned once here, and not at each comparison.
    let is_plain = values.iter().all(ClaimValue::is_plain);
    let order = |one: &ClaimValue<'_>, other: &ClaimValue<'_>| match is_plain {
        true => one.key().cmp(&other.key()),
        false => one.cmp(other),
    };
    sorted.sort_unstable_by(|one, other| order(one.0, other.0));
    let mut variants = Vec::new();
    for equal in sorted.chunk_by_mut(|one, other| order(one.0, other.0).is_eq()) {
        let leader = variants.len();
        variants.extend(equal.first().map(|(value, _)| ValueVariant {
            value: **value,
            stated: equal.len(),
            leader,
        }));
        for (_, variant) in equal {
            **variant = leader;
        }
    }
    (variants, variant_of)
}

/// Groups texts with equal comparison keys, making the first one the leader.
fn join_spellings(variants: &mut [ValueVariant<'_>]) {
    let mut keys = String::new();
    let mut texts = Vec::new();
    for variant in variants
        .iter_mut()
        .filter(|variant| variant.text().is_some())
    {
        let start = keys.len();
        write_key(variant.value, &mut keys);
        texts.push((start..keys.len(), &mut variant.leader));
    }
    let key = |range: &std::ops::Range<usize>| keys.as_bytes().get(range.clone());
    texts.sort_unstable_by_key(|(range, leader)| (key(range), **leader));
    for agreeing in texts.chunk_by_mut(|one, other| key(&one.0) == key(&other.0)) {
        if let Some(((_, first), others)) = agreeing.split_first_mut() {
            for (_, leader) in others {
                **leader = **first;
            }
        }
    }
}

/// Clusters numbers within the tolerance, making each cluster's centre its leader.
fn join_near_numbers(variants: &mut [ValueVariant<'_>], tolerance: Tolerance) {
    let mut numbers: Vec<_> = variants
        .iter_mut()
        .filter_map(|variant| Some((variant.number()?, variant)))
        .collect();
    numbers.sort_unstable_by(|one, other| one.0.total_cmp(&other.0));
    let mut stated_before = vec![0];
    stated_before.extend(numbers.iter().scan(0, |sum, (_, variant)| {
        *sum += variant.stated;
        Some(*sum)
    }));
    let before = |place: usize| stated_before.get(place).copied().unwrap_or(0);
    let mut centres = Vec::with_capacity(numbers.len());
    for (place, (centre, variant)) in numbers.iter().enumerate() {
        let near = |number: f64| tolerance.covers(*centre, number);
        let start = numbers.partition_point(|(number, _)| number < centre && !near(*number));
        let end = numbers.partition_point(|(number, _)| number <= centre || near(*number));
        let rank = Reverse((variant.stated, before(end) - before(start)));
        centres.push((rank, place, start, end, variant.leader));
    }
    centres.sort_unstable();
    let mut centre_of = vec![None; numbers.len()];
    for (_, place, start, end, leader) in centres {
        if centre_of.get(place) != Some(&None) {
            continue;
        }
        // Stop at the first assigned number: any beyond it are nearer to that number's centre. So
        // each number is visited once.
        let below = centre_of.get_mut(start..place).unwrap_or_default();
        take_free(below.iter_mut().rev(), leader);
        let above = centre_of.get_mut(place..end).unwrap_or_default();
        take_free(above.iter_mut(), leader);
    }
    for ((_, variant), centre) in numbers.iter_mut().zip(centre_of) {
        variant.leader = centre.unwrap_or(variant.leader);
    }
}

/// Assigns consecutive values to the cluster of `leader`, stopping at the first value that is
/// already in a cluster.
fn take_free<'a>(centres: impl Iterator<Item = &'a mut Option<usize>>, leader: usize) {
    for centre in centres.take_while(|centre| centre.is_none()) {
        *centre = Some(leader);
    }
}

/// The group of each variant, and the number of groups.
fn number_groups(variants: &[ValueVariant<'_>]) -> (Vec<usize>, usize) {
    let mut group_of_leader = vec![None; variants.len()];
    let mut groups = 0;
    let mut group_of = Vec::with_capacity(variants.len());
    for variant in variants {
        if let Some(group) = group_of_leader.get_mut(variant.leader) {
            let number = *group.get_or_insert(groups);
            groups = groups.max(number + 1);
            group_of.push(number);
        }
    }
    (group_of, groups)
}

fn are_near_numbers(variants: &[ValueVariant<'_>]) -> bool {
    let numbers = variants.iter().filter_map(ValueVariant::number);
    numbers.clone().count() == variants.len() && look_near(numbers)
}

/// Whether numbers look like measurements of one quantity.
pub(super) fn look_near(mut numbers: impl Iterator<Item = f64> + Clone) -> bool {
    let least = numbers.clone().fold(f64::INFINITY, f64::min);
    let greatest = numbers.clone().fold(f64::NEG_INFINITY, f64::max);
    NEAR.covers(least, greatest)
        && !numbers.all(|number| number.fract() == 0.0 && number.abs() < YEAR_MAX)
}
