//! Parses RFC 3339 instants and common variants: a space for the `T`, no seconds, an offset without
//! a colon, `UTC` for `Z`.

use std::fmt::Write;

/// A day with a time of day.
pub(super) struct WrittenInstant<'a> {
    /// Minutes since 1970, in UTC if `zoned`.
    minute: i64,
    /// The second within the minute. Kept separately, so that a leap second stays distinct.
    second: i64,
    /// The digits of the fractional second, without trailing zeros.
    fraction: &'a str,
    /// True if an offset was given. A local time never agrees with a time that has an offset.
    zoned: bool,
}

impl<'a> WrittenInstant<'a> {
    /// Parses the whole text as a valid instant.
    pub(super) fn read(text: &'a str) -> Option<Self> {
        let (day, rest) = read_day(text)?;
        let (hour, rest) = read_digits(rest.strip_prefix(['T', 't', ' '])?, 2, 23)?;
        let (minute, mut rest) = read_digits(rest.strip_prefix(':')?, 2, 59)?;
        let mut second = 0;
        let mut fraction = "";
        if let Some(seconds) = rest.strip_prefix(':') {
            (second, rest) = read_digits(seconds, 2, 60)?;
            if let Some(digits) = rest.strip_prefix(['.', ',']) {
                let count = digits.bytes().take_while(u8::is_ascii_digit).count();
                (fraction, rest) = digits.split_at_checked(count).filter(|_| count > 0)?;
            }
        }
        let zoned = !rest.is_empty();
        let offset = if zoned { read_offset(rest)? } else { 0 };
        Some(Self {
            minute: (day * 24 + hour) * 60 + minute - offset,
            second,
            fraction: fraction.trim_end_matches('0'),
            zoned,
        })
    }

    /// Whole seconds since 1970. A time without an offset is treated as UTC.
    pub(super) fn seconds(&self) -> i64 {
        self.minute * 60 + self.second
    }

    /// Appends a key that is equal for all spellings of this instant.
    pub(super) fn write_key(&self, out: &mut String) {
        let kind = if self.zoned { 'i' } else { 'l' };
        let Self {
            minute,
            second,
            fraction,
            ..
        } = self;
        let written = write!(out, "{kind}:{minute}:{second}.{fraction}");
        assert!(written.is_ok(), "a string takes every text");
    }
}

/// Compares two texts chronologically; `None` unless both are instants. A time without an offset is
/// treated as UTC.
pub(crate) fn order_of_instants(one: &str, other: &str) -> Option<std::cmp::Ordering> {
    let [one, other] = [one, other]
        .map(|text| WrittenInstant::read(text).map(|it| (it.minute, it.second, it.fraction)));
    Some(one?.cmp(&other?))
}

/// Parses a leading date. Returns its days since 1970 and the rest of `text`.
pub(super) fn read_day(text: &str) -> Option<(i64, &str)> {
    let (year, rest) = read_digits(text, 4, 9999)?;
    let (month, rest) = read_digits(rest.strip_prefix('-')?, 2, 12)?;
    let leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    let days = match month {
        0 => return None,
        2 => 28 + i64::from(leap),
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    };
    let (day, rest) = read_digits(rest.strip_prefix('-')?, 2, days)?;
    // Count years from March, so that the leap day comes last.
    let year = year - i64::from(month <= 2);
    let leap_days = year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
    let in_year = (153 * ((month + 9) % 12) + 2) / 5 + day - 1;
    (day > 0).then_some((year * 365 + leap_days + in_year - 719_468, rest))
}

/// Parses the whole text as a UTC offset, in minutes.
fn read_offset(text: &str) -> Option<i64> {
    let text = text.trim_start();
    if ["Z", "UTC", "GMT"]
        .iter()
        .any(|utc| text.eq_ignore_ascii_case(utc))
    {
        return Some(0);
    }
    let (hours, rest) = read_digits(text.strip_prefix(['+', '-'])?, 2, 23)?;
    let (minutes, rest) = match rest {
        "" => (0, ""),
        _ => read_digits(rest.strip_prefix(':').unwrap_or(rest), 2, 59)?,
    };
    let sign = if text.starts_with('-') { -1 } else { 1 };
    rest.is_empty().then_some(sign * (hours * 60 + minutes))
}

/// Parses `count` leading digits as a number up to `max`. Returns it and the rest of `text`.
pub(super) fn read_digits(text: &str, count: usize, max: i64) -> Option<(i64, &str)> {
    let (digits, rest) = text.split_at_checked(count)?;
    let number = digits.chars().try_fold(0, |number, digit| {
        Some(number * 10 + i64::from(digit.to_digit(10)?))
    })?;
    (number <= max).then_some((number, rest))
}
