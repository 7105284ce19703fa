//! The dates in a table's conditions.
//!
//! `today` is the day of the time as of which the table is read. All pages and owners share that
//! time, and a change stream sees a new day as a difference between two reads.

use super::{TablePlan, ValidAt};
use dates::{TimeEdge, UserClock, day_start_ms, is_relative};
use model::table::{ColumnCondition, DateOperand};
use model::{Stamp, ValidTime};

/// The longest period that an operand names. A longer one, like `1000-2000`, is more likely a code.
const OPERAND_SECONDS_MAX: i64 = 366 * 86_400;

impl TablePlan {
    /// Gives the plan's dates and relative words the meaning that they have at `as_of`.
    pub fn read_dates(&mut self, as_of: Stamp) {
        let clock = UserClock::new(self.zone.clone(), as_of.ms());
        for condition in &mut self.conditions {
            condition.read_dates(!clock.zone.is_utc(), |text| operand(&clock, text));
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

fn operand(clock: &UserClock, text: &str) -> Option<DateOperand> {
    let now = clock.now.filter(|_| text.eq_ignore_ascii_case("now"));
    let period = clock.days(if now.is_some() { "today" } else { text })?;
    let days = period.start.to_string()..period.end.to_string();
    if let Some(now) = now {
        let second = now.as_second();
        let local = second + clock.zone.offset_seconds(now);
        return Some(DateOperand {
            days,
            seconds: second..second + 1,
            local_seconds: local..local + 1,
        });
    }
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
