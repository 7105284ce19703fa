//! Messages that salvage the records of a removed node.

use super::headed;
use crate::convert::record::WireRecord;
use crate::field::{bits, home, ids, put_bits, put_ids, within};
use crate::limits::{CONFIRM_IDS_MAX, STORE_RECORDS_MAX};
use crate::malformed::{FieldFault, MalformedMessage};
use crate::{Message, MessageHeader, wire};
use model::{Home, RecordId};

/// A removed node's request to a member to check or take over records of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BequeathRequest {
    /// The partition of all ids or records in this request.
    pub home: Home,
    /// The ids to check, or the records to take over.
    pub what: SalvagedRecords,
}

/// The records that a removed node hands over when it returns, or ids that it asks about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SalvagedRecords {
    /// Asks which of these ids every owner has synced. 1 to [`CONFIRM_IDS_MAX`] ids.
    Ids(Vec<RecordId>),
    /// Records to keep for their owners, 1 to [`STORE_RECORDS_MAX`].
    Records(Vec<WireRecord>),
}

/// Tells a removed node which of its records are stored elsewhere.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BequeathReply {
    /// For each id, whether every owner has synced it; or for each record, whether the responder
    /// has. In request order.
    pub safe: Vec<bool>,
}

impl Message for BequeathRequest {
    headed!(BequeathRequest);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        let (ids, records) = match self.what {
            SalvagedRecords::Ids(ids) => (put_ids(&ids), Vec::new()),
            SalvagedRecords::Records(records) => (
                Vec::new(),
                records.into_iter().map(WireRecord::into_wire).collect(),
            ),
        };
        wire::BequeathRequest {
            header: header.into_wire(),
            home: u32::from(self.home.number()),
            ids,
            records,
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        let home = home(wire.home, "home")?;
        within(wire.records.len(), STORE_RECORDS_MAX, "records")?;
        if wire.records.is_empty() {
            return Ok(Self {
                home,
                what: SalvagedRecords::Ids(ids(&wire.ids, CONFIRM_IDS_MAX, "ids")?),
            });
        }
        if !wire.ids.is_empty() {
            return Err(FieldFault::Length(wire.ids.len()).of("ids"));
        }
        let records = wire
            .records
            .into_iter()
            .map(WireRecord::from_wire)
            .collect::<Result<Vec<_>, _>>()?;
        if records.iter().any(|record| record.home != home) {
            return Err(FieldFault::OutOfRange.of("records.home"));
        }
        Ok(Self {
            home,
            what: SalvagedRecords::Records(records),
        })
    }
}

impl Message for BequeathReply {
    headed!(BequeathReply);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        let (count, safe) = put_bits(&self.safe);
        wire::BequeathReply {
            header: header.into_wire(),
            count,
            safe,
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        Ok(Self {
            safe: bits(&wire.safe, wire.count, CONFIRM_IDS_MAX, "safe")?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::convert::laws::{self, refusal, sealed};
    use proptest::collection::vec;
    use proptest::prelude::*;

    fn requests() -> impl Strategy<Value = BequeathRequest> {
        let ids =
            (laws::records(), vec(laws::ids(), 1..20)).prop_map(|(record, ids)| BequeathRequest {
                home: record.home,
                what: SalvagedRecords::Ids(ids),
            });
        let records = vec(laws::records(), 1..5).prop_map(|mut records| {
            let home = records[0].home;
            records.iter_mut().for_each(|record| record.home = home);
            BequeathRequest {
                home,
                what: SalvagedRecords::Records(records),
            }
        });
        prop_oneof![ids, records]
    }

    #[test]
    fn the_laws_hold() {
        laws::holds(requests());
        laws::holds(vec(any::<bool>(), 0..40).prop_map(|safe| BequeathReply { safe }));
    }

    #[test]
    fn it_is_about_ids_or_about_records_of_its_home() {
        let ids = || BequeathRequest {
            home: Home::GLOBAL,
            what: SalvagedRecords::Ids(vec![RecordId([1; 32])]),
        };
        let neither = wire::BequeathRequest {
            ids: Vec::new(),
            ..sealed(ids())
        };
        assert_eq!(
            refusal::<BequeathRequest>(neither),
            FieldFault::Length(0).of("ids")
        );
        let both = wire::BequeathRequest {
            records: vec![wire::Record::default()],
            ..sealed(ids())
        };
        assert_eq!(
            refusal::<BequeathRequest>(both),
            FieldFault::Length(32).of("ids")
        );
        let elsewhere = wire::BequeathRequest {
            home: 257,
            ..sealed(ids())
        };
        assert_eq!(
            refusal::<BequeathRequest>(elsewhere),
            FieldFault::OutOfRange.of("home")
        );
    }
}
