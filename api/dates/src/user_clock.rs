//! Reads days, periods and words such as `today` by a user's clock and time zone.

use crate::phrase::{DAY_WORDS, bounds};
use crate::{Period, PeriodStyle, TimeBounds, UserZone, day, day_start_ms, period};
use jiff::civil::Date;
use jiff::{Timestamp, ToSpan as _};
use std::ops::RangeInclusive;

/// The bare numbers that are years. Others are left to be read as milliseconds or as amounts.
const YEARS: RangeInclusive<u16> = 1970..=2200;
const DAY_MS: i64 = 86_400_000;

/// A user's time zone and present time.
#[derive(Clone, Debug, Default)]
pub struct UserClock {
    /// The zone in which the user's days begin.
    pub zone: UserZone,
    /// The present, in whole seconds. Without it, words such as `today` are not understood.
    pub now: Option<Timestamp>,
}

/// Which moment of a day or a period a parameter takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeEdge {
    /// The first moment.
    First,
    /// The last moment.
    Last,
    /// The moment before the period. A written date means its end, as in earlier releases.
    Before,
    /// The moment after the period. A written date means its start, as in earlier releases.
    After,
    /// The first moment that is in the period both in the user's zone and in UTC, or the last one
    /// if the period has no start. Imported periods and the user's own both hold then.
    Valid,
}

impl UserClock {
    /// Creates a clock that stands at `now_ms` milliseconds since the Unix epoch.
    pub fn new(zone: UserZone, now_ms: u64) -> Self {
        let second = i64::try_from(now_ms / 1000).ok();
        let now = second.and_then(|second| Timestamp::from_second(second).ok());
        Self { zone, now }
    }

    /// Replaces each relative word with its date or time.
    pub fn dated(&self, text: &str) -> String {
        let dated = |word: &str| match word.eq_ignore_ascii_case("now") {
            true => self.now.map(|now| self.zone.shown(now)),
            false => self.day(word).map(|day| day.to_string()),
        };
        let words = text
            .split(' ')
            .map(|word| dated(word).unwrap_or_else(|| word.to_owned()));
        Vec::from_iter(words).join(" ")
    }

    /// Returns the name under which a period is signed, which must still be true tomorrow. It never
    /// gets `from` or `before`, since these begin the labels of periods in UTC.
    pub fn period_name(&self, text: &str) -> String {
        let dated = self.dated(text);
        if dated == text {
            return dated;
        }
        let lower = text.trim().to_ascii_lowercase();
        let rest = dated.trim().split_once(' ').unwrap_or_default().1;
        match lower.split_once(' ') {
            None if lower == "now" => format!("since {}", dated.trim()),
            Some(("from", _)) => format!("since {rest}"),
            Some(("before", word)) => match self.day(word).and_then(|it| it.yesterday().ok()) {
                Some(last) => format!("until {last}"),
                None => format!("until {rest}"),
            },
            _ => dated.trim().to_owned(),
        }
    }

    /// Returns the bounds of a period that the user states. Days from yesterday on are the user's,
    /// so that they begin and end on time. All other periods are in UTC, as imports store them.
    pub fn stated_bounds(&self, name: &str) -> Option<TimeBounds> {
        let yesterday = self.day("yesterday")?;
        bounds(name, |days| {
            match days.is_one_day() && days.start >= yesterday {
                true => self.midnights(days).or_else(|| utc_midnights(days)),
                false => utc_midnights(days),
            }
        })
    }

    /// Reads a day, a word for a day, or a period with two ends.
    pub fn days(&self, text: &str) -> Option<Period> {
        period(&self.dated(text), PeriodStyle::default()).filter(|_| !is_other_number(text))
    }

    /// Returns the moment that `now`, a day or a period stands for. It is `None` for any other
    /// text, and for a period that is open at that edge.
    pub fn moment(&self, text: &str, edge: TimeEdge) -> Option<Timestamp> {
        if text.eq_ignore_ascii_case("now") {
            return self.now;
        }
        if is_other_number(text) {
            return None;
        }
        let dated = self.dated(text);
        let TimeBounds { from, to } = bounds(&dated, |days| self.midnights(days))?;
        let ms = match (edge, day(text, None).is_some()) {
            (TimeEdge::First, _) | (TimeEdge::After, true) => from?,
            (TimeEdge::Last, _) | (TimeEdge::Before, true) => to? - 1,
            (TimeEdge::Before, false) => from? - 1,
            (TimeEdge::After, false) => to?,
            (TimeEdge::Valid, _) => {
                let utc = bounds(&dated, utc_midnights)?;
                from.max(utc.from).or_else(|| Some(to.min(utc.to)? - 1))?
            }
        };
        // East of Greenwich, 1970 begins before the earliest time that a record can have.
        let is_epoch = edge != TimeEdge::Valid && ms < 0 && from > Some(-DAY_MS);
        Timestamp::from_millisecond(if is_epoch { 0 } else { ms }).ok()
    }

