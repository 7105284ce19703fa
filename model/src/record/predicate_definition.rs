//! A curator's definition of a predicate: how many values it has, its meaning, its type, its
//! unit, and how lenses resolve it.
//!
//! It is stored and sent as an [`OpaqueBody`], which every release keeps and forwards: so it needs
//! no format of its own, and nodes of an earlier release may be in the cluster.

use super::field::{Authors, Brief, Predicate};
use super::{OpaqueKind, OpaqueTopic};
use crate::canonical::{MemberReader, MemberWriter};
use crate::comparison::ValueComparison;
use crate::lens::{Cardinality, PredicatePolicy};
use crate::time::Timestamp;

crate::named_enum! {
    /// The types that a value may have.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum ObjectType {
        /// A text.
        Text = "Text",
        /// A number.
        Number = "Number",
        /// True or false.
        Boolean = "Boolean",
        /// The value is a link to another subject.
        Reference = "Reference",
    }
}

/// A definition of a predicate. Well-formed, not signed.
///
/// The newest definition that a curator signed applies. It is stored in the global partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PredicateDefinition {
    /// The agents that sign the definition.
    pub authors: Authors,
    /// When the authors made the definition.
    pub timestamp: Timestamp,
    /// The predicate being defined.
    pub predicate: Predicate,
    /// How many values an author may hold.
    pub cardinality: Cardinality,
    /// A description of the predicate's meaning; may be empty.
    pub description: Brief,
    /// The type of the predicate's values, if it is fixed.
    pub object_type: Option<ObjectType>,
    /// The unit of the predicate's values; may be empty.
    pub unit: Brief,
    /// How lenses resolve claims with this predicate.
    pub policy: PredicatePolicy,
}

impl OpaqueKind for PredicateDefinition {
    const KIND: &str = "predicate";
    const SINCE: u16 = 1;
    const LIST: Option<u8> = Some(1);

    fn authors(&self) -> &Authors {
        &self.authors
    }

    fn write(&self, members: &mut MemberWriter) {
        let policy = &self.policy;
        members.put("timestamp", &self.timestamp);
        members.put("predicate", &self.predicate);
        members.put("cardinality", &self.cardinality);
        members.put("type", &self.object_type);
        members.put_word("description", self.description.as_str());
        members.put_word("unit", self.unit.as_str());
        members.put("lens", &policy.lens);
        members.put("tolerance", &policy.comparison.tolerance);
        if policy.comparison.exact {
            members.put_word("compare", "exact");
        }
        if policy.takes_median {
            members.put_word("aggregate", "median");
        }
    }

    fn read(members: &MemberReader) -> Option<Self> {
        Some(Self {
            authors: members.get("authors")?,
            timestamp: members.get("timestamp")?,
            predicate: members.get("predicate")?,
            cardinality: members.get("cardinality")?,
            object_type: members.get("type")?,
            description: Brief::new(members.word("description")).ok()?,
            unit: Brief::new(members.word("unit")).ok()?,
            policy: PredicatePolicy {
                lens: members.get("lens")?,
                comparison: ValueComparison {
                    exact: members.word("compare") == "exact",
                    tolerance: members.get("tolerance")?,
                },
                takes_median: members.word("aggregate") == "median",
            },
        })
    }

    fn is_well_formed(&self) -> bool {
        self.policy.lens.is_none_or(|lens| lens.rule.picks_winner())
    }

    fn topic(self) -> OpaqueTopic {
        OpaqueTopic {
            subject: None,
            predicate: Some(self.predicate),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::comparison::Tolerance;
    use crate::id::AgentId;
    use crate::lens::Lens;
    use proptest::prelude::*;

    fn definitions() -> impl Strategy<Value = PredicateDefinition> {
        let texts = || "[a\"\\\\\n\u{1}é ]{0,6}".prop_map(|text| Brief::new(text).unwrap());
        let kinds = proptest::sample::select(ObjectType::ALL.to_vec());
        let cardinality = prop_oneof![Just(Cardinality::One), Just(Cardinality::Many)];
        let policy =
            any::<[bool; 4]>().prop_map(|[lens, exact, near, takes_median]| PredicatePolicy {
                lens: Lens::from_word("epoch_aware:recency").filter(|_| lens),
                comparison: ValueComparison {
                    exact,
                    tolerance: Tolerance::from_word("0.5%").filter(|_| near),
                },
                takes_median,
            });
        let rest = (texts(), proptest::option::of(kinds), texts(), policy);
        (1..4_u8, 0..9_u64, "[a-zé\"]{1,5}", cardinality, rest).prop_map(
            |(author, ms, predicate, cardinality, (description, object_type, unit, policy))| {
                PredicateDefinition {
                    authors: Authors::new((0..author).map(|n| AgentId([n; 32])).collect()).unwrap(),
                    timestamp: Timestamp::from_ms(ms).unwrap(),
                    predicate: Predicate::new(predicate).unwrap(),
                    cardinality,
                    description,
                    object_type,
                    unit,
                    policy,
                }
            },
        )
    }

    proptest! {
        #[test]
        fn a_definition_reads_back_from_its_canonical_bytes(definition in definitions()) {
            let opaque = definition.clone().into_opaque();
            let text = std::str::from_utf8(&opaque.canonical).unwrap();
            let json: serde_json::Value = serde_json::from_str(text).unwrap();
            prop_assert_eq!(&serde_jcs::to_string(&json).unwrap(), text);
            prop_assert_eq!(
                PredicateDefinition::from_canonical(&opaque.canonical),
                Some(definition)
            );
        }

        #[test]
        fn a_spelling_that_is_not_canonical_is_no_definition(
            definition in definitions(),
            at in any::<prop::sample::Index>(),
        ) {
            let mut canonical = definition.clone().into_opaque().canonical;
            canonical.insert(at.index(canonical.len()), b' ');
            let read = PredicateDefinition::from_canonical(&canonical);
            prop_assert!(read != Some(definition));
        }
    }
}
