//! A record on the wire, and the state of an id at a node.

use crate::field::{fixed, home, required, within};
use crate::limits::ARCHIVE_BYTES_MAX;
use crate::malformed::{FieldFault, MalformedMessage};
use crate::{Bytes, wire};
use model::{AgentId, ErasedRecord, Home, RecordId, Stamp, Timestamp};

/// A record as the log stores it. Decoding checks neither that the archive is valid nor that the id
/// matches it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WireRecord {
    /// The version of the archive format.
    pub format: u32,
    /// The record kind, numbered as in the log: for example 1 for an assertion, 2 for a vote, and
    /// 255 for a kind that the writer did not know.
    pub kind: u8,
    /// The record's id.
    pub id: RecordId,
    /// The record's partition.
    pub home: Home,
    /// When a node accepted the record.
    pub stamp: Stamp,
    /// The rkyv archive of body and signatures, 1 to [`ARCHIVE_BYTES_MAX`] bytes. Shares memory
    /// with the message it came in.
    pub archive: Bytes,
}

impl WireRecord {
    /// The record's approximate encoded size, in bytes.
    pub fn weight(&self) -> usize {
        const AROUND: usize = 64;
        self.archive.len() + AROUND
    }

    pub(crate) fn into_wire(self) -> wire::Record {
        wire::Record {
            format: self.format,
            kind: u32::from(self.kind),
            id: self.id.0.to_vec(),
            home: u32::from(self.home.number()),
            stamp: self.stamp.to_bits(),
            archive: self.archive,
        }
    }

    pub(crate) fn from_wire(wire: wire::Record) -> Result<Self, MalformedMessage> {
        let wire::Record {
            format,
            kind,
            id,
            home: number,
            stamp,
            archive,
        } = wire;
        within(archive.len(), ARCHIVE_BYTES_MAX, "record.archive")?;
        if archive.is_empty() {
            return Err(FieldFault::Missing.of("record.archive"));
        }
        Ok(Self {
            format,
            kind: u8::try_from(kind).or(Err(FieldFault::OutOfRange.of("record.kind")))?,
            id: RecordId(fixed(&id, "record.id")?),
            home: home(number, "record.home")?,
            stamp: Stamp::from_bits(stamp),
            archive,
        })
    }
}

/// A record, and whether the node holds it as an owner or as a hint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeldRecord {
    /// The record that the node holds, as its log stores it.
    pub record: WireRecord,
    /// True if the record is a hint that awaits delivery to its owners.
    pub hint: bool,
}

impl HeldRecord {
    pub(crate) fn into_wire(self) -> wire::HeldRecord {
        wire::HeldRecord {
            record: Some(self.record.into_wire()),
            hint: self.hint,
        }
    }

    pub(crate) fn from_wire(wire: wire::HeldRecord) -> Result<Self, MalformedMessage> {
        Ok(Self {
            record: WireRecord::from_wire(required(wire.record, "held.record")?)?,
            hint: wire.hint,
        })
    }
}

pub(crate) fn erasure_into_wire(erasure: ErasedRecord) -> wire::Erasure {
    wire::Erasure {
        id: erasure.id.0.to_vec(),
        home: u32::from(erasure.home.number()),
        stamp: erasure.stamp.to_bits(),
        signatures: erasure.signatures.to_vec(),
        eraser: erasure.eraser.0.to_vec(),
        erased_at_ms: erasure.at.ms(),
    }
}

pub(crate) fn erasure_from_wire(wire: &wire::Erasure) -> Result<ErasedRecord, MalformedMessage> {
    let at = Timestamp::from_ms(wire.erased_at_ms);
    Ok(ErasedRecord {
        id: RecordId(fixed(&wire.id, "erasure.id")?),
        home: home(wire.home, "erasure.home")?,
        stamp: Stamp::from_bits(wire.stamp),
        signatures: fixed(&wire.signatures, "erasure.signatures")?,
        eraser: AgentId(fixed(&wire.eraser, "erasure.eraser")?),
        at: at.ok_or(FieldFault::OutOfRange.of("erasure.erased_at_ms"))?,
    })
}

/// The result of looking up a record id on a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FoundRecord {
    /// The requested id. A record or tombstone in `state` has the same id.
    pub id: RecordId,
    /// The record, or the reason why it is not returned.
    pub state: FoundState,
}

