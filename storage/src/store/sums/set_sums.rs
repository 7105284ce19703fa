//! In-memory sums and sketches of the partitions' sets, so that writes and anti-entropy need not
//! read them from the index.
//!
//! The changes of an index batch are collected in a [`SetChange`], and published once the batch is
//! applied. Per-second sums of the last [`WINDOW_SECONDS`] give a set's sum at a recent cutoff.
//!
//! This module also tracks dropped partitions, which affect the records that the store holds, and
//! counts each partition's hints.
//!
//! Invariants: a partition's hourly sums match its `t` and `u` entries. From
//! [`SetSums::from_second`] on, each per-second sum covers all elements stamped in that second.

use super::home_sketch::{ElementPlace, HomeSketch, LatestElements, sketch_key_of};
use super::hourly_sums::{HomeHours, hour_of};
use super::stretches::HourSums;
use crate::index::{Index, IndexBatch, IndexError};
use crate::store::entries::dropped_home::{DroppedHome, DroppedHomes};
use model::set::{SetKey, SetLeaf, SetSum};
use model::sketch::{SetSketch, SketchItem, SketchKey};
use model::tree::TimeSpan;
use model::{Home, Stamp};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

/// Number of seconds before the newest stamp for which per-second sums are kept.
pub(super) const WINDOW_SECONDS: u64 = 64;

/// A second, or the part of it within one hour span. Hour spans do not end on whole seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SecondOfHour {
    number: u64,
    hour: TimeSpan,
}

impl SecondOfHour {
    fn of(stamp: Stamp) -> Self {
        Self {
            number: second_of(stamp),
            hour: hour_of(stamp),
        }
    }

    /// The last stamp of this second, or of its hour span if that ends first.
    fn last(self) -> Stamp {
        end_of(self.number).min(self.hour.last())
    }
}

/// The changes that one index batch makes to the partitions' sets.
#[derive(Debug, Default)]
pub(crate) struct SetChange {
    /// The delta of the sum, per partition and second.
    seconds: BTreeMap<(Home, SecondOfHour), SetSum>,
    /// The elements added and removed, in the order of the changes.
    elements: Vec<ElementChange>,
    /// The new hourly sums of the changed partitions.
    hours: BTreeMap<Home, HomeHours>,
    /// The new removal states of dropped partitions.
    dropped: DroppedHomes,
    /// The change in each partition's hint count.
    hints: BTreeMap<Home, i64>,
}

/// The addition or removal of one set element.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ElementChange {
    pub(crate) home: Home,
    pub(crate) place: ElementPlace,
    pub(crate) leaf: SetLeaf,
    pub(crate) comes: bool,
}

impl SetChange {
    /// Notes that a record joins or leaves its partition's set, so that the checksums can be
    /// updated.
    pub(crate) fn note(&mut self, key: &SetKey, element: ElementChange) {
        let ElementChange {
            home,
            place: (stamp, _),
            leaf,
            comes,
        } = element;
        let difference = self
            .seconds
            .entry((home, SecondOfHour::of(stamp)))
            .or_default();
        if comes {
            difference.add(key, leaf)
        } else {
            difference.remove(key, leaf)
        }
        self.elements.push(element);
    }

    /// Increments a partition's hint count if `comes`, and decrements it otherwise.
    pub(crate) fn note_hint(&mut self, home: Home, comes: bool) {
        *self.hints.entry(home).or_default() += if comes { 1 } else { -1 };
    }

    /// Records a dropped partition's new removal state.
    pub(crate) fn drop_home(&mut self, home: Home, dropped: DroppedHome) {
        self.dropped.insert(home, dropped);
    }

    /// Adds the resulting sum entries to `batch`, which is about to be applied to `index`. Call
    /// [`SetSums::prepare`] first. Costs one index read per changed hour that is not in memory.
    pub(crate) fn add_sum_entries(
        &mut self,
        index: &dyn Index,
        batch: &mut IndexBatch,
    ) -> Result<(), IndexError> {
        for (home, differences) in self.by_hour() {
            let hours = self.hours.entry(home).or_default();
            hours.change(index, home, &differences, batch)?;
        }
        Ok(())
    }

    /// The sum deltas, grouped by partition and hour.
    fn by_hour(&self) -> BTreeMap<Home, BTreeMap<TimeSpan, SetSum>> {
        let mut homes: BTreeMap<Home, BTreeMap<TimeSpan, SetSum>> = BTreeMap::new();
        for ((home, second), difference) in &self.seconds {
            let sum = homes
                .entry(*home)
                .or_default()
                .entry(second.hour)
                .or_default();
            *sum = sum.plus(*difference);
        }
        homes
    }
}

