//! The sketches of the homes' sets: kept in memory, current with every change, and made in pieces
//! after a start.
//!
//! One is made by one reading of its home's set, in the order of stamp and id, while writes go on:
//! a change at or before the place up to which it is made is applied to it, one behind that place
//! is read later. An index that is made anew from the log begins with sketches of nothing, and so
//! they come out right by themselves.
//!
//! The elements stamped last are remembered, [`LATEST_MAX`] of them at most: so a sketch can be
//! told as it was at a cutoff a few seconds back.

use super::dropped::{behind, page};
use super::error::ReadError;
use super::read::StoreReader;
use super::set::{HomeElement, from_stamp};
use super::shared::{IndexNeeds, IndexWriter, SharedStore, StoreState};
use model::set::SetKey;
use model::sketch::{SetSketch, SketchItem, SketchKey};
use model::{Home, RecordId, Stamp};
use std::collections::{BTreeMap, BTreeSet};

/// The number of the sketch key that is in use: another key comes with another secret of the sets.
const KEY_NUMBER: u32 = 1;
/// How many elements one step adds to a sketch that is being made: some 2 ms, during which no
/// record is appended.
const STEP: usize = if cfg!(test) { 3 } else { 1_024 };
/// How many elements are remembered at most.
const LATEST_MAX: usize = if cfg!(test) { 24 } else { 262_144 };

/// Where an element is among those of its home.
pub(super) type ElementPlace = (Stamp, RecordId);

/// Behind every element.
const END: ElementPlace = (Stamp::MAX, RecordId([u8::MAX; RecordId::LENGTH]));

/// The key under which the sketches are made, from that of the sums.
pub(super) fn sketch_key_of(sets: &SetKey) -> SketchKey {
    SketchKey::of(sets, KEY_NUMBER)
}

/// The sketch of one home.
#[derive(Debug)]
pub(super) struct HomeSketch {
    /// Of the elements at or before `made`.
    sketch: SetSketch,
    made: Option<ElementPlace>,
}

impl Default for HomeSketch {
    /// That of a home without elements.
    fn default() -> Self {
        Self {
            sketch: SetSketch::new(),
            made: Some(END),
        }
    }
}

impl HomeSketch {
    /// One of which nothing is made yet.
    pub(super) fn unmade() -> Self {
        Self {
            made: None,
            ..Self::default()
        }
    }

    /// Up to where it is made, if that is not all.
    pub(super) fn unmade_after(&self) -> Option<Option<ElementPlace>> {
        (self.made != Some(END)).then_some(self.made)
    }

    /// The sketch of all elements, once it is made.
    pub(super) fn whole(&self) -> Option<&SetSketch> {
        (self.made == Some(END)).then_some(&self.sketch)
    }

    /// An element comes, or goes.
    pub(super) fn change(
        &mut self,
        key: &SketchKey,
        place: ElementPlace,
        item: SketchItem,
        comes: bool,
    ) {
        match comes {
            _ if Some(place) > self.made => {}
            true => self.sketch.add(key, item),
            false => self.sketch.remove(key, item),
        }
    }

    /// Adds the next elements in order, of which the last is at `until`; `None` if no others are
    /// behind it.
    pub(super) fn make(
        &mut self,
        key: &SketchKey,
        items: &[SketchItem],
        until: Option<ElementPlace>,
    ) {
        items.iter().for_each(|item| self.sketch.add(key, *item));
        self.made = Some(until.unwrap_or(END));
    }
}

/// The elements with the latest stamps, of all homes.
#[derive(Debug, Default)]
pub(super) struct LatestElements {
    items: BTreeSet<(Stamp, SketchItem)>,
    /// Every element with a later stamp is among them.
    after: Stamp,
}

impl LatestElements {
    /// An element comes, or goes.
    pub(super) fn change(&mut self, stamp: Stamp, item: SketchItem, comes: bool) {
        if !comes {
            self.items.remove(&(stamp, item));
        } else if stamp > self.after {
            self.items.insert((stamp, item));
            if self.items.len() > LATEST_MAX
                && let Some((oldest, _)) = self.items.first().copied()
            {
                self.forget_until(oldest);
            }
        }
    }

    /// Forgets those with stamps up to this one.
    pub(super) fn forget_until(&mut self, stamp: Stamp) {
        self.after = self.after.max(stamp);
        while self
            .items
            .first()
            .is_some_and(|(oldest, _)| *oldest <= self.after)
        {
            self.items.pop_first();
        }
    }

