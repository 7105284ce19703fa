//! Dates of any precision, as ISO 8601 writes them: `1999`, `1999-03`, `1999-03-04`, or an instant.

use super::Quantity;
use super::instant::{WrittenInstant, read_day, read_digits};
use crate::lens::ClaimValue;

/// The precision of a date, from coarsest to finest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum DatePrecision {
    Year,
    Month,
    Day,
    Instant,
}

/// A date without its time of day. An unspecified month or day is 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct WrittenDate {
    pub precision: DatePrecision,
    year: i64,
    month: i64,
    day: i64,
}

impl WrittenDate {
    /// Interprets a value as a date, if possible. A four-digit number without a unit is a year.
    #[expect(
        clippy::cast_possible_truncation,
        reason = "it is whole and has four digits"
    )]
    pub(crate) fn of(quantity: Quantity<'_>) -> Option<Self> {
        match quantity.value {
            ClaimValue::Text(text) => Self::read(text),
            ClaimValue::Number(number) => {
                let is_year = (1e3..1e4).contains(&number) && number.fract() == 0.0;
                (is_year && quantity.unit.is_empty()).then(|| Self::of_year(number as i64))
            }
            ClaimValue::Boolean(_) | ClaimValue::Reference(_) => None,
        }
    }

    /// Parses the whole text as a valid date. An instant keeps its written day, whatever its
    /// offset.
    pub(crate) fn read(text: &str) -> Option<Self> {
        let text = text.trim();
        let (year, rest) = read_digits(text, 4, 9999)?;
        if rest.is_empty() {
            return Some(Self::of_year(year));
        }
        let (month, rest) = read_digits(rest.strip_prefix('-')?, 2, 12)?;
        if rest.is_empty() {
            return (month > 0).then(|| Self::of_month(year, month));
        }
        let (day, _) = read_digits(rest.strip_prefix('-')?, 2, 31)?;
        let precision = match read_day(text)? {
            (_, "") => DatePrecision::Day,
            _ => WrittenInstant::read(text).map(|_| DatePrecision::Instant)?,
        };
        Some(Self {
            precision,
            year,
            month,
            day,
        })
    }

    /// The start of a date value, in seconds since 1970; `None` if the value is not a date.
    pub(crate) fn first_second(quantity: Quantity<'_>) -> Option<i64> {
        if let ClaimValue::Text(text) = quantity.value
            && let Some(instant) = WrittenInstant::read(text.trim())
        {
            return Some(instant.seconds());
        }
        let Self {
            year, month, day, ..
        } = Self::of(quantity)?;
        let (days, _) = read_day(&format!("{year:04}-{:02}-{:02}", month.max(1), day.max(1)))?;
        Some(days * 86_400)
    }

    /// The coarser dates that contain this date, such as its year.
    pub(super) fn containers(self) -> impl Iterator<Item = Self> {
        let day = Self {
            precision: DatePrecision::Day,
            ..self
        };
        [
            Self::of_year(self.year),
            Self::of_month(self.year, self.month),
            day,
        ]
        .into_iter()
        .filter(move |other| other.precision < self.precision)
    }

    fn of_year(year: i64) -> Self {
        Self {
            precision: DatePrecision::Year,
            ..Self::of_month(year, 0)
        }
    }

    fn of_month(year: i64, month: i64) -> Self {
        Self {
            precision: DatePrecision::Month,
            year,
            month,
            day: 0,
        }
    }
}
