//! Messages that have one node send another the records that it lacks.

use super::headed;
use crate::field::{node, optional_bits, optional_stamp};
use crate::homes::HomeSet;
use crate::malformed::MalformedMessage;
use crate::{Message, MessageHeader, wire};
use model::Stamp;

/// Asks the receiver to send a node the records that it lacks in some partitions. This covers all
/// hints, and the other records within a time span.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SupplyRequest {
    /// The node that needs the records. It may be the receiver.
    pub target: u64,
    /// The partitions to supply, all of which the target stores.
    pub homes: HomeSet,
    /// The exclusive start of the time span whose records are to be sent.
    pub after: Stamp,
    /// The inclusive end of the time span whose records are to be sent.
    pub until: Stamp,
}

/// Confirms that the target has synced the records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SupplyReply {
    /// The stable time of the requested partitions on the responder; `None` if unknown.
    pub stable_at: Option<Stamp>,
    /// The highest stamp that the responder has issued or stored; zero from earlier releases.
    pub latest: Stamp,
}

impl Message for SupplyRequest {
    headed!(SupplyRequest);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        wire::SupplyRequest {
            header: header.into_wire(),
            target: self.target,
            homes: self.homes.into_wire(),
            after: self.after.to_bits(),
            until: self.until.to_bits(),
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        Ok(Self {
            target: node(wire.target, "target")?,
            homes: HomeSet::from_wire(&wire.homes, "homes")?,
            after: Stamp::from_bits(wire.after),
            until: Stamp::from_bits(wire.until),
        })
    }
}

impl Message for SupplyReply {
    headed!(SupplyReply);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        wire::SupplyReply {
            header: header.into_wire(),
            stable_at: optional_bits(self.stable_at),
            latest: self.latest.to_bits(),
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        Ok(Self {
            stable_at: optional_stamp(wire.stable_at),
            latest: Stamp::from_bits(wire.latest),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::convert::laws::{self, home_sets, nodes, stamps};
    use proptest::prelude::*;

    #[test]
    fn the_laws_hold() {
        let fields = (nodes(), home_sets(), stamps(), stamps());
        laws::holds(
            fields.prop_map(|(target, homes, after, until)| SupplyRequest {
                target,
                homes,
                after,
                until,
            }),
        );
        let times = (any::<u64>().prop_map(optional_stamp), stamps());
        laws::holds(times.prop_map(|(stable_at, latest)| SupplyReply { stable_at, latest }));
    }
}