/// A partition's set sum at a cutoff, as far as it can be computed from memory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum CutoffSum {
    /// The exact checksum of the partition's records stamped at or before the cutoff.
    Exactly(SetSum),
    /// The partition's checksum up to the given stamp, which is after the cutoff but in the same
    /// hour. The caller must subtract the records between the two.
    Without(SetSum, Stamp),
    /// The cutoff is too old for the per-second checksums in memory. The caller must compute the
    /// partition's checksum from these hourly ones and the index.
    Earlier(HomeHours),
}

/// A partition's hourly sums up to a cutoff, as far as they are in memory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CutoffHours {
    /// The partition's hourly checksums that are in memory. An absent hour from `first` on has no
    /// records up to the cutoff, unless it is the hour `cut`.
    pub(crate) known: BTreeMap<TimeSpan, SetSum>,
    /// The earliest hour in memory. Earlier hours are in the index.
    pub(crate) first: TimeSpan,
    /// The hour that contains the cutoff, if its partial sum must be computed from its elements.
    pub(crate) cut: Option<TimeSpan>,
}

/// A partition's change counter, used to detect changes during a read; `None` if a change was
/// already in progress.
#[derive(Debug, Clone, Copy)]
pub(crate) struct UnchangedSince(Option<u64>);

/// The in-memory sums, sketches, hint counts and removal states of all partitions.
#[derive(Debug)]
pub(crate) struct SetSums {
    homes: BTreeMap<Home, HomeSums>,
    /// The removal progress of each dropped partition, as stored in the index's `m` `dropped`
    /// entries.
    dropped: DroppedHomes,
    /// The first second for which per-second sums are kept.
    from_second: u64,
    /// An upper bound on the stamps in the index, in whole seconds.
    newest_second: u64,
    set_key: SetKey,
    sketch_key: SketchKey,
    latest: LatestElements,
    stretches: HourSums,
    /// A counter of index changes per partition, with which readers detect concurrent writes.
    /// `changing` lists the partitions with a change in progress.
    changes: BTreeMap<Home, u64>,
    changing: BTreeSet<Home>,
    /// The number of hints in each partition that has any.
    hints: BTreeMap<Home, u64>,
    /// A checksum update that is delayed until the next one, by a bug planted to test the
    /// simulator.
    #[cfg(feature = "planted")]
    late: SetChange,
}

/// The sums and the sketch of one non-empty partition.
#[derive(Debug, Default)]
struct HomeSums {
    hours: HomeHours,
    /// The per-second sums of the recent window. Empty seconds may be absent.
    recent: BTreeMap<SecondOfHour, SetSum>,
    sketch: HomeSketch,
    /// An upper bound on the partition's stamps, in whole seconds.
    newest_second: u64,
}

impl HomeSums {
    /// The total of the per-second sums after the second that contains `cutoff`.
    fn later(&self, cutoff: Stamp) -> SetSum {
        let later = self
            .recent
            .iter()
            .rev()
            .take_while(|(second, _)| **second > SecondOfHour::of(cutoff));
        later.fold(SetSum::ZERO, |later, (_, sum)| later.plus(*sum))
    }

    /// Whether the per-second checksums can be split exactly at `cutoff`: it is the last stamp of
    /// its second, or that second has no records.
    fn is_between_seconds(&self, cutoff: Stamp) -> bool {
        let second = SecondOfHour::of(cutoff);
        cutoff == second.last()
            || self
                .recent
                .get(&second)
                .is_none_or(|sum| *sum == SetSum::ZERO)
    }
}

impl SetSums {
    /// Creates the state for an empty index.
    pub(crate) fn new(set_key: SetKey) -> Self {
        Self {
            homes: BTreeMap::new(),
            dropped: DroppedHomes::new(),
            from_second: 0,
            newest_second: 0,
            set_key,
            sketch_key: sketch_key_of(&set_key),
            latest: LatestElements::default(),
            stretches: HourSums::new(set_key),
            changes: BTreeMap::new(),
            changing: BTreeSet::new(),
            hints: BTreeMap::new(),
            #[cfg(feature = "planted")]
            late: SetChange::default(),
        }
    }

