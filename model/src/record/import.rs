//! The record with which a source begins an import. Retracting it undoes the import.

use super::field::{Authors, Brief};
use super::opaque_kind::members;
use super::{OpaqueKind, OpaqueTopic};
use crate::editions::ContentDigest;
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

impl OpaqueKind for Import {
    const KIND: &str = "import";
    const SINCE: u16 = 4;
    const LIST: Option<u8> = Some(20);

    members!(timestamp, sequence, name, file, input);

    fn topic(self) -> OpaqueTopic {
        OpaqueTopic::NONE
    }
}

#[test]
fn a_number_beyond_those_of_json_is_refused() {
    let import = |sequence: u64| {
        let author = "01".repeat(32);
        let text = format!(
            "{{\"authors\":[\"{author}\"],\"file\":\"\\\"kind\\\":\\\"x\",\"kind\":\"import\",\
             \"name\":\"\",\"sequence\":{sequence},\"timestamp\":5,\"v\":1}}"
        );
        Import::from_canonical(text.as_bytes()).map(|it| it.sequence)
    };
    assert_eq!(import((1 << 53) - 1), Some((1 << 53) - 1));
    assert_eq!(import(1 << 53), None);
}
