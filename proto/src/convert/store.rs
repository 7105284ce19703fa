//! Messages that store records on another node, and report the result for each.

use super::headed;
use crate::convert::record::WireRecord;
use crate::convert::shared_rows::restore_rows;
use crate::field::{clipped, required, within};
use crate::limits::{STORE_RECORDS_MAX, TEXT_BYTES_MAX};
use crate::malformed::{FieldFault, MalformedMessage};
use crate::wire::verdict::Verdict as Wire;
use crate::{Message, MessageHeader, wire};
use model::{Stamp, StoreRole};

/// Asks the receiver to store records and sync them to disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreRequest {
    /// Whether to store the records as an owner or as hints.
    pub role: StoreRole,
    /// The records to store; 1 to [`STORE_RECORDS_MAX`] of them.
    pub records: Vec<WireRecord>,
}

/// The result of storing one record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoreVerdict {
    /// The record was new, and is now synced with this stamp.
    Created(Stamp),
    /// The record already existed and is synced. It now has this stamp.
    Exists(Stamp),
    /// The record was erased, and cannot be stored again.
    Erased,
    /// The record exceeds the receiver's size limit. The value is meant for the limit in bytes;
    /// nodes send 0, for unspecified.
    TooLarge(u64),
    /// The record's stamp is too far ahead of the receiver's clock. The value is meant for the
    /// offset in milliseconds; nodes send 0, for unspecified.
    Ahead(u64),
    /// The receiver rejected the record, for this human-readable reason.
    Refused(String),
}

impl StoreVerdict {
    /// Whether the receiver has the record now, synced, or knows that it was erased.
    pub fn is_synced(&self) -> bool {
        match self {
            Self::Created(_) | Self::Exists(_) | Self::Erased => true,
            Self::TooLarge(_) | Self::Ahead(_) | Self::Refused(_) => false,
        }
    }
}

/// The results of a store request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreReply {
    /// One verdict per record, in request order. All stored records are synced.
    pub verdicts: Vec<StoreVerdict>,
    /// Number of records that the caller may send next. 0 means: wait, then retry with one.
    pub takes_next: u32,
}

impl Message for StoreRequest {
    headed!(StoreRequest);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        let role = match self.role {
            StoreRole::Owned => wire::Role::Owned,
            StoreRole::Hint => wire::Role::Hint,
        };
        let records = self
            .records
            .into_iter()
            .map(WireRecord::into_wire)
            .collect();
        wire::StoreRequest {
            header: header.into_wire(),
            role: role.into(),
            records,
            rows: Vec::new(),
        }
    }

    fn open(mut wire: Self::Wire) -> Result<Self, MalformedMessage> {
        within(wire.records.len(), STORE_RECORDS_MAX, "records")?;
        restore_rows(&mut wire)?;
        if wire.records.is_empty() {
            return Err(FieldFault::Length(0).of("records"));
        }
        let role = match wire::Role::try_from(wire.role) {
            Ok(wire::Role::Owned) => StoreRole::Owned,
            Ok(wire::Role::Hint) => StoreRole::Hint,
            Ok(wire::Role::Unspecified) | Err(_) => return Err(FieldFault::Missing.of("role")),
        };
        Ok(Self {
            role,
            records: wire
                .records
                .into_iter()
                .map(WireRecord::from_wire)
                .collect::<Result<_, _>>()?,
        })
    }
}

impl Message for StoreReply {
    headed!(StoreReply);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        let verdicts = self
            .verdicts
            .into_iter()
            .map(StoreVerdict::into_wire)
            .collect();
        wire::StoreReply {
            header: header.into_wire(),
            verdicts,
            takes_next: self.takes_next,
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        within(wire.verdicts.len(), STORE_RECORDS_MAX, "verdicts")?;
        let verdicts = wire
            .verdicts
            .into_iter()
            .map(StoreVerdict::from_wire)
            .collect::<Result<_, _>>()?;
        Ok(Self {
            verdicts,
            takes_next: wire.takes_next,
        })
    }
}

