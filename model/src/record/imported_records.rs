//! The list of the records that an import created before format version 4.
//!
//! Such records do not name their import, so undoing it retracts them one by one. The list changes
//! no answer. It has ids and no subjects, so that erasing a subject leaves no name in it.

use super::field::{Authors, Subject};
use super::opaque_kind::members;
use super::{Import, OpaqueKind, OpaqueTopic, TableEdition};
use crate::id::RecordId;
use crate::time::Timestamp;
use std::collections::BTreeSet;

/// One part of the list of one source's records. Not signed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImportedRecords {
    /// The source's key.
    pub authors: Authors,
    /// When the import began.
    pub timestamp: Timestamp,
    /// The id of the [`Import`] record that the list completes.
    pub import: RecordId,
    /// The prefixes of the claims' subjects, as in a [`TableEdition`]; empty for all subjects.
    pub prefixes: BTreeSet<Subject>,
    /// The number of this part, from 1 to `parts`.
    pub part: u64,
    /// Number of parts of the list.
    pub parts: u64,
    /// This part's share of the import's claims, and of its retractions of claims.
    pub claims: BTreeSet<RecordId>,
    /// This part's share of the import's [`Edition`](super::Edition) records.
    pub editions: BTreeSet<RecordId>,
}

impl ImportedRecords {
    /// Maximum number of ids in one part.
    pub const IDS_MAX: usize = 1_000;
}

impl OpaqueKind for ImportedRecords {
    const KIND: &str = "imported_records";
    const SINCE: u16 = Import::SINCE;
    const LIST: Option<u8> = Some(22);

    members!(
        timestamp,
        import,
        prefixes,
        part,
        parts as "part_count",
        claims as "claim_ids",
        editions as "edition_ids"
    );

    /// Whether the list's fields are within their limits.
    fn is_well_formed(&self) -> bool {
        (1..=self.parts).contains(&self.part)
            && self.parts <= TableEdition::PARTS_MAX
            && self.prefixes.len() <= TableEdition::PREFIXES_MAX
            && self.claims.len() + self.editions.len() <= Self::IDS_MAX
    }

    fn topic(self) -> OpaqueTopic {
        OpaqueTopic::NONE
    }
}
