//! Periods as statistical tables name them: years, half-years, quarters, months, weeks, days and
//! ranges of these.

use crate::{DateOrder, ReadDay, day};
use jiff::ToSpan as _;
use jiff::civil::{Date, ISOWeekDate, Weekday};
use std::collections::BTreeSet;

/// The maximum length of a text that is parsed as a period.
const TEXT_BYTES_MAX: usize = 48;
/// The separators between the two ends of a range.
const RANGE_MARKS: [&str; 6] = ["-", "–", "—", "/", "..", " to "];
const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];

/// A range of whole days.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Period {
    /// The first day of the period.
    pub start: Date,
    /// The first day after the period.
    pub end: Date,
}

impl Period {
    pub(crate) fn is_one_day(self) -> bool {
        self.start.tomorrow().is_ok_and(|next| next == self.end)
    }
}

/// How to interpret the ambiguous periods of a table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PeriodStyle {
    /// Whether the day or the month comes first in 3/4/2026.
    pub order: Option<DateOrder>,
    /// Whether 2011-12 means the years 2011 and 2012, rather than December 2011.
    pub has_split_years: bool,
    /// Whether 2015-2020 ends where 2020 begins, as it must if 2020-2025 follows it.
    pub shares_ends: bool,
    /// Whether numbers below 1000, such as 800 and 1, are years, as in a long historical series.
    pub has_early_years: bool,
}

impl PeriodStyle {
    /// Infers the style from the period texts of one table.
    pub fn of(texts: &[&str], order: Option<DateOrder>) -> Self {
        let is_no_month = |text: &&str| split_years(text).is_some() && single(text, None).is_none();
        // Only whole centuries are evidence of early years: 201 may be a typo for 2019, and 19 may
        // be short for it.
        let centuries = texts.iter().filter_map(|text| early_year(text));
        let centuries: BTreeSet<_> = centuries
            .filter(|year| year % 100 == 0 && *year > 0)
            .collect();
        // Months do not all have the number of their next year, as 2009/10 and 2010/11 do.
        let are_seasons = texts
            .iter()
            .all(|it| it.contains('/') && split_years(it).is_some())
            && texts.iter().any(|it| Some(it) != texts.first());
        let style = Self {
            order,
            has_split_years: are_seasons || texts.iter().any(is_no_month),
            shares_ends: false,
            has_early_years: centuries.len() > 1 && texts.iter().any(|text| year(text).is_some()),
        };
        let ranges: Vec<_> = texts.iter().filter_map(|text| ends(text, style)).collect();
        let is_followed = |(first, last): &(Period, Period)| {
            first != last && ranges.iter().any(|(next, end)| next == last && end != last)
        };
        Self {
            shares_ends: ranges.iter().any(is_followed),
            ..style
        }
    }
}

/// Reads a period: `2019`, `2019-Q1`, `Q1 2019`, `2019-H1`, `2019-03`, `2019M03`, `March 2019`,
/// `2019-W05`, a day, or a range such as `2015-2020` and `2019/20`, which includes its last part.
pub fn period(text: &str, style: PeriodStyle) -> Option<Period> {
    let text = text.trim();
    if text.len() > TEXT_BYTES_MAX {
        return None;
    }
    if let Some(year) = early_year(text).filter(|_| style.has_early_years) {
        return months(year, 1, 12);
    }
    let (first, last) = ends(text, style)?;
    let end = match style.shares_ends && first != last {
        true => last.start,
        false => last.end,
    };
    let start = first.start;
    (start < end).then_some(Period { start, end })
}

/// Parses the first and last period of a range. A single period is returned as both.
fn ends(text: &str, style: PeriodStyle) -> Option<(Period, Period)> {
    let single = |text| single(text, style.order);
    let range = || {
        let marks = RANGE_MARKS.iter().flat_map(|mark| text.match_indices(mark));
        let mut ranges = marks.filter_map(|(at, mark)| {
            let first = single(text.get(..at)?)?;
            Some((first, single(text.get(at + mark.len()..)?)?))
        });
        ranges.find(|(first, last)| first.start <= last.start)
    };
    let next_year = split_years(text).filter(|_| style.has_split_years);
    next_year
        .filter(|(first, last)| first.end == last.start)
        .or_else(|| single(text).map(|one| (one, one)))
        .or_else(|| split_years(text))
        .or_else(range)
}

/// Parses a range of years whose second year has two digits: `2019/20`, `2015-19`, `1999-00`.
fn split_years(text: &str) -> Option<(Period, Period)> {
    let (first, last) = text.trim().split_once(['-', '–', '/'])?;
    let first = year(first)?;
    let last = number(last).filter(|_| last.len() == 2)?;
    let later = (last - first).rem_euclid(100);
    let is_near = later == 1 || later > 1 && last > first % 100;
    is_near.then_some((months(first, 1, 12)?, months(first + later, 1, 12)?))
}

