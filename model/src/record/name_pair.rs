//! The canonical form that the opaque records about two names share.

use super::field::Authors;
use super::{BODY_VERSION, OpaqueBody};
use crate::canonical::{CanonicalReader, JsonObject, hex_array, integer, string};
use crate::home::Home;
use crate::id::AgentId;
use crate::time::Timestamp;

/// The fields of a record that relates two names. It is stored in the global partition.
pub(super) struct NamePairFields {
    pub(super) authors: Authors,
    pub(super) timestamp: Timestamp,
    pub(super) from: String,
    pub(super) to: String,
}

impl NamePairFields {
    pub(super) fn into_opaque(self, kind: &str) -> OpaqueBody {
        OpaqueBody {
            home: Home::GLOBAL,
            canonical: self.canonical(kind),
            authors: self.authors,
        }
    }

    /// Parses a record of this `kind`; `None` if the kind differs, the bytes are not canonical or
    /// the names are equal.
    pub(super) fn from_canonical(canonical: &[u8], kind: &str) -> Option<Self> {
        let mut reader = CanonicalReader::new(canonical);
        let authors = reader.strings("authors")?;
        let authors = authors.iter().map(|author| AgentId::from_hex(author));
        let authors = Authors::new(authors.collect::<Option<_>>()?).ok()?;
        let from = reader.string("from")?;
        if reader.string("kind")? != kind {
            return None;
        }
        let timestamp = Timestamp::from_ms(reader.integer("timestamp")?)?;
        let fields = Self {
            authors,
            timestamp,
            from,
            to: reader.string("to")?,
        };
        // Reject non-canonical input, which re-encodes to different bytes.
        (fields.from != fields.to && fields.canonical(kind) == canonical).then_some(fields)
    }

    fn canonical(&self, kind: &str) -> Vec<u8> {
        let mut out = Vec::with_capacity(256);
        let mut body = JsonObject::open(&mut out);
        hex_array(self.authors.as_slice(), body.key("authors"));
        string(&self.from, body.key("from"));
        string(kind, body.key("kind"));
        integer(self.timestamp.ms(), body.key("timestamp"));
        string(&self.to, body.key("to"));
        integer(BODY_VERSION, body.key("v"));
        body.close();
        out
    }
}
