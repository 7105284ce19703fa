//! The reason for refusing a call.

use super::headed;
use crate::field::{clipped, fixed, node, required, within};
use crate::limits::TEXT_BYTES_MAX;
use crate::malformed::{FieldFault, MalformedMessage};
use crate::wire::refusal::Why;
use crate::{Bytes, Message, MessageHeader, wire};
use prost::Message as _;

/// Why a call was refused. A refused call has no effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CallRefusal {
    /// The receiver has a newer placement table, with this epoch. Fetch it, then retry.
    StaleEpoch(u64),
    /// The receiver's table, of this epoch, is older than the sender's and it cannot fetch the
    /// newer one. Retry elsewhere.
    BehindEpoch(u64),
    /// The receiver is in this other cluster.
    WrongCluster([u8; 16]),
    /// The sender does not hold the receiver's cluster key.
    WrongKey,
    /// This other node listens at the address.
    WrongReceiver(u64),
    /// The receiver supports only this inclusive range of protocol versions.
    WrongProtocol(u32, u32),
    /// The receiver is overloaded. Retry after this many milliseconds.
    Overloaded(u64),
    /// The receiver cannot serve the request in its current state, for this human-readable reason.
    Refused(String),
    /// The message has an invalid field, which the text describes.
    Malformed(String),
}

impl CallRefusal {
    /// Encodes the refusal for the details of a gRPC status.
    pub fn encode(self, header: &MessageHeader) -> Bytes {
        self.seal(header).encode_to_vec().into()
    }

    /// Decodes a header and a refusal from the details of a gRPC status.
    ///
    /// # Errors
    ///
    /// [`MalformedMessage`] if the bytes are not a refusal that this release knows.
    pub fn decode(details: &[u8]) -> Result<(MessageHeader, Self), MalformedMessage> {
        let wire = wire::Refusal::decode(details).or(Err(FieldFault::Missing.of("refusal")))?;
        Ok((Self::header(&wire)?, Self::open(wire)?))
    }
}

impl Message for CallRefusal {
    headed!(Refusal);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        let why = match self {
            Self::StaleEpoch(epoch) => Why::StaleEpoch(wire::StaleEpoch { epoch }),
            Self::BehindEpoch(epoch) => Why::BehindEpoch(wire::BehindEpoch { epoch }),
            Self::WrongCluster(cluster) => Why::WrongCluster(wire::WrongCluster {
                cluster: cluster.to_vec(),
            }),
            Self::WrongKey => Why::WrongKey(wire::WrongKey {}),
            Self::WrongReceiver(node) => Why::WrongReceiver(wire::WrongReceiver { node }),
            Self::WrongProtocol(min, max) => Why::WrongProtocol(wire::WrongProtocol { min, max }),
            Self::Overloaded(retry_after_ms) => {
                Why::Overloaded(wire::Overloaded { retry_after_ms })
            }
            Self::Refused(text) => Why::Refused(wire::Refused {
                text: clipped(text, TEXT_BYTES_MAX),
            }),
            Self::Malformed(text) => Why::Malformed(wire::MalformedMessage {
                text: clipped(text, TEXT_BYTES_MAX),
            }),
        };
        wire::Refusal {
            header: header.into_wire(),
            why: Some(why),
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        let text = |text: String| within(text.len(), TEXT_BYTES_MAX, "text").map(|()| text);
        Ok(match required(wire.why, "why")? {
            Why::StaleEpoch(wire::StaleEpoch { epoch }) => Self::StaleEpoch(epoch),
            Why::BehindEpoch(wire::BehindEpoch { epoch }) => Self::BehindEpoch(epoch),
            Why::WrongCluster(wrong) => {
                Self::WrongCluster(fixed(&wrong.cluster, "wrong_cluster.cluster")?)
            }
            Why::WrongKey(wire::WrongKey {}) => Self::WrongKey,
            Why::WrongReceiver(wrong) => {
                Self::WrongReceiver(node(wrong.node, "wrong_receiver.node")?)
            }
            Why::WrongProtocol(wire::WrongProtocol { min, max }) if min <= max => {
                Self::WrongProtocol(min, max)
            }
            Why::WrongProtocol(_) => return Err(FieldFault::OutOfRange.of("wrong_protocol")),
            Why::Overloaded(wire::Overloaded { retry_after_ms }) => {
                Self::Overloaded(retry_after_ms)
            }
            Why::Refused(refused) => Self::Refused(text(refused.text)?),
            Why::Malformed(malformed) => Self::Malformed(text(malformed.text)?),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::convert::laws::{self, refusal, sealed};
    use proptest::prelude::*;

    #[test]
    fn the_laws_hold() {
        laws::holds(prop_oneof![
            any::<u64>().prop_map(CallRefusal::StaleEpoch),
            any::<u64>().prop_map(CallRefusal::BehindEpoch),
            any::<[u8; 16]>().prop_map(CallRefusal::WrongCluster),
            Just(CallRefusal::WrongKey),
            laws::nodes().prop_map(CallRefusal::WrongReceiver),
            (any::<u32>(), any::<u32>())
                .prop_map(|(a, b)| CallRefusal::WrongProtocol(a.min(b), a.max(b))),
            any::<u64>().prop_map(CallRefusal::Overloaded),
            ".{0,80}".prop_map(CallRefusal::Refused),
            ".{0,80}".prop_map(CallRefusal::Malformed),
        ]);
    }

    #[test]
    fn a_long_text_is_cut_when_written_and_refused_when_read() {
        let long = "x".repeat(TEXT_BYTES_MAX + 1);
        let cut = CallRefusal::open(sealed(CallRefusal::Refused(long.clone())));
        assert_eq!(cut, Ok(CallRefusal::Refused("x".repeat(TEXT_BYTES_MAX))));
        let mut wire = sealed(CallRefusal::WrongKey);
        wire.why = Some(Why::Refused(wire::Refused { text: long }));
        assert_eq!(
            refusal::<CallRefusal>(wire),
            FieldFault::TooLong(TEXT_BYTES_MAX, TEXT_BYTES_MAX + 1).of("text")
        );
    }

    #[test]
    fn a_refusal_travels_in_the_details_of_a_status() {
        let header = MessageHeader {
            cluster: [1; 16],
            from: 2,
            to: 3,
            epoch: 4,
            protocol: 1,
            protocol_max: 0,
            proof: [6; 16],
        };
        let details = CallRefusal::StaleEpoch(5).encode(&header);
        assert_eq!(
            CallRefusal::decode(&details),
            Ok((header, CallRefusal::StaleEpoch(5)))
        );
        assert_eq!(
            CallRefusal::decode(b""),
            Err(FieldFault::Missing.of("header"))
        );
        assert_eq!(
            CallRefusal::decode(b"\xff"),
            Err(FieldFault::Missing.of("refusal"))
        );
    }

    #[test]
    fn a_reason_of_a_later_release_is_malformed() {
        let mut wire = sealed(CallRefusal::WrongKey);
        wire.why = None;
        assert_eq!(refusal::<CallRefusal>(wire), FieldFault::Missing.of("why"));
    }
}
