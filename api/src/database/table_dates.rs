//! The dates in a table's conditions.
//!
//! `today` is the day of the time as of which the table is read. All pages and owners share that
//! time, and a change stream sees a new day as a difference between two reads.

use super::{TablePlan, ValidAt};
use dates::{Period, PeriodStyle, TimeEdge, UserClock, day_start_ms, is_relative};
use model::table::{ColumnCondition, DateOperand, TableColumn};
use model::{Stamp, ValidTime};

/// The longest period that an operand names. A longer one, like `1000-2000`, is more likely a code.
const OPERAND_SECONDS_MAX: i64 = 366 * 86_400;

impl TablePlan {
    /// Gives the plan's dates and relative words the meaning that they have at `as_of`.
    pub fn read_dates(&mut self, as_of: Stamp) {
        let clock = UserClock::new(self.zone.clone(), as_of.ms());
        for condition in &mut self.conditions {
            let is_period = condition.column == TableColumn::Period;
            condition.read_dates(!clock.zone.is_utc(), |text| match is_period {
                true => period_operand(&clock, text),
                false => operand(&clock, text),
            });
        }
        if let Some(text) = &self.moving_valid_at {
            let moment = clock.moment(text, TimeEdge::Valid);
            let moment = moment.and_then(|it| ValidTime::from_ms(it.as_millisecond()));
            // A bound at `now` moves all the time, as a table of the present does.
            let moment = moment.filter(|_| {
                !text.to_ascii_lowercase().ends_with("now") || text.contains(char::is_numeric)
            });
            self.terms.valid_at = moment.map_or(ValidAt::AsOf, ValidAt::Moment);
        }
    }

    /// The user's next midnight after `as_of`, if the plan has a word that changes its meaning.
    pub fn next_day_ms(&self, as_of: Stamp) -> Option<u64> {
        let operands = self.conditions.iter().flat_map(ColumnCondition::operands);
        operands
            .chain(&self.moving_valid_at)
            .find(|it| is_relative(it))?;
        let clock = UserClock::new(self.zone.clone(), as_of.ms());
        u64::try_from(clock.moment("tomorrow", TimeEdge::First)?.as_millisecond()).ok()
    }
}

/// Beside a period, any year is a date rather than an amount, and so is an RFC 3339 time.
fn period_operand(clock: &UserClock, text: &str) -> Option<DateOperand> {
    if let Ok(time) = text.parse::<jiff::Timestamp>() {
        let instant = present(&UserClock {
            zone: clock.zone.clone(),
            now: Some(time),
        })?;
        // A time with an offset selects the same periods for every user.
        return Some(DateOperand {
            local_seconds: instant.seconds.clone(),
            ..instant
        });
    }
    operand(clock, text).or_else(|| whole_days(clock, dates::period(text, PeriodStyle::default())?))
}

fn operand(clock: &UserClock, text: &str) -> Option<DateOperand> {
    match text.eq_ignore_ascii_case("now") {
        true => present(clock),
        false => whole_days(clock, clock.days(text)?),
    }
}

fn present(clock: &UserClock) -> Option<DateOperand> {
    let now = clock.now?;
    let today = clock.days("today")?;
    let second = now.as_second();
    let local = second + clock.zone.offset_seconds(now);
    Some(DateOperand {
        days: today.start.to_string()..today.end.to_string(),
        seconds: second..second + 1,
        local_seconds: local..local + 1,
    })
}

