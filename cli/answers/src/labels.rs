//! What is shown beside a value: its unit, the period that it is about, and the name under which it
//! was claimed.

use api_types::answer::{Answer, Claim};
use intake::PERIOD_META_KEY;
use model::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use terminal::text::{date, harmless};

const DAY_MS: u64 = 86_400_000;
/// The most periods that a sentence lists in full.
const LISTED_MAX: usize = 8;

/// When a claim holds. Periods are ordered by their beginning, and then by their end.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ClaimPeriod {
    /// The first millisecond; 0 if it has no beginning.
    pub from: u64,
    /// The first millisecond after it; `u64::MAX` if it has no end.
    pub to: u64,
    /// As its source wrote it, else by its ends; empty if it has none.
    pub name: String,
}

impl ClaimPeriod {
    /// All time.
    pub const ALWAYS: Self = Self {
        from: 0,
        to: u64::MAX,
        name: String::new(),
    };

    /// The period in which a claim is valid.
    pub fn of(claim: &Claim) -> Self {
        let from = claim.valid_from.map_or(0, i64::cast_unsigned);
        let period = Self::between(from, claim.valid_to.map_or(u64::MAX, i64::cast_unsigned));
        match claim
            .meta
            .get(PERIOD_META_KEY)
            .filter(|_| period.is_bounded())
        {
            Some(name) => Self {
                name: name.clone(),
                ..period
            },
            None => period,
        }
    }

    pub(crate) fn between(from: u64, to: u64) -> Self {
        let name = match (from, to) {
            (0, u64::MAX) => String::new(),
            (0, to) => format!("before {}", bound(to)),
            (from, u64::MAX) => format!("from {}", bound(from)),
            (from, to) => format!("from {}, before {}", bound(from), bound(to)),
        };
        Self { from, to, name }
    }

    /// Its beginning and its end, in milliseconds.
    pub fn ends(&self) -> (u64, u64) {
        (self.from, self.to)
    }

    /// True if it has a beginning or an end.
    pub fn is_bounded(&self) -> bool {
        self.ends() != Self::ALWAYS.ends()
    }

    /// True if the moment, in milliseconds, lies in it.
    pub fn contains(&self, moment: u64) -> bool {
        (self.from..self.to).contains(&moment)
    }

    /// True if all of `other` lies in it.
    pub fn covers(&self, other: &Self) -> bool {
        self.from <= other.from && other.to <= self.to
    }

    /// A moment inside it that a node takes. Nodes refuse numbers that look like seconds.
    pub fn moment(&self) -> u64 {
        match self.ends() {
            (0, to) if to != u64::MAX => to - 1,
            (from, _) => from,
        }
    }
}

/// A moment as `valid_at` takes it: a bare number may be refused, or taken for a year.
pub fn time_parameter(ms: u64) -> String {
    let time = i64::try_from(ms).ok();
    let time = time.and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    time.map_or_else(|| ms.to_string(), |time| time.to_string())
}

fn bound(ms: u64) -> String {
    let day = Timestamp::from_ms(ms).filter(|_| ms.is_multiple_of(DAY_MS));
    day.map_or_else(|| time_parameter(ms), date)
}

/// The unit of a claim's value; empty if it has none.
pub fn unit(claim: &Claim) -> &str {
    // A node of an earlier release tells it only in `meta`.
    let unit = claim.unit.as_ref().or_else(|| claim.meta.get("unit"));
    unit.map_or("", String::as_str)
}

/// A value with the unit of a claim behind it.
pub(crate) fn with_unit(value: String, claim: Option<&Claim>) -> String {
    match claim.map_or("", unit) {
        "" => value,
        unit => format!("{value} {}", harmless(unit)),
    }
}

/// A value with the unit and the period of a claim behind it.
pub fn labelled(value: String, claim: Option<&Claim>) -> String {
    let value = with_unit(value, claim);
    match claim.map(ClaimPeriod::of).filter(ClaimPeriod::is_bounded) {
        Some(period) => format!("{value} [{}]", harmless(&period.name)),
        None => value,
    }
}

/// Who made a claim, and under which names if they are not those of the answer.
pub fn with_stated_names(who: String, claim: &Claim) -> String {
    let names = claim.stated_subject.iter().chain(&claim.stated_predicate);
    let names: Vec<_> = names.map(|name| harmless(name)).collect();
    match names.is_empty() {
        true => who,
        false => format!("{who} as “{}”", names.join(" ")),
    }
}

/// The periods of the claims that would count at another time, in their order.
pub fn other_periods(answer: &Answer) -> BTreeSet<ClaimPeriod> {
    let excluded = answer.excluded().iter();
    let others = excluded.filter(|excluded| excluded.reason == "not_valid");
    others.map(|other| ClaimPeriod::of(&other.claim)).collect()
}

/// Names some periods: all of a few, else the first and the last.
pub fn listed(periods: &BTreeSet<ClaimPeriod>) -> String {
    let names: Vec<_> = periods.iter().map(|one| harmless(&one.name)).collect();
    match names.as_slice() {
        [first, .., last] if names.len() > LISTED_MAX => {
            format!("{} periods, {first} to {last}", names.len())
        }
        _ if names.iter().any(|name| name.contains(',')) => names.join("; "),
        _ => names.join(", "),
    }
}
