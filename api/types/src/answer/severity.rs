//! How bad a conflict is, by which disputes are sorted. It depends on the conflict alone, so nodes
//! and commands give the same order.

use super::{ClaimObject, Conflict, Decimal, Position};
use model::comparison::{ConflictKind, UNIT_META_KEY};
use model::units::{UnitConversion, WrittenUnit};
use std::collections::BTreeSet;

/// More than any conflict weighs within its kind.
const KIND_WEIGHT: u64 = 2_000_000_000;
/// The distance of values that have nothing in common and cannot be measured. Such texts are often
/// two names of one thing, so numbers that lie more than 6 % apart come before them.
const UNMEASURED_DISTANCE: f64 = 0.7;
/// Numbers are as far apart as can be from so many units of their last digit on.
const FAR_DIGIT_STEPS: f64 = 100.0;
/// Over so many powers of ten below 100 %, a spread falls to no distance.
const SPREAD_DECADES: f64 = 4.0;
/// Texts share so many of their letter triples by chance.
const CHANCE_SIMILARITY: f64 = 0.2;
/// How many values are compared as texts, and how many characters of each.
const TEXTS_MAX: usize = 4;
const TEXT_CHARS_MAX: usize = 200;

impl Conflict {
    /// Its place in a list, the greatest first: by its kind, and then by its score times the
    /// distance of its values.
    #[expect(clippy::cast_possible_truncation, reason = "both factors are 0 to 1")]
    pub fn weight(&self, kind: ConflictKind) -> u64 {
        let weaker_kinds = ConflictKind::ALL.iter().filter(|other| **other < kind);
        let score = self.score.map_or(0.0, Decimal::get);
        weaker_kinds.count() as u64 * KIND_WEIGHT + (score * self.distance() * 1e9) as u64
    }

    /// How far the values lie apart, as a share of the largest; 1 unless all are numbers whose
    /// units convert.
    pub fn spread(&self) -> f64 {
        self.numbers().map_or(1.0, |numbers| spread(&numbers))
    }

    /// From 0 to 1.
    fn distance(&self) -> f64 {
        if let Some(numbers) = self.numbers() {
            return number_distance(&numbers);
        }
        let texts = self
            .values
            .iter()
            .take(TEXTS_MAX)
            .map(|it| match &it.object {
                ClaimObject::Text(text) => Some(text.as_str()),
                ClaimObject::Number(_)
                | ClaimObject::Boolean(_)
                | ClaimObject::Reference(_)
                | ClaimObject::Unknown { .. } => None,
            });
        let texts = texts.collect::<Option<Vec<_>>>().filter(|it| it.len() > 1);
        UNMEASURED_DISTANCE * texts.map_or(1.0, |texts| text_distance(&texts))
    }

    /// All values and their variants in one unit, if they are numbers that convert to it.
    fn numbers(&self) -> Option<Vec<f64>> {
        let common = unit_of(self.values.first()?);
        let converted = |(object, unit): (&ClaimObject, &str)| {
            let number = object.number()?;
            if unit == common {
                return Some(number);
            }
            let [from, to] = [unit, common].map(WrittenUnit::read);
            UnitConversion::between(&from, &to, "")?.apply(number)
        };
        let stated = self.values.iter().flat_map(|value| {
            let unit = unit_of(value);
            let units = value.variant_units.iter().map(String::as_str);
            let units = units.chain(std::iter::repeat(unit));
            std::iter::once((&value.object, unit)).chain(value.variants.iter().zip(units))
        });
        stated.map(converted).collect()
    }
}

/// Under lens version 4, only the `meta` of its claims tells the unit of a value.
fn unit_of(value: &Position) -> &str {
    let stated = || value.claims.first()?.meta.get(UNIT_META_KEY);
    (value.unit.as_ref().or_else(stated)).map_or("", String::as_str)
}

/// From the least to the greatest.
fn range(numbers: &[f64]) -> f64 {
    let numbers = numbers.iter().copied();
    numbers.clone().fold(f64::NEG_INFINITY, f64::max) - numbers.fold(f64::INFINITY, f64::min)
}

fn spread(numbers: &[f64]) -> f64 {
    let largest = numbers.iter().map(|it| it.abs()).fold(0.0, f64::max);
    if largest == 0.0 {
        return 1.0;
    }
    (range(numbers) / largest).min(1.0)
}

/// Numbers are far apart if they are so for their size, and also for their digits: elevations of 0
/// and 5 differ by all of their size, and yet hardly.
fn number_distance(numbers: &[f64]) -> f64 {
    let decimals = |number: &f64| {
        let text = number.to_string();
        text.split_once('.').map_or(0, |(_, digits)| digits.len())
    };
    let finest = numbers.iter().map(decimals).max().unwrap_or(0);
    let steps = range(numbers) * 10_f64.powf(finest as f64);
    let for_digits = steps.ln_1p() / FAR_DIGIT_STEPS.ln_1p();
    let least = 10_f64.powf(-SPREAD_DECADES);
    let for_size = (spread(numbers) / least).ln_1p() / least.recip().ln_1p();
    for_size.min(for_digits)
}

/// Of the two that differ most, by Dice's coefficient of their letter triples.
fn text_distance(texts: &[&str]) -> f64 {
    let triples = |text: &&str| {
        let letters = text
            .chars()
            .take(TEXT_CHARS_MAX)
            .flat_map(char::to_lowercase);
        let letters = Vec::from_iter([' '].into_iter().chain(letters).chain([' ']));
        BTreeSet::<[char; 3]>::from_iter(letters.array_windows().copied())
    };
    let triples = Vec::from_iter(texts.iter().map(triples));
    let pairs = (triples.iter().enumerate())
        .flat_map(|(at, one)| triples.iter().take(at).map(move |other| (one, other)));
    let distances = pairs.map(|(one, other)| {
        let shared = one.intersection(other).count();
        1.0 - (2 * shared) as f64 / (one.len() + other.len()).max(1) as f64
    });
    (distances.fold(0.0, f64::max) / (1.0 - CHANCE_SIMILARITY)).min(1.0)
}

#[test]
fn a_latitude_far_off_comes_before_other_names_and_these_before_wordings() {
    let texts = |one, other| UNMEASURED_DISTANCE * text_distance(&[one, other]);
    let descending = [
        number_distance(&[0.0, 3_250.0]),
        number_distance(&[61.25, 48.25]),
        texts("Sucre", "La Paz"),
        number_distance(&[66_987_244.0, 66_500_000.0]),
        number_distance(&[0.0, 5.0]),
        texts("Smith Field", "Smith Field Airport"),
        number_distance(&[40.639_8, 40.639_751]),
    ];
    assert!(
        descending.is_sorted_by(|one, next| one > next),
        "{descending:?}"
    );
}
