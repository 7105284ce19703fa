//! An operand that the caller has read as a date, such as `today` or `March 2026`.

use crate::comparison::{DatePrecision, Quantity, WrittenDate};
use std::cmp::Ordering;
use std::ops::Range;

/// The length of `2026-12-31`.
const DAY_BYTES: usize = 10;

/// The time that an operand stands for, in the user's time zone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DateOperand {
    /// The days, as ISO 8601 writes them. Years, months and days are compared with these.
    pub days: Range<String>,
    /// The seconds since the Unix epoch. Times with an offset are compared with these.
    pub seconds: Range<i64>,
    /// The seconds since 1970 on the user's clock. Times without an offset are compared with these.
    pub local_seconds: Range<i64>,
}

impl DateOperand {
    /// Whether a value lies before, in or after this time. It is `None` if the value is no date, or
    /// lies only partly in this time.
    pub(super) fn order_of(&self, value: Quantity<'_>) -> Option<Ordering> {
        if let Some((second, range)) = self.instant(value) {
            return Some(match range.contains(&second) {
                true => Ordering::Equal,
                false => second.cmp(&range.start),
            });
        }
        WrittenDate::of(value)?;
        let text = value.value.typed();
        let text = text.trim();
        let first_day = [text, "0000-01-01".get(text.len()..)?].concat();
        let ends_by = |day: &str| day.get(..text.len()).is_some_and(|day| text < day);
        if ends_by(&self.days.start) {
            Some(Ordering::Less)
        } else if first_day >= self.days.end {
            Some(Ordering::Greater)
        } else {
            (first_day >= self.days.start && ends_by(&self.days.end)).then_some(Ordering::Equal)
        }
    }

    /// Whether this is a time of day, such as `now`.
    pub(super) fn is_instant(&self) -> bool {
        self.seconds.end - self.seconds.start == 1
    }

    /// The year of the first day.
    pub(super) fn year(&self) -> Option<f64> {
        self.days.start.get(..4)?.parse().ok()
    }

    /// For the operand `now`, the next second at which a time compares differently with it.
    pub(super) fn next_change_second(&self, value: Quantity<'_>) -> Option<i64> {
        let (second, range) = self.instant(value)?;
        (second >= range.start).then(|| self.seconds.start + (second - range.start).max(1))
    }

    /// Returns the second of a value with a time of day, and the range to compare it with.
    fn instant(&self, value: Quantity<'_>) -> Option<(i64, &Range<i64>)> {
        WrittenDate::of(value).filter(|date| date.precision == DatePrecision::Instant)?;
        let text = value.value.typed();
        let clock = text.trim().get(DAY_BYTES + 1..)?;
        let is_local = clock
            .chars()
            .all(|it| it.is_ascii_digit() || ":.,".contains(it));
        let range = if is_local {
            &self.local_seconds
        } else {
            &self.seconds
        };
        Some((WrittenDate::first_second(value)?, range))
    }
}
