//! How values look to a person: times, ids, numbers, shares.
//!
//! Only [`parse_moment`] reads the clock.

use crate::time_flags;
use intake::ReadDay;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use model::Timestamp;
use stemedb_client::api_types::time::{TimeEdge, is_relative};
pub use tabular::escaping::harmless;

/// How many hex digits of an id a person sees.
const SHORT_ID: usize = 8;

/// Parses a time on the command line: a stamp, a word such as `today`, or any form that [`moment`]
/// accepts. A written day is in UTC, so that a command signs the same record in every zone.
///
/// # Errors
///
/// Fails with a description of the accepted forms if the text is not a time.
pub fn parse_moment(text: &str) -> Result<Timestamp, String> {
    moment(text).or_else(|expected| {
        let word = || time_flags::local_moment(text, TimeEdge::First).filter(|_| is_relative(text));
        time_flags::stamp_time(text)
            .or_else(word)
            .ok_or_else(|| format!("expected {expected}"))
    })
}

/// Parses a time from a user or a file: RFC 3339, a date, or milliseconds since 1970.
///
/// # Errors
///
/// Fails with a description of the accepted forms if the text is invalid, ambiguous, or seems to be
/// in another unit.
pub fn moment(text: &str) -> Result<Timestamp, String> {
    const EXPECTED: &str =
        "a time as in 2026-07-14T23:44:10Z, a day as in 2026-07-14, or milliseconds since 1970";
    let day = || match intake::read_day(text, None) {
        Some(ReadDay::Day(day)) => {
            let early = || "a time from 1970 on".to_owned();
            iso_moment(&day.to_string()).ok_or_else(early)
        }
        Some(ReadDay::Either(one, other)) => Err(format!("{EXPECTED}; it may be {one} or {other}")),
        None => Err(EXPECTED.to_owned()),
    };
    match text.parse() {
        Ok(1900..=2100 | 19_000_101..=21_001_231) => Err(format!(
            "{EXPECTED}; this looks like a year, or a day without dashes"
        )),
        Ok(number) => Timestamp::meant_by(number).map_err(|other| format!("{EXPECTED}; {other}")),
        Err(_no_number) => iso_moment(text).map_or_else(day, Ok),
    }
}

/// Shortens an id to its first digits and an ellipsis.
pub fn short(id: &str) -> String {
    match id.get(..SHORT_ID) {
        Some(start) if id.len() > SHORT_ID => format!("{start}…"),
        _ => id.to_owned(),
    }
}

/// A whole number with commas between groups of three digits.
pub fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut out = String::with_capacity(digits.len() + digits.len() / 3);
    for (position, digit) in digits.chars().enumerate() {
        if position > 0 && (digits.len() - position).is_multiple_of(3) {
            out.push(',');
        }
        out.push(digit);
    }
    out
}

/// A count with its noun, whose plural ends in `s`.
pub fn counted(count: u64, noun: &str) -> String {
    let plural = if count == 1 { "" } else { "s" };
    format!("{} {noun}{plural}", grouped(count))
}

/// Adds thousands separators to a number literal, if it is an integer of five or more digits.
pub fn number(literal: &str) -> String {
    let digits = literal.trim_start_matches('-');
    let sign = literal
        .get(..literal.len() - digits.len())
        .unwrap_or_default();
    match digits.parse::<u64>() {
        Ok(whole) if whole >= 10_000 => format!("{sign}{}", grouped(whole)),
        _ => literal.to_owned(),
    }
}

/// A share or a weight of an answer in millionths.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "weights are far below a billion"
)]
pub fn millionths(weight: f64) -> u64 {
    (weight.clamp(0.0, 1e9) * 1e6).round() as u64
}

/// Millionths as a percentage with one decimal.
pub fn percent(millionths: u64) -> String {
    let tenths = (millionths + 500) / 1000;
    format!("{}.{} %", tenths / 10, tenths % 10)
}

/// Formats millionths as a decimal with two to four decimal places.
pub fn fraction(millionths: u64) -> String {
    let text = format!(
        "{}.{:04}",
        millionths / 1_000_000,
        millionths % 1_000_000 / 100
    );
    let trimmed = text.trim_end_matches('0');
    let wanted = trimmed.find('.').map_or(0, |point| point + 3);
    text.get(..trimmed.len().max(wanted))
        .unwrap_or(&text)
        .to_owned()
}

/// Draws a share as a bar, where 100 % is `width` cells.
pub fn bar(millionths: u64, width: u64) -> String {
    const EIGHTHS: [&str; 8] = ["", "▏", "▎", "▍", "▌", "▋", "▊", "▉"];
    let eighths = millionths.min(1_000_000) * width * 8 / 1_000_000;
    let full = usize::try_from(eighths / 8).unwrap_or_default();
    let rest = usize::try_from(eighths % 8).unwrap_or_default();
    format!("{}{}", "█".repeat(full), EIGHTHS.get(rest).unwrap_or(&""))
}

/// The day of a time, in UTC.
pub fn date(time: Timestamp) -> String {
    let ms = i64::try_from(time.ms()).unwrap_or(i64::MAX);
    jiff::Timestamp::from_millisecond(ms).map_or_else(
        |_| format!("{ms} ms"),
        |moment| moment.to_zoned(TimeZone::UTC).date().to_string(),
    )
}