    /// Replaces the state with values loaded from an index that has no stamp after `newest`. The
    /// sketches must then be rebuilt.
    pub(crate) fn load(
        &mut self,
        sums: BTreeMap<Home, HomeHours>,
        hints: BTreeMap<Home, u64>,
        dropped: DroppedHomes,
        newest: Stamp,
    ) {
        let newest_second = self.newest_second.max(second_of(newest));
        let alone = |(home, hours)| {
            (
                home,
                HomeSums {
                    hours,
                    sketch: HomeSketch::unmade(),
                    newest_second,
                    ..HomeSums::default()
                },
            )
        };
        *self = Self {
            homes: sums.into_iter().map(alone).collect(),
            dropped,
            from_second: newest_second.saturating_add(1),
            newest_second,
            hints,
            ..Self::new(self.set_key)
        };
        self.latest.forget_until(end_of(newest_second));
    }

    /// Resets the state to that of an empty index.
    pub(crate) fn clear(&mut self) {
        *self = Self::new(self.set_key);
    }

    /// Marks the partitions of `change` as changing, and copies their hourly sums into it.
    pub(crate) fn prepare(&mut self, change: &mut SetChange) {
        for (home, second) in change.seconds.keys() {
            self.newest_second = self.newest_second.max(second.number);
            if let Entry::Vacant(hours) = change.hours.entry(*home) {
                hours.insert(self.hours(*home));
                self.changing.insert(*home);
                *self.changes.entry(*home).or_default() += 1;
            }
        }
    }

    /// Applies a change in memory, after its batch was applied to the index.
    pub(crate) fn publish(&mut self, change: SetChange) {
        for ((home, second), difference) in change.seconds {
            let sums = self.homes.entry(home).or_default();
            sums.newest_second = sums.newest_second.max(second.number);
            if second.number >= self.from_second {
                let sum = sums.recent.entry(second).or_default();
                *sum = sum.plus(difference);
            }
        }
        for ElementChange {
            home,
            place,
            leaf,
            comes,
        } in change.elements
        {
            let item = SketchItem::of(&self.sketch_key, home, place.0, leaf);
            self.homes
                .entry(home)
                .or_default()
                .sketch
                .change(&self.sketch_key, place, item, comes);
            self.latest.change(place.0, item, comes);
            self.stretches.change(home, place.0, leaf, comes);
        }
        self.changing.clear();
        for (home, more) in change.hints {
            let hints = self.hints.entry(home).or_default();
            *hints = hints.saturating_add_signed(more);
        }
        self.hints.retain(|_, hints| *hints > 0);
        for (home, hours) in change.hours {
            if hours.total() == SetSum::ZERO {
                self.homes.remove(&home);
            } else {
                self.homes.entry(home).or_default().hours = hours;
            }
        }
        self.dropped.extend(change.dropped);
        self.move_on();
    }

    /// Evicts the sums and elements that have left the recent window.
    fn move_on(&mut self) {
        let from_second = self.newest_second.saturating_sub(WINDOW_SECONDS - 1);
        if from_second <= self.from_second {
            return;
        }
        self.from_second = from_second;
        let before = end_of(from_second - 1);
        for sums in self.homes.values_mut() {
            while sums
                .recent
                .first_key_value()
                .is_some_and(|(second, _)| second.number < from_second)
            {
                sums.recent.pop_first();
            }
            sums.hours.forget_before(hour_of(before));
        }
        self.latest.forget_until(before);
    }

    /// Simulates a bug for testing: delays the checksum update `change` until the next one, and
    /// returns the update delayed before.
    #[cfg(feature = "planted")]
    pub(crate) fn delay(&mut self, change: SetChange) -> SetChange {
        if change.elements.is_empty() {
            return change;
        }
        let dropped = change.dropped.clone();
        SetChange {
            dropped,
            ..std::mem::replace(
                &mut self.late,
                SetChange {
                    dropped: DroppedHomes::new(),
                    ..change
                },
            )
        }
    }

    /// The number of hints in each partition that has any.
    pub(crate) fn hints(&self) -> &BTreeMap<Home, u64> {
        &self.hints
    }

    /// Returns the cached sums of the 16-second spans in a partition's hour. On a miss, returns a
    /// token for [`SetSums::keep_stretches`].
    pub(crate) fn stretches(
        &mut self,
        home: Home,
        hour: TimeSpan,
    ) -> Result<BTreeMap<TimeSpan, SetSum>, UnchangedSince> {
        let changes = self.changes.get(&home).copied().unwrap_or(0);
        self.stretches.of(home, hour).ok_or(UnchangedSince(
            (!self.changing.contains(&home)).then_some(changes),
        ))
    }

