//! The grammar of periods with open ends, such as `since 2023`.

use crate::zone::OFFSET_SECONDS_MAX;
use crate::{Period, PeriodStyle, day_start_ms, period};
use jiff::Timestamp;

/// The words that name a day, each with its distance from today.
pub(crate) const DAY_WORDS: [(&str, i32); 3] = [("yesterday", -1), ("today", 0), ("tomorrow", 1)];

/// A range of milliseconds since the Unix epoch. An end that is `None` is open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeBounds {
    /// The first millisecond of the range.
    pub from: Option<i64>,
    /// The first millisecond after the range.
    pub to: Option<i64>,
}

/// Whether a text has a word whose meaning depends on the clock, such as `today` or `now`.
pub fn is_relative(text: &str) -> bool {
    let mut known = DAY_WORDS.iter().map(|(word, _)| *word).chain(["now"]);
    known.any(|word| text.split(' ').any(|it| it.eq_ignore_ascii_case(word)))
}

/// Returns bounds that contain a period in whichever time zone its days are read.
pub fn widest_bounds(text: &str) -> Option<TimeBounds> {
    let margin_ms = i64::from(OFFSET_SECONDS_MAX) * 1000;
    let shifted = |shift_ms: i64| {
        bounds(text, |days| {
            let shift_ms = if days.is_one_day() { shift_ms } else { 0 };
            Some([days.start, days.end].map(|day| day_start_ms(day) + shift_ms))
        })
    };
    Some(TimeBounds {
        from: shifted(-margin_ms)?.from,
        to: shifted(margin_ms)?.to,
    })
}

/// Parses a period, `A to B`, or one of `since`, `from`, `after`, `until` and `before` with a
/// period or an RFC 3339 time. `midnights` says when a range of days begins and ends.
pub(crate) fn bounds(
    text: &str,
    midnights: impl Fn(Period) -> Option<[i64; 2]>,
) -> Option<TimeBounds> {
    let ends = |part: &str| match part.trim().parse::<Timestamp>() {
        Ok(time) => Some([time.as_millisecond(); 2]),
        Err(_no_time) => midnights(period(part, PeriodStyle::default())?),
    };
    let start = |part: &str| ends(part).map(|[start, _]| start);
    let end = |part: &str| ends(part).map(|[_, end]| end);
    let text = text.trim().to_ascii_uppercase();
    let since = text
        .strip_prefix("SINCE ")
        .or_else(|| text.strip_prefix("FROM "));
    let rest = since.unwrap_or(&text);
    let range = rest
        .split_once(" TO ")
        .or_else(|| rest.split_once(" UNTIL "));
    let (from, to) = match (range, rest.split_once(' ')) {
        (Some((first, last)), _) => (Some(start(first)?), Some(end(last)?)),
        _ if since.is_some() => (Some(start(rest)?), None),
        (_, Some(("AFTER", part))) => (Some(end(part)?), None),
        (_, Some(("UNTIL", part))) => (None, Some(end(part)?)),
        (_, Some(("BEFORE", part))) => (None, Some(start(part)?)),
        _ => (Some(start(rest)?), Some(end(rest)?)),
    };
    (to.is_none() || from < to).then_some(TimeBounds { from, to })
}
