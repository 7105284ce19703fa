//! The record with which a source begins an import. Retracting it undoes the import.

use super::field::{Authors, Brief};
use super::{BODY_VERSION, OpaqueBody, OpaqueKind, OpaqueTopic};
use crate::canonical::{CanonicalReader, JsonObject, hex_array, integer, string};
use crate::editions::ContentDigest;
use crate::home::Home;
use crate::id::AgentId;
use crate::time::Timestamp;

/// One source's share of an import. Not signed.
///
/// It is stored before the import's claims, which name it by an
/// [`EditionId`](crate::editions::EditionId). A [`TableEdition`](super::TableEdition) completes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Import {
    /// The source's key.
    pub authors: Authors,
    /// When the import began. The records of all its sources have the same timestamp and name.
    pub timestamp: Timestamp,
    /// The import's place among those of its source: greater than that of every import that the
    /// signer knew of.
    pub sequence: u64,
    /// The name by which people refer to the import, like `towns-3`.
    pub name: Brief,
    /// The imported file, as the user named it.
    pub file: Brief,
    /// A digest of the command and of its files' metadata, by which an interrupted import
    /// recognises itself; `None` for a stream.
    pub input: Option<ContentDigest>,
}

impl Import {
    fn canonical(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(256);
        let mut body = JsonObject::open(&mut out);
        hex_array(self.authors.as_slice(), body.key("authors"));
        string(self.file.as_str(), body.key("file"));
        if let Some(input) = self.input {
            string(&input.to_string(), body.key("input"));
        }
        string(Self::KIND, body.key("kind"));
        string(self.name.as_str(), body.key("name"));
        integer(self.sequence, body.key("sequence"));
        integer(self.timestamp.ms(), body.key("timestamp"));
        integer(BODY_VERSION, body.key("v"));
        body.close();
        out
    }
}

impl OpaqueKind for Import {
    const KIND: &str = "import";
    const SINCE: u16 = 4;
    const LIST: Option<u8> = Some(20);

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
        let file = Brief::new(reader.string("file")?).ok()?;
        let input = reader.optional("input", ContentDigest::from_hex)?;
        if reader.string("kind")? != Self::KIND {
            return None;
        }
        let import = Self {
            authors,
            file,
            input,
            name: Brief::new(reader.string("name")?).ok()?,
            sequence: reader.integer("sequence")?,
            timestamp: Timestamp::from_ms(reader.integer("timestamp")?)?,
        };
        // Reject non-canonical input, which re-encodes to different bytes.
        (import.canonical() == canonical).then_some(import)
    }

    fn topic(self) -> OpaqueTopic {
        OpaqueTopic {
            subject: None,
            predicate: None,
        }
    }
}

/// Reads the member `authors`, which must come next.
pub(super) fn read_authors(reader: &mut CanonicalReader<'_>) -> Option<Authors> {
    let authors = reader.set("authors", AgentId::from_hex)?;
    Authors::new(Vec::from_iter(authors)).ok()
}
