//! Checks that each entry of the index agrees with the log: the reverse direction of
//! [`super::check`].
//!
//! It examines one entry at a time, and does not detect missing entries.

use super::check::{IndexCheck, STEP};
use crate::index::IndexError;
use crate::index::entry::hint::{HintEntry, hint, hint_home};
use crate::index::entry::row::ClaimRow;
use crate::index::entry::set::{SumEntry, home_hour, sum_home, sum_key};
use crate::index::entry::{
    self, IdBucket, IdEntry, IndexTable, Posting, RecordEntry, claims_on, predicate_question,
};
use crate::log::{self, Frame};
use crate::store::entries::element::scan;
use crate::store::entries::posting_keys::{RecordFiling, read_posting};
use crate::store::entries::row::{any_in_row, first_key, may_have_origin};
use crate::store::error::ReadError;
use crate::store::shared::check_progress::CheckProgress;
use crate::store::sums::hourly_sums::{HomeHours, hour_of, stored_hours};
use model::set::SetSum;
use model::tree::TimeSpan;
use model::{Home, RecordId, Stamp};
use std::collections::BTreeMap;
use std::ops::ControlFlow;

impl IndexCheck<'_> {
    pub(super) fn index_step(
        &self,
        from: &[u8],
    ) -> Result<(u64, Option<CheckProgress>), ReadError> {
        let mut page = Vec::with_capacity(STEP);
        self.index.scan(&[], from, &mut |key, value| {
            page.push((key.to_vec(), value.to_vec()));
            if page.len() == STEP {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        })?;
        page.iter()
            .try_for_each(|(key, value)| self.entry(key, value))?;
        let more = page.last().filter(|_| page.len() == STEP).map(|(key, _)| {
            let mut after = key.clone();
            after.push(0);
            CheckProgress::Index(after)
        });
        Ok((
            page.len() as u64,
            Some(more.unwrap_or(CheckProgress::Sums(0))),
        ))
    }

    /// Checks that a partition's total and hourly sums, in the index and in memory, match its
    /// elements. Blocks appends meanwhile.
    pub(super) fn sum_step(
        &self,
        number: u16,
        in_memory: impl Fn(Home) -> HomeHours,
    ) -> Result<(u64, Option<CheckProgress>), ReadError> {
        let Some(home) = Home::from_number(number) else {
            return Ok((0, None));
        };
        let mut total = SetSum::ZERO;
        let mut hours = BTreeMap::<TimeSpan, SetSum>::new();
        scan(self.index, home, &[], Stamp::MAX, &mut |element| {
            total.add(self.set_key, element.leaf);
            hours
                .entry(hour_of(element.stamp))
                .or_default()
                .add(self.set_key, element.leaf);
            ControlFlow::Continue(())
        })?;
        let stored = self
            .index
            .get(&sum_key(home))?
            .as_deref()
            .map(SumEntry::decode);
        let is_total = stored.map_or(Some(SetSum::ZERO), |entry| entry.map(|entry| entry.total))
            == Some(total);
        if !is_total || stored_hours(self.index, home)? != hours || !in_memory(home).are_of(&hours)
        {
            return Err(IndexError::Disagrees(format!(
                "the checksums of partition {home} do not match its elements"
            ))
            .into());
        }
        Ok((total.count.max(1), Some(CheckProgress::Sums(number + 1))))
    }

    /// Checks that one index entry agrees with the log.
    fn entry(&self, key: &[u8], value: &[u8]) -> Result<(), ReadError> {
        let broken =
            || IndexError::Disagrees(format!("the entry {} cannot be read", key.escape_ascii()));
        let truthful = match IndexTable::of(key).ok_or_else(broken)? {
            IndexTable::Meta => true,
            IndexTable::Element => {
                let RecordEntry { id, entry, .. } =
                    RecordEntry::decode(key, value).ok_or_else(broken)?;
                self.id_entry(&id)? == Some(entry) && self.id_entry_is_true(&id, &entry)?
            }
            IndexTable::Sum => sum_home(key).is_some(),
            IndexTable::Hour => home_hour(key).is_some(),
            IndexTable::Hint => {
                let (home, id) = hint(key).ok_or_else(broken)?;
                self.hint_is_true(home, &id, &HintEntry::decode(value).ok_or_else(broken)?)?
            }
            IndexTable::HintHome => {
                let (id, home) = hint_home(key, value).ok_or_else(broken)?;
                self.hint_entry(home, &id)?.is_some()
            }
            IndexTable::Id => {
                let short_id = IdBucket::short_id(key).ok_or_else(broken)?;
                self.bucket_is_true(short_id, &IdBucket::decode(value).ok_or_else(broken)?)?
            }
            IndexTable::Question => {
                let (_, tail) = entry::claim_question(key).ok_or_else(broken)?;
                let posting = Posting::decode_claim(tail, value).ok_or_else(broken)?;
                self.posting_is_true(key, &posting)?
            }
            IndexTable::Reference => {
                let tail = entry::reference_tail(key).ok_or_else(broken)?;
                self.posting_is_true(key, &Posting::decode(tail, value).ok_or_else(broken)?)?
            }
            IndexTable::Predicate => {
                let question = predicate_question(key).ok_or_else(broken)?;
                first_key(self.index, &claims_on(&question), &[])?.is_some()
            }
            IndexTable::Expiry | IndexTable::Vote => {
                self.posting_is_true(key, &Posting::decode_timed(key, value).ok_or_else(broken)?)?
            }
            IndexTable::Origin => {
                let (origin, row) = ClaimRow::decode(key).ok_or_else(broken)?;
                any_in_row(self.index, &row, |key, it| {
                    may_have_origin(self.log, key, &it, &origin)
                })?
            }
        };
        if truthful {
            Ok(())
        } else {
            Err(IndexError::Disagrees(key.escape_ascii().to_string()).into())
        }
    }

    /// Whether an `i` entry lists each of its places once for each record that is there.
    fn bucket_is_true(&self, short_id: &[u8], bucket: &IdBucket) -> Result<bool, ReadError> {
        for place in bucket.places() {
            let mut records = 0;
            self.index.scan(&place.key(short_id), &[], &mut |_, _| {
                records += 1;
                ControlFlow::Continue(())
            })?;
            if records != bucket.places().iter().filter(|it| *it == place).count() {
                return Ok(false);
            }
        }
        Ok(!bucket.places().is_empty())
    }

    /// Whether an `s` entry points to the right frame. A damaged frame passes, since it is not the
    /// index's fault.
    fn id_entry_is_true(&self, id: &RecordId, entry: &IdEntry) -> Result<bool, ReadError> {
        if !entry.erased && entry.position < self.dropped(entry.home)?.out {
            return Ok(false);
        }
        let owned = match self.log.read(entry.position, entry.length) {
            Err(log::FrameReadError::Damaged(_)) => return Ok(true),
            Err(log::FrameReadError::Gone(_)) => return Ok(false),
            read => read?,
        };
        let frame = owned.frame();
        let is_record =
            matches!(frame, Frame::Record(record) if record.id == *id && record.home == entry.home);
        let is_erased = matches!(
            frame,
            Frame::Erased { id: erased, home, .. } if erased == *id && home == entry.home
        );
        let is_there = if entry.erased { is_erased } else { is_record };
        Ok(is_there || !self.log.vouches_for(entry.position)?)
    }

    /// Whether an `h` entry points to the right frame. A damaged frame passes, since it is not the
    /// index's fault.
    fn hint_is_true(
        &self,
        home: Home,
        id: &RecordId,
        entry: &HintEntry,
    ) -> Result<bool, ReadError> {
        let owned = match self.log.read(entry.position, entry.length) {
            Err(log::FrameReadError::Damaged(_)) => return Ok(true),
            Err(log::FrameReadError::Gone(_)) => return Ok(false),
            read => read?,
        };
        let is_hint =
            matches!(owned.frame(), Frame::Hint(record) if record.id == *id && record.home == home);
        Ok(is_hint || !self.log.vouches_for(entry.position)?)
    }

    /// Whether a posting's key matches the record that it points to, and that frame is the record's
    /// current one.
    fn posting_is_true(&self, key: &[u8], posting: &Posting) -> Result<bool, ReadError> {
        let record = match read_posting(self.log, posting) {
            Err(ReadError::Log(log::FrameReadError::Damaged(_))) => return Ok(true),
            Err(ReadError::Index(_)) if !self.log.vouches_for(posting.position)? => {
                return Ok(true);
            }
            read => read?,
        };
        let filed_here = RecordFiling::of(&record)
            .posting_keys(posting.position)
            .any(|filed| filed == key);
        let entry = self.id_entry(&record.id())?;
        let is_named = entry.is_some_and(|entry| {
            entry.position == posting.position && entry.stamp == posting.stamp
        });
        Ok((filed_here && is_named) || !self.log.vouches_for(posting.position)?)
    }
}