    /// Caches the sums of the 16-second spans in a partition's hour, unless the partition changed
    /// after `since` was taken.
    pub(crate) fn keep_stretches(
        &mut self,
        home: Home,
        hour: TimeSpan,
        sums: &BTreeMap<TimeSpan, SetSum>,
        since: UnchangedSince,
    ) {
        if since.0 == Some(self.changes.get(&home).copied().unwrap_or(0)) {
            self.stretches.keep(home, hour, sums.clone());
        }
    }

    /// A partition's removal state; `DroppedHome::NONE` if it was never dropped.
    pub(crate) fn dropped(&self, home: Home) -> DroppedHome {
        self.dropped
            .get(&home)
            .copied()
            .unwrap_or(DroppedHome::NONE)
    }

    /// The removal state of every partition that was ever dropped.
    pub(crate) fn all_dropped(&self) -> impl Iterator<Item = (Home, DroppedHome)> {
        self.dropped.iter().map(|(home, dropped)| (*home, *dropped))
    }

    /// The first dropped partition that is still being removed from the index, if any.
    pub(crate) fn going(&self) -> Option<(Home, DroppedHome)> {
        self.all_dropped().find(|(_, dropped)| dropped.is_going())
    }

    /// Returns a partition's total checksum and the hourly checksums that are in memory.
    pub(crate) fn hours(&self, home: Home) -> HomeHours {
        self.homes
            .get(&home)
            .map(|sums| sums.hours.clone())
            .unwrap_or_default()
    }

    /// The non-empty partitions, with their total sums.
    pub(crate) fn totals(&self) -> Vec<(Home, SetSum)> {
        let totals = self
            .homes
            .iter()
            .map(|(home, sums)| (*home, sums.hours.total()));
        let mut totals: Vec<_> = totals.collect();
        totals.retain(|(_, total)| *total != SetSum::ZERO);
        totals
    }

    /// The sum of the elements of `home` stamped at or before `cutoff`, or a partial result to
    /// complete from the index.
    pub(crate) fn at_cutoff(&self, home: Home, cutoff: Stamp) -> CutoffSum {
        let Some(sums) = self.homes.get(&home) else {
            return CutoffSum::Exactly(SetSum::ZERO);
        };
        let until_then = || sums.hours.total().minus(sums.later(cutoff));
        match self.known_after() {
            _ if self.is_known(sums, cutoff) => CutoffSum::Exactly(until_then()),
            Some(known_after)
                if cutoff < known_after && hour_of(cutoff) == hour_of(known_after) =>
            {
                CutoffSum::Without(until_then(), known_after)
            }
            Some(known_after) if cutoff < known_after => CutoffSum::Earlier(sums.hours.clone()),
            _ => CutoffSum::Without(until_then(), SecondOfHour::of(cutoff).last()),
        }
    }

    /// Whether `home` may have an element that is stamped after `cutoff`.
    pub(crate) fn may_hold_after(&self, home: Home, cutoff: Stamp) -> bool {
        match self.homes.get(&home) {
            None => false,
            Some(sums) if self.is_known(sums, cutoff) => sums.later(cutoff) != SetSum::ZERO,
            Some(sums) => end_of(sums.newest_second) > cutoff,
        }
    }

    /// The in-memory hourly sums of `home` up to `cutoff`; `None` if the partition is empty.
    pub(crate) fn hours_at_cutoff(&self, home: Home, cutoff: Stamp) -> Option<CutoffHours> {
        let sums = self.homes.get(&home)?;
        let first = sums.hours.first()?;
        let hour = hour_of(cutoff);
        let mut known = sums.hours.until(hour);
        let mut cut = None;
        if cutoff != hour.last() && hour < first {
            cut = Some(hour);
        } else if let Some(sum) = known.get_mut(&hour) {
            if self.is_known(sums, cutoff) {
                let later = sums.recent.iter().filter(|(second, _)| {
                    second.hour == hour && **second > SecondOfHour::of(cutoff)
                });
                *sum = later.fold(*sum, |sum, (_, later)| sum.minus(*later));
            } else if cutoff != hour.last() {
                known.remove(&hour);
                cut = Some(hour);
            }
        }
        Some(CutoffHours { known, first, cut })
    }

    /// Per-second sums exist after this stamp; `None` if they cover all time.
    fn known_after(&self) -> Option<Stamp> {
        self.from_second.checked_sub(1).map(end_of)
    }

