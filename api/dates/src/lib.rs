//! Parses dates, times and periods as people write them in files, commands and requests.

mod clock;
mod period;
mod phrase;
mod user_clock;
mod zone;

pub use clock::split_time;
pub use period::{Period, PeriodStyle, period};
pub use phrase::{TimeBounds, is_relative, widest_bounds};
pub use user_clock::{TimeEdge, UserClock};
pub use zone::UserZone;

use jiff::civil::Date;
use serde::{Deserialize, Serialize};

/// The order of day and month in an ambiguous date.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum DateOrder {
    /// Day first: 3/4/2026 is in April.
    Dmy,
    /// Month first: 3/4/2026 is in March.
    Mdy,
}

impl DateOrder {
    /// Reads `dmy` or `mdy`.
    pub fn from_word(word: &str) -> Option<Self> {
        match word {
            "dmy" => Some(Self::Dmy),
            "mdy" => Some(Self::Mdy),
            _ => None,
        }
    }
}

/// The result of parsing a date.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadDay {
    /// An unambiguous date.
    Day(Date),
    /// An ambiguous date: its day-first reading, then its month-first reading.
    Either(Date, Date),
}

/// Parses a date: `2026-12-22`, `22.12.2026`, `22/12/2026`, `12/22/2026`, `22 Dec 2026`. `order`
/// settles ambiguous dates.
pub fn day(text: &str, order: Option<DateOrder>) -> Option<ReadDay> {
    let text = text.trim();
    if let Some(day) = plain_day(text) {
        return Some(ReadDay::Day(day));
    }
    if let Ok(day) = text.parse::<Date>() {
        return is_day(text).then_some(ReadDay::Day(day));
    }
    let separator = text.chars().find(|letter| !letter.is_ascii_digit())?;
    let parts: Vec<i16> = text
        .split(separator)
        .map(|part| part.parse().ok().filter(|_| part.len() <= 4))
        .collect::<Option<_>>()?;
    let &[first, second, year] = parts.as_slice() else {
        return None;
    };
    let date = |day: i16, month: i16| {
        let day = i8::try_from(day).ok()?;
        let month = i8::try_from(month).ok()?;
        Date::new(year, month, day).ok().filter(|_| year > 999)
    };
    let by_day = date(first, second);
    let by_month = date(second, first);
    let order = match separator {
        '.' => Some(DateOrder::Dmy),
        '/' | '-' => order,
        _ => return None,
    };
    match (by_day, by_month, order) {
        (Some(day), _, Some(DateOrder::Dmy)) | (_, Some(day), Some(DateOrder::Mdy)) => {
            Some(ReadDay::Day(day))
        }
        (Some(one), Some(other), None) if one != other => Some(ReadDay::Either(one, other)),
        (Some(day), _, None) | (None, Some(day), None) => Some(ReadDay::Day(day)),
        _ => None,
    }
}

/// When a day begins in UTC, in milliseconds since the Unix epoch; negative before it.
pub fn day_start_ms(day: Date) -> i64 {
    day.duration_since(jiff::civil::date(1970, 1, 1)).as_secs() * 1000
}

/// Parses an unambiguous date: one with an English month name, or with the year first.
fn plain_day(text: &str) -> Option<Date> {
    const FORMS: [&str; 8] = [
        "%Y/%m/%d",
        "%d %b %Y",
        "%d %B %Y",
        "%d-%b-%Y",
        "%b %d, %Y",
        "%B %d, %Y",
        "%b %d %Y",
        "%B %d %Y",
    ];
    // A cheap check first: this runs for every cell of a table, and few cells look like a date.
    let is_like_one = (8..=18).contains(&text.len())
        && text.ends_with(|last: char| last.is_ascii_digit())
        && text.matches([' ', '-', '/']).count() == 2;
    let forms = FORMS.iter().filter(|_| is_like_one);
    let mut days = forms.filter_map(|form| Date::strptime(form, text).ok());
    days.find(|day| day.year() > 999)
}

/// Whether a text has the shape `YYYY-MM-DD`. The parser of `jiff` accepts other forms too.
fn is_day(text: &str) -> bool {
    text.len() == 10 && text.bytes().filter(|byte| *byte == b'-').count() == 2
}

#[test]
fn a_day_that_may_be_two_is_told_from_one() {
    let read = |text| day(text, None);
    let date = |year, month, day| Date::new(year, month, day).unwrap();
    let one = Some(ReadDay::Day(date(2026, 12, 22)));
    for text in [
        "2026-12-22",
        "22.12.2026",
        " 22/12/2026 ",
        "12/22/2026",
        "2026/12/22",
        "22 Dec 2026",
        "22-DEC-2026",
        "December 22, 2026",
    ] {
        assert_eq!(read(text), one, "{text}");
    }
    let either = ReadDay::Either(date(2026, 4, 3), date(2026, 3, 4));
    assert_eq!(read("3/4/2026"), Some(either));
    assert_eq!(read("3.4.2026"), Some(ReadDay::Day(date(2026, 4, 3))));
    for wrong in [
        "",
        "now",
        "2026-13-01",
        "31.2.2026",
        "1.2.3",
        "20261222",
        "10/11/12",
        "1 May 26",
    ] {
        assert_eq!(read(wrong), None, "{wrong}");
    }
}