fn whole_days(clock: &UserClock, period: Period) -> Option<DateOperand> {
    let days = period.start.to_string()..period.end.to_string();
    let midnight = |day| clock.zone.day_start_ms(day).map(|ms| ms / 1000);
    let seconds = midnight(period.start)?..midnight(period.end)?;
    let local_seconds = day_start_ms(period.start) / 1000..day_start_ms(period.end) / 1000;
    let is_short = local_seconds.end - local_seconds.start <= OPERAND_SECONDS_MAX;
    is_short.then_some(DateOperand {
        days,
        seconds,
        local_seconds,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::query::table_feed;
    use api_types::answer::{ResolvedRow, ShownPeriod};
    use api_types::request::push_encoded;
    use model::comparison::Quantity;
    use model::lens::ClaimValue;
    use model::record::Validity;
    use model::table::{CellView, ValueFingerprint};
    use std::collections::BTreeMap;

    /// 2026-07-25T17:20:00Z, when it is already the 26th in Tokyo.
    const NOW_MS: u64 = 1_785_000_000_000;

    /// The plan of a change stream, as it is read at `NOW_MS`.
    fn followed(condition: &str, zone: &str) -> TablePlan {
        let mut query = format!("tz={zone}&where=");
        push_encoded(condition, &mut query);
        let mut plan = table_feed(Some(query.as_str()), None).unwrap().0.table;
        plan.read_dates(Stamp::end_of_ms(NOW_MS));
        plan
    }

    /// The bounds that an act gives the period of this name.
    fn stated(plan: &TablePlan, name: &str) -> Validity {
        let clock = UserClock::new(plan.zone.clone(), NOW_MS);
        let bounds = clock.stated_bounds(&clock.dated(name)).unwrap();
        let [from, to] = [bounds.from, bounds.to].map(|ms| ms.and_then(ValidTime::from_ms));
        Validity::new(from, to).unwrap()
    }

    fn has_period(plan: &TablePlan, name: &str) -> Option<bool> {
        let row = ResolvedRow {
            subject: "a".to_owned(),
            period: ShownPeriod::of(stated(plan, name), Some(name)),
            cells: BTreeMap::new(),
        };
        plan.conditions[0].is_met(&row.view(&TableColumn::Period))
    }

    fn has_value(plan: &TablePlan, value: ClaimValue<'_>) -> Option<bool> {
        plan.conditions[0].is_met(&CellView {
            values: vec![Quantity { value, unit: "" }],
            ..CellView::default()
        })
    }

    #[test]
    fn a_period_meets_a_comparison_if_one_of_its_moments_does() {
        for (test, met, unmet) in [
            ("since 2023", "since 2018|2018 to 2024|2023-Q1", "2022"),
            (">= 1950", "until 1950|since 1900", "1940 to 1949"),
            ("> 2023", "since 2018|2018 to 2024", "2023|until 2023"),
            ("< 2023", "since 2018|until 2030", "2023|since 2023"),
            ("until 2023", "since 2023|2023-Q4", "2024|since 2024"),
            ("= 2023", "since 2018|2018-2024|2023", "until 2022|2024"),
            ("= 2023", "2023-03|2023-03 to 2023-08", "2023-Q1"),
            ("= 2019-Q1", "2019-Q1|Q1 2019|since 2018", "2019|2019-02"),
            ("= 2015-2020", "2015-2020", "2020-2025|2016"),
            ("= 'since 2018'", "since 2018", "since 2019"),
            ("not in (2017, 2023)", "2018 to 2022", "since 2018"),
            ("= today", "2026|today|since 2018", "yesterday|tomorrow"),
            ("< today", "since 2018|yesterday", "since today|2099"),
            ("not since today", "2018 to 2024|yesterday", "since 2018"),
            ("= now", "2026|since today", "until yesterday"),
            ("> 2022-12-31T23:00:00Z", "2022|since 2018", "2021"),
        ] {
            for zone in ["UTC", "Asia/Tokyo", "America/Lima"] {
                let plan = followed(&format!("period {test}"), zone);
                for (names, expected) in [(met, Some(true)), (unmet, Some(false))] {
                    for name in names.split('|') {
                        assert_eq!(has_period(&plan, name), expected, "{name} {test}, {zone}");
                    }
                }
            }
        }
        let by_label = followed("period > 2015-2020", "UTC");
        assert_eq!(has_period(&by_label, "2020-2025"), Some(true));
        assert_eq!(has_period(&by_label, "until 2010"), None);
    }

    #[test]
    fn a_period_is_not_ordered_by_a_word_that_is_no_date() {
        for (word, is_taken) in [("soon", false), ("now", true), ("Tomorrow", true)] {
            let query = format!("where=period%20before%20{word}");
            assert_eq!(
                table_feed(Some(query.as_str()), None).is_ok(),
                is_taken,
                "{word}"
            );
        }
    }

    #[test]
    fn a_year_number_is_compared_with_the_year_of_today() {
        let years = [2025.0, 2026.0, 2027.0].map(ClaimValue::Number);
        for (condition, expected) in [
            ("year < today", [true, false, false]),
            ("year = today", [false, true, false]),
            ("year since now", [false, true, true]),
        ] {
            let plan = followed(condition, "UTC");
            let found = years.map(|year| has_value(&plan, year));
            assert_eq!(found, expected.map(Some), "{condition}");
        }
        let needed = followed("year = today", "UTC").conditions[0].fingerprints();
        assert!(needed.unwrap().contains(&ValueFingerprint::of(years[1])));
    }

    #[test]
    fn rows_of_a_followed_table_come_and_go_at_the_users_midnight() {
        let midnight = NOW_MS + (21 * 60 + 40) * 60_000;
        let days = ["2026-07-26", "2026-07-27"].map(ClaimValue::Text);
        let mut plan = followed("due = today", "Asia/Tokyo");
        for (ms, expected, expires_ms) in [
            (midnight - 1, [true, false], midnight),
            (midnight, [false, true], midnight + 86_400_000),
        ] {
            let as_of = Stamp::end_of_ms(ms);
            plan.read_dates(as_of);
            assert_eq!(days.map(|day| has_value(&plan, day)), expected.map(Some));
            assert_eq!(plan.next_day_ms(as_of), Some(expires_ms));
        }
        let fixed = followed("due = 2026-07-26", "Asia/Tokyo");
        assert_eq!(fixed.next_day_ms(Stamp::end_of_ms(NOW_MS)), None);
    }

    #[test]
    fn now_lies_in_the_imported_day_that_is_the_users_today() {
        let plan = followed("period = now", "Asia/Tokyo");
        let in_utc = followed("period = now", "UTC");
        let [yesterday, today] = ["2026-07-25", "2026-07-26"].map(|day| stated(&in_utc, day));
        let is_now = |day| {
            plan.conditions[0].is_met(&CellView {
                values: vec![Quantity {
                    value: ClaimValue::Text("a day"),
                    unit: "",
                }],
                period: Some(day),
                ..CellView::default()
            })
        };
        assert_eq!([yesterday, today].map(is_now), [false, true].map(Some));
        let [from, to] = [
            today.from().unwrap().ms(),
            today.from().unwrap().ms() + 3_600_000,
        ];
        let hour = Validity::new(ValidTime::from_ms(from), ValidTime::from_ms(to)).unwrap();
        assert_eq!(is_now(hour), Some(false));
        let leaves = |day| plan.conditions[0].next_change_ms(ClaimValue::Text("a"), day);
        let midnight = NOW_MS + (21 * 60 + 40) * 60_000;
        assert_eq!(leaves(yesterday), None);
        assert_eq!(leaves(today), Some(midnight - 1_000));
    }

    #[test]
    fn a_followed_table_is_read_again_when_now_leaves_a_period() {
        let name = "until 2026-07-25T17:21:00Z";
        let mut plan = followed("period = now", "Asia/Tokyo");
        let period = stated(&plan, name);
        let mut reads = Vec::new();
        while let Some(ms) = plan.conditions[0].next_change_ms(ClaimValue::Text("a"), period) {
            plan.read_dates(Stamp::end_of_ms(ms));
            reads.push((ms - NOW_MS, has_period(&plan, name).unwrap()));
        }
        assert_eq!(reads, [(59_000, true), (60_000, false), (61_000, false)]);
    }
}
