//! Recognises text values that are dates or times.

use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;

/// Parses an ISO 8601 month, date or time, and returns its start in milliseconds since the Unix
/// epoch. Returns `None` for other text, including a bare year. A time without a zone is taken as
/// UTC.
pub(crate) fn begins_at(text: &str) -> Option<i64> {
    let has_year = |year: &str| year.bytes().all(|byte| byte.is_ascii_digit());
    if !text.get(..4).is_some_and(has_year) || text.get(4..5) != Some("-") {
        return None;
    }
    if let Ok(time) = text.parse::<jiff::Timestamp>() {
        return Some(time.as_millisecond());
    }
    let begins = if let Ok(time) = text.parse::<DateTime>() {
        time
    } else {
        let first = format!("{text}-01");
        first.parse::<Date>().ok()?.at(0, 0, 0, 0)
    };
    let zoned = TimeZone::UTC.to_zoned(begins).ok()?;
    Some(zoned.timestamp().as_millisecond())
}

#[test]
fn a_day_is_told_from_other_numbers() {
    const DAY: i64 = 86_400_000;
    for (text, expected) in [
        ("1970-01-02", Some(DAY)),
        ("1969-12-31", Some(-DAY)),
        ("1970-02", Some(31 * DAY)),
        ("1970-01-01T01:00:00+01:00", Some(0)),
        ("1970-01-01T00:00:01Z", Some(1_000)),
        ("1970-01-01T00:00", Some(0)),
        ("1970", None),
        ("1970-13-01", None),
        ("1970-01-01 and later", None),
        ("12-34-5678", None),
        ("7732-18-5", None),
    ] {
        assert_eq!(begins_at(text), expected, "{text}");
    }
}
