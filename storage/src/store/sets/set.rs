//! Reading a home's set: its sum at a cutoff, its elements in order.
//!
//! It compares nothing and knows no other node; no record is read for it.

use crate::index::Index;
use crate::store::entries::dropped_home::STEP;
use crate::store::entries::element::{HomeElement, behind, from_stamp, page, scan};
use crate::store::entries::id::id_entry_in;
use crate::store::error::ReadError;
use crate::store::read::lookup::IdLookup;
use crate::store::read::reader::StoreReader;
use crate::store::shared::state::{IndexNeeds, SharedStore};
use crate::store::sums::hourly_sums::hour_of;
use crate::store::sums::set_sums::CutoffSum;
use model::set::SetSum;
use model::{ErasedRecord, Home, RecordId, Stamp};
use std::collections::BTreeSet;
use std::ops::ControlFlow;

impl StoreReader {
    /// The sum of the elements of `home` with stamps at or before `until`. What a home's owners at
    /// rest agree on.
    ///
    /// Cost: none to speak of where `until` is the last stamp of one of the last 64 seconds
    /// ([`Stamp::end_of_ms`] of its last millisecond), counted back from the newest stamp. Else the
    /// elements after it are gone over, up to the end of its second or, where it lies further back
    /// or before the last start, of its hour at most; appends wait meanwhile.
    ///
    /// # Errors
    ///
    /// [`ReadError::Rebuilding`] and the others but [`ReadError::TooMany`] and
    /// [`ReadError::TooLarge`].
    pub fn root(&self, home: Home, until: Stamp) -> Result<SetSum, ReadError> {
        let at_once = self.shared.index_with(IndexNeeds::Postings, |_, _| {
            let is_going = self.shared.dropped(home).is_going();
            Ok(if is_going {
                None
            } else {
                Some(self.shared.sums().at_cutoff(home, until))
            })
        })?;
        match at_once {
            Some(CutoffSum::Exactly(sum)) => Ok(sum),
            Some(CutoffSum::Without(..) | CutoffSum::Earlier(_)) | None => {
                let _writer = self.shared.writer();
                self.shared.root_held(home, until)
            }
        }
    }

    /// The elements of `home` behind `after` with stamps at or before `until`, in the order of
    /// stamp and id, at most `limit`. A page shorter than `limit` is the last. Elements that change
    /// while pages are read may be missed or seen twice.
    ///
    /// # Errors
    ///
    /// As [`StoreReader::root`].
    pub fn elements(
        &self,
        home: Home,
        after: Option<(Stamp, RecordId)>,
        until: Stamp,
        limit: usize,
    ) -> Result<Vec<HomeElement>, ReadError> {
        self.shared
            .elements_held(home, behind(home, after), until, limit)
    }

    /// The homes in which this store has elements, each with the sum of all of them; but for those
    /// that are [`StoreReader::going`]. Cost: none to speak of.
    ///
    /// # Errors
    ///
    /// As [`StoreReader::root`].
    pub fn homes(&self) -> Result<Vec<(Home, SetSum)>, ReadError> {
        let totals = self
            .shared
            .index_with(IndexNeeds::Postings, |_, _| Ok(self.shared.sums().totals()))?;
        let going = self.going();
        Ok(totals
            .into_iter()
            .filter(|(home, _)| !going.contains(home))
            .collect())
    }

    /// The homes that were dropped and are not out of the index yet. Records that came since, and
    /// erased ids, are found among their elements at the cost of a look at each. So a caller should
    /// wait until they are out, if it can. Cost: none to speak of.
    pub fn going(&self) -> BTreeSet<Home> {
        let sums = self.shared.sums();
        sums.all_dropped()
            .filter(|(_, dropped)| dropped.is_going())
            .map(|(home, _)| home)
            .collect()
    }

    /// Whether this store holds a record of a home as its own, one that was not erased. Cost: one
    /// look, and one more for every erased id before the first other.
    ///
    /// # Errors
    ///
    /// As [`StoreReader::root`].
    pub fn holds_records(&self, home: Home) -> Result<bool, ReadError> {
        self.shared.holds_records(home)
    }

