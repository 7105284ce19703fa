//! Caches the sums of 16 s stretches, for the hours and homes that comparisons ask about.
//!
//! An hour comes in by one reading of its elements, and every change is added to it from then on.
//! So a comparison that goes on while records travel does not read the hour again for each
//! question.

use super::hourly_sums::hour_of;
use model::set::{SetKey, SetLeaf, SetSum};
use model::tree::TimeSpan;
use model::{Home, Stamp};
use std::collections::BTreeMap;

/// The depth of the stretches: 16.4 s. An hour has 256.
pub(crate) const STRETCH_DEPTH: u8 = TimeSpan::HOUR_DEPTH + 2;
/// How many hours are known at most, of some 16 KiB each; beyond that the least recently used one
/// goes.
const HOURS_MAX: usize = if cfg!(test) { 2 } else { 1_024 };

/// See the module.
#[derive(Debug)]
pub(super) struct HourSums {
    key: SetKey,
    hours: BTreeMap<(Home, TimeSpan), HourSum>,
    /// How often it was asked.
    asked: u64,
}

#[derive(Debug)]
struct HourSum {
    /// A stretch without elements may be left out.
    sums: BTreeMap<TimeSpan, SetSum>,
    /// When it was last asked about.
    asked: u64,
}

impl HourSums {
    pub(crate) fn new(key: SetKey) -> Self {
        Self {
            key,
            hours: BTreeMap::new(),
            asked: 0,
        }
    }

    /// The sums in an hour of a home, if they are known.
    pub(crate) fn of(&mut self, home: Home, hour: TimeSpan) -> Option<BTreeMap<TimeSpan, SetSum>> {
        self.asked += 1;
        let known = self.hours.get_mut(&(home, hour))?;
        known.asked = self.asked;
        Some(known.sums.clone())
    }

    /// Keeps the sums in an hour of a home, as they are now.
    pub(crate) fn keep(&mut self, home: Home, hour: TimeSpan, sums: BTreeMap<TimeSpan, SetSum>) {
        if self.hours.len() >= HOURS_MAX
            && let Some(oldest) = self
                .hours
                .iter()
                .min_by_key(|(_, hour)| hour.asked)
                .map(|(place, _)| *place)
        {
            self.hours.remove(&oldest);
        }
        self.hours.insert(
            (home, hour),
            HourSum {
                sums,
                asked: self.asked,
            },
        );
    }

    /// An element comes, or goes. Cost: none to speak of in an hour that is not known.
    pub(crate) fn change(&mut self, home: Home, stamp: Stamp, leaf: SetLeaf, comes: bool) {
        let Some(hour) = self.hours.get_mut(&(home, hour_of(stamp))) else {
            return;
        };
        let sum = hour
            .sums
            .entry(TimeSpan::of(stamp, STRETCH_DEPTH))
            .or_default();
        match comes {
            true => sum.add(&self.key, leaf),
            false => sum.remove(&self.key, leaf),
        }
    }
}