/// Parses a period that is not a range.
fn single(text: &str, order: Option<DateOrder>) -> Option<Period> {
    let text = text.trim();
    // Data frames write the years of a column with gaps as 2019.0.
    if let Some(year) = year(text.strip_suffix(".0").unwrap_or(text)) {
        return months(year, 1, 12);
    }
    if let Some(ReadDay::Day(start)) = day(text, order) {
        let end = start.tomorrow().ok()?;
        return Some(Period { start, end });
    }
    let lower = text.to_ascii_lowercase();
    let words = words(&lower)?;
    let (year, rest) = match words.as_slice() {
        [first, rest @ ..] if year(first).is_some() => (year(first)?, rest),
        [rest @ .., last] => (year(last)?, rest),
        [] => return None,
    };
    match *rest {
        ["y" | "yr" | "cy" | "fy"] => months(year, 1, 12),
        ["q", part] | [part, "q"] => months(year, number(part)?, 3),
        ["h" | "s", part] | [part, "h"] => months(year, number(part)?, 6),
        ["m", part] => months(year, number(part)?, 1),
        ["w", part] => week(year, number(part)?),
        // `2019.5` and `2019 5` are not months.
        [part] if number(part).is_some() => {
            months(year, number(part)?, 1).filter(|_| text.contains(['-', '/']))
        }
        [name] if name.len() >= 3 => {
            let mut named = (1..).zip(MONTHS);
            let (month, _) = named.find(|(_, month)| month.starts_with(name))?;
            months(year, month, 1)
        }
        _ => None,
    }
}

/// Splits a text into runs of digits and runs of letters. Returns `None` unless all other
/// characters are separators between the runs.
fn words(text: &str) -> Option<Vec<&str>> {
    let mut words = Vec::new();
    for mut rest in text.split([' ', '-', '/', '_', '.', ',']) {
        while let Some(first) = rest.chars().next() {
            let is_alike = |letter: char| {
                letter.is_ascii_alphanumeric() && letter.is_ascii_digit() == first.is_ascii_digit()
            };
            let length = rest.find(|letter| !is_alike(letter)).unwrap_or(rest.len());
            let (word, after) = rest.split_at_checked(length).filter(|_| length > 0)?;
            words.push(word);
            rest = after;
        }
    }
    let is_word = |letter: char| letter.is_ascii_alphanumeric();
    (text.starts_with(is_word) && text.ends_with(is_word)).then_some(words)
}

fn number(digits: &str) -> Option<i16> {
    let is_plain = digits.bytes().all(|byte| byte.is_ascii_digit());
    digits.parse().ok().filter(|_| is_plain)
}

fn year(digits: &str) -> Option<i16> {
    number(digits).filter(|year| digits.len() == 4 && *year > 999)
}

fn early_year(digits: &str) -> Option<i16> {
    number(digits).filter(|_| digits.len() < 4)
}

/// Divides a year into parts of `length` months, and returns the given part, counting from 1.
fn months(year: i16, part: i16, length: i16) -> Option<Period> {
    let month = part.checked_sub(1)?.checked_mul(length)?.checked_add(1)?;
    let start = Date::new(year, i8::try_from(month).ok()?, 1).ok()?;
    let end = start.checked_add(length.months()).ok()?;
    Some(Period { start, end })
}

fn week(year: i16, week: i16) -> Option<Period> {
    let monday = ISOWeekDate::new(year, i8::try_from(week).ok()?, Weekday::Monday);
    let start = monday.ok()?.date();
    let end = start.checked_add(1.week()).ok()?;
    Some(Period { start, end })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses the first text in the style inferred from all the texts.
    fn read(texts: &[&str]) -> Option<String> {
        let read = period(texts[0], PeriodStyle::of(texts, None))?;
        Some(format!("{} {}", read.start, read.end))
    }

    #[test]
    fn a_period_is_read_in_the_forms_of_statistical_offices() {
        let cases: [(&[&str], &str); 8] = [
            (&["2019", "2019.0", "YR2019"], "2019-01-01 2020-01-01"),
            (&["2019-Q4", "Q4 2019", "4Q2019"], "2019-10-01 2020-01-01"),
            (&["2019-S2", "H2 2019"], "2019-07-01 2020-01-01"),
            (&["2019-03", "2019M03", "Mar 2019"], "2019-03-01 2019-04-01"),
            (&["2020-W01"], "2019-12-30 2020-01-06"),
            (&["2019-03-31", "31.3.2019"], "2019-03-31 2019-04-01"),
            (&["2015-2020", "2015/20"], "2015-01-01 2021-01-01"),
            (&["1969-Q4 to 1970-03"], "1969-10-01 1970-04-01"),
        ];
        for (texts, expected) in cases {
            for text in texts {
                assert_eq!(read(&[text]).as_deref(), Some(expected), "{text}");
            }
        }
        let wrong = "|19|2019.5|2019 5|2019-Q5|2019-13|2020-2015|9999|-2019|é2019|2019-Q32767";
        for text in wrong.split('|') {
            assert_eq!(read(&[text]), None, "{text}");
        }
    }

    #[test]
    fn the_other_periods_of_a_table_settle_two_readings() {
        let read = |texts| read(texts).unwrap();
        assert_eq!(read(&["2015-2020", "2020-2025"]), "2015-01-01 2020-01-01");
        assert_eq!(read(&["2015-2019", "2020-2024"]), "2015-01-01 2020-01-01");
        assert_eq!(read(&["2015-2020", "2020"]), "2015-01-01 2021-01-01");
        assert_eq!(read(&["2011-12", "2011-11"]), "2011-12-01 2012-01-01");
        assert_eq!(read(&["2011-12", "2012-13"]), "2011-01-01 2012-01-01");
    }

    #[test]
    fn a_short_number_is_a_year_only_in_a_series_through_the_centuries() {
        let series = read(&["1", "100", "200", "1900"]);
        assert_eq!(series.as_deref(), Some("0001-01-01 0002-01-01"));
        assert_eq!(read(&["19", "20", "2021"]), None);
        assert_eq!(read(&["200", "201", "2021"]), None);
        assert_eq!(read(&["100", "200", "300"]), None);
    }
}
