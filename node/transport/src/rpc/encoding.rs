//! Converts records between their verified, stored and wire forms.
//!
//! A received record must be a valid archive of its stated kind. Its id, partition and signatures
//! are not checked here.

use model::{Envelope, Home, Record, RecordId, Stamp};
use proto::{ARCHIVE_FORMAT, Bytes};
use storage::log::ArchiveKind;
use storage::store::{IncomingRecord, RecordSource};
use storage::stored::{self, RecordArchive, StoredRecord};

/// A record that this node has verified and stamped.
#[derive(Clone, Debug)]
pub struct StampedRecord {
    /// The verified record.
    pub record: Record,
    /// When the record was accepted.
    pub stamp: Stamp,
}

/// Records that go to the same nodes, encoded once for all of them.
#[derive(Debug)]
pub struct EncodedRecords {
    records: Vec<StampedRecord>,
    wire: Vec<proto::WireRecord>,
}

/// Why a record received from another node is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidRecord {
    /// The record uses the archive format of a later release. Upgrade this node.
    #[error("this release does not support archive format {0}")]
    Format(u32),
    /// The archive is malformed, or does not match the record's stated kind.
    #[error("record {0} is malformed or inconsistent")]
    Wrong(RecordId),
}

impl EncodedRecords {
    /// Encodes records. Returns `None` only if memory for an archive cannot be allocated.
    pub fn pack(records: Vec<StampedRecord>) -> Option<Self> {
        let wire = records.iter().map(|StampedRecord { record, stamp }| {
            let (kind, archive) = stored::encode(record.envelope()).ok()?;
            Some(wire_record(
                kind,
                (record.id(), record.home(), *stamp),
                archive,
            ))
        });
        Some(Self {
            wire: wire.collect::<Option<_>>()?,
            records,
        })
    }

    /// Returns the verified records with their stamps.
    pub fn records(&self) -> &[StampedRecord] {
        &self.records
    }

    /// Returns the size of the records in a message, in bytes.
    pub fn bytes(&self) -> usize {
        self.wire.iter().map(proto::WireRecord::weight).sum()
    }

    /// Returns the records in wire form, for sending to another node.
    pub fn wire(&self) -> Vec<proto::WireRecord> {
        self.wire.clone() // archives are shared, not copied
    }

    /// Returns the records in the form for appending to this node's own log.
    pub fn incoming(&self, role: model::StoreRole) -> Vec<IncomingRecord> {
        let incoming = |(stamped, wire): (&StampedRecord, _)| IncomingRecord {
            record: stamped.record.clone(),
            archive: archive(wire),
            stamp: stamped.stamp,
            role,
            source: RecordSource::Other,
        };
        self.records.iter().zip(&self.wire).map(incoming).collect()
    }
}

/// Converts a stored record to its wire form.
pub fn to_wire(record: &StoredRecord) -> proto::WireRecord {
    wire_record(
        record.kind(),
        (record.id(), record.home(), record.stamp()),
        record.archive().to_vec(),
    )
}

/// Converts a stored record to its wire form, omitting the id.
pub fn to_body(record: &StoredRecord) -> proto::UnnamedRecord {
    without_name(&to_wire(record))
}

/// Returns a copy of a wire record without its id.
pub fn without_name(record: &proto::WireRecord) -> proto::UnnamedRecord {
    let proto::WireRecord {
        format,
        kind,
        id: _,
        home,
        stamp,
        archive,
    } = record.clone(); // the archive is shared
    proto::UnnamedRecord {
        format,
        kind,
        home,
        stamp,
        archive,
    }
}

/// Computes and adds the id of a record that was sent without one. An invalid record gets the
/// all-zero id, which causes it to be rejected later.
pub fn named(body: proto::UnnamedRecord) -> proto::WireRecord {
    let proto::UnnamedRecord {
        format,
        kind,
        home,
        stamp,
        archive,
    } = body;
    let mut record = proto::WireRecord {
        format,
        kind,
        id: RecordId([0; 32]),
        home,
        stamp,
        archive,
    };
    record.id = from_wire(&record)
        .ok()
        .and_then(|stored| stored.computed_id())
        .unwrap_or(record.id);
    record
}

/// Reads a record received from another node. Checks that it is well-formed, but does not verify
/// its id, partition or signatures.
///
/// # Errors
///
/// [`InvalidRecord`] if the record has an unknown format or is malformed.
pub fn from_wire(record: &proto::WireRecord) -> Result<StoredRecord, InvalidRecord> {
    if record.format != ARCHIVE_FORMAT {
        return Err(InvalidRecord::Format(record.format));
    }
    let wrong = InvalidRecord::Wrong(record.id);
    let kind = ArchiveKind::from_number(record.kind).ok_or(wrong)?;
    let frame = storage::log::RecordFrame {
        home: record.home,
        stamp: record.stamp,
        kind,
        id: record.id,
        archive: &record.archive,
    };
    StoredRecord::new(&frame, record.stamp).ok_or(wrong)
}

/// Decodes the envelope of a record received from another node. The caller must verify it.
///
/// # Errors
///
/// [`InvalidRecord`] if the record has an unknown format or is malformed.
pub fn envelope(record: &proto::WireRecord) -> Result<Envelope, InvalidRecord> {
    from_wire(record)?
        .to_envelope()
        .ok_or(InvalidRecord::Wrong(record.id))
}

/// Reuses the archive of a wire record that this node encoded, without copying its bytes.
fn archive(record: &proto::WireRecord) -> Option<RecordArchive> {
    Some(RecordArchive {
        kind: ArchiveKind::from_number(record.kind)?,
        bytes: record.archive.clone(),
    })
}

fn wire_record(
    kind: ArchiveKind,
    (id, home, stamp): (RecordId, Home, Stamp),
    archive: Vec<u8>,
) -> proto::WireRecord {
    proto::WireRecord {
        format: ARCHIVE_FORMAT,
        kind: kind.number(),
        id,
        home,
        stamp,
        archive: Bytes::from(archive),
    }
}
