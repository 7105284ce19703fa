//! Times and durations as people write them in a query.

pub use dates::{TimeEdge, UserClock, UserZone, is_relative};

use dates::{PeriodStyle, ReadDay, day_start_ms};
use model::compat;
use model::lens::HalfLife;
use model::record::Validity;
use model::time::Duration;
use model::{Stamp, Timestamp, ValidTime};

/// Parses an `as_of` value: a stamp `<ms>.<counter>`, an RFC 3339 time (the end of that
/// millisecond), or a date (the end of that day in UTC).
pub fn as_of(text: &str) -> Option<Stamp> {
    let end_of_day = || day_ms(text)?.checked_add(DAY_MS - 1);
    let end = || rfc_3339_ms(text).or_else(end_of_day).map(Stamp::end_of_ms);
    text.parse().ok().or_else(end)
}

/// Parses milliseconds since the Unix epoch, an RFC 3339 time (truncated to milliseconds), or a
/// date (the start of that day in UTC). Rejects numbers that look like seconds, which would
/// silently mean a time in 1970.
pub fn moment(text: &str) -> Option<Timestamp> {
    match whole(text) {
        Some(number) => Timestamp::meant_by(number).ok(),
        None => rfc_3339_ms(text)
            .or_else(|| day_ms(text))
            .and_then(Timestamp::from_ms),
    }
}

/// Parses a period in UTC: `1950`, `2019-Q1`, `2020-03`, `2015-2020`, or a day.
pub fn period(text: &str) -> Option<Validity> {
    let period = dates::period(text, PeriodStyle::default())?;
    let start = |day| ValidTime::from_ms(day_start_ms(day));
    Validity::new(Some(start(period.start)?), Some(start(period.end)?)).ok()
}

/// Parses a `valid_at` value: the start of a [`period`], or a [`moment`], which here may be
/// before 1970.
///
/// Also accepts day codes, which older clients send for days before 1970, as a number or a time.
pub fn valid_time(text: &str) -> Option<ValidTime> {
    let early = || {
        let ms = match text.strip_prefix('-').and_then(whole) {
            // A small number was probably meant as seconds or as a year.
            Some(before) if before < SECONDS_MAX && !before.is_multiple_of(DAY_MS) => return None,
            Some(before) => 0_i64.checked_sub_unsigned(before)?,
            None => text.parse::<jiff::Timestamp>().ok()?.as_millisecond(),
        };
        ValidTime::from_ms(ms).filter(|time| *time <= ValidTime::EPOCH)
    };
    let later = || Some(compat::decode_time(moment(text)?.into()));
    period(text)
        .and_then(Validity::from)
        .or_else(early)
        .or_else(later)
}

/// Formats a time in RFC 3339, or as milliseconds if it is after the year 9999.
pub fn valid_time_text(time: ValidTime) -> String {
    let civil = jiff::Timestamp::from_millisecond(time.ms());
    civil.map_or_else(|_| time.ms().to_string(), |civil| civil.to_string())
}

/// Parses a half-life: `off`, `class`, or an integer with a unit (`s`, `m`, `h`, `d`, `w`, or `y`
/// for 365 days).
pub fn half_life(text: &str) -> Option<HalfLife> {
    match text {
        "off" => Some(HalfLife::Off),
        "class" => Some(HalfLife::Class),
        _ => duration(text).map(HalfLife::Every),
    }
}

/// Parses an integer with a unit, as in [`half_life`].
pub fn duration(text: &str) -> Option<Duration> {
    const UNITS: [(char, u64); 6] = [
        ('s', 1),
        ('m', 60),
        ('h', 3600),
        ('d', 86_400),
        ('w', 604_800),
        ('y', 31_536_000),
    ];
    let (unit, seconds) = UNITS.into_iter().find(|(unit, _)| text.ends_with(*unit))?;
    let ms = whole(text.strip_suffix(unit)?)?.checked_mul(seconds * 1000)?;
    Duration::from_ms(ms).filter(|_| ms < Timestamp::LIMIT)
}

