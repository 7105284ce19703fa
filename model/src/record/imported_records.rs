//! The list of the records that an import created before format version 4.
//!
//! Such records do not name their import, so undoing it retracts them one by one. The list changes
//! no answer. It has ids and no subjects, so that erasing a subject leaves no name in it.

use super::field::{Authors, Subject};
use super::import::read_authors;
use super::table_edition::write_names;
use super::{BODY_VERSION, Import, OpaqueBody, OpaqueKind, OpaqueTopic, TableEdition};
use crate::canonical::{CanonicalReader, JsonObject, hex_array, integer, string};
use crate::home::Home;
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

    /// Whether the list's fields are within their limits.
    pub fn is_well_formed(&self) -> bool {
        (1..=self.parts).contains(&self.part)
            && self.parts <= TableEdition::PARTS_MAX
            && self.prefixes.len() <= TableEdition::PREFIXES_MAX
            && self.claims.len() + self.editions.len() <= Self::IDS_MAX
    }

    fn canonical(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(512);
        let mut body = JsonObject::open(&mut out);
        hex_array(self.authors.as_slice(), body.key("authors"));
        for (key, ids) in [("claim_ids", &self.claims), ("edition_ids", &self.editions)] {
            if !ids.is_empty() {
                hex_array(&Vec::from_iter(ids.iter().map(|id| id.0)), body.key(key));
            }
        }
        string(&self.import.to_string(), body.key("import"));
        string(Self::KIND, body.key("kind"));
        integer(self.part, body.key("part"));
        integer(self.parts, body.key("part_count"));
        write_names(&mut body, "prefixes", &self.prefixes, Subject::as_str);
        integer(self.timestamp.ms(), body.key("timestamp"));
        integer(BODY_VERSION, body.key("v"));
        body.close();
        out
    }
}

impl OpaqueKind for ImportedRecords {
    const KIND: &str = "imported_records";
    const SINCE: u16 = Import::SINCE;
    const LIST: Option<u8> = Some(22);

    fn into_opaque(self) -> OpaqueBody {
        OpaqueBody {
            home: Home::GLOBAL,
            canonical: self.canonical(),
            authors: self.authors,
        }
    }

    fn from_canonical(canonical: &[u8]) -> Option<Self> {
        let mut reader = CanonicalReader::new(canonical);
        let authors = read_authors(&mut reader)?;
        let claims = reader.set("claim_ids", RecordId::from_hex)?;
        let editions = reader.set("edition_ids", RecordId::from_hex)?;
        let import = RecordId::from_hex(&reader.string("import")?)?;
        if reader.string("kind")? != Self::KIND {
            return None;
        }
        let list = Self {
            authors,
            claims,
            editions,
            import,
            part: reader.integer("part")?,
            parts: reader.integer("part_count")?,
            prefixes: reader.set("prefixes", |prefix| Subject::new(prefix).ok())?,
            timestamp: Timestamp::from_ms(reader.integer("timestamp")?)?,
        };
        // Reject non-canonical input, which re-encodes to different bytes.
        (list.is_well_formed() && list.canonical() == canonical).then_some(list)
    }

    fn topic(self) -> OpaqueTopic {
        OpaqueTopic {
            subject: None,
            predicate: None,
        }
    }
}
