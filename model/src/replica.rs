//! The state of a record at a replica, as both its store and other nodes name it.

use crate::{AgentId, Home, RecordId, Stamp, Timestamp};

/// The role in which a node stores a record. It may hold one record in both roles.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StoreRole {
    /// As an owner of its home: every read finds it, and it is an element of the home's set.
    Owned,
    /// As a hint, until every owner has it. It is durable, but only reads of hints find it.
    Hint,
}

/// What is left of an erased record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ErasedRecord {
    /// Its id.
    pub id: RecordId,
    /// Its home.
    pub home: Home,
    /// Its stamp.
    pub stamp: Stamp,
    /// BLAKE3 of its signatures.
    pub signatures: [u8; 32],
    /// The key that ordered the erasure.
    pub eraser: AgentId,
    /// When.
    pub at: Timestamp,
}
