//! Reading a home's set: its sum at a cutoff, its elements in order.
//!
//! It compares nothing and knows no other node; no record is read for it.

use super::change::unreadable;
use super::dropped::behind;
use super::error::ReadError;
use super::hours::hour_of;
use super::read::StoreReader;
use super::shared::{IndexNeeds, SharedStore};
use super::sums::CutoffSum;
use crate::index::Index;
use crate::index::entry::set::{ElementEntry, element, elements_of};
use model::set::{SetLeaf, SetSum};
use model::{Home, RecordId, Stamp};
use std::collections::BTreeSet;
use std::ops::ControlFlow;

/// One element of a home's set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct HomeElement {
    /// The record.
    pub id: RecordId,
    /// Its stamp.
    pub stamp: Stamp,
    /// What stands for id, stamp and signatures.
    pub leaf: SetLeaf,
    /// Whether the record was erased: it has no body to send, and takes none.
    pub erased: bool,
}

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
}

impl SharedStore {
    /// The sum at a cutoff as the index has it; the writer is held, so that memory and index agree.
    pub(super) fn root_in(
        &self,
        index: &dyn Index,
        home: Home,
        until: Stamp,
    ) -> Result<SetSum, ReadError> {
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
}

/// Before the key of every element of a home with this stamp or a later one.
pub(super) fn from_stamp(home: Home, stamp: Stamp) -> Vec<u8> {
    ElementEntry::key(home, stamp, &RecordId([0; RecordId::LENGTH]))
}

/// Visits the elements of `home` from the key `from` on, with stamps at or before `until`.
pub(super) fn scan(
    index: &dyn Index,
    home: Home,
    from: &[u8],
    until: Stamp,
    visit: &mut dyn FnMut(HomeElement) -> ControlFlow<()>,
) -> Result<(), ReadError> {
    let mut broken = None;
    index.scan(
        &elements_of(home),
        from,
        &mut |key, value| match element(key).zip(ElementEntry::decode(value)) {
            Some(((_, stamp, _), _)) if stamp > until => ControlFlow::Break(()),
            Some(((_, stamp, id), ElementEntry { leaf, erased })) => visit(HomeElement {
                id,
                stamp,
                leaf,
                erased,
            }),
            None => {
                broken = Some(unreadable("s", &key.escape_ascii()));
                ControlFlow::Break(())
            }
        },
    )?;
    broken.map_or(Ok(()), |broken| Err(broken.into()))
}
