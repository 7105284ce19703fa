//! The sketches of the partitions' sets. They live in memory, follow every change, and are built in
//! steps after a start.
//!
//! A sketch is built by one scan of its partition's set, ordered by stamp and id, while writes
//! continue. Changes to the part already scanned are applied directly, and the scan picks up the
//! rest. An index rebuild starts with empty sketches, so it needs no such scan.
//!
//! Up to [`LATEST_MAX`] of the newest elements are also kept, so that a sketch can be rolled back
//! to a cutoff a few seconds ago.

use model::set::SetKey;
use model::sketch::{SetSketch, SketchItem, SketchKey};
use model::{RecordId, Stamp};
use std::collections::BTreeSet;

/// A fixed input for deriving the secret key of sketches from the cluster's set key. The derived
/// key therefore changes only with the set key.
const KEY_NUMBER: u32 = 1;
/// Maximum number of recent elements kept for rolling a sketch back to a cutoff.
const LATEST_MAX: usize = if cfg!(test) { 24 } else { 262_144 };

/// The sort key of an element within its partition.
pub(super) type ElementPlace = (Stamp, RecordId);

/// A sort key after all elements.
const END: ElementPlace = (Stamp::MAX, RecordId([u8::MAX; RecordId::LENGTH]));

/// Derives the sketch key from the set key.
pub(crate) fn sketch_key_of(sets: &SetKey) -> SketchKey {
    SketchKey::of(sets, KEY_NUMBER)
}

/// The sketch of one partition's record set.
#[derive(Debug)]
pub(super) struct HomeSketch {
    /// The sketch of the partition's records. While it is being built, it covers only those that
    /// sort at or before `made`.
    sketch: SetSketch,
    made: Option<ElementPlace>,
}

impl Default for HomeSketch {
    /// The complete sketch of an empty partition.
    fn default() -> Self {
        Self {
            sketch: SetSketch::new(),
            made: Some(END),
        }
    }
}

impl HomeSketch {
    /// A sketch that has yet to be built.
    pub(crate) fn unmade() -> Self {
        Self {
            made: None,
            ..Self::default()
        }
    }

    /// Returns `None` if the sketch is complete, and otherwise the last element added, if any.
    pub(super) fn unmade_after(&self) -> Option<Option<ElementPlace>> {
        (self.made != Some(END)).then_some(self.made)
    }

    /// The complete sketch; `None` while it is being built.
    pub(super) fn whole(&self) -> Option<&SetSketch> {
        (self.made == Some(END)).then_some(&self.sketch)
    }

    /// Adds a record to the partition's sketch if `comes`, and removes it otherwise. While the
    /// sketch is being built, records that are yet to be scanned are ignored.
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

    /// Adds the next records to a sketch that is being built. `until` is the last one's sort key,
    /// or `None` if they complete the sketch.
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

/// The most recently stamped elements of all partitions.
#[derive(Debug, Default)]
pub(super) struct LatestElements {
    items: BTreeSet<(Stamp, SketchItem)>,
    /// The start of the window of recent records: `items` has every record stamped after this.
    after: Stamp,
}

impl LatestElements {
    /// Adds an item to the set of recently stamped records if `comes`, and removes it otherwise.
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

    /// Evicts the elements stamped at or before `stamp`.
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

    /// The items stamped after `cutoff`; `None` if some may have been evicted.
    pub(crate) fn after(&self, cutoff: Stamp) -> Option<impl Iterator<Item = SketchItem>> {
        let later = self
            .items
            .iter()
            .rev()
            .take_while(move |(stamp, _)| *stamp > cutoff);
        (cutoff >= self.after).then(|| later.map(|(_, item)| *item))
    }
}
