//! Compares the period of a row with a date.
//!
//! A period meets a comparison if one of its moments does, as a list does if one of its values
//! does. So `since 2018` is before, in and after 2023.

use super::DateOperand;
use crate::ValidTime;
use crate::record::Validity;
use std::cmp::Ordering;
use std::ops::{Range, RangeInclusive};

const DAY_MS: i64 = 86_400_000;
const LEAP_YEAR_MS: i64 = 366 * DAY_MS;
/// The words between the two ends of a range, in a label.
const RANGE_WORDS: [&str; 3] = ["to", "until", "before"];

/// Whether some moment of the period has one of the `wanted` orderings to the date.
pub(super) fn reaches(
    period: Validity,
    wanted: &RangeInclusive<Ordering>,
    date: &DateOperand,
) -> bool {
    let begins_in_time = period.from().is_none_or(|from| match wanted.end() {
        Ordering::Less => from.ms() < range_ms(date, period, from).start,
        Ordering::Equal => from.ms() < range_ms(date, period, from).end,
        Ordering::Greater => true,
    });
    let lasts_long_enough = period.to().is_none_or(|to| match wanted.start() {
        Ordering::Less => true,
        Ordering::Equal => to.ms() > range_ms(date, period, to).start,
        Ordering::Greater => to.ms() > range_ms(date, period, to).end,
    });
    begins_in_time && lasts_long_enough
}

/// Whether the period begins and ends with the date.
pub(super) fn coincides(period: Validity, date: &DateOperand) -> bool {
    period.from().zip(period.to()).is_some_and(|(from, to)| {
        from.ms() == range_ms(date, period, from).start && to.ms() == range_ms(date, period, to).end
    })
}

/// Whether the period is one step of a series, such as a year or a quarter, and not a range.
pub(super) fn is_calendar_unit(period: Validity, label: &str) -> bool {
    let bounds = period.from().zip(period.to());
    let is_range_word = |word: &str| RANGE_WORDS.iter().any(|it| it.eq_ignore_ascii_case(word));
    bounds.is_some_and(|(from, to)| to.ms() - from.ms() <= LEAP_YEAR_MS)
        && !label.split(' ').any(is_range_word)
}

/// The next second at which the period may compare differently with the operand `now`.
pub(super) fn next_change_second(period: Validity, now: &DateOperand) -> Option<i64> {
    // The operand lasts a second, and both of its ends pass each bound.
    let bounds = period.from().into_iter().chain(period.to());
    bounds
        .map(|bound| {
            now.seconds.start + (bound.ms() - range_ms(now, period, bound).start).div_euclid(1000)
        })
        .flat_map(|second| [second - 1, second, second + 1])
        .filter(|second| *second > now.seconds.start)
        .min()
}

/// The milliseconds of the date, for comparing them with a bound. A bound at midnight in UTC stands
/// for a calendar day, so that the year 2022 reaches into 2023 in no time zone. Beside an instant
/// that holds only for a period of whole days, so that every hour keeps its length.
fn range_ms(date: &DateOperand, period: Validity, bound: ValidTime) -> Range<i64> {
    let is_midnight = |bound: ValidTime| bound.ms() % DAY_MS == 0;
    let is_day = match date.is_instant() {
        true => period
            .from()
            .into_iter()
            .chain(period.to())
            .all(is_midnight),
        false => is_midnight(bound),
    };
    let seconds = match is_day {
        true => &date.local_seconds,
        false => &date.seconds,
    };
    seconds.start * 1000..seconds.end * 1000
}
