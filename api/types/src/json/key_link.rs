//! The fields that only a key link has.

use super::fields::{HEX_64, hex, once, refuse_foreign, required};
use super::path::JsonPath;
use super::reader::JsonReader;
use model::record::{Authors, KeyChange, KeyLink};
use model::{AgentId, InputRefusal, RecordId, RecordKind, Timestamp};

/// The fields of a key link that have been parsed so far.
#[derive(Default)]
pub(super) struct KeyLinkFields {
    change: Option<String>,
    identity: Option<AgentId>,
    key: Option<AgentId>,
    link: Option<RecordId>,
}

impl KeyLinkFields {
    /// Parses the value of the field `key`. Returns `None`, consuming nothing, if `key` is not one
    /// of this struct's fields.
    pub(super) fn read(
        &mut self,
        reader: &mut JsonReader<'_>,
        key: &str,
    ) -> Option<Result<(), InputRefusal>> {
        let path = JsonPath::Field(key);
        Some(match key {
            "change" => once(&mut self.change, path, || {
                Ok(reader.string(path)?.into_owned())
            }),
            "identity" => once(&mut self.identity, path, || {
                hex(reader, path, AgentId::from_hex, HEX_64)
            }),
            "key" => once(&mut self.key, path, || {
                hex(reader, path, AgentId::from_hex, HEX_64)
            }),
            "link" => once(&mut self.link, path, || {
                hex(reader, path, RecordId::from_hex, HEX_64)
            }),
            _ => return None,
        })
    }

    /// Fails if any of these fields is present and `kind` is not a key link.
    pub(super) fn all_belong_to(&self, kind: RecordKind) -> Result<(), InputRefusal> {
        let is_link = kind == RecordKind::KeyLink;
        refuse_foreign([
            ("change", self.change.is_some(), is_link),
            ("identity", self.identity.is_some(), is_link),
            ("key", self.key.is_some(), is_link),
            ("link", self.link.is_some(), is_link),
        ])
    }

    pub(super) fn finish(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<KeyLink, InputRefusal> {
        let change = required(self.change, "change", "a string")?;
        let link = KeyLink {
            authors,
            timestamp,
            identity: required(self.identity, "identity", HEX_64)?,
            key: required(self.key, "key", HEX_64)?,
            change: KeyChange::new(&change, self.link)?,
        };
        link.checked()
    }
}
