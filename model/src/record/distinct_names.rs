//! A curator's statement that two names refer to different things: a rejected alias.
//!
//! It changes no answer. It keeps the two from being proposed as aliases again.

use super::field::{Authors, Predicate, Subject};
use super::name_pair::NamePairFields;
use super::{OpaqueBody, OpaqueKind, OpaqueTopic};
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

    fn into_opaque(self) -> OpaqueBody {
        let fields = NamePairFields {
            authors: self.authors,
            timestamp: self.timestamp,
            from: self.from.as_str().to_owned(),
            to: self.to.as_str().to_owned(),
        };
        fields.into_opaque(Self::KIND)
    }

    fn from_canonical(canonical: &[u8]) -> Option<Self> {
        let fields = NamePairFields::from_canonical(canonical, Self::KIND)?;
        Some(Self {
            authors: fields.authors,
            timestamp: fields.timestamp,
            from: Subject::new(fields.from).ok()?,
            to: Subject::new(fields.to).ok()?,
        })
    }

    /// An empty topic. A topic cannot hold two subjects, so access checks read the record itself.
    fn topic(self) -> OpaqueTopic {
        OpaqueTopic {
            subject: None,
            predicate: None,
        }
    }
}

impl OpaqueKind for DistinctPredicates {
    const KIND: &str = "distinct_predicates";
    const SINCE: u16 = 1;
    const LIST: Option<u8> = Some(9);

    fn into_opaque(self) -> OpaqueBody {
        let fields = NamePairFields {
            authors: self.authors,
            timestamp: self.timestamp,
            from: self.from.as_str().to_owned(),
            to: self.to.as_str().to_owned(),
        };
        fields.into_opaque(Self::KIND)
    }

    fn from_canonical(canonical: &[u8]) -> Option<Self> {
        let fields = NamePairFields::from_canonical(canonical, Self::KIND)?;
        Some(Self {
            authors: fields.authors,
            timestamp: fields.timestamp,
            from: Predicate::new(fields.from).ok()?,
            to: Predicate::new(fields.to).ok()?,
        })
    }

    /// An empty topic: like a predicate alias, the record is indexed under neither predicate.
    fn topic(self) -> OpaqueTopic {
        OpaqueTopic {
            subject: None,
            predicate: None,
        }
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
