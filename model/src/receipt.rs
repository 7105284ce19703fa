//! Signed receipts: a node's statement that it has a record on its disk. The node's public key is
//! enough to check one, without the node.

use crate::acceptance::verify;
use crate::id::{AgentId, RecordId, Signature};
use crate::time::Stamp;
use ed25519_dalek::{Signer as _, SigningKey};

/// The prefix of every message that a node signs. No message that authors sign begins with it.
pub const RECEIPT_TAG: &[u8; 19] = b"stemedb-v1-receipt:";

/// A node's signed statement that it has synced a record to disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StorageProof {
    /// The public key of the node. Its first 8 bytes are the node's id.
    pub node: AgentId,
    /// The record's stamp on this node.
    pub received_at: Stamp,
    /// The epoch of the placement table that the node used.
    pub epoch: u64,
    /// The node's signature over [`RECEIPT_TAG`], the record's id, the stamp and the epoch.
    pub signature: Signature,
}

impl StorageProof {
    /// Creates a proof for a record, with the key of the node that has synced it. About 20 us.
    pub fn sign(id: RecordId, received_at: Stamp, epoch: u64, key: &SigningKey) -> Self {
        let signature = key.sign(&message(id, received_at, epoch));
        Self {
            node: AgentId(key.verifying_key().to_bytes()),
            received_at,
            epoch,
            signature: Signature(signature.to_bytes()),
        }
    }

    /// Whether this proof is validly signed for the record `id`. About 45 us.
    pub fn holds(&self, id: RecordId) -> bool {
        let message = message(id, self.received_at, self.epoch);
        verify(&self.node, &message, &self.signature)
    }
}

/// The signed message: the tag, the 32-byte id, then the stamp and epoch as big-endian `u64`s.
fn message(id: RecordId, received_at: Stamp, epoch: u64) -> Vec<u8> {
    let numbers = [received_at.to_bits().to_be_bytes(), epoch.to_be_bytes()];
    [RECEIPT_TAG.as_slice(), &id.0, numbers.as_flattened()].concat()
}

#[test]
fn a_proof_holds_only_for_the_signed_fields() {
    let id = RecordId([7; 32]);
    let stamp = Stamp::from_bits(5);
    let proof = StorageProof::sign(id, stamp, 3, &SigningKey::from_bytes(&[1; 32]));
    assert!(proof.holds(id));
    assert_eq!(message(id, stamp, 3).len(), 67);
    let changed = [
        StorageProof { epoch: 4, ..proof },
        StorageProof {
            received_at: Stamp::from_bits(6),
            ..proof
        },
        StorageProof {
            node: AgentId(SigningKey::from_bytes(&[2; 32]).verifying_key().to_bytes()),
            ..proof
        },
    ];
    assert!(!proof.holds(RecordId([8; 32])));
    assert!(changed.iter().all(|proof| !proof.holds(id)));
}