impl StoreVerdict {
    fn into_wire(self) -> wire::Verdict {
        let verdict = match self {
            Self::Created(stamp) => Wire::Created(wire::StampedVerdict {
                stamp: stamp.to_bits(),
            }),
            Self::Exists(stamp) => Wire::Exists(wire::StampedVerdict {
                stamp: stamp.to_bits(),
            }),
            Self::Erased => Wire::Erased(wire::ErasedVerdict {}),
            Self::TooLarge(bytes_max) => Wire::TooLarge(wire::TooLargeVerdict { bytes_max }),
            Self::Ahead(ahead_ms) => Wire::Ahead(wire::AheadVerdict { ahead_ms }),
            Self::Refused(text) => Wire::Refused(wire::RefusedVerdict {
                text: clipped(text, TEXT_BYTES_MAX),
            }),
        };
        wire::Verdict {
            verdict: Some(verdict),
        }
    }

    fn from_wire(wire: wire::Verdict) -> Result<Self, MalformedMessage> {
        Ok(match required(wire.verdict, "verdict")? {
            Wire::Created(wire::StampedVerdict { stamp }) => Self::Created(Stamp::from_bits(stamp)),
            Wire::Exists(wire::StampedVerdict { stamp }) => Self::Exists(Stamp::from_bits(stamp)),
            Wire::Erased(wire::ErasedVerdict {}) => Self::Erased,
            Wire::TooLarge(wire::TooLargeVerdict { bytes_max }) => Self::TooLarge(bytes_max),
            Wire::Ahead(wire::AheadVerdict { ahead_ms }) => Self::Ahead(ahead_ms),
            Wire::Refused(wire::RefusedVerdict { text }) => {
                within(text.len(), TEXT_BYTES_MAX, "verdict.refused.text")?;
                Self::Refused(text)
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::convert::laws::{self, refusal, sealed};
    use proptest::collection::vec;
    use proptest::prelude::*;

    #[test]
    fn the_laws_hold() {
        let roles = prop_oneof![Just(StoreRole::Owned), Just(StoreRole::Hint)];
        let requests = (roles, vec(laws::records(), 1..5));
        laws::holds(requests.prop_map(|(role, records)| StoreRequest { role, records }));
        let verdict = prop_oneof![
            laws::stamps().prop_map(StoreVerdict::Created),
            laws::stamps().prop_map(StoreVerdict::Exists),
            Just(StoreVerdict::Erased),
            any::<u64>().prop_map(StoreVerdict::TooLarge),
            any::<u64>().prop_map(StoreVerdict::Ahead),
            ".{0,40}".prop_map(StoreVerdict::Refused),
        ];
        let replies = (vec(verdict, 0..8), any::<u32>());
        laws::holds(replies.prop_map(|(verdicts, takes_next)| StoreReply {
            verdicts,
            takes_next,
        }));
    }

    #[test]
    fn a_store_has_a_role_and_one_to_many_records() {
        let store = || wire::StoreRequest {
            header: None,
            role: 1,
            records: vec![wire::Record::default(); 2],
            rows: Vec::new(),
        };
        let max = STORE_RECORDS_MAX;
        let many = vec![wire::Record::default(); max + 1];
        assert_eq!(
            refusal::<StoreRequest>(wire::StoreRequest { role: 0, ..store() }),
            FieldFault::Missing.of("role")
        );
        let none = wire::StoreRequest {
            records: Vec::new(),
            ..store()
        };
        assert_eq!(
            refusal::<StoreRequest>(none),
            FieldFault::Length(0).of("records")
        );
        let many = wire::StoreRequest {
            records: many,
            ..store()
        };
        assert_eq!(
            refusal::<StoreRequest>(many),
            FieldFault::TooLong(max, max + 1).of("records")
        );
    }

    #[test]
    fn a_verdict_of_a_later_release_is_malformed() {
        let mut wire = sealed(StoreReply {
            verdicts: vec![StoreVerdict::Erased],
            takes_next: 0,
        });
        wire.verdicts[0].verdict = None;
        assert_eq!(
            refusal::<StoreReply>(wire),
            FieldFault::Missing.of("verdict")
        );
    }
}
