//! Dates, times and durations of typed files, as text in ISO 8601.

use dates::{ReadDay, day};
use jiff::civil::{Date, DateTime, date};
use jiff::fmt::rfc2822;
use jiff::{SignedDuration, Timestamp};

const SECOND_NS: i128 = 1_000_000_000;
pub(crate) const DAY_NS: i128 = 86_400 * SECOND_NS;
/// The calendar repeats after 400 years, which have this many days.
const CYCLE_DAYS: i128 = 146_097;
const EPOCH: Date = date(1970, 1, 1);
/// The zones that RFC 2822 defines. Its parsers take any other name, such as CET, for UTC.
const MAIL_ZONES: [&str; 12] = [
    "UT", "UTC", "GMT", "Z", "EST", "EDT", "CST", "CDT", "MST", "MDT", "PST", "PDT",
];

/// Formats nanoseconds since the Unix epoch, as in 2026-07-14T08:10:00Z. Midnight gives only the
/// date.
pub(crate) fn timestamp(ns: i128) -> String {
    let days = ns.div_euclid(DAY_NS);
    // Data warehouses write years beyond the range of `jiff`, so reduce to one 400-year cycle.
    let hours = i64::try_from(days.rem_euclid(CYCLE_DAYS) * 24).unwrap_or_default();
    let day = EPOCH.saturating_add(SignedDuration::from_hours(hours));
    let year = match i128::from(day.year()) + days.div_euclid(CYCLE_DAYS) * 400 {
        year @ 0..=9999 => format!("{year:04}"),
        year => format!("{year:+07}"),
    };
    let day = format!("{year}-{:02}-{:02}", day.month(), day.day());
    at_time(day, ns.rem_euclid(DAY_NS))
}

/// A day with the time `ns` after its midnight. A time without a zone is taken as UTC.
pub(crate) fn at_time(day: String, ns: i128) -> String {
    match ns {
        0 => day,
        _ => format!("{day}T{}Z", clock(ns)),
    }
}

/// Normalises a workbook's ISO 8601 date, time or duration to the text that other workbook formats
/// yield.
pub(crate) fn written_time(text: &str) -> String {
    if let Ok(time) = text.parse::<Timestamp>() {
        timestamp(time.as_nanosecond())
    } else if let Ok(time) = text.parse::<DateTime>() {
        timestamp(time.duration_since(EPOCH.into()).as_nanos())
    } else if let (true, Ok(length)) = (text.contains('P'), text.parse::<SignedDuration>()) {
        clock(length.as_nanos())
    } else {
        text.trim().to_owned()
    }
}

/// The one text that all spellings of a day or a time have; `None` if `text` is neither. A time
/// without a zone is taken as UTC, and midnight is its day.
pub fn standard_time(text: &str) -> Option<String> {
    let plain_day = |text: &str| match day(text, None)? {
        ReadDay::Day(day) => Some(day.to_string()),
        ReadDay::Either(..) => None,
    };
    let Some(colon) = text.find(':') else {
        return plain_day(text);
    };
    let has_known_zone = |zone: &str| zone.starts_with(['+', '-']) || MAIL_ZONES.contains(&zone);
    if let Ok(time) = rfc2822::parse(text)
        && text.split_whitespace().any(has_known_zone)
    {
        return Some(timestamp(time.timestamp().as_nanosecond()));
    }
    let (before, clock) = text.split_at_checked(text.get(..colon)?.rfind([' ', 'T', 't'])?)?;
    let day = plain_day(before.trim_end_matches([' ', ',']))?;
    let clock = clock.get(1..)?.to_uppercase().replace(' ', "");
    let (hour, rest) = clock.split_once(':')?;
    let hour = match (
        hour.parse::<u8>().ok()?,
        rest.contains("AM"),
        rest.contains("PM"),
    ) {
        (hour @ 1..=12, true, _) => hour % 12,
        (hour @ 1..=12, _, true) => hour % 12 + 12,
        (hour, ..) => hour,
    };
    let rest = ["AM", "PM", "UTC", "GMT"]
        .iter()
        .fold(rest.to_owned(), |rest, it| rest.replace(it, ""));
    let written = format!("{day}T{hour:02}:{rest}");
    let zoned = written.parse::<Timestamp>().map(Timestamp::as_nanosecond);
    let local = || {
        Some(
            written
                .parse::<DateTime>()
                .ok()?
                .duration_since(EPOCH.into())
                .as_nanos(),
        )
    };
    zoned.ok().or_else(local).map(timestamp)
}

/// A time of day, or a number of hours, as in 01:30:00.
pub(crate) fn clock(ns: i128) -> String {
    let sign = if ns < 0 { "-" } else { "" };
    let seconds = ns.abs() / SECOND_NS;
    let hours = seconds / 3_600;
    let minutes = seconds / 60 % 60;
    let fraction = fraction(ns);
    format!(
        "{sign}{hours:02}:{minutes:02}:{:02}{fraction}",
        seconds % 60
    )
}

/// Formats a duration, as in P1Y2M3DT4H5M6.5S. If `ns` is negative, `months` and `days` must be
/// zero.
pub(crate) fn duration(months: u32, days: u32, ns: i128) -> String {
    let part = |count: i128, unit: char| match count {
        0 => String::new(),
        count => format!("{count}{unit}"),
    };
    let months = i128::from(months);
    let date = part(months / 12, 'Y') + &part(months % 12, 'M') + &part(days.into(), 'D');
    let seconds = ns.abs() / SECOND_NS;
    let mut time = part(seconds / 3_600, 'H') + &part(seconds / 60 % 60, 'M');
    if ns % (60 * SECOND_NS) != 0 || date.is_empty() && time.is_empty() {
        time += &format!("{}{}S", seconds % 60, fraction(ns));
    }
    let sign = if ns < 0 { "-" } else { "" };
    let mark = if time.is_empty() { "" } else { "T" };
    format!("{sign}P{date}{mark}{time}")
}

/// Formats the fraction of a second, like `.5`; empty for whole seconds.
fn fraction(ns: i128) -> String {
    let digits = format!(".{:09}", ns.abs() % SECOND_NS);
    digits.trim_end_matches('0').trim_end_matches('.').into()
}

#[test]
fn every_time_has_a_text() {
    assert_eq!(timestamp(-1), "1969-12-31T23:59:59.999999999Z");
    assert_eq!(timestamp(2_932_896 * DAY_NS), "9999-12-31");
    assert_eq!(timestamp(2_932_897 * DAY_NS), "+010000-01-01");
    assert_eq!(timestamp(-719_529 * DAY_NS), "-000001-12-31");
    assert_eq!(clock(-DAY_NS * 3 / 2), "-36:00:00");
    assert_eq!(duration(14, 3, 3_610_500_000_000), "P1Y2M3DT1H10.5S");
    assert_eq!(duration(0, 3, 0), "P3D");
    assert_eq!(duration(0, 0, 0), "PT0S");
    assert_eq!(duration(0, 0, -90 * SECOND_NS), "-PT1M30S");
}
