//! How alike two dates are. Unlike the words of a name, their parts do not match in any order.

use crate::comparison::MISTYPED_SIMILARITY;

/// The similarity of two different times of one day.
const SAME_DAY_SIMILARITY: f32 = 0.9;

/// The similarity of two unequal dates that begin like `2026-12-22`. One wrong digit, or a day and
/// a month that have changed places, may be a mistake.
pub(crate) fn similarity(dates: [&str; 2]) -> f32 {
    let [Some(one), Some(other)] = dates.map(|it| it.as_bytes().first_chunk::<10>()) else {
        return 0.0;
    };
    let is_swapped = one[..4] == other[..4] && one[5..7] == other[8..] && one[8..] == other[5..7];
    match one.iter().zip(other).filter(|(a, b)| a != b).count() {
        0 => SAME_DAY_SIMILARITY,
        wrong => MISTYPED_SIMILARITY * f32::from(wrong == 1 || is_swapped),
    }
}

/// Whether a text like `Dec 22 2026` may be another spelling of a date like `2026-12-22`: its only
/// numbers are the year and the day, and it has one more word.
pub(crate) fn may_spell(text: &str, date: &str) -> bool {
    let words = text
        .split(|it: char| !it.is_alphanumeric())
        .filter(|it| !it.is_empty());
    let has = |part: Option<&str>| {
        let part = part.map(|it| it.trim_start_matches('0'));
        words
            .clone()
            .any(|it| Some(it.trim_start_matches('0')) == part)
    };
    words.clone().count() == 3 && has(date.get(..4)) && has(date.get(8..10))
}