/// The state of a record on a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FoundState {
    /// The node has the record.
    Held(HeldRecord),
    /// The record was erased; this is its tombstone.
    Erased(ErasedRecord),
    /// The node has no record with this id.
    Absent,
    /// The node knows the record, but its bytes are damaged.
    Damaged,
}

impl FoundRecord {
    /// The result's approximate encoded size, in bytes.
    pub fn weight(&self) -> usize {
        const WITHOUT_ARCHIVE: usize = 192;
        match &self.state {
            FoundState::Held(held) => held.record.weight() + RecordId::LENGTH,
            FoundState::Erased(_) | FoundState::Absent | FoundState::Damaged => WITHOUT_ARCHIVE,
        }
    }

    pub(crate) fn into_wire(self) -> wire::Found {
        let state = match self.state {
            FoundState::Held(held) => wire::found::State::Record(held.into_wire()),
            FoundState::Erased(erasure) => wire::found::State::Erased(erasure_into_wire(erasure)),
            FoundState::Absent => wire::found::State::Absent(wire::Absent {}),
            FoundState::Damaged => wire::found::State::Damaged(wire::Damaged {}),
        };
        wire::Found {
            id: self.id.0.to_vec(),
            state: Some(state),
        }
    }

    pub(crate) fn from_wire(wire: wire::Found) -> Result<Self, MalformedMessage> {
        let id = RecordId(fixed(&wire.id, "found.id")?);
        let (state, own) = match required(wire.state, "found.state")? {
            wire::found::State::Record(held) => {
                let held = HeldRecord::from_wire(held)?;
                let own = held.record.id;
                (FoundState::Held(held), own)
            }
            wire::found::State::Erased(erasure) => {
                let erasure = erasure_from_wire(&erasure)?;
                (FoundState::Erased(erasure), erasure.id)
            }
            wire::found::State::Absent(wire::Absent {}) => (FoundState::Absent, id),
            wire::found::State::Damaged(wire::Damaged {}) => (FoundState::Damaged, id),
        };
        if own == id {
            Ok(Self { id, state })
        } else {
            Err(FieldFault::OutOfRange.of("found.id"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record() -> WireRecord {
        let home = Home::GLOBAL;
        WireRecord {
            format: 1,
            kind: 2,
            id: RecordId([3; 32]),
            home,
            stamp: Stamp::MAX,
            archive: Bytes::from_static(b"x"),
        }
    }

    #[test]
    fn a_record_that_breaks_a_rule_is_refused_with_the_field() {
        let wire = || record().into_wire();
        let long = vec![0; ARCHIVE_BYTES_MAX + 1];
        let too_long = FieldFault::TooLong(ARCHIVE_BYTES_MAX, ARCHIVE_BYTES_MAX + 1);
        for (spoilt, malformed) in [
            (
                wire::Record {
                    kind: 256,
                    ..wire()
                },
                FieldFault::OutOfRange.of("record.kind"),
            ),
            (
                wire::Record {
                    id: vec![3; 31],
                    ..wire()
                },
                FieldFault::Length(31).of("record.id"),
            ),
            (
                wire::Record {
                    home: 257,
                    ..wire()
                },
                FieldFault::OutOfRange.of("record.home"),
            ),
            (
                wire::Record {
                    archive: Bytes::new(),
                    ..wire()
                },
                FieldFault::Missing.of("record.archive"),
            ),
            (
                wire::Record {
                    archive: long.into(),
                    ..wire()
                },
                too_long.of("record.archive"),
            ),
        ] {
            assert_eq!(WireRecord::from_wire(spoilt), Err(malformed));
        }
        assert_eq!(WireRecord::from_wire(wire()), Ok(record()));
    }

    #[test]
    fn a_found_record_must_have_the_requested_id() {
        let held = FoundState::Held(HeldRecord {
            record: record(),
            hint: false,
        });
        let other = FoundRecord {
            id: RecordId([4; 32]),
            state: held,
        };
        assert_eq!(
            FoundRecord::from_wire(other.into_wire()),
            Err(FieldFault::OutOfRange.of("found.id"))
        );
    }
}