    fn day(&self, word: &str) -> Option<Date> {
        let (_, distance) = DAY_WORDS
            .into_iter()
            .find(|(it, _)| it.eq_ignore_ascii_case(word))?;
        self.zone
            .day_of(self.now?)
            .checked_add(distance.days())
            .ok()
    }

    fn midnights(&self, days: Period) -> Option<[i64; 2]> {
        Some([
            self.zone.day_start_ms(days.start)?,
            self.zone.day_start_ms(days.end)?,
        ])
    }
}

fn utc_midnights(days: Period) -> Option<[i64; 2]> {
    Some([days.start, days.end].map(day_start_ms))
}

fn is_other_number(text: &str) -> bool {
    text.parse::<f64>().is_ok() && !text.parse::<u16>().is_ok_and(|year| YEARS.contains(&year))
}

#[cfg(test)]
mod tests {
    use super::TimeEdge::{After, Before, First, Last, Valid};
    use super::*;
    use crate::widest_bounds;

    fn clock(zone: &str, now: &str) -> UserClock {
        UserClock {
            zone: UserZone::parse(zone).unwrap(),
            now: now.parse().ok(),
        }
    }

    #[test]
    fn a_day_is_the_users_also_when_the_clocks_change() {
        let clock = clock("Europe/Berlin", "2026-03-28T23:30:00Z");
        for (text, edge, expected) in [
            ("Today", First, "2026-03-28T23:00:00Z"),
            ("today", After, "2026-03-29T22:00:00Z"),
            ("today", Before, "2026-03-28T22:59:59.999Z"),
            ("29.3.2026", Before, "2026-03-29T21:59:59.999Z"),
            ("since 2023", First, "2022-12-31T23:00:00Z"),
            ("before 2023", Last, "2022-12-31T22:59:59.999Z"),
            ("until 2023", Valid, "2023-12-31T22:59:59.999Z"),
            ("2019", Valid, "2019-01-01T00:00:00Z"),
            ("1970-01-01", First, "1970-01-01T00:00:00Z"),
        ] {
            assert_eq!(
                clock.moment(text, edge).unwrap().to_string(),
                expected,
                "{text}"
            );
        }
        for other in [
            "",
            "soon",
            "since 2023",
            "2000.0",
            "3/4/2026",
            "today to 2020",
        ] {
            assert_eq!(clock.moment(other, Last), None, "{other}");
        }
    }

    #[test]
    fn today_holds_now_and_meets_the_imported_day_in_every_zone() {
        let has = |it: TimeBounds, time: Option<Timestamp>| {
            (it.from.unwrap()..it.to.unwrap()).contains(&time.unwrap().as_millisecond())
        };
        for zone in ["-12:00", "America/Lima", "UTC", "Asia/Kathmandu", "+14:00"] {
            for hour in 0..24 {
                let clock = clock(zone, &format!("2026-12-31T{hour:02}:30:00Z"));
                let name = clock.period_name("today");
                let stated = clock.stated_bounds(&name).unwrap();
                let asked = clock.moment("today", Valid);
                assert!(has(stated, clock.now) && has(stated, asked), "{clock:?}");
                assert!(
                    has(bounds(&name, utc_midnights).unwrap(), asked),
                    "{clock:?}"
                );
                let widest = widest_bounds(&name).unwrap();
                assert!(
                    widest.from <= stated.from && stated.to <= widest.to,
                    "{clock:?}"
                );
            }
        }
    }

    #[test]
    fn a_signed_name_has_no_relative_word() {
        let clock = clock("Asia/Tokyo", "2026-12-31T20:00:00Z");
        for (text, name) in [
            ("from today", "since 2027-01-01"),
            ("before today", "until 2026-12-31"),
            ("2023 to tomorrow", "2023 to 2027-01-02"),
            ("now", "since 2027-01-01T05:00:00+09:00"),
            ("since March 2023", "since March 2023"),
        ] {
            assert_eq!(clock.period_name(text), name);
            assert!(clock.stated_bounds(name).is_some(), "{name}");
        }
    }
}
