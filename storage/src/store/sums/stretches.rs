//! Caches the sums of 16-second spans, for the hours and partitions that anti-entropy requests.
//!
//! An hour is cached by one scan of its elements, and then updated with every change. So a
//! comparison that runs during a transfer does not rescan the hour for each request.

use super::hourly_sums::hour_of;
use model::set::{SetKey, SetLeaf, SetSum};
use model::tree::TimeSpan;
use model::{Home, Stamp};
use std::collections::BTreeMap;

/// The tree depth of the cached spans. Each lasts 16.4 s, and an hour has 256.
pub(crate) const STRETCH_DEPTH: u8 = TimeSpan::HOUR_DEPTH + 2;
/// Maximum number of cached hours, at about 16 KiB each. The least recently used is evicted.
const HOURS_MAX: usize = if cfg!(test) { 2 } else { 1_024 };

/// An LRU cache of the sums of 16-second spans, per partition and hour.
#[derive(Debug)]
pub(super) struct HourSums {
    key: SetKey,
    hours: BTreeMap<(Home, TimeSpan), HourSum>,
    /// Number of lookups so far, which serves as the LRU clock.
    asked: u64,
}

#[derive(Debug)]
struct HourSum {
    /// The sum of each 16-second span. Empty spans may be absent.
    sums: BTreeMap<TimeSpan, SetSum>,
    /// The LRU clock at this hour's last use.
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

    /// The cached span sums for one hour of a partition, if any.
    pub(crate) fn of(&mut self, home: Home, hour: TimeSpan) -> Option<BTreeMap<TimeSpan, SetSum>> {
        self.asked += 1;
        let known = self.hours.get_mut(&(home, hour))?;
        known.asked = self.asked;
        Some(known.sums.clone())
    }

    /// Caches the current span sums for one hour of a partition.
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

    /// Adds a record's hash to the cached checksum of its time span if `comes`, and subtracts it
    /// otherwise. Does nothing if its hour is not cached.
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