/// How long ago a time is, in its largest whole unit.
pub fn ago(time: Timestamp, now: Timestamp) -> String {
    const UNITS: [(u64, &str); 5] = [
        (31_556_952, "y"),
        (2_629_746, "mo"),
        (86_400, "d"),
        (3600, "h"),
        (60, "min"),
    ];
    let seconds = time.ms().abs_diff(now.ms()) / 1000;
    let length = match UNITS.iter().find(|(unit, _)| seconds >= *unit) {
        Some((unit, name)) => format!("{} {name}", seconds / unit),
        None if seconds < 5 => return "now".to_owned(),
        None => format!("{seconds} s"),
    };
    if time > now {
        format!("in {length}")
    } else {
        format!("{length} ago")
    }
}

/// A length of time in seconds, in the unit that makes it readable.
pub fn span(seconds: f64) -> String {
    match seconds {
        seconds if seconds < 1.0 => format!("{:.0} ms", seconds * 1000.0),
        seconds if seconds < 120.0 => format!("{seconds:.1} s"),
        seconds if seconds < 7_200.0 => format!("{:.0} min", seconds / 60.0),
        seconds if seconds < 172_800.0 => format!("{:.0} h", seconds / 3_600.0),
        seconds => format!("{:.0} days", seconds / 86_400.0),
    }
}

/// Lists an enum's names, comma-separated, for messages.
pub fn words<T: Copy>(all: &[T], word: fn(T) -> &'static str) -> String {
    all.iter()
        .map(|value| word(*value))
        .collect::<Vec<_>>()
        .join(", ")
}

/// Quotes `text` as one word for a POSIX shell, if necessary.
pub fn shell_word(text: &str) -> String {
    let is_plain = |letter: char| letter.is_alphanumeric() || "_-.:/".contains(letter);
    if text.chars().all(is_plain) {
        text.to_owned()
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}

/// Parses an RFC 3339 time, a time without a zone, or a date (its start). The last two are in UTC.
/// Returns `None` for times before 1970.
pub fn iso_moment(text: &str) -> Option<Timestamp> {
    let day = || {
        Some(
            text.parse::<DateTime>()
                .ok()?
                .to_zoned(TimeZone::UTC)
                .ok()?
                .timestamp(),
        )
    };
    let ms = text
        .parse::<jiff::Timestamp>()
        .ok()
        .or_else(day)?
        .as_millisecond();
    Timestamp::from_ms(u64::try_from(ms).ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Timestamp {
        Timestamp::from_ms(ms).unwrap()
    }

    #[test]
    fn numbers_are_grouped() {
        assert_eq!(
            [grouped(0), grouped(999), grouped(1000), grouped(1_234_567)],
            ["0", "999", "1,000", "1,234,567"]
        );
        assert_eq!(
            [number("-67391582"), number("2024"), number("0.5")],
            ["-67,391,582", "2024", "0.5"]
        );
    }

    #[test]
    fn millionths_are_shown_as_shares() {
        assert_eq!(
            [percent(0), percent(333_333), percent(1_000_000)],
            ["0.0 %", "33.3 %", "100.0 %"]
        );
        assert_eq!(
            [fraction(800_000), fraction(1_000_000), fraction(123_456)],
            ["0.80", "1.00", "0.1234"]
        );
        assert_eq!(
            [
                bar(0, 10),
                bar(500_000, 10),
                bar(1_000_000, 4),
                bar(60_000, 10)
            ],
            ["", "█████", "████", "▌"]
        );
    }

    #[test]
    fn times_are_shown_in_their_largest_unit() {
        let now = at(1_785_000_000_000);
        for (ms, expected) in [
            (0, "now"),
            (59_000, "59 s ago"),
            (3_600_000, "1 h ago"),
            (40_000_000_000, "1 y ago"),
        ] {
            assert_eq!(ago(at(now.ms() - ms), now), expected);
        }
        assert_eq!(ago(at(now.ms() + 86_400_000), now), "in 1 d");
        assert_eq!(date(at(1_759_462_291_000)), "2025-10-03");
        assert_eq!(date(at(Timestamp::LIMIT - 1)), "9007199254740991 ms");
    }

    #[test]
    fn lengths_of_time_are_shown_in_a_readable_unit() {
        assert_eq!(
            [span(0.0), span(0.0123), span(1.25), span(184.2)],
            ["0 ms", "12 ms", "1.2 s", "3 min"]
        );
        assert_eq!([span(9e3), span(315_355_200.0)], ["2 h", "3650 days"]);
    }

    #[test]
    fn a_moment_is_rfc_3339_or_milliseconds() {
        assert_eq!(parse_moment("1970-01-01T00:00:01Z"), Ok(at(1000)));
        assert_eq!(parse_moment("1000"), Ok(at(1000)));
        assert_eq!(parse_moment("1970-01-02"), Ok(at(86_400_000)));
        assert_eq!(parse_moment("02.01.1970"), Ok(at(86_400_000)));
        assert!(parse_moment("yesterday").unwrap() < parse_moment("now").unwrap());
        assert!(parse_moment("soon").is_err());
        let either = parse_moment("3/4/2026").unwrap_err();
        assert!(
            either.ends_with("it may be 2026-04-03 or 2026-03-04"),
            "{either}"
        );
        assert!(parse_moment("12.3.1950").unwrap_err().contains("from 1970"));
        assert!(
            parse_moment("1785000000")
                .unwrap_err()
                .ends_with("looks like seconds, and is 1785000000000 in milliseconds")
        );
    }

    #[test]
    fn a_name_in_a_proposed_command_is_one_word_of_the_shell() {
        assert_eq!(shell_word("area_km2"), "area_km2");
        assert_eq!(shell_word("it's $(x)"), r"'it'\''s $(x)'");
    }
}
