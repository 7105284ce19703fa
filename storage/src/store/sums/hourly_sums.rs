//! The total and hourly sums of a partition's set. The newest hours are in memory, and the others
//! in the index.
//!
//! An hour is a time span of depth [`TimeSpan::HOUR_DEPTH`]. Sums are never recomputed here: each
//! change adds a delta. The sum of a partition's newest hour is in its `t` entry, which every
//! change writes anyway. A `u` entry is written only when a new hour begins, or an older element is
//! added or removed.

use crate::index::entry::IndexTable;
use crate::index::entry::set::{SumEntry, home_hour, hour_key, hours_of, sum_home, sum_key};
use crate::index::{Index, IndexBatch, IndexError};
use crate::store::error::unreadable;
use model::set::SetSum;
use model::tree::TimeSpan;
use model::{Home, Stamp};
use std::collections::BTreeMap;
use std::ops::ControlFlow;

/// The hour that a stamp is in.
pub(crate) fn hour_of(stamp: Stamp) -> TimeSpan {
    TimeSpan::of(stamp, TimeSpan::HOUR_DEPTH)
}

/// The total sum of a partition's set, and the sums of its newest hours.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct HomeHours {
    total: SetSum,
    /// The sums of the newest hours, including every non-empty hour after the first key. The last
    /// is the hour in the `t` entry.
    newest: BTreeMap<TimeSpan, SetSum>,
}

impl HomeHours {
    /// The checksum of the partition's whole record set, across all hours.
    pub(crate) fn total(&self) -> SetSum {
        self.total
    }

    /// The earliest hour held in memory; earlier hours are in the index. `None` for an empty
    /// partition.
    pub(crate) fn first(&self) -> Option<TimeSpan> {
        self.newest.keys().next().copied()
    }

    /// The hourly sums in memory, up to and including `last`.
    pub(super) fn until(&self, last: TimeSpan) -> BTreeMap<TimeSpan, SetSum> {
        self.newest
            .range(..=last)
            .map(|(hour, sum)| (*hour, *sum))
            .collect()
    }

