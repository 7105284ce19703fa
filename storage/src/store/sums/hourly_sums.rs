//! The sums of a home's set and of the hours in it: of the newest ones in memory, of all others in
//! the index.
//!
//! An hour is a stretch of time of depth [`TimeSpan::HOUR_DEPTH`]. Nothing here knows an element,
//! and nothing is added up anew: a change adds a difference to what is there. The hour in which a
//! home's newest elements are stands in its `t` entry, which every change writes anyway; a `u`
//! entry is written only when a new hour begins, or an older element is added or removed.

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

/// The sum of a home's set, and those of its newest hours.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct HomeHours {
    total: SetSum,
    /// Every hour from the first of these on in which something is. The last is the one that the
    /// `t` entry names.
    newest: BTreeMap<TimeSpan, SetSum>,
}

impl HomeHours {
    /// The sum of all elements.
    pub(crate) fn total(&self) -> SetSum {
        self.total
    }

    /// The first hour that is known here: those before it are in the index. `None` where no home's
    /// set is.
    pub(crate) fn first(&self) -> Option<TimeSpan> {
        self.newest.keys().next().copied()
    }

    /// Those that are known here, up to one.
    pub(super) fn until(&self, last: TimeSpan) -> BTreeMap<TimeSpan, SetSum> {
        self.newest
            .range(..=last)
            .map(|(hour, sum)| (*hour, *sum))
            .collect()
    }

    /// The sum of all hours after one.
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

    /// Adds these differences, by hour, and puts what changes in the index into the batch.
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

    /// Leaves those before `hour` to the index, but for the newest of all.
    pub(super) fn forget_before(&mut self, hour: TimeSpan) {
        while self.newest.len() > 1 && self.first().is_some_and(|first| first < hour) {
            self.newest.pop_first();
        }
    }

    /// Whether these are the sums of a set with `all` these hours.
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

/// What an index says of the sums of all homes.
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

/// The hours of a home as an index has them, those without elements left out. An error if one has
/// two entries.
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
            "partition {home} has a closed hour after its newest one"
        )));
    }
    if newest != SetSum::ZERO {
        hours.insert(hour, newest);
    }
    Ok(hours)
}

/// Visits the `u` entries of a home from an hour on.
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

/// What an index says of an hour that is over.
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