    /// Whether the per-second checksums in memory suffice to compute the exact checksum of a
    /// partition's records stamped after `cutoff`.
    fn is_known(&self, sums: &HomeSums, cutoff: Stamp) -> bool {
        match self.known_after() {
            Some(known_after) if cutoff <= known_after => cutoff == known_after,
            _ => sums.is_between_seconds(cutoff),
        }
    }

    /// Returns the combined sketch of `homes`, and its items stamped after `until`, for the caller
    /// to subtract. Returns `None` if a sketch is incomplete, a partition is being dropped, or
    /// `until` is too old.
    pub(crate) fn sketch(
        &self,
        homes: &BTreeSet<Home>,
        until: Stamp,
    ) -> Option<(SetSketch, Vec<SketchItem>)> {
        let mut all = SetSketch::new();
        for home in homes {
            if self.dropped(*home).is_going() {
                return None;
            }
            if let Some(sums) = self.homes.get(home) {
                all += sums.sketch.whole()?;
            }
        }
        let later = self
            .latest
            .after(until)?
            .filter(|item| homes.contains(&item.home()));
        Some((all, later.collect()))
    }

    /// The first partition whose sketch is incomplete, with the last element added to it.
    pub(crate) fn unmade(&self) -> Option<(Home, Option<ElementPlace>)> {
        self.homes
            .iter()
            .find_map(|(home, sums)| Some((*home, sums.sketch.unmade_after()?)))
    }

    /// Adds the next elements to a sketch being built. `until` is the last one's sort key, or
    /// `None` if they complete the sketch.
    pub(crate) fn make_sketch(
        &mut self,
        home: Home,
        items: &[SketchItem],
        until: Option<ElementPlace>,
    ) {
        if let Some(sums) = self.homes.get_mut(&home) {
            sums.sketch.make(&self.sketch_key, items, until);
        }
    }
}

fn second_of(stamp: Stamp) -> u64 {
    stamp.ms() / 1_000
}

/// The last stamp of a second.
fn end_of(second: u64) -> Stamp {
    Stamp::end_of_ms(second.saturating_mul(1_000).saturating_add(999))
}

#[cfg(test)]
mod tests {
    use super::super::hourly_sums::{all_sums, stored_hours};
    use super::*;
    use crate::index::IndexEngine;
    use model::RecordId;
    use proptest::prelude::*;
    use std::path::Path;

    const KEY: SetKey = SetKey::new([3; 32]);
    const START: u64 = 1_785_000_000;

    /// In-memory sums with their index.
    struct SumsWorld {
        sums: SetSums,
        index: Box<dyn Index>,
    }

    impl SumsWorld {
        fn new() -> Self {
            let index = IndexEngine::Memory
                .open(Path::new("unused"), &crate::index::conformance::SMALL)
                .unwrap();
            Self {
                sums: SetSums::new(KEY),
                index,
            }
        }

        fn apply(&mut self, mut change: SetChange) {
            let mut batch = IndexBatch::default();
            self.sums.prepare(&mut change);
            change
                .add_sum_entries(self.index.as_ref(), &mut batch)
                .unwrap();
            self.index.apply(batch).unwrap();
            self.sums.publish(change);
        }

        /// A partition's sum at a cutoff, computed from memory, the index and any remaining
        /// elements.
        fn root(&self, number: u16, cutoff: Stamp, elements: &[(u16, Stamp, SetLeaf)]) -> SetSum {
            let between = |to: Stamp| sum(elements, number, |stamp| stamp > cutoff && stamp <= to);
            match self.sums.at_cutoff(home(number), cutoff) {
                CutoffSum::Exactly(sum) => sum,
                CutoffSum::Without(sum, to) => {
                    assert_eq!(hour_of(cutoff), hour_of(to));
                    sum.minus(between(to))
                }
                CutoffSum::Earlier(hours) => {
                    let later = hours
                        .after(self.index.as_ref(), home(number), hour_of(cutoff))
                        .unwrap();
                    hours
                        .total()
                        .minus(later)
                        .minus(between(hour_of(cutoff).last()))
                }
            }
        }
    }

    /// Generates elements: partition, stamp, leaf, and whether the element is removed again.
    fn elements() -> impl Strategy<Value = Vec<(u16, u64, u8, bool)>> {
        prop::collection::vec((0..2_u16, times(), any::<u8>(), any::<bool>()), 1..60)
    }

