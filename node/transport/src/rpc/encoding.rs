//! Converts records between the forms that they have on their way between nodes: verified, stored,
//! and on the wire.
//!
//! Records from the wire must be archives of their kind, in the home that they name. Their
//! signatures are not checked here.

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
    /// When it was accepted.
    pub stamp: Stamp,
}

/// Records with the same route, encoded once for all nodes that get them.
#[derive(Debug)]
pub struct EncodedRecords {
    records: Vec<StampedRecord>,
    wire: Vec<proto::WireRecord>,
}

/// Why something from the wire is not a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidRecord {
    /// A later release wrote it. Upgrade this node.
    #[error("archives of format {0} are not known here")]
    Format(u32),
    /// It is not what it says it is.
    #[error("record {0} is malformed or inconsistent")]
    Wrong(RecordId),
}

impl EncodedRecords {
    /// Encodes records. `None` only if there is no memory for an archive.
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

    /// The records.
    pub fn records(&self) -> &[StampedRecord] {
        &self.records
    }

    /// Their bytes in a message.
    pub fn bytes(&self) -> usize {
        self.wire.iter().map(proto::WireRecord::weight).sum()
    }

    /// The records for another node.
    pub fn wire(&self) -> Vec<proto::WireRecord> {
        self.wire.clone() // archives are shared, not copied
    }

    /// The records for this node's own log.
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

/// Converts a record from this node's log for another node.
pub fn to_wire(record: &StoredRecord) -> proto::WireRecord {
    wire_record(
        record.kind(),
        (record.id(), record.home(), record.stamp()),
        record.archive().to_vec(),
    )
}

/// Converts a record from this node's log for another node, without its id.
pub fn to_body(record: &StoredRecord) -> proto::UnnamedRecord {
    without_name(&to_wire(record))
}

/// The same record without its id.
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

/// The same record with its id, which is computed here. Invalid bytes get an id that no record has,
/// and are refused because of it.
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

/// Reads a record from another node without copying it. It is well-formed and in its home, but not
/// verified.
///
/// # Errors
///
/// [`InvalidRecord`] if the bytes are not such a record.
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

/// The envelope of a record from another node, to be verified.
///
/// # Errors
///
/// [`InvalidRecord`] if the bytes are not such a record.
pub fn envelope(record: &proto::WireRecord) -> Result<Envelope, InvalidRecord> {
    from_wire(record)?
        .to_envelope()
        .ok_or(InvalidRecord::Wrong(record.id))
}

/// The archive that this node has made for the wire, shared with it.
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
