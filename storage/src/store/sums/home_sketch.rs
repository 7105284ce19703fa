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

use model::set::SetKey;
use model::sketch::{SetSketch, SketchItem, SketchKey};
use model::{RecordId, Stamp};
use std::collections::BTreeSet;

/// The number of the sketch key that is in use: another key comes with another secret of the sets.
const KEY_NUMBER: u32 = 1;
/// How many elements are remembered at most.
const LATEST_MAX: usize = if cfg!(test) { 24 } else { 262_144 };

/// Where an element is among those of its home.
pub(super) type ElementPlace = (Stamp, RecordId);

/// Behind every element.
const END: ElementPlace = (Stamp::MAX, RecordId([u8::MAX; RecordId::LENGTH]));

/// The key under which the sketches are made, from that of the sums.
pub(crate) fn sketch_key_of(sets: &SetKey) -> SketchKey {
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
    pub(crate) fn unmade() -> Self {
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
    pub(crate) fn change(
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
    pub(crate) fn change(&mut self, stamp: Stamp, item: SketchItem, comes: bool) {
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
    pub(crate) fn after(&self, cutoff: Stamp) -> Option<impl Iterator<Item = SketchItem>> {
        let later = self
            .items
            .iter()
            .rev()
            .take_while(move |(stamp, _)| *stamp > cutoff);
        (cutoff >= self.after).then(|| later.map(|(_, item)| *item))
    }
}
