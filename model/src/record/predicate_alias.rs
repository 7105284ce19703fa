//! A curator's statement that two predicates have the same meaning.
//!
//! It is stored and sent as an [`OpaqueBody`], which every release keeps and forwards.

use super::field::{Authors, Predicate};
use super::opaque_kind::members;
use super::{OpaqueKind, OpaqueTopic};
use crate::time::Timestamp;

/// An alias of a predicate. Not signed.
///
/// It counts if a curator of all subjects signed it, until it is retracted. It is stored in the
/// global partition. Parsing fails if `from` equals `to`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PredicateAlias {
    /// The agents that sign the alias.
    pub authors: Authors,
    /// When the authors made the alias.
    pub timestamp: Timestamp,
    /// The alias: another name for the predicate `to`.
    pub from: Predicate,
    /// The preferred name for the predicate `from`.
    pub to: Predicate,
}

impl OpaqueKind for PredicateAlias {
    const KIND: &str = "predicate_alias";
    const SINCE: u16 = 1;
    const LIST: Option<u8> = Some(5);

    members!(timestamp, from, to);

    fn is_well_formed(&self) -> bool {
        self.from != self.to
    }

    /// An empty topic. Aliases are read as one list, and must not crowd out the definitions that
    /// are indexed under a predicate.
    fn topic(self) -> OpaqueTopic {
        OpaqueTopic::NONE
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::AgentId;
    use crate::record::KnownKind;

    fn alias(from: &str, to: &str) -> PredicateAlias {
        PredicateAlias {
            authors: Authors::new(vec![AgentId([10; 32])]).unwrap(),
            timestamp: Timestamp::from_ms(17).unwrap(),
            from: Predicate::new(from).unwrap(),
            to: Predicate::new(to).unwrap(),
        }
    }

    #[test]
    fn a_predicate_alias_reads_back_from_its_canonical_bytes() {
        let alias = alias("cou\"leur é", "colour");
        let canonical = alias.clone().into_opaque().canonical;
        let json: serde_json::Value = serde_json::from_slice(&canonical).unwrap();
        assert_eq!(serde_jcs::to_vec(&json).unwrap(), canonical);
        let (kind, _) = KnownKind::read(&canonical).unwrap();
        assert_eq!(kind.word, "predicate_alias");
        assert_eq!(PredicateAlias::from_canonical(&canonical), Some(alias));
    }

    #[test]
    fn another_spelling_or_one_name_twice_is_no_predicate_alias() {
        let mut spaced = alias("a", "b").into_opaque().canonical;
        spaced.push(b' ');
        assert_eq!(PredicateAlias::from_canonical(&spaced), None);
        let twice = alias("a", "a").into_opaque().canonical;
        assert_eq!(PredicateAlias::from_canonical(&twice), None);
    }
}