    /// The sum of all hours after `hour`, from memory and the index.
    pub(crate) fn after(
        &self,
        index: &dyn Index,
        home: Home,
        hour: TimeSpan,
    ) -> Result<SetSum, IndexError> {
        let known = self.newest.iter().filter(|(other, _)| **other > hour);
        let mut later = known.fold(SetSum::ZERO, |later, (_, sum)| later.plus(*sum));
        let Some(first) = self.first() else {
            return Ok(later);
        };
        visit_hours(index, home, hour, &mut |other, sum| {
            let is_later = other > hour && other < first;
            later = if is_later { later.plus(sum) } else { later };
            if other < first {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        })?;
        Ok(later)
    }

    /// Applies per-hour deltas to a partition's checksums, and adds the changed total (`t`) and
    /// hourly (`u`) index entries to `batch`.
    pub(crate) fn change(
        &mut self,
        index: &dyn Index,
        home: Home,
        differences: &BTreeMap<TimeSpan, SetSum>,
        batch: &mut IndexBatch,
    ) -> Result<(), IndexError> {
        let first = self.first();
        let newest_before = self.newest.keys().next_back().copied();
        for (hour, difference) in differences {
            self.total = self.total.plus(*difference);
            if first.is_some_and(|first| *hour < first) {
                put(
                    batch,
                    home,
                    *hour,
                    stored(index, home, *hour)?.plus(*difference),
                );
            } else {
                let sum = self.newest.entry(*hour).or_default();
                *sum = sum.plus(*difference);
            }
        }
        let Some((hour, newest)) = self
            .newest
            .last_key_value()
            .map(|(hour, sum)| (*hour, *sum))
        else {
            return Ok(());
        };
        let over = differences
            .keys()
            .copied()
            .chain(newest_before)
            .filter(|other| *other != hour);
        for (over, sum) in over.filter_map(|over| self.newest.get_key_value(&over)) {
            put(batch, home, *over, *sum);
        }
        match self.total {
            SetSum::ZERO => batch.delete(sum_key(home)),
            total => batch.put(
                sum_key(home),
                SumEntry {
                    total,
                    hour,
                    newest,
                }
                .encode(),
            ),
        }
        Ok(())
    }

    /// Evicts the hours before `hour` from memory, always keeping the newest.
    pub(super) fn forget_before(&mut self, hour: TimeSpan) {
        while self.newest.len() > 1 && self.first().is_some_and(|first| first < hour) {
            self.newest.pop_first();
        }
    }

    /// Whether the in-memory sums match the complete hourly sums in `all`.
    pub(crate) fn are_of(&self, all: &BTreeMap<TimeSpan, SetSum>) -> bool {
        let total = all
            .values()
            .fold(SetSum::ZERO, |total, sum| total.plus(*sum));
        let known = self.newest.iter().filter(|(_, sum)| **sum != SetSum::ZERO);
        let wanted = self.first().map(|first| all.range(first..));
        total == self.total && known.eq(wanted.into_iter().flatten())
    }
}

impl From<SumEntry> for HomeHours {
    fn from(
        SumEntry {
            total,
            hour,
            newest,
        }: SumEntry,
    ) -> Self {
        Self {
            total,
            newest: [(hour, newest)].into(),
        }
    }
}

/// Loads the sums of all partitions from the `t` entries.
pub(crate) fn all_sums(index: &dyn Index) -> Result<BTreeMap<Home, HomeHours>, IndexError> {
    let mut sums = BTreeMap::new();
    let mut broken = None;
    index.scan(
        &IndexTable::Sum.prefix(),
        &[],
        &mut |key, value| match sum_home(key).zip(SumEntry::decode(value)) {
            Some((home, entry)) => {
                sums.insert(home, HomeHours::from(entry));
                ControlFlow::Continue(())
            }
            None => {
                broken = Some(unreadable("t", &key.escape_ascii()));
                ControlFlow::Break(())
            }
        },
    )?;
    broken.map_or(Ok(sums), Err)
}

/// Loads the sums of a partition's non-empty hours from the index. Fails if a `u` entry is not
/// older than the `t` entry's hour.
pub(crate) fn stored_hours(
    index: &dyn Index,
    home: Home,
) -> Result<BTreeMap<TimeSpan, SetSum>, IndexError> {
    let mut hours = BTreeMap::new();
    visit_hours(index, home, hour_of(Stamp::ZERO), &mut |hour, sum| {
        hours.insert(hour, sum);
        ControlFlow::Continue(())
    })?;
    let Some(value) = index.get(&sum_key(home))? else {
        return Ok(hours);
    };
    let SumEntry { hour, newest, .. } =
        SumEntry::decode(&value).ok_or_else(|| unreadable("t", &home))?;
    if hours.range(hour..).next().is_some() {
        return Err(IndexError::Disagrees(format!(
            "partition {home} has a past-hour checksum that is not before its newest hour"
        )));
    }
    if newest != SetSum::ZERO {
        hours.insert(hour, newest);
    }
    Ok(hours)
}

/// Visits a partition's hourly checksums (`u` entries) in the index, starting at the hour `from`.
pub(crate) fn visit_hours(
    index: &dyn Index,
    home: Home,
    from: TimeSpan,
    visit: &mut dyn FnMut(TimeSpan, SetSum) -> ControlFlow<()>,
) -> Result<(), IndexError> {
    let mut broken = None;
    index.scan(
        &hours_of(home),
        &hour_key(home, from),
        &mut |key, value| match home_hour(key).zip(SetSum::from_bytes(value)) {
            Some(((_, hour), sum)) => visit(hour, sum),
            None => {
                broken = Some(unreadable("u", &key.escape_ascii()));
                ControlFlow::Break(())
            }
        },
    )?;
    broken.map_or(Ok(()), Err)
}

/// Reads the sum of a past hour from its `u` entry; zero if there is none.
fn stored(index: &dyn Index, home: Home, hour: TimeSpan) -> Result<SetSum, IndexError> {
    let Some(value) = index.get(&hour_key(home, hour))? else {
        return Ok(SetSum::ZERO);
    };
    SetSum::from_bytes(&value).ok_or_else(|| unreadable("u", &home))
}

fn put(batch: &mut IndexBatch, home: Home, hour: TimeSpan, sum: SetSum) {
    match sum {
        SetSum::ZERO => batch.delete(hour_key(home, hour)),
        sum => batch.put(hour_key(home, hour), sum.to_bytes().to_vec()),
    }
}
