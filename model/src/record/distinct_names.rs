//! A curator's statement that two names refer to different things: a rejected alias.
//!
//! It changes no answer. It keeps the two from being proposed as aliases again.

use super::field::{Authors, Predicate, Subject};
use super::opaque_kind::members;
use super::{OpaqueKind, OpaqueTopic};
use crate::time::Timestamp;

/// A statement that two names, in either order, refer to different things. Not signed.
///
/// Like an alias, it counts if a curator of both names signed it, until it is retracted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DistinctNames<Name> {
    /// The agents that sign the statement.
    pub authors: Authors,
    /// When the authors made the statement.
    pub timestamp: Timestamp,
    /// The first of the two names that are declared distinct.
    pub from: Name,
    /// The second of the two names that are declared distinct.
    pub to: Name,
}

/// Two subjects that name different things.
pub type DistinctSubjects = DistinctNames<Subject>;
/// Two predicates that have different meanings.
pub type DistinctPredicates = DistinctNames<Predicate>;

impl OpaqueKind for DistinctSubjects {
    const KIND: &str = "distinct_subjects";
    const SINCE: u16 = 1;
    const LIST: Option<u8> = Some(8);

    members!(timestamp, from, to);

    fn is_well_formed(&self) -> bool {
        self.from != self.to
    }

    /// An empty topic. A topic cannot hold two subjects, so access checks read the record itself.
    fn topic(self) -> OpaqueTopic {
        OpaqueTopic::NONE
    }
}

impl OpaqueKind for DistinctPredicates {
    const KIND: &str = "distinct_predicates";
    const SINCE: u16 = 1;
    const LIST: Option<u8> = Some(9);

    members!(timestamp, from, to);

    fn is_well_formed(&self) -> bool {
        self.from != self.to
    }

    /// An empty topic: like a predicate alias, the record is indexed under neither predicate.
    fn topic(self) -> OpaqueTopic {
        OpaqueTopic::NONE
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::AgentId;
    use crate::record::{KnownKind, PredicateAlias};

    #[test]
    fn distinct_subjects_read_back_as_that_kind_alone() {
        let distinct = DistinctSubjects {
            authors: Authors::new(vec![AgentId([10; 32])]).unwrap(),
            timestamp: Timestamp::from_ms(17).unwrap(),
            from: Subject::new("c://Niger").unwrap(),
            to: Subject::new("c://Nigeria").unwrap(),
        };
        let canonical = distinct.clone().into_opaque().canonical;
        let json: serde_json::Value = serde_json::from_slice(&canonical).unwrap();
        assert_eq!(serde_jcs::to_vec(&json).unwrap(), canonical);
        let (kind, _) = KnownKind::read(&canonical).unwrap();
        assert_eq!(kind.word, "distinct_subjects");
        assert_eq!(DistinctSubjects::from_canonical(&canonical), Some(distinct));
        assert_eq!(DistinctPredicates::from_canonical(&canonical), None);
        assert_eq!(PredicateAlias::from_canonical(&canonical), None);
    }
}
