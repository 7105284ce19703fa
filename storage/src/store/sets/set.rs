//! Reads a partition's record set: its sum at a cutoff, and its elements in order.
//!
//! Sums and elements come from memory and the index, without reading records.

use crate::index::Index;
use crate::store::entries::dropped_home::STEP;
use crate::store::entries::element::{HomeElement, behind, from_stamp, page, scan};
use crate::store::entries::id::id_entry_in;
use crate::store::error::ReadError;
use crate::store::read::reader::StoreReader;
use crate::store::shared::state::{IndexNeeds, SharedStore};
use crate::store::sums::hourly_sums::hour_of;
use crate::store::sums::set_sums::CutoffSum;
use model::set::SetSum;
use model::{Home, RecordId, Stamp};
use std::collections::BTreeSet;
use std::ops::ControlFlow;

impl StoreReader {
    /// The sum of the partition's elements stamped at or before `until`. Owners that are in sync
    /// have equal sums.
    ///
    /// It is served from memory if `until` is the last stamp of a second ([`Stamp::end_of_ms`] of
    /// its last millisecond) within 64 seconds of the newest stamp. Otherwise the elements after
    /// `until` are scanned, which blocks appends: to the end of its second, or at most to the end
    /// of its hour if it is older or precedes the last start.
    ///
    /// # Errors
    ///
    /// Returns [`ReadError::Rebuilding`] during a rebuild, or another error if the index is
    /// unavailable. Never returns [`ReadError::TooMany`] or [`ReadError::TooLarge`].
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

    /// Returns up to `limit` elements of `home` that follow `after` and are stamped at or before
    /// `until`, ordered by stamp and id. A shorter page is the last. Elements that change between
    /// pages may be missed or seen twice.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreReader::root`].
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

    /// The non-empty partitions with their total sums, excluding those still being removed
    /// ([`StoreReader::going`]). Served from memory.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreReader::root`].
    pub fn homes(&self) -> Result<Vec<(Home, SetSum)>, ReadError> {
        // The state is checked under this lock, so that no rebuild can have cleared the sums.
        let sums = self.shared.sums();
        self.shared.must_have_postings()?;
        let mut totals = sums.totals();
        totals.retain(|(home, _)| !sums.dropped(*home).is_going());
        Ok(totals)
    }

    /// Whether the partition may have an element that is stamped after `cutoff`. Served from
    /// memory, so it can err towards `true`: for example if `cutoff` is within the second of the
    /// partition's newest element, or precedes the last start.
    pub fn may_hold_after(&self, home: Home, cutoff: Stamp) -> bool {
        self.shared.sums().may_hold_after(home, cutoff)
    }

    /// The dropped partitions that are still being removed from the index. Served from memory.
    ///
    /// Reading such a partition's set costs an index lookup per element, so callers should wait for
    /// the removal if they can.
    pub fn going(&self) -> BTreeSet<Home> {
        let sums = self.shared.sums();
        sums.all_dropped()
            .filter(|(_, dropped)| dropped.is_going())
            .map(|(home, _)| home)
            .collect()
    }

    /// Whether the store owns any unerased record in a partition. Scans elements until it finds one
    /// that is not erased.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreReader::root`].
    pub fn holds_records(&self, home: Home) -> Result<bool, ReadError> {
        self.shared.holds_records(home)
    }
}

impl SharedStore {
    /// The sum of a partition's indexed elements up to `until`. The caller holds the writer lock,
    /// so memory and index agree.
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

    /// Whether a partition has a record that was neither dropped nor erased.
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

    /// Reads up to `limit` elements of a partition, from the key `from` to the stamp `until`,
    /// skipping dropped records.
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

    /// The sum of a partition's elements up to `until`, excluding dropped records. The caller holds
    /// the writer lock, so memory and index agree. Scans all elements while a drop is in progress.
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
