//! Derives the postings under which a record is indexed: a part of [`IndexChanges`].
//!
//! The caller decides which frame of a record is current. This module adds that frame's postings,
//! and removes those of the frame that it replaces.

use super::change::IndexChanges;
use crate::index::entry::row::ClaimRow;
use crate::index::entry::{
    IdEntry, IndexTable, Posting, StatementKey, claim_question, claims_about, claims_on,
    position_at_the_end_of, position_bytes, predicate_key,
};
use crate::log::{self, LogPosition};
use crate::reference::ReferenceAnchor;
use crate::store::entries::element::{UNREADABLE, digest_of};
use crate::store::entries::posting_keys::{RecordFiling, read_posting};
use crate::store::entries::row::{any_in_row, may_have_origin, posting_in};
use crate::store::error::{ReadError, unreadable};
use crate::stored::StoredRecord;
use model::Question;
use std::collections::BTreeSet;
use std::ops::ControlFlow;

impl IndexChanges<'_> {
    /// Indexes a record under all keys of its [`RecordFiling`]. Returns the digest of its
    /// signatures.
    pub(super) fn file(
        &mut self,
        position: LogPosition,
        record: &log::RecordFrame<'_>,
        entry: &IdEntry,
    ) -> Result<[u8; 32], ReadError> {
        let Some(stored) = StoredRecord::new(record, entry.stamp) else {
            tracing::error!(
                %position,
                id = %record.id,
                "the archive of a record is not well-formed; it is not indexed"
            );
            return Ok(UNREADABLE);
        };
        let filing = RecordFiling::of(&stored);
        let posting = Posting {
            position,
            length: entry.length,
            stamp: entry.stamp,
        };
        filing
            .posting_keys(position)
            .for_each(|key| self.batch.put(key, posting.value()));
        // Rewriting an entry is cheaper than checking whether it exists.
        filing
            .shared_keys()
            .for_each(|key| self.batch.put(key, Vec::new()));
        Ok(digest_of(Some(&stored)))
    }

    /// Removes the index entries that [`IndexChanges::file`] added for a record, except predicate
    /// (`p`) and author or source (`a`) entries that other claims still need.
    pub(super) fn take_back(&mut self, old: &IdEntry) -> Result<(), ReadError> {
        let IdEntry {
            position,
            length,
            stamp,
            ..
        } = *old;
        // A `lost` frame may refer to a body that compaction has since dropped.
        if matches!(
            self.log.read(position, length),
            Err(log::FrameReadError::Damaged(_) | log::FrameReadError::Gone(_))
        ) {
            return self.take_back_unread(&[position].into());
        }
        let filing = RecordFiling::of(&read_posting(
            self.log,
            &Posting {
                position,
                length,
                stamp,
            },
        )?);
        filing
            .posting_keys(old.position)
            .for_each(|key| self.batch.delete(key));
        if let Some(question) = &filing.question {
            self.release_question(question, LogPosition::START)?;
        }
        if let Some(row) = filing.row() {
            for origin in &filing.origins {
                self.release_row(&row, origin, LogPosition::START)?;
            }
        }
        Ok(())
    }

    /// Removes the postings of unreadable frames. Scans all postings and all `a` keys.
    pub(super) fn take_back_unread(
        &mut self,
        positions: &BTreeSet<LogPosition>,
    ) -> Result<(), ReadError> {
        let here =
            |key: &[u8]| position_at_the_end_of(key).is_some_and(|it| positions.contains(&it));
        let mut rows = BTreeSet::new();
        for table in IndexTable::POSTINGS {
            for key in self.entries(&table.prefix(), &here)?.into_keys() {
                self.batch.delete(key.clone());
                if table == IndexTable::Question {
                    let broken = || unreadable("q", &key.escape_ascii());
                    let (question, tail) = claim_question(&key).ok_or_else(broken)?;
                    self.release_question(&question, LogPosition::START)?;
                    rows.insert(ClaimRow {
                        subject: question.subject,
                        statement: StatementKey::of_tail(tail).ok_or_else(broken)?,
                    });
                }
            }
        }
        let is_affected =
            |key: &[u8]| ClaimRow::decode(key).is_some_and(|(_, it)| rows.contains(&it));
        let affected = self.entries(&IndexTable::Origin.prefix(), &is_affected)?;
        for (origin, row) in affected.keys().filter_map(|key| ClaimRow::decode(key)) {
            self.release_row(&row, &origin, LogPosition::START)?;
        }
        Ok(())
    }

    /// Removes the `p` entry of `question`, unless a claim on it is stored at or after `from`.
    pub(super) fn release_question(
        &mut self,
        question: &Question,
        from: LogPosition,
    ) -> Result<(), ReadError> {
        let prefix = claims_on(question);
        let stays = |key: &[u8]| self.keeps_posting(key, from);
        let mut is_needed = self.batch.changes_under(&prefix).any(|(key, _)| stays(key));
        self.index().scan(&prefix, &[], &mut |key, _| {
            is_needed |= stays(key);
            match is_needed {
                true => ControlFlow::Break(()),
                false => ControlFlow::Continue(()),
            }
        })?;
        if !is_needed {
            self.batch.delete(predicate_key(question));
        }
        Ok(())
    }

    /// Removes the `a` entry of `row` under `origin`, unless a claim needs it that is stored at or
    /// after `from`.
    pub(super) fn release_row(
        &mut self,
        row: &ClaimRow,
        origin: &ReferenceAnchor,
        from: LogPosition,
    ) -> Result<(), ReadError> {
        let mut needs_entry = |key: &[u8], posting: Posting| {
            Ok(self.keeps_posting(key, from) && may_have_origin(self.log, key, &posting, origin)?)
        };
        if any_in_row(self.index(), row, &mut needs_entry)? {
            return Ok(());
        }
        for (key, value) in self.batch.changes_under(&claims_about(&row.subject)) {
            if let Some(posting) = value.and_then(|it| posting_in(row, key, it))
                && needs_entry(key, posting)?
            {
                return Ok(());
            }
        }
        self.batch.delete(row.key(origin));
        Ok(())
    }

    /// Whether the posting with `key` points to `from` or later, and is not being deleted.
    fn keeps_posting(&self, key: &[u8], from: LogPosition) -> bool {
        position_at_the_end_of(key) >= Some(from) && self.batch.change(key) != Some(None)
    }

    /// Updates the stamp in the postings of an unreadable frame. Scans all postings.
    pub(super) fn restamp_unread(&mut self, posting: &Posting) -> Result<(), ReadError> {
        let here = |key: &[u8]| key.ends_with(&position_bytes(posting.position));
        for table in IndexTable::POSTINGS {
            for key in self.entries(&table.prefix(), &here)?.into_keys() {
                self.batch.put(key, posting.value());
            }
        }
        Ok(())
    }
}
