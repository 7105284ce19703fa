//! Reads the sketches of the partitions' sets, and builds them in steps after a start.
//!
//! [`crate::store::sums::home_sketch`] keeps them current.

use crate::store::entries::element::{HomeElement, behind, from_stamp, page};
use crate::store::error::ReadError;
use crate::store::read::reader::StoreReader;
use crate::store::shared::state::{IndexNeeds, IndexWriter, SharedStore, StoreState};
use crate::store::sums::home_sketch::sketch_key_of;
use model::set::SetKey;
use model::sketch::{SetSketch, SketchItem, SketchKey};
use model::{Home, Stamp};
use std::collections::{BTreeMap, BTreeSet};

/// Number of elements added per step while a sketch is built. A step blocks appends for about 2 ms.
const STEP: usize = if cfg!(test) { 3 } else { 1_024 };

impl SharedStore {
    /// Runs one step of building the sketches, under the writer lock. Returns the number of
    /// elements added (at least 1), or 0 if all sketches are built or the index is not ready.
    pub(crate) fn sketch_on(&self, _writer: &IndexWriter) -> Result<u64, ReadError> {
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
    /// Returns `None` while a partition's sketch is still being built after a start, or the
    /// partition is being removed ([`StoreReader::going`]). Also returns `None` if `until` precedes
    /// the retained history: 64 seconds or 262,144 elements, and nothing before the last start.
    ///
    /// Costs 2 us per partition and 1 us per element stamped after `until`. The index is not read.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreReader::root`].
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

    /// The secret key for computing sketches, derived from the set key.
    pub fn sketch_key(&self) -> SketchKey {
        sketch_key_of(&self.set_key())
    }

    /// The newest stamp of a record that the store held when it was opened: later records at other
    /// nodes may have been missed.
    pub fn held_until(&self) -> Stamp {
        self.shared.place.held_until
    }

    /// The secret key for computing set sums.
    pub fn set_key(&self) -> SetKey {
        self.shared.place.set_key
    }

    /// Finds the set element for each sketch item, in order; `None` for an item that the store
    /// lacks. Scans the elements in each item's millisecond.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreReader::root`].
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