    /// The remains of the erased records of a home. Cost: a look at each of its elements.
    ///
    /// # Errors
    ///
    /// [`ReadError`] if the index cannot tell now.
    pub fn erased_in(&self, home: Home) -> Result<Vec<ErasedRecord>, ReadError> {
        const PAGE: usize = 1_024;
        let mut erased = Vec::new();
        let mut after = None;
        loop {
            let page = self.elements(home, after, Stamp::MAX, PAGE)?;
            for element in page.iter().filter(|element| element.erased) {
                if let IdLookup::Erased(remains) = self.get(&element.id)? {
                    erased.push(remains);
                }
            }
            match page.last().filter(|_| page.len() == PAGE) {
                Some(last) => after = Some((last.stamp, last.id)),
                None => return Ok(erased),
            }
        }
    }
}

impl SharedStore {
    /// The sum at a cutoff as the index has it; the writer is held, so that memory and index agree.
    fn root_in(&self, index: &dyn Index, home: Home, until: Stamp) -> Result<SetSum, ReadError> {
        let at_cutoff = self.sums().at_cutoff(home, until);
        let (mut sum, last) = match at_cutoff {
            CutoffSum::Exactly(sum) => return Ok(sum),
            CutoffSum::Without(sum, last) => (sum, last),
            CutoffSum::Earlier(hours) => {
                let hour = hour_of(until);
                (
                    hours.total().minus(hours.after(index, home, hour)?),
                    hour.last(),
                )
            }
        };
        let Some(first) = until.next() else {
            return Ok(sum);
        };
        scan(
            index,
            home,
            &from_stamp(home, first),
            last,
            &mut |element| {
                sum.remove(&self.place.set_key, element.leaf);
                ControlFlow::Continue(())
            },
        )?;
        Ok(sum)
    }

    /// Whether there is a record of a home that was neither dropped nor erased.
    pub(crate) fn holds_records(&self, home: Home) -> Result<bool, ReadError> {
        let mut after = None;
        let mut limit = 1;
        loop {
            let page = self.elements_held(home, behind(home, after), Stamp::MAX, limit)?;
            match page.last() {
                _ if page.iter().any(|element| !element.erased) => return Ok(true),
                Some(last) if page.len() == limit => {
                    (after, limit) = (Some((last.stamp, last.id)), STEP)
                }
                _ => return Ok(false),
            }
        }
    }

    /// The elements of a home from the key `from` on up to `until`, those left out that were
    /// dropped: at most `limit`.
    pub(super) fn elements_held(
        &self,
        home: Home,
        mut from: Vec<u8>,
        until: Stamp,
        limit: usize,
    ) -> Result<Vec<HomeElement>, ReadError> {
        let mut held = Vec::new();
        if limit == 0 {
            return Ok(held);
        }
        self.index_with(IndexNeeds::Postings, |index, _| {
            let dropped = self.dropped(home);
            loop {
                let wanted = limit - held.len();
                let mut found = page(index, home, &from, until, wanted)?;
                let is_last = found.len() < wanted;
                from = behind(home, found.last().map(|last| (last.stamp, last.id)));
                if dropped.is_going() {
                    let mut kept = Vec::with_capacity(found.len());
                    for element in found {
                        if element.erased
                            || !id_entry_in(index, &element.id)?
                                .is_some_and(|entry| dropped.takes(&entry))
                        {
                            kept.push(element);
                        }
                    }
                    found = kept;
                }
                held.extend(found);
                if is_last || held.len() == limit {
                    return Ok(std::mem::take(&mut held));
                }
            }
        })
    }

    /// The sum of the elements of a home up to `until`, those left out that were dropped. The
    /// writer is held, so that memory and index agree. Cost: while a drop is under way, a look at
    /// every element.
    pub(crate) fn root_held(&self, home: Home, until: Stamp) -> Result<SetSum, ReadError> {
        if !self.dropped(home).is_going() {
            return self.index_with(IndexNeeds::Postings, |index, _| {
                self.root_in(index, home, until)
            });
        }
        let mut sum = SetSum::ZERO;
        for element in self.elements_held(home, Vec::new(), until, usize::MAX)? {
            sum.add(&self.place.set_key, element.leaf);
        }
        Ok(sum)
    }
}