    /// Those stamped after a cutoff; `None` if it lies too far back.
    pub(super) fn after(&self, cutoff: Stamp) -> Option<impl Iterator<Item = SketchItem>> {
        let later = self
            .items
            .iter()
            .rev()
            .take_while(move |(stamp, _)| *stamp > cutoff);
        (cutoff >= self.after).then(|| later.map(|(_, item)| *item))
    }
}

impl SharedStore {
    /// Takes one step of making sketches, if one is left to be made and the index is whole. Returns
    /// how many elements it went over, at least 1; 0 when nothing is left. The writer is held, so
    /// nothing changes meanwhile.
    pub(super) fn sketch_on(&self, _writer: &IndexWriter) -> Result<u64, ReadError> {
        let unmade = self
            .sums()
            .unmade()
            .filter(|_| self.state() == StoreState::Ready);
        let Some((home, made)) = unmade else {
            return Ok(0);
        };
        let page =
            self.with_index(|index| page(index, home, &behind(home, made), Stamp::MAX, STEP))?;
        let key = sketch_key_of(&self.place.set_key);
        let items: Vec<SketchItem> = page
            .iter()
            .map(|element| SketchItem::of(&key, home, element.stamp, element.leaf))
            .collect();
        let until = page
            .last()
            .filter(|_| page.len() == STEP)
            .map(|last| (last.stamp, last.id));
        self.sums().make_sketch(home, &items, until);
        Ok(items.len().max(1) as u64)
    }
}

impl StoreReader {
    /// The sketch of all elements of `homes` stamped at or before `until`, under
    /// [`StoreReader::sketch_key`].
    ///
    /// `None` as long as one of them is being made after a start, or is [`StoreReader::going`], or
    /// if `until` lies further back than what is remembered: 64 seconds or 262,144 elements, and
    /// never before the last start. Cost: 2 us a home, and 1 us for each element stamped later; the
    /// index is not read.
    ///
    /// # Errors
    ///
    /// As [`StoreReader::root`].
    pub fn sketch(
        &self,
        homes: &BTreeSet<Home>,
        until: Stamp,
    ) -> Result<Option<SetSketch>, ReadError> {
        let cached = self.shared.index_with(IndexNeeds::Postings, |_, _| {
            Ok(self.shared.sums().sketch(homes, until))
        })?;
        let Some((mut sketch, later)) = cached else {
            return Ok(None);
        };
        let key = self.sketch_key();
        later.into_iter().for_each(|item| sketch.remove(&key, item));
        Ok(Some(sketch))
    }

    /// Under which the sketches are made.
    pub fn sketch_key(&self) -> SketchKey {
        sketch_key_of(&self.set_key())
    }

    /// The newest stamp of a record that the store held when it was opened: later records at other
    /// nodes may have been missed.
    pub fn held_until(&self) -> Stamp {
        self.shared.place.held_until
    }

    /// Under which the sums are made.
    pub fn set_key(&self) -> SetKey {
        self.shared.place.set_key
    }

    /// The elements that these items stand for, in their order; `None` where there is none. Cost:
    /// the elements of the millisecond of each item are gone over.
    ///
    /// # Errors
    ///
    /// As [`StoreReader::root`].
    pub fn find(&self, items: &[SketchItem]) -> Result<Vec<Option<HomeElement>>, ReadError> {
        let key = self.sketch_key();
        let wanted = items.iter().copied().collect::<BTreeSet<_>>();
        let places: BTreeSet<(Home, u64)> =
            items.iter().map(|item| (item.home(), item.ms())).collect();
        let mut found = BTreeMap::new();
        for (home, ms) in places {
            let first = Stamp::new(ms, 0).unwrap_or(Stamp::MAX);
            let last = if ms == SketchItem::MS_MAX {
                Stamp::MAX
            } else {
                Stamp::end_of_ms(ms)
            };
            for element in
                self.shared
                    .elements_held(home, from_stamp(home, first), last, usize::MAX)?
            {
                let item = SketchItem::of(&key, home, element.stamp, element.leaf);
                if wanted.contains(&item) {
                    found.insert(item, element);
                }
            }
        }
        Ok(items.iter().map(|item| found.get(item).copied()).collect())
    }
}
