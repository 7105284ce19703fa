//! Days as the bounds of a claim's validity, also before 1970, where a record's times begin.
//!
//! Each day up to 1 January 1970 stands for one millisecond of the first twelve minutes of 1970, in
//! the order of the days. So periods keep their order and never overlap, and every node compares
//! them as it does any others. Stored claims depend on these numbers: they never change.

use crate::period::{PeriodStyle, period};
use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{Timestamp, civil};

const DAY_MS: u64 = 86_400_000;
const EPOCH: Date = civil::date(1970, 1, 1);

/// The bound of a validity at the beginning of this day in UTC; nothing before the year 0.
pub fn validity_ms(day: Date) -> Option<u64> {
    let days_since = |first| u64::try_from(day.since(first).ok()?.get_days()).ok();
    match day > EPOCH {
        true => Some(days_since(EPOCH)? * DAY_MS),
        false => days_since(Date::ZERO),
    }
}

/// The moment to ask for when a person names a period, which means its beginning, or a time up to
/// the beginning of 1970.
pub fn valid_at_ms(text: &str) -> Option<u64> {
    let early = || {
        let time = text.parse::<Timestamp>().ok()?;
        (time <= Timestamp::UNIX_EPOCH).then(|| TimeZone::UTC.to_datetime(time).date())
    };
    let start = period(text, PeriodStyle::default()).map(|period| period.start);
    validity_ms(start.or_else(early)?)
}

#[test]
fn days_before_1970_keep_their_order_and_precede_all_others() {
    let asked = [
        ("1960", 715_875),
        ("1969-12-31T23:00:00Z", 719_527),
        ("1970", 719_528),
        ("1970-01-01T00:00:00Z", 719_528),
        ("1970-01-02", DAY_MS),
        ("2019-Q1", 1_546_300_800_000),
    ];
    for (text, ms) in asked {
        assert_eq!(valid_at_ms(text), Some(ms), "{text}");
    }
    for other in ["9", "any", "1785000000000", "2019-01-01T08:00:00Z"] {
        assert_eq!(valid_at_ms(other), None, "{other}");
    }
}
