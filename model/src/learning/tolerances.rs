//! Proposes a tolerance for predicates whose numbers look like measurements.

use super::ObservedQuestion;
use super::arithmetic::{add_at, entry};
use super::sample::SampledPredicate;
use crate::comparison::{Tolerance, ValueComparison};
use crate::lens::ClaimValue;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// The tolerances that can be proposed, in ascending order.
static STEPS: LazyLock<Vec<Tolerance>> = LazyLock::new(|| {
    let words = ["0.1%", "0.2%", "0.5%", "1%", "2%", "5%"];
    words.into_iter().filter_map(Tolerance::from_word).collect()
});
/// Minimum number of questions with near numbers needed to propose a tolerance.
const NEAR_MIN: usize = 5;
/// Integers that all have the same number of digits, in this range, are treated as years or codes.
const CODE_DIGITS: std::ops::RangeInclusive<u8> = 4..=6;
/// Words in a predicate's name that show it is not an amount, so a relative tolerance is
/// meaningless.
const NAMING_WORDS: [&str; 19] = [
    "lat",
    "latitude",
    "lon",
    "lng",
    "longitude",
    "year",
    "date",
    "id",
    "code",
    "zip",
    "postcode",
    "phone",
    "isbn",
    "issn",
    "ean",
    "version",
    "serial",
    "rank",
    "timestamp",
];

/// How a question's two most often stated numbers relate to each other.
#[derive(Clone, Copy, Debug)]
pub(super) struct NumberShape {
    /// Index of the smallest tolerance in `STEPS` within which the question's two most often stated
    /// numbers agree; `None` if there is none.
    step: Option<u8>,
    /// The digit count of the question's two most often stated numbers, if both are integers of the
    /// same length.
    digits: Option<u8>,
}

impl NumberShape {
    pub(super) fn of(question: &ObservedQuestion<'_>) -> Option<Self> {
        let number = |(place, value): (usize, &ClaimValue<'_>)| match value {
            ClaimValue::Number(number) => Some((place, *number)),
            ClaimValue::Text(_) | ClaimValue::Boolean(_) | ClaimValue::Reference(_) => None,
        };
        let numbers = question.values.iter().enumerate().filter_map(number);
        let mut numbers: Vec<_> = numbers.collect();
        if question.many || numbers.len() < 2 {
            return None;
        }
        let mut votes = vec![0; question.values.len()];
        for testimony in &question.testimonies {
            add_at(&mut votes, testimony.value, 1);
        }
        numbers.sort_by_key(|(place, _)| Reverse(entry(&votes, *place)));
        let [(_, first), (_, second)] = *numbers.first_chunk()?;
        let agree = |tolerance: &Tolerance| {
            let comparison = ValueComparison {
                exact: false,
                tolerance: Some(*tolerance),
            };
            comparison.agree(ClaimValue::Number(first), ClaimValue::Number(second))
        };
        let step = STEPS.iter().position(agree);
        Some(Self {
            step: step.and_then(|step| step.try_into().ok()),
            digits: digits(first).filter(|count| digits(second) == Some(*count)),
        })
    }
}

/// Proposes the smallest tolerance that covers half of the near disagreements, provided that at
/// least a quarter of all disagreements are near.
pub(super) fn propose(name: &str, predicate: &SampledPredicate) -> Option<Tolerance> {
    let shapes = || predicate.questions.iter().filter_map(|q| q.numbers);
    let mut near: Vec<_> = shapes().filter_map(|shape| shape.step).collect();
    let mut lengths = BTreeMap::<u8, usize>::new();
    for digits in shapes().filter_map(|shape| shape.step.and(shape.digits)) {
        *lengths.entry(digits).or_default() += 1;
    }
    let mut long = lengths.range(CODE_DIGITS);
    let codes = long.any(|(_, count)| count * 10 >= near.len() * 8);
    let labels = !predicate.open && predicate.questions.len() >= 2 * predicate.labels.len();
    let rare = near.len() < NEAR_MIN || near.len() * 4 < shapes().count();
    if rare || codes || labels || names_things(name) {
        return None;
    }
    near.sort_unstable();
    let step = near.get(near.len() / 2)?;
    STEPS.get(usize::from(*step)).copied()
}

fn digits(number: f64) -> Option<u8> {
    let whole: u64 = number.to_string().parse().ok()?;
    u8::try_from(whole.checked_ilog10().unwrap_or(0) + 1).ok()
}

fn names_things(predicate: &str) -> bool {
    let mut words = predicate.split(|letter: char| !letter.is_alphabetic());
    words.any(|word| (NAMING_WORDS.iter()).any(|known| word.eq_ignore_ascii_case(known)))
}
