//! Aliases.

use super::field::{Authors, SubjectPair};
use crate::time::Timestamp;
use rkyv::{Archive, Deserialize, Serialize};

/// A statement that two subjects name one thing. Well-formed, not signed.
///
/// It is stored in the global partition, because it affects the partitions of both subjects.
/// Whether it counts is decided at read time.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[rkyv(derive(Debug))]
pub struct Alias {
    /// The agents that sign the alias.
    pub authors: Authors,
    /// When the authors made the alias.
    pub timestamp: Timestamp,
    /// The two subjects: `from` is another name of `to`.
    pub pair: SubjectPair,
}
