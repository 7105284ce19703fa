//! The severity of a conflict, by which disputes are sorted. It depends only on the conflict, so
//! nodes and commands agree on the order.

use super::{ClaimObject, Conflict, Decimal, Position};
use model::comparison::{ConflictKind, UNIT_META_KEY, ValueComparison, ValueGroups};
use model::units::{UnitConversion, WrittenUnit};
use std::collections::BTreeSet;

/// The weight step between conflict kinds; larger than any weight within one kind.
const KIND_WEIGHT: u64 = 2_000_000_000;
/// The distance assigned to non-numeric values that have nothing in common. Such texts are often
/// two names for one thing, so numbers more than 6 % apart rank as more severe.
const UNMEASURED_DISTANCE: f64 = 0.7;
/// Numbers must differ by this many units of their last digit to reach the maximum distance.
const FAR_DIGIT_STEPS: f64 = 100.0;
/// A relative spread this many powers of ten below 100 % counts as almost no distance.
const SPREAD_DECADES: f64 = 4.0;
/// The share of trigrams that unrelated texts have in common by chance.
const CHANCE_SIMILARITY: f64 = 0.2;
/// Limits on text comparison: the number of values, and the characters used from each.
const TEXTS_MAX: usize = 4;
const TEXT_CHARS_MAX: usize = 200;

impl Conflict {
    /// Returns the conflict's sort key, where greater is more severe: first by kind, then by the
    /// score times the distance between the values.
    #[expect(clippy::cast_possible_truncation, reason = "both factors are 0 to 1")]
    pub fn weight(&self, kind: ConflictKind) -> u64 {
        let weaker_kinds = ConflictKind::ALL.iter().filter(|other| **other < kind);
        let score = self.score.map_or(0.0, Decimal::get);
        weaker_kinds.count() as u64 * KIND_WEIGHT + (score * self.distance() * 1e9) as u64
    }

    /// The conflict's kind. Lens version 4 reports none, so it is then derived from the values.
    pub fn known_kind(&self) -> Option<ConflictKind> {
        let named = self.kind.as_deref().and_then(ConflictKind::from_word);
        named.or_else(|| {
            let values = Vec::from_iter(self.values.iter().filter_map(|it| it.object.compared()));
            ValueGroups::of(&values, ValueComparison::default()).kind
        })
    }

    /// How far the values lie apart, as a share of the largest; 1 unless all are numbers whose
    /// units convert.
    pub fn spread(&self) -> f64 {
        self.numbers().map_or(1.0, |numbers| spread(&numbers))
    }

    /// How different the conflicting values are, from 0 to 1.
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

    /// Converts all values and their variants to one unit; `None` unless all are convertible
    /// numbers.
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

/// Returns a value's unit. Under lens version 4, it is only in the `meta` of the value's claims.
fn unit_of(value: &Position) -> &str {
    let stated = || value.claims.first()?.meta.get(UNIT_META_KEY);
    (value.unit.as_ref().or_else(stated)).map_or("", String::as_str)
}

/// The difference between the largest and the smallest number.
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

/// The distance between numbers, from 0 to 1. It is large only if they differ both relatively and
/// by many units of their last digit: elevations of 0 and 5 differ by 100 %, yet are close.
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

/// The distance between the two least similar texts, by the Dice coefficient of their trigrams.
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
