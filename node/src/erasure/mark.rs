//! Detects erasures, which change past answers without adding a record.

use crate::erasure::records::erasures_digest;
use crate::membership::LocalNode;

/// A fingerprint of the erasures that a node knows of. It changes whenever something is erased.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ErasureMark {
    orders: blake3::Hash,
    erased_here: u64,
    is_alone: bool,
}

impl ErasureMark {
    /// Returns a fingerprint of the erasures that the node knows of now.
    pub(crate) fn of(node: &LocalNode) -> Self {
        Self {
            orders: erasures_digest(&node.control_state()),
            erased_here: node.store.reader().counts().erased,
            is_alone: node.is_alone(),
        }
    }

    /// Returns the part of the erasure fingerprint that is equal on all nodes, so that one node can
    /// check a cursor that another issued.
    pub(crate) fn shared_bytes(self) -> Vec<u8> {
        let mut bytes = self.orders.as_bytes().to_vec();
        // A single node erases without an order.
        if self.is_alone {
            bytes.extend(self.erased_here.to_le_bytes());
        }
        bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_share_their_orders_and_a_single_one_its_count() {
        let shared = |orders: &str, erased_here, is_alone| {
            let mark = ErasureMark {
                orders: blake3::hash(orders.as_bytes()),
                erased_here,
                is_alone,
            };
            mark.shared_bytes()
        };
        assert_eq!(shared("a", 1, false), shared("a", 2, false));
        assert_ne!(shared("a", 1, false), shared("b", 1, false));
        assert_ne!(shared("a", 1, true), shared("a", 2, true));
    }
}
