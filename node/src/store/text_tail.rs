//! One text index, and how far it has read the log.
//!
//! Each commit stores the log position, so that a restart reads only newer records.

use crate::store::text_index::whole_id;
use model::claim_text::searchable_notes;
use model::erasure::ErasureRule;
use model::near::own_model;
use model::record::{ArchivedObject, Embedding};
use model::{RecordId, Stamp};
use resolve::embeddings::{embeddings_in_force, has_embeddings, read_embeddings};
use search::{ClaimIndex, ClaimText, SearchError, SourceText, TextValue};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::PathBuf;
use storage::log::LogPosition;
use storage::store::{IdLookup, ReadError, StoreChange, StoreReader, StoreTail, TailError};
use storage::stored::StoredRecord;

/// Number of records read per step while the index is being built. A long record counts once more
/// for every `RECORD_BYTES`.
const RECORDS_AT_ONCE: usize = 2_000;
const RECORD_BYTES: usize = 16 << 10;
/// Maximum length of a source's content that is indexed.
const CONTENT_BYTES_MAX: usize = 64 << 10;

/// A text index, with its position in the log.
pub(super) struct FollowingIndex {
    pub(super) index: ClaimIndex,
    pub(super) folder: PathBuf,
    /// Number of records read into this index since the node started.
    pub(super) records: u64,
    /// Whether the initial build skipped damaged records.
    pub(super) has_gaps: bool,
    has_words: bool,
    /// Whether the store has had an embedding. Until then, claims are indexed without a lookup.
    has_embeddings: bool,
    /// Yields the changes to the log since the index was created.
    tail: StoreTail,
    /// The log position at which the initial build continues; `None` once it is complete.
    filling: Option<LogPosition>,
    /// Whether there are uncommitted changes.
    is_changed: bool,
    /// The rules of erasure whose claims were removed ahead of their sweep.
    applied_rules: BTreeSet<ErasureRule>,
}

/// Metadata stored with each commit: the store and the log range that it reflects.
#[derive(Serialize, Deserialize)]
struct CommitNote {
    store_id: [u8; 16],
    has_words: bool,
    has_gaps: bool,
    /// The log range that the text index covers: [`StoreTail::span`], encoded as integers.
    span: [u64; 2],
    /// Number of erased records at the time of the commit. An index that missed a later erasure is
    /// rebuilt, since the log may have been compacted.
    erased: u64,
}

