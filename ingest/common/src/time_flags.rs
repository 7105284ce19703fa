//! Durations and times in flags: every command accepts the same forms.
//!
//! A duration is a whole number and a unit. A time is RFC 3339, a day, a word such as `today`,
//! milliseconds since 1970, or a stamp such as the `as_of` of an answer.

use crate::text::{moment, parse_moment};
use host::clock::{NodeClock as _, SystemClock};
use host::units::{MILLI_UNITS, read_scaled};
use model::{Stamp, Timestamp};
use std::convert::Infallible;
use std::ops::RangeInclusive;
use stemedb_client::api_types::time::{TimeEdge, UserClock};
use stemedb_client::system_zone;

const EXPECTED: &str = "a whole number with a unit (ms, s, m, h, d, w, y), such as 30s or 90d";
/// The long duration units that the settings parser lacks, with their length in hours.
const LONG_UNITS: [(char, u64); 3] = [('d', 24), ('w', 7 * 24), ('y', 365 * 24)];
/// The smallest milliseconds accepted in a stamp. A smaller number is probably a mistyped date.
const STAMP_MS_MIN: u64 = 1_000_000_000_000;

/// Parses a duration with a unit into milliseconds.
pub fn duration_ms(text: &str) -> Result<u64, String> {
    let of_settings = |text: &str| read_scaled(text, MILLI_UNITS);
    let text = text.strip_prefix('+').unwrap_or(text);
    let long = LONG_UNITS.into_iter().find_map(|(unit, hours)| {
        of_settings(&format!("{}h", text.strip_suffix(unit)?))?.checked_mul(hours)
    });
    long.or_else(|| of_settings(text))
        .filter(|_| text.ends_with(char::is_alphabetic))
        .ok_or_else(|| format!("expected {EXPECTED}"))
}

/// Parses a duration into milliseconds. A bare number is taken as milliseconds.
pub fn milliseconds(text: &str) -> Result<u64, String> {
    text.parse().or_else(|_no_number| duration_ms(text))
}

/// The parser of a flag that takes whole seconds in `range`, as a duration or a bare number.
pub fn seconds(
    range: RangeInclusive<u32>,
) -> impl Fn(&str) -> Result<u32, String> + Clone + Send + Sync {
    move |text| {
        let seconds = match text.parse::<u64>() {
            Ok(seconds) => Some(seconds),
            Err(_no_number) => Some(duration_ms(text)?)
                .filter(|ms| ms.is_multiple_of(1000))
                .map(|ms| ms / 1000),
        };
        seconds
            .and_then(|seconds| u32::try_from(seconds).ok())
            .filter(|seconds| range.contains(seconds))
            .ok_or_else(|| {
                format!(
                    "expected {} to {} whole seconds",
                    range.start(),
                    range.end()
                )
            })
    }
}

/// Reads `now`, a day or a period by this machine's clock and time zone.
pub fn local_moment(text: &str, edge: TimeEdge) -> Option<Timestamp> {
    let now_ms = SystemClock::start().wall_ms();
    if text.eq_ignore_ascii_case("now") {
        return Timestamp::from_ms(now_ms);
    }
    let clock = UserClock::new(system_zone(), now_ms);
    Timestamp::from_ms(clock.moment(text, edge)?.as_millisecond().try_into().ok()?)
}

/// Parses the time from which records are wanted. A day begins in the user's zone.
pub fn since(text: &str) -> Result<Timestamp, String> {
    local_moment(text, TimeEdge::First).map_or_else(|| parse_moment(text), Ok)
}

/// Converts the time after which a ruling applies to a stamp. Other text is unchanged.
pub fn for_ruling(text: &str) -> Result<String, Infallible> {
    match local_moment(text, TimeEdge::Before) {
        Some(time) => Ok(Stamp::end_of_ms(time.ms()).to_string()),
        None => for_stamp_parameter(text),
    }
}

/// Parses a stamp and returns its time, dropping the counter.
pub(crate) fn stamp_time(text: &str) -> Option<Timestamp> {
    let ms = text.parse::<Stamp>().ok()?.ms();
    Timestamp::meant_by(ms).ok().filter(|_| ms >= STAMP_MS_MIN)
}

/// Converts bare milliseconds to a stamp, for parameters such as `as_of`. Other text is passed on
/// unchanged, for the node to validate.
pub fn for_stamp_parameter(text: &str) -> Result<String, Infallible> {
    let time = text.parse::<u64>().ok().and_then(|_| moment(text).ok());
    let stamp = time.map(|time| Stamp::end_of_ms(time.ms()).to_string());
    Ok(stamp.unwrap_or_else(|| text.to_owned()))
}

/// Converts a stamp to milliseconds, for parameters such as `valid_at`. Other text is unchanged.
pub fn for_time_parameter(text: &str) -> Result<String, Infallible> {
    Ok(stamp_time(text).map_or_else(|| text.to_owned(), |time| time.ms().to_string()))
}

/// Converts a half-life to seconds for the node. Other text, such as `class`, is unchanged.
pub fn for_half_life(text: &str) -> Result<String, Infallible> {
    let ms = duration_ms(text).ok().filter(|ms| ms.is_multiple_of(1000));
    Ok(ms.map_or_else(|| text.to_owned(), |ms| format!("{}s", ms / 1000)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_has_a_unit() {
        const DAY: u64 = 86_400_000;
        for (text, ms) in [
            ("250ms", 250),
            ("10s", 10_000),
            ("5m", 300_000),
            ("12h", DAY / 2),
            ("90d", 90 * DAY),
            ("2w", 14 * DAY),
            ("1y", 365 * DAY),
        ] {
            assert_eq!(duration_ms(text), Ok(ms), "{text}");
        }
        for wrong in ["", "d", "90", "1hd", "-1d", "é", "99999999999999999999d"] {
            assert!(duration_ms(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_flag_that_took_a_bare_number_keeps_its_unit() {
        let read = seconds(1..=600);
        assert_eq!((read("5"), read("2m")), (Ok(5), Ok(120)));
        assert!(
            ["0", "11m", "1500ms"]
                .iter()
                .all(|text| read(text).is_err())
        );
        assert_eq!((milliseconds("50"), milliseconds("1s")), (Ok(50), Ok(1000)));
    }

    #[test]
    fn every_time_may_be_milliseconds_or_a_stamp() {
        let (ms, stamp) = ("1785000000000", "1785000000000.7");
        let end = Stamp::end_of_ms(1_785_000_000_000).to_string();
        assert_eq!(for_stamp_parameter(ms), Ok(end));
        assert_eq!(for_time_parameter(stamp).unwrap(), ms);
        assert_eq!(parse_moment(stamp), parse_moment(ms));
        for text in ["any", "2026-07-25", "25.7", "1785000000"] {
            assert_eq!(for_stamp_parameter(text).unwrap(), text);
            assert_eq!(for_time_parameter(text).unwrap(), text);
        }
    }
}