    /// Generates millisecond offsets that span either minutes or hours.
    fn times() -> impl Strategy<Value = u64> {
        prop_oneof![0..200_000_u64, 0..20_000_000_u64]
    }

    fn home(number: u16) -> Home {
        Home::from_number(number).unwrap()
    }

    fn at(ms: u64) -> Stamp {
        Stamp::new(START * 1_000 + ms, 0).unwrap()
    }

    fn element(number: u16, stamp: Stamp, leaf: SetLeaf, comes: bool) -> ElementChange {
        ElementChange {
            home: home(number),
            place: (stamp, RecordId([leaf.0[0]; 32])),
            leaf,
            comes,
        }
    }

    fn sum(
        elements: &[(u16, Stamp, SetLeaf)],
        number: u16,
        wanted: impl Fn(Stamp) -> bool,
    ) -> SetSum {
        let mut sum = SetSum::ZERO;
        let there = elements
            .iter()
            .filter(|(at, stamp, _)| *at == number && wanted(*stamp));
        there.for_each(|(_, _, leaf)| sum.add(&KEY, *leaf));
        sum
    }

    proptest! {
        #[test]
        fn at_every_cutoff_the_sum_is_that_of_the_elements_up_to_it(
            elements in elements(),
            reload in 0..60_usize,
            cutoffs in prop::collection::vec(times(), 8),
        ) {
            let mut world = SumsWorld::new();
            let mut there = Vec::new();
            for (n, (number, ms, leaf, goes)) in elements.into_iter().enumerate() {
                if n == reload {
                    let sums = all_sums(world.index.as_ref()).unwrap();
                    world
                        .sums
                        .load(sums, BTreeMap::new(), BTreeMap::new(), Stamp::ZERO);
                }
                let stamp = at(ms);
                let leaf = SetLeaf([leaf; 16]);
                let mut change = SetChange::default();
                change.note(&KEY, element(number, stamp, leaf, true));
                there.push((number, stamp, leaf));
                if goes {
                    let (number, stamp, leaf) = there.swap_remove(n * 7 % there.len());
                    change.note(&KEY, element(number, stamp, leaf, false));
                }
                world.apply(change);
                let ends =
                    |ms: &u64| [at(*ms), end_of(START + ms / 1_000), hour_of(at(*ms)).last()];
                for cutoff in cutoffs.iter().flat_map(ends).chain([Stamp::MAX]) {
                    for number in 0..2 {
                        prop_assert_eq!(
                            world.root(number, cutoff, &there),
                            sum(&there, number, |stamp| stamp <= cutoff)
                        );
                    }
                }
            }
            for number in 0..2 {
                let hours: BTreeSet<TimeSpan> = there
                    .iter()
                    .filter(|(at, ..)| *at == number)
                    .map(|(_, stamp, _)| hour_of(*stamp))
                    .collect();
                let sums = hours
                    .iter()
                    .map(|hour| (*hour, sum(&there, number, |stamp| hour_of(stamp) == *hour)));
                let sums: BTreeMap<_, _> = sums.collect();
                prop_assert_eq!(
                    &stored_hours(world.index.as_ref(), home(number)).unwrap(),
                    &sums
                );
                prop_assert!(world.sums.hours(home(number)).are_of(&sums));
            }
        }
    }

    #[test]
    fn the_end_of_a_recent_second_costs_no_scan() {
        let mut world = SumsWorld::new();
        let mut change = SetChange::default();
        for second in 0..200 {
            change.note(&KEY, element(7, at(second * 1_000), SetLeaf([1; 16]), true));
        }
        world.apply(change);
        for second in 200 - WINDOW_SECONDS..200 {
            let CutoffSum::Exactly(sum) = world.sums.at_cutoff(home(7), end_of(START + second))
            else {
                panic!("{second}")
            };
            assert_eq!(sum.count, second + 1);
            assert_eq!(
                world
                    .sums
                    .hours_at_cutoff(home(7), end_of(START + second))
                    .unwrap()
                    .cut,
                None
            );
        }
        assert!(matches!(
            world.sums.at_cutoff(home(7), end_of(START + 100)),
            CutoffSum::Without(..)
        ));
        assert!(matches!(
            world.sums.at_cutoff(home(7), end_of(START - 9_000)),
            CutoffSum::Earlier(_)
        ));
        assert_eq!(
            world.sums.at_cutoff(home(8), Stamp::ZERO),
            CutoffSum::Exactly(SetSum::ZERO)
        );
    }
}
