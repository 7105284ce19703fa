//! The state of a record on a replica, shared by the store and the protocol between nodes.

use crate::set::SetLeaf;
use crate::{AgentId, Home, RecordId, Stamp, Timestamp};

/// The role in which a node stores a record. It may hold one record in both roles.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StoreRole {
    /// The node owns the record's partition. Every read finds the record, and it is in the
    /// partition's set.
    Owned,
    /// The node keeps the record as a hint until every owner has it. It is durable, but only reads
    /// of hints find it.
    Hint,
}

/// The tombstone of an erased record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ErasedRecord {
    /// The id of the erased record.
    pub id: RecordId,
    /// The record's partition.
    pub home: Home,
    /// When a node accepted the record.
    pub stamp: Stamp,
    /// The BLAKE3 hash of the record's signatures; in a short tombstone, its leaf.
    pub signatures: [u8; 32],
    /// The key that ordered the erasure.
    pub eraser: AgentId,
    /// When the record was erased.
    pub at: Timestamp,
}

impl ErasedRecord {
    /// The hash that represents the record in its partition's set.
    pub fn leaf(&self) -> SetLeaf {
        SetLeaf::of(&self.id, self.stamp, &self.signatures)
    }

    /// The short form of the tombstone, which a rule leaves. It takes less than half the space.
    #[must_use]
    pub fn shortened(self) -> Self {
        let signatures = self.leaf().as_digest();
        Self { signatures, ..self }
    }

    /// Whether the tombstone has the short form.
    pub fn is_short(&self) -> bool {
        SetLeaf::kept_in(&self.signatures).is_some()
    }
}
