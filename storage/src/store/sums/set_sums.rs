//! The sums of the homes' sets and their sketches, in memory, so that neither a write nor a
//! comparison with another node reads them.
//!
//! The changes of an index batch are collected in a [`SetChange`] and taken up once that batch is
//! applied. The sums by second of the last [`WINDOW_SECONDS`] give the sum of a set at a recent
//! cutoff.
//!
//! It also tracks the dropped homes, since they affect which records of a home are held, and counts
//! the hints for the owners of each home.
//!
//! Invariants: the hours of a home are those of its `t` and `u` entries; the value kept for a
//! second is the sum of all elements with stamps in it, for each second from
//! [`SetSums::from_second`] on.

use super::home_sketch::{ElementPlace, HomeSketch, LatestElements, sketch_key_of};
use super::hourly_sums::{HomeHours, hour_of};
use super::stretches::HourSums;
use crate::index::{Index, IndexBatch, IndexError};
use crate::store::entries::dropped_home::{DroppedHome, DroppedHomes};
use model::set::{SetKey, SetLeaf, SetSum};
use model::sketch::{SetSketch, SketchItem, SketchKey};
use model::tree::TimeSpan;
use model::{Home, Stamp};
use std::collections::{BTreeMap, BTreeSet};

/// For so many seconds before the newest stamp the sums are kept by second.
pub(super) const WINDOW_SECONDS: u64 = 64;

/// A second, or the part of one that is in an hour: hours do not end with seconds.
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

    /// Its last stamp.
    fn last(self) -> Stamp {
        end_of(self.number).min(self.hour.last())
    }
}

/// What changes in the homes' sets.
#[derive(Debug, Default)]
pub(crate) struct SetChange {
    /// A difference of sums each.
    seconds: BTreeMap<(Home, SecondOfHour), SetSum>,
    /// What came and went, in that order.
    elements: Vec<ElementChange>,
    /// The hours of these homes with the change.
    hours: BTreeMap<Home, HomeHours>,
    /// Homes that were dropped, or are further on with it.
    dropped: DroppedHomes,
    /// How many hints more there are for the owners of a home.
    hints: BTreeMap<Home, i64>,
}

/// An element that comes, or goes.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ElementChange {
    pub(crate) home: Home,
    pub(crate) place: ElementPlace,
    pub(crate) leaf: SetLeaf,
    pub(crate) comes: bool,
}

impl SetChange {
    /// An element comes or goes.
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

    /// There is another hint for the owners of a home, or one fewer.
    pub(crate) fn note_hint(&mut self, home: Home, comes: bool) {
        *self.hints.entry(home).or_default() += if comes { 1 } else { -1 };
    }

    /// A home is dropped so far.
    pub(crate) fn drop_home(&mut self, home: Home, dropped: DroppedHome) {
        self.dropped.insert(home, dropped);
    }

    /// The differences by home and hour.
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

/// What the set of a home is at a cutoff, as far as it is known in memory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum CutoffSum {
    /// This.
    Exactly(SetSum),
    /// This, without the elements with stamps after the cutoff up to this one, which is in the same
    /// hour.
    Without(SetSum, Stamp),
    /// These are its hours; the cutoff lies in an earlier one.
    Earlier(HomeHours),
}

/// The hours of a home at a cutoff, as far as they are known in memory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CutoffHours {
    /// Those that are known; the others from `first` on are empty.
    pub(crate) known: BTreeMap<TimeSpan, SetSum>,
    /// Those before it are in the index.
    pub(crate) first: TimeSpan,
    /// The one that the cutoff is in, if only what its elements say is known of it.
    pub(crate) cut: Option<TimeSpan>,
}

/// How often a home's set had changed when nothing was about to change it; `None` if something was.
#[derive(Debug, Clone, Copy)]
pub(crate) struct UnchangedSince(Option<u64>);

/// See the module.
#[derive(Debug)]
pub(crate) struct SetSums {
    homes: BTreeMap<Home, HomeSums>,
    /// The values of the entries `m` `dropped`.
    dropped: DroppedHomes,
    /// The first second of which the sums are known.
    from_second: u64,
    /// No stamp in the index lies in a later second.
    newest_second: u64,
    set_key: SetKey,
    sketch_key: SketchKey,
    latest: LatestElements,
    stretches: HourSums,
    /// How often the set of each home was about to change, and of which one is now.
    changes: BTreeMap<Home, u64>,
    changing: BTreeSet<Home>,
    /// How many hints there are for the owners of each home that has any.
    hints: BTreeMap<Home, u64>,
    /// What the next change brings with it.
    #[cfg(feature = "planted")]
    late: SetChange,
}

/// Of a home that has elements.
#[derive(Debug, Default)]
struct HomeSums {
    hours: HomeHours,
    /// One without elements may be left out.
    recent: BTreeMap<SecondOfHour, SetSum>,
    sketch: HomeSketch,
}

impl HomeSums {
    /// The sum of what lies after the second of `cutoff`.
    fn later(&self, cutoff: Stamp) -> SetSum {
        let later = self
            .recent
            .iter()
            .rev()
            .take_while(|(second, _)| **second > SecondOfHour::of(cutoff));
        later.fold(SetSum::ZERO, |later, (_, sum)| later.plus(*sum))
    }

