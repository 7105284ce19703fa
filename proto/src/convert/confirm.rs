//! Messages that ask an owner which ids it has synced.

use super::headed;
use crate::field::{bits, fixed, ids, put_bits, put_ids, within};
use crate::limits::{CONFIRM_IDS_MAX, SIGNED_IDS_MAX};
use crate::malformed::MalformedMessage;
use crate::{Message, MessageHeader, wire};
use model::{AgentId, RecordId, Signature, Stamp, StorageProof};

/// Asks which ids the receiver has synced as an owner.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfirmRequest {
    /// The ids, 1 to [`CONFIRM_IDS_MAX`], or [`SIGNED_IDS_MAX`] with signatures.
    pub ids: Vec<RecordId>,
    /// Also asks for a signed proof of each record that the receiver has on disk, even as a hint.
    pub is_signed: bool,
}

/// Reports which of the requested ids are synced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfirmReply {
    /// For each id, in request order: whether the responder has synced it as an owner, or knows
    /// that it was erased.
    pub synced: Vec<bool>,
    /// Signed storage proofs, if requested. Earlier releases send none.
    pub proofs: Vec<(RecordId, StorageProof)>,
}

impl ConfirmRequest {
    /// Builds a request that asks for no signed proofs.
    pub fn unsigned(ids: Vec<RecordId>) -> Self {
        Self {
            ids,
            is_signed: false,
        }
    }
}

fn proof_to_wire((id, proof): (RecordId, StorageProof)) -> wire::StorageProof {
    wire::StorageProof {
        id: id.0.to_vec(),
        node: proof.node.0.to_vec(),
        stamp: proof.received_at.to_bits(),
        epoch: proof.epoch,
        signature: proof.signature.0.to_vec(),
    }
}

fn proof_from_wire(
    wire: &wire::StorageProof,
) -> Result<(RecordId, StorageProof), MalformedMessage> {
    let proof = StorageProof {
        node: AgentId(fixed(&wire.node, "proofs.node")?),
        received_at: Stamp::from_bits(wire.stamp),
        epoch: wire.epoch,
        signature: Signature(fixed(&wire.signature, "proofs.signature")?),
    };
    Ok((RecordId(fixed(&wire.id, "proofs.id")?), proof))
}

impl Message for ConfirmRequest {
    headed!(ConfirmRequest);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        wire::ConfirmRequest {
            header: header.into_wire(),
            ids: put_ids(&self.ids),
            signed: self.is_signed,
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        let most = if wire.signed {
            SIGNED_IDS_MAX
        } else {
            CONFIRM_IDS_MAX
        };
        Ok(Self {
            ids: ids(&wire.ids, most, "ids")?,
            is_signed: wire.signed,
        })
    }
}

impl Message for ConfirmReply {
    headed!(ConfirmReply);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        let (count, synced) = put_bits(&self.synced);
        wire::ConfirmReply {
            header: header.into_wire(),
            count,
            synced,
            proofs: self.proofs.into_iter().map(proof_to_wire).collect(),
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        within(wire.proofs.len(), SIGNED_IDS_MAX, "proofs")?;
        let proofs = wire.proofs.iter().map(proof_from_wire);
        Ok(Self {
            synced: bits(&wire.synced, wire.count, CONFIRM_IDS_MAX, "synced")?,
            proofs: proofs.collect::<Result<_, _>>()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::convert::laws::{self, refusal, sealed};
    use crate::malformed::FieldFault;
    use proptest::collection::vec;
    use proptest::prelude::*;

    #[test]
    fn the_laws_hold() {
        let asked = (vec(laws::ids(), 1..=SIGNED_IDS_MAX), any::<bool>());
        laws::holds(asked.prop_map(|(ids, is_signed)| ConfirmRequest { ids, is_signed }));
        let proof = (laws::ids(), any::<u64>(), any::<u64>()).prop_map(|(id, stamp, epoch)| {
            let proof = StorageProof {
                node: AgentId([5; 32]),
                received_at: Stamp::from_bits(stamp),
                epoch,
                signature: Signature([7; 64]),
            };
            (id, proof)
        });
        let fields = (vec(any::<bool>(), 0..40), vec(proof, 0..=SIGNED_IDS_MAX));
        laws::holds(fields.prop_map(|(synced, proofs)| ConfirmReply { synced, proofs }));
    }

    #[test]
    fn the_bits_are_as_many_as_the_ids() {
        let reply = |count, synced: &[u8]| wire::ConfirmReply {
            header: None,
            count,
            synced: synced.to_vec(),
            proofs: Vec::new(),
        };
        assert_eq!(
            sealed(ConfirmReply {
                synced: vec![true, false, true],
                proofs: Vec::new(),
            })
            .synced,
            [0b101]
        );
        assert_eq!(
            refusal::<ConfirmReply>(reply(9, &[1])),
            FieldFault::Length(1).of("synced")
        );
        assert_eq!(
            refusal::<ConfirmReply>(reply(3, &[0b1000])),
            FieldFault::OutOfRange.of("synced")
        );
        assert_eq!(
            refusal::<ConfirmReply>(reply(5000, &[])),
            FieldFault::TooLong(CONFIRM_IDS_MAX, 5000).of("count")
        );
    }
}
