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

/// How many elements one step adds to a sketch that is being made: some 2 ms, during which no
/// record is appended.
const STEP: usize = if cfg!(test) { 3 } else { 1_024 };

impl SharedStore {
    /// Takes one step of making sketches, if one is left to be made and the index is whole. Returns
    /// how many elements it went over, at least 1; 0 when nothing is left. The writer is held, so
    /// nothing changes meanwhile.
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
