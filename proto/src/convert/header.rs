//! The header of a message: its sender, its receiver, their cluster, and the table that the sender
//! knows.

use crate::field::{fixed, required};
use crate::malformed::MalformedMessage;
use crate::wire;

/// The header of a message. Decoding checks only that it is well-formed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageHeader {
    /// The cluster of the sender; all zero before it has one.
    pub cluster: [u8; 16],
    /// The id of the node that sent the message.
    pub from: u64,
    /// The receiver; 0 where the sender does not know which node listens at the address.
    pub to: u64,
    /// The epoch of the sender's newest placement table; 0 if it has none.
    pub epoch: u64,
    /// The protocol version that earlier releases check: one above the oldest that the sender
    /// supports.
    pub protocol: u32,
    /// The newest protocol version that the sender supports. 0 from earlier releases, which put it
    /// in `protocol`.
    pub protocol_max: u32,
    /// Proof that the sender has the cluster key.
    pub proof: [u8; 16],
}

impl MessageHeader {
    pub(crate) fn into_wire(self) -> Option<wire::Header> {
        let Self {
            cluster,
            from,
            to,
            epoch,
            protocol,
            protocol_max,
            proof,
        } = self;
        // Releases up to 0.3.0 take each number for that version and the one before it. They would
        // refuse a node whose two numbers leave out their own version.
        let adjoining = protocol_max.min(protocol.saturating_add(2));
        Some(wire::Header {
            cluster: cluster.to_vec(),
            from,
            to,
            epoch,
            protocol,
            protocol_max: adjoining,
            protocol_newest: if protocol_max > adjoining {
                protocol_max
            } else {
                0
            },
            proof: proof.to_vec(),
        })
    }

    pub(crate) fn from_wire(wire: Option<&wire::Header>) -> Result<Self, MalformedMessage> {
        let wire::Header {
            cluster,
            from,
            to,
            epoch,
            protocol,
            protocol_max,
            protocol_newest,
            proof,
        } = required(wire, "header")?;
        Ok(Self {
            cluster: fixed(cluster, "header.cluster")?,
            from: *from,
            to: *to,
            epoch: *epoch,
            protocol: *protocol,
            protocol_max: *protocol_max.max(protocol_newest),
            proof: fixed(proof, "header.proof")?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::FieldFault;

    #[test]
    fn a_header_reads_back_and_has_its_lengths() {
        let header = MessageHeader {
            cluster: [1; 16],
            from: 2,
            to: 3,
            epoch: 4,
            protocol: 2,
            protocol_max: 5,
            proof: [6; 16],
        };
        let wire = header.into_wire().unwrap();
        assert_eq!(MessageHeader::from_wire(Some(&wire)), Ok(header));
        // A release with format version 3 reads only these two, and must find its version.
        assert_eq!([wire.protocol, wire.protocol_max], [2, 4]);
        let short = wire::Header {
            proof: vec![6; 15],
            ..wire
        };
        assert_eq!(
            MessageHeader::from_wire(Some(&short)),
            Err(FieldFault::Length(15).of("header.proof"))
        );
        assert_eq!(
            MessageHeader::from_wire(None),
            Err(FieldFault::Missing.of("header"))
        );
    }
}