/// Parses plain digits, without a sign or leading zeros.
fn whole(digits: &str) -> Option<u64> {
    let plain = digits.bytes().all(|byte| byte.is_ascii_digit())
        && (digits == "0" || !digits.starts_with('0'));
    plain.then(|| digits.parse().ok()).flatten()
}

const DAY_MS: u64 = 86_400_000;
/// Numbers below this were probably meant as seconds (317 years), not milliseconds (116 days).
const SECONDS_MAX: u64 = 10_000_000_000;

/// Parses a date into the start of that day in UTC; `None` if it is invalid or ambiguous.
fn day_ms(text: &str) -> Option<u64> {
    match dates::day(text, None)? {
        ReadDay::Day(day) => day_start_ms(day).try_into().ok(),
        ReadDay::Either(..) => None,
    }
}

fn rfc_3339_ms(text: &str) -> Option<u64> {
    text.parse::<jiff::Timestamp>()
        .ok()
        .and_then(|time| u64::try_from(time.as_millisecond()).ok())
}

#[test]
fn an_early_day_is_asked_for_by_its_time_or_by_its_day_code() {
    let ms = |text| valid_time(text).map(ValidTime::ms);
    for text in [
        "1960",
        "1.1.1960",
        "1960-01-01T00:00:00Z",
        "-315619200000",
        "715875",
        "1970-01-01T00:11:55.875Z",
    ] {
        assert_eq!(ms(text), Some(-315_619_200_000), "{text}");
    }
    for text in ["1970", "1970-01-01", "1970-01-01T00:00:00Z", "719528"] {
        assert_eq!(ms(text), Some(0), "{text}");
    }
    assert_eq!(ms("1969-12-31T23:00:00Z"), Some(-3_600_000));
    assert_eq!(ms("2019-Q1"), Some(1_546_300_800_000));
    for wrong in ["any", "-", "-315619200", "1785000000", "-62167219200001"] {
        assert_eq!(ms(wrong), None, "{wrong}");
    }
}

#[test]
fn times_are_read_as_people_write_them() {
    assert_eq!(as_of("1785000000000.7"), Stamp::new(1_785_000_000_000, 7));
    assert_eq!(
        as_of("2026-07-25T17:20:00Z"),
        Some(Stamp::end_of_ms(1_785_000_000_000))
    );
    assert_eq!(
        as_of("2026-07-25T19:20:00.0009+02:00"),
        Some(Stamp::end_of_ms(1_785_000_000_000))
    );
    assert_eq!(
        moment("1785000000000"),
        Timestamp::from_ms(1_785_000_000_000)
    );
    assert_eq!(
        moment("2026-07-25T17:20:00Z"),
        Timestamp::from_ms(1_785_000_000_000)
    );
    assert_eq!(
        (as_of("2026-07-25"), moment("2026-07-25")),
        (
            Some(Stamp::end_of_ms(1_785_023_999_999)),
            Timestamp::from_ms(1_784_937_600_000)
        )
    );
    assert_eq!(moment("25.7.2026"), moment("2026-07-25"));
    let every = |ms| Duration::from_ms(ms).map(HalfLife::Every);
    assert_eq!(half_life("90d"), every(90 * 86_400_000));
    assert_eq!(half_life("12h"), every(12 * 3_600_000));
    assert_eq!(
        (half_life("off"), half_life("class")),
        (Some(HalfLife::Off), Some(HalfLife::Class))
    );
    for wrong in [
        "",
        "0d",
        "d",
        "1",
        "-1d",
        "1.5d",
        "1 d",
        "01d",
        "99999999999999999y",
        "300000y",
        "é",
    ] {
        assert_eq!(half_life(wrong), None, "{wrong}");
    }
    assert_eq!(moment("1785000000"), None);
    assert_eq!(moment(&"0".repeat(65)), None);
    for wrong in [
        "",
        "now",
        "1785000000000",
        "1969-12-31T23:59:59Z",
        "2026-07-25T17:20:00",
        "1969-12-30",
        "3/4/2026",
    ] {
        assert_eq!(as_of(wrong), None, "{wrong}");
    }
}
