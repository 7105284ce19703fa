//! Derives the postings under which a record is indexed: a part of [`IndexChanges`].
//!
//! The caller decides which frame of a record is current. This module adds that frame's postings,
//! and removes those of the frame that it replaces.

use super::change::IndexChanges;
use crate::index::entry::{
    IdEntry, IndexTable, Posting, claim_question, claims_on, origin_key, origin_question,
    position_bytes, predicate_key,
};
use crate::log::{self, LogPosition};
use crate::reference::ReferenceAnchor;
use crate::store::entries::element::{UNREADABLE, digest_of};
use crate::store::entries::posting_keys::{RecordFiling, read_posting};
use crate::store::error::{ReadError, unreadable};
use crate::stored::StoredRecord;
use model::Question;
use std::collections::BTreeSet;

impl IndexChanges<'_> {
    /// Indexes a record by question, references, predicate, authors and source. Returns the digest
    /// of its signatures.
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
        if let Some((question, origins)) = filing.claim {
            // Rewriting an entry is cheaper than checking whether it exists.
            self.batch.put(predicate_key(&question), Vec::new());
            for origin in &origins {
                self.batch.put(origin_key(origin, &question), Vec::new());
            }
        }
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
        let Some((question, origins)) = filing.claim else {
            return Ok(());
        };
        let still = self.speakers(&question)?;
        for origin in origins.iter().filter(|origin| !still.contains(origin)) {
            self.batch.delete(origin_key(origin, &question));
        }
        Ok(())
    }

    /// Removes the postings of unreadable frames. Scans all postings, and all `a` keys once per
    /// affected question.
    pub(super) fn take_back_unread(
        &mut self,
        positions: &BTreeSet<LogPosition>,
    ) -> Result<(), ReadError> {
        let ends: BTreeSet<_> = positions
            .iter()
            .map(|position| position_bytes(*position))
            .collect();
        let here = |key: &[u8]| key.last_chunk().is_some_and(|end| ends.contains(end));
        for key in self
            .entries(&IndexTable::Reference.prefix(), &here)?
            .into_keys()
        {
            self.batch.delete(key);
        }
        for key in self
            .entries(&IndexTable::Question.prefix(), &here)?
            .into_keys()
        {
            let (question, _) =
                claim_question(&key).ok_or_else(|| unreadable("q", &key.escape_ascii()))?;
            self.batch.delete(key);
            let still = self.speakers(&question)?;
            let silent = |key: &[u8]| {
                origin_question(key)
                    .is_some_and(|(agent, about)| about == question && !still.contains(&agent))
            };
            for key in self
                .entries(&IndexTable::Origin.prefix(), &silent)?
                .into_keys()
            {
                self.batch.delete(key);
            }
        }
        Ok(())
    }

    /// Returns the authors and sources of the indexed claims on `question`. If no claims remain,
    /// removes its `p` entry.
    fn speakers(&mut self, question: &Question) -> Result<Vec<ReferenceAnchor>, ReadError> {
        let others = self.postings(&claims_on(question))?;
        if others.is_empty() {
            self.batch.delete(predicate_key(question));
        }
        self.speakers_of(&others)
    }

    /// Returns the authors and sources of the claims that `postings` point to, skipping damaged
    /// claims.
    pub(super) fn speakers_of(
        &self,
        postings: &[Posting],
    ) -> Result<Vec<ReferenceAnchor>, ReadError> {
        let mut still = Vec::new();
        for other in postings {
            match read_posting(self.log, other).map(|record| RecordFiling::of(&record)) {
                Ok(RecordFiling { claim, .. }) => {
                    still.extend(claim.into_iter().flat_map(|(_, speakers)| speakers))
                }
                Err(ReadError::Log(log::FrameReadError::Damaged(_))) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(still)
    }

    /// Updates the stamp in the postings of an unreadable frame. Scans all postings.
    pub(super) fn restamp_unread(&mut self, posting: &Posting) -> Result<(), ReadError> {
        let here = |key: &[u8]| key.ends_with(&position_bytes(posting.position));
        for table in [IndexTable::Reference, IndexTable::Question] {
            for key in self.entries(&table.prefix(), &here)?.into_keys() {
                self.batch.put(key, posting.value());
            }
        }
        Ok(())
    }

    /// The claim postings under `prefix`, including pending changes.
    fn postings(&self, prefix: &[u8]) -> Result<Vec<Posting>, ReadError> {
        let found = self.entries(prefix, &|_| true)?;
        let posting = |(key, value): (&Vec<u8>, &Vec<u8>)| {
            let tail = key.get(prefix.len()..).unwrap_or_default();
            Posting::decode_claim(tail, value).ok_or_else(|| unreadable("q", &"posting").into())
        };
        found.iter().map(posting).collect()
    }
}
