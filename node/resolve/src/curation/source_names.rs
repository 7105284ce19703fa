//! Finds the identities that have a name, in this node's copy of the global partition.
//!
//! An identity has a name while a source record of that title, which one of its keys signed, is in
//! force. A name gives no rights, and any number of identities may share it.

use crate::curation::curated::withdrawals;
use model::lens::AuthorStanding;
use model::{AgentId, Stamp};
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{PostedRecords, PostingsEnd, ReadError, StoreReader};
use storage::stored::StoredRecord;

/// Number of source records of one title that are read at a time, the oldest first.
pub const TITLED_MAX: usize = 1_000;

/// The store, standing and point in time used to look up names. The standing must have identities.
#[derive(Clone, Copy, Debug)]
pub struct NameView<'a> {
    /// The store.
    pub reader: &'a StoreReader,
    /// The rulings that say whose records count.
    pub standing: &'a AuthorStanding,
    /// Records that were accepted later are ignored.
    pub as_of: Stamp,
}

impl NameView<'_> {
    /// Reads up to `limit` source records under `anchor`, from one `end`, in force or not.
    /// Damaged records count towards the limit.
    pub fn sources(
        self,
        anchor: ReferenceAnchor,
        end: PostingsEnd,
        limit: usize,
    ) -> Result<PostedRecords, ReadError> {
        let relation = ReferenceKind::Title;
        (self.reader).some_referring(anchor, relation, end, self.as_of, limit)
    }

    /// Whether a source record is in force: its signers are not barred, and it is not withdrawn.
    pub fn counts(self, source: &StoredRecord) -> Result<bool, ReadError> {
        let signers = source.agents();
        let admission = &self.standing.admission;
        if admission.bar(&signers, source.stamp()).is_some() {
            return Ok(false);
        }
        let about = (source.id(), signers.as_slice());
        let withdrawn = withdrawals(self.reader, about, self.standing, self.as_of)?;
        Ok(withdrawn.records.is_empty())
    }

    /// Selects the `importers` that have an erased import, and have lost their name.
    pub fn nameless_erased(self, importers: Vec<AgentId>) -> Result<Vec<AgentId>, ReadError> {
        let mut found = Vec::new();
        for key in importers {
            if self
                .reader
                .erasure_notes(|notes| notes.has_erased_import(key))
                && !self.has_name(key)?
            {
                found.push(key);
            }
        }
        Ok(found)
    }

    /// Whether any key of the identity of `key` has a source record in force.
    fn has_name(self, key: AgentId) -> Result<bool, ReadError> {
        for key in self.standing.identities.keys(key) {
            let own = ReferenceAnchor::TITLED_SOURCES.by_agent(&key);
            for source in self.sources(own, PostingsEnd::Newest, TITLED_MAX)?.records {
                if self.counts(&source)? {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Whether an identity that is none of `authors` has this name too. A name with
    /// [`TITLED_MAX`] source records counts as shared, so that no answer has to read more.
    pub(crate) fn has_namesakes(self, title: &str, authors: &[AgentId]) -> Result<bool, ReadError> {
        let oldest = PostingsEnd::OldestAfter(Stamp::ZERO);
        let sources = self.sources(ReferenceAnchor::title(title), oldest, TITLED_MAX)?;
        if sources.records.len() + sources.damaged.len() >= TITLED_MAX {
            return Ok(true);
        }
        for source in sources.records {
            let identities = &self.standing.identities;
            let is_own = identities.share::<AgentId, AgentId>(&source.agents(), authors);
            if !is_own && self.counts(&source)? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
