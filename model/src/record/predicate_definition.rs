//! A curator's definition of a predicate: how many values it has, its meaning, its type, its
//! unit, and how lenses resolve it.
//!
//! It is stored and sent as an [`OpaqueBody`], which every release keeps and forwards: so it needs
//! no format of its own, and nodes of an earlier release may be in the cluster.

use super::field::{Authors, Brief, Predicate};
use super::{BODY_VERSION, OpaqueBody, OpaqueKind, OpaqueTopic};
use crate::canonical::{CanonicalReader, JsonObject, hex_array, integer, string};
use crate::comparison::{Tolerance, ValueComparison};
use crate::home::Home;
use crate::id::AgentId;
use crate::lens::{Cardinality, Lens, PredicatePolicy};
use crate::time::Timestamp;

/// The types that a value may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObjectType {
    /// A text.
    Text,
    /// A number.
    Number,
    /// True or false.
    Boolean,
    /// The value is a link to another subject.
    Reference,
}

impl ObjectType {
    /// All value types.
    pub const ALL: [Self; 4] = [Self::Text, Self::Number, Self::Boolean, Self::Reference];

    /// The type's name in records.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Text => "Text",
            Self::Number => "Number",
            Self::Boolean => "Boolean",
            Self::Reference => "Reference",
        }
    }

    /// Parses a name from [`ObjectType::as_str`], such as `Text`; `None` if unknown.
    pub fn from_word(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|one| one.as_str() == word)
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

    fn into_opaque(self) -> OpaqueBody {
        let canonical = self.canonical();
        OpaqueBody {
            home: Home::GLOBAL,
            authors: self.authors,
            canonical,
        }
    }

    fn from_canonical(canonical: &[u8]) -> Option<Self> {
        let mut reader = CanonicalReader::new(canonical);
        let takes_median = reader.optional_string("aggregate")?.is_some();
        let authors = reader.strings("authors")?;
        let authors = authors.iter().map(|author| AgentId::from_hex(author));
        let authors = Authors::new(authors.collect::<Option<_>>()?).ok()?;
        let cardinality = Cardinality::from_word(&reader.string("cardinality")?)?;
        let exact = reader.optional_string("compare")?.is_some();
        let description = reader.optional_string("description")?.unwrap_or_default();
        if reader.string("kind")? != Self::KIND {
            return None;
        }
        let lens = match reader.optional_string("lens")? {
            Some(word) => Some(Lens::from_word(&word).filter(|lens| lens.rule.picks_winner())?),
            None => None,
        };
        let predicate = Predicate::new(reader.string("predicate")?).ok()?;
        let timestamp = Timestamp::from_ms(reader.integer("timestamp")?)?;
        let tolerance = match reader.optional_string("tolerance")? {
            Some(word) => Some(Tolerance::from_word(&word)?),
            None => None,
        };
        let object_type = match reader.optional_string("type")? {
            Some(word) => Some(ObjectType::from_word(&word)?),
            None => None,
        };
        let unit = reader.optional_string("unit")?.unwrap_or_default();
        let definition = Self {
            authors,
            timestamp,
            predicate,
            cardinality,
            description: Brief::new(description).ok()?,
            object_type,
            unit: Brief::new(unit).ok()?,
            policy: PredicatePolicy {
                lens,
                comparison: ValueComparison { exact, tolerance },
                takes_median,
            },
        };
        // Reject non-canonical input, which re-encodes to different bytes.
        (definition.canonical() == canonical).then_some(definition)
    }

    fn topic(self) -> OpaqueTopic {
        OpaqueTopic {
            subject: None,
            predicate: Some(self.predicate),
        }
    }
}

impl PredicateDefinition {
    fn canonical(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(512);
        let mut body = JsonObject::open(&mut out);
        if self.policy.takes_median {
            string("median", body.key("aggregate"));
        }
        hex_array(self.authors.as_slice(), body.key("authors"));
        string(self.cardinality.as_str(), body.key("cardinality"));
        if self.policy.comparison.exact {
            string("exact", body.key("compare"));
        }
        if !self.description.as_str().is_empty() {
            string(self.description.as_str(), body.key("description"));
        }
        string(Self::KIND, body.key("kind"));
        if let Some(lens) = self.policy.lens {
            string(lens.as_str(), body.key("lens"));
        }
        string(self.predicate.as_str(), body.key("predicate"));
        integer(self.timestamp.ms(), body.key("timestamp"));
        if let Some(tolerance) = self.policy.comparison.tolerance {
            string(&tolerance.to_string(), body.key("tolerance"));
        }
        if let Some(object_type) = self.object_type {
            string(object_type.as_str(), body.key("type"));
        }
        if !self.unit.as_str().is_empty() {
            string(self.unit.as_str(), body.key("unit"));
        }
        integer(BODY_VERSION, body.key("v"));
        body.close();
        out
    }
}

#[cfg(test)]
mod tests {
    use super::*;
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