/// Why updating the text index failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum IndexFailure {
    #[error(transparent)]
    Search(#[from] SearchError),
    #[error(transparent)]
    Tail(#[from] TailError),
}

impl From<ReadError> for IndexFailure {
    fn from(error: ReadError) -> Self {
        Self::Tail(error.into())
    }
}

impl FollowingIndex {
    /// Creates an empty index in `folder`.
    pub(super) fn begin(
        reader: &StoreReader,
        folder: PathBuf,
        has_words: bool,
    ) -> Result<Self, IndexFailure> {
        let tail = reader.log_tail()?;
        Ok(Self {
            index: ClaimIndex::create(&folder)?,
            folder,
            records: 0,
            has_words,
            tail,
            has_embeddings: has_embeddings(reader)?,
            has_gaps: false,
            filling: Some(LogPosition::START),
            is_changed: true,
            applied_rules: BTreeSet::new(),
        })
    }

    /// Reopens the index in `folder`. Returns `None` unless it is complete and matches this store's
    /// log.
    pub(super) fn resume(
        reader: &StoreReader,
        folder: PathBuf,
        has_words: bool,
    ) -> Result<Option<Self>, ReadError> {
        reader.log_tail()?; // fail early if the store has not counted its erasures yet
        let has_embeddings = has_embeddings(reader)?;
        let Some((mut index, note)) = ClaimIndex::open(&folder) else {
            return Ok(None);
        };
        let fits = |note: &CommitNote| {
            (note.store_id, note.has_words, note.erased)
                == (reader.store_id(), has_words, reader.counts().erased)
        };
        let Some(note) = serde_json::from_str(&note).ok().filter(fits) else {
            return Ok(None);
        };
        // The previous run may have stopped between an erasure and the purge of its words.
        if note.erased > 0 {
            index.erase_removed();
        }
        let tail = reader.resumed_tail(note.span.map(LogPosition::from_bits))?;
        Ok(tail.map(|tail| Self {
            index,
            folder,
            records: 0,
            has_words,
            tail,
            has_embeddings,
            has_gaps: note.has_gaps,
            filling: None,
            is_changed: note.erased > 0,
            applied_rules: BTreeSet::new(),
        }))
    }

    /// Whether no partition was handed over since the index was created. Otherwise it needs a
    /// rebuild, since it still holds that partition's claims.
    pub(super) fn is_current(&self) -> bool {
        self.tail.vouch(&|_| true).is_ok()
    }

    /// Returns the log position before which all records are indexed.
    pub(super) fn position(&self) -> LogPosition {
        let [_, position] = self.tail.span();
        position
    }

    /// Indexes the next batch of existing records. Returns whether the initial build is complete.
    pub(super) fn fill(&mut self, reader: &StoreReader) -> Result<bool, IndexFailure> {
        let Some(from) = self.filling else {
            return Ok(true);
        };
        let mut left = RECORDS_AT_ONCE;
        let mut records = Vec::new();
        let read = reader.export(from, &mut |record| {
            left = left.saturating_sub(1 + record.archive().len() / RECORD_BYTES);
            records.push(record);
            if left == 0 {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        })?;
        for record in &records {
            self.add(reader, record)?;
        }
        self.has_gaps |= read.lost > 0 || !read.damages.is_empty() || !read.misnamed.is_empty();
        let is_whole = left > 0;
        self.filling = Some(read.next).filter(|_| !is_whole);
        Ok(is_whole)
    }

    /// Indexes new records from the log, and commits. With `may_defer`, commits only if there were
    /// no new records. Returns whether everything is committed.
    pub(super) fn follow(
        &mut self,
        reader: &StoreReader,
        may_defer: bool,
    ) -> Result<bool, IndexFailure> {
        let erased = reader.counts().erased;
        let end = self.tail.end()?;
        let may_defer = !self.apply_rules(reader)? && may_defer;
        let mut has_news = false;
        let mut erased_ids = Vec::new();
        while let Some(changes) = self.tail.next(end, &|_| true)? {
            for change in changes {
                (self.is_changed, has_news) = (true, true);
                match change {
                    StoreChange::Record(record) => self.take(reader, &record)?,
                    StoreChange::Erased(erased) => {
                        self.index.erase(&erased.id)?;
                        erased_ids.push(erased.id);
                    }
                }
            }
        }
        if self.has_embeddings && !erased_ids.is_empty() {
            self.drop_vectors(reader, &erased_ids)?;
        } else if has_news && may_defer {
            return Ok(false);
        }
        if std::mem::take(&mut self.is_changed) {
            let note = CommitNote {
                store_id: reader.store_id(),
                has_words: self.has_words,
                has_gaps: self.has_gaps,
                span: self.tail.span().map(LogPosition::to_bits),
                erased,
            };
            self.index
                .commit(&serde_json::to_string(&note).unwrap_or_default())?;
        }
        Ok(true)
    }

    /// Removes the claims that a new rule for a prefix or an import covers, since their sweep may
    /// take minutes. Returns whether there was such a rule.
    fn apply_rules(&mut self, reader: &StoreReader) -> Result<bool, IndexFailure> {
        let mut rules = reader.unswept_rules();
        rules.retain(|rule| rule.home().is_none());
        if rules.is_subset(&self.applied_rules) {
            return Ok(false);
        }
        let mut removed = Ok(());
        reader.visit_covered(&mut |id| {
            if removed.is_ok() {
                removed = self.index.erase(&id);
            }
        })?;
        removed?;
        (self.applied_rules, self.is_changed) = (rules, true);
        Ok(true)
    }

    /// Indexes the claims again that have a vector from one of these erased records.
    fn drop_vectors(
        &mut self,
        reader: &StoreReader,
        erased: &[RecordId],
    ) -> Result<(), IndexFailure> {
        // Only committed claims can be found. A restart never resumes a commit without a note.
        for claim in self.index.commit("")?.embedded_by(erased)? {
            self.index.erase(&claim.short_id)?;
            if let Some(id) = whole_id(reader, claim)? {
                self.take_again(reader, &id)?;
            }
        }
        Ok(())
    }

    /// Indexes a record, replacing any earlier copy with a different stamp.
    fn take(&mut self, reader: &StoreReader, record: &StoredRecord) -> Result<(), IndexFailure> {
        if let Some(embedding) = record.view::<Embedding>() {
            self.has_embeddings = true;
            return self.take_again(reader, &embedding.target);
        }
        if record.assertion().is_some() && self.index.may_have(&record.id(), record.stamp()) {
            self.index.remove(&record.id())?;
        }
        self.add(reader, record)
    }

    /// Indexes a claim with its present embeddings. One that is not stored gets them on arrival.
    fn take_again(&mut self, reader: &StoreReader, id: &RecordId) -> Result<(), IndexFailure> {
        if let IdLookup::Found(claim) = reader.get(id)?
            && claim.assertion().is_some()
        {
            self.index.remove(id)?;
            self.add(reader, &claim)?;
        }
        Ok(())
    }

    fn add(&mut self, reader: &StoreReader, record: &StoredRecord) -> Result<(), IndexFailure> {
        self.records += 1;
        if let Some(mut claim) = claim_text(record) {
            if self.has_embeddings {
                let added = read_embeddings(reader, claim.subject, &claim.id, Stamp::MAX)?;
                claim.embeddings = embeddings_in_force(record, added);
            }
            let has_vector = !claim.vector.is_empty() || !claim.embeddings.is_empty();
            if self.has_words || has_vector || claim.image.is_some() {
                self.index.add(&claim)?;
            }
        }
        if let Some(source) = record.source().filter(|_| self.has_words) {
            let content = source.body.content.as_str();
            let end = content.floor_char_boundary(CONTENT_BYTES_MAX);
            self.index.add_source(&SourceText {
                id: record.id(),
                title: source.body.title.as_str(),
                address: source.body.url.as_str(),
                content: content.get(..end).unwrap_or_default(),
                agents: &record.agents(),
            })?;
        }
        Ok(())
    }
}

fn claim_text(record: &StoredRecord) -> Option<ClaimText<'_>> {
    let claim = &record.assertion()?.body;
    let value = match &claim.object {
        ArchivedObject::Text(text) => TextValue::Text(text.as_str()),
        ArchivedObject::Reference(subject) => TextValue::Text(subject.as_str()),
        ArchivedObject::Number(number) => TextValue::Number(number.get()),
        ArchivedObject::Boolean(boolean) => TextValue::Boolean(*boolean),
    };
    Some(ClaimText {
        id: record.id(),
        home: record.home(),
        accepted: record.stamp(),
        stated_ms: claim.timestamp.ms(),
        subject: claim.subject.as_str(),
        predicate: claim.predicate.as_str(),
        value,
        notes: searchable_notes(claim.meta.pairs()),
        agents: record.agents(),
        source: claim.source_hash.as_ref().map(RecordId::from),
        vector: claim.vector.elements().collect(),
        model: own_model(claim),
        embeddings: Vec::new(),
        image: claim.visual_hash.as_ref().map(|hash| hash.0),
    })
}