    /// Whether nothing lies after `cutoff` in its second.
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
    /// Those of an index without elements.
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

    /// Those of an index that holds these sums and hints and no stamp after `newest`, and dropped
    /// these homes. The sketches are to be made.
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

    /// Forgets everything: the index is empty.
    pub(crate) fn clear(&mut self) {
        *self = Self::new(self.set_key);
    }

    /// Puts the sums as `change` leaves them into the batch that makes the change, which is about
    /// to be applied to `index`. Cost: a look at the index for each hour older than the newest ones
    /// in which something changes.
    pub(crate) fn prepare(
        &mut self,
        index: &dyn Index,
        change: &mut SetChange,
        batch: &mut IndexBatch,
    ) -> Result<(), IndexError> {
        for (home, differences) in change.by_hour() {
            let mut hours = self.hours(home);
            hours.change(index, home, &differences, batch)?;
            change.hours.insert(home, hours);
            self.changing.insert(home);
            *self.changes.entry(home).or_default() += 1;
        }
        let newest = change.seconds.keys().map(|(_, second)| second.number).max();
        self.newest_second = self.newest_second.max(newest.unwrap_or(0));
        Ok(())
    }

    /// Takes up a change that the index has.
    pub(crate) fn publish(&mut self, change: SetChange) {
        for ((home, second), difference) in change.seconds {
            if second.number >= self.from_second {
                let sum = self
                    .homes
                    .entry(home)
                    .or_default()
                    .recent
                    .entry(second)
                    .or_default();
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

    /// Forgets what lies before the window.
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

    /// Has `change` wait for the next one that concerns records, and gives back the one that
    /// waited.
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

    /// How many hints there are for the owners of each home that has any.
    pub(crate) fn hints(&self) -> &BTreeMap<Home, u64> {
        &self.hints
    }

    /// The sums of the stretches in an hour of a home, if they are known; else what
    /// [`SetSums::keep_stretches`] is to be told.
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

    /// Takes the sums of the stretches in an hour of a home as they were read from the index, if
    /// nothing changed meanwhile.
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

    /// What the log says of a home that moved away.
    pub(crate) fn dropped(&self, home: Home) -> DroppedHome {
        self.dropped
            .get(&home)
            .copied()
            .unwrap_or(DroppedHome::NONE)
    }

    /// What the log says of all homes that ever moved away.
    pub(crate) fn all_dropped(&self) -> impl Iterator<Item = (Home, DroppedHome)> {
        self.dropped.iter().map(|(home, dropped)| (*home, *dropped))
    }

    /// A home that was dropped and of which the index still has entries.
    pub(crate) fn going(&self) -> Option<(Home, DroppedHome)> {
        self.all_dropped().find(|(_, dropped)| dropped.is_going())
    }

    /// The sums of `home`.
    pub(crate) fn hours(&self, home: Home) -> HomeHours {
        self.homes
            .get(&home)
            .map(|sums| sums.hours.clone())
            .unwrap_or_default()
    }

    /// The homes with elements, and their sums.
    pub(crate) fn totals(&self) -> Vec<(Home, SetSum)> {
        let totals = self
            .homes
            .iter()
            .map(|(home, sums)| (*home, sums.hours.total()));
        let mut totals: Vec<_> = totals.collect();
        totals.retain(|(_, total)| *total != SetSum::ZERO);
        totals
    }

    /// The sum of the elements of `home` with stamps at or before `cutoff`, as far as memory tells.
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

    /// The hours of `home` up to `cutoff`, as far as memory tells; `None` if it has no elements.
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

    /// Of every second after this stamp the sums are known; `None` if they are of all.
    fn known_after(&self) -> Option<Stamp> {
        self.from_second.checked_sub(1).map(end_of)
    }

    /// Whether the sum of what lies after `cutoff` is known.
    fn is_known(&self, sums: &HomeSums, cutoff: Stamp) -> bool {
        match self.known_after() {
            Some(known_after) if cutoff <= known_after => cutoff == known_after,
            _ => sums.is_between_seconds(cutoff),
        }
    }

    /// The sketch of all of `homes`, and the items that are in it of elements stamped after
    /// `until`. `None` if one is being made or dropped, or if the later elements are not known.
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

    /// A home whose sketch is being made, and up to where it is.
    pub(crate) fn unmade(&self) -> Option<(Home, Option<ElementPlace>)> {
        self.homes
            .iter()
            .find_map(|(home, sums)| Some((*home, sums.sketch.unmade_after()?)))
    }

    /// Adds the next elements to a sketch that is being made; `until` is where the last of them is,
    /// `None` if no others are.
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

    /// Sums and the index that they are of.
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
            self.sums
                .prepare(self.index.as_ref(), &mut change, &mut batch)
                .unwrap();
            self.index.apply(batch).unwrap();
            self.sums.publish(change);
        }

        /// The sum of a home at a cutoff, by memory, the index, and the elements that these leave
        /// open.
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

    /// An element: its home, its stamp and its leaf, and whether it goes again.
    fn elements() -> impl Strategy<Value = Vec<(u16, u64, u8, bool)>> {
        prop::collection::vec((0..2_u16, times(), any::<u8>(), any::<bool>()), 1..60)
    }

    /// Within some minutes, or some hours.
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
