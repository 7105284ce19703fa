//! A curator's rule for a predicate: which source to believe, which values mean the same, and
//! which other predicates come from the same source.
//!
//! It is stored and sent as an [`OpaqueBody`] in the global partition. It is separate from the
//! predicate's definition, because a predicate may have one rule per prefix.

use super::field::{Authors, Brief, Predicate, Subject};
use super::{OpaqueKind, OpaqueTopic, RecordBody};
use crate::canonical::{MemberReader, MemberWriter};
use crate::comparison::comparison_key;
use crate::compat::TYPED_SINCE;
use crate::id::AgentId;
use crate::lens::ClaimValue;
use crate::refusal::{InputRefusal, RefusalCode};
use crate::time::Timestamp;
use std::collections::BTreeSet;

/// A rule for a predicate. Not signed.
///
/// For each prefix, the newest rule signed by a curator of that prefix applies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PredicateRule {
    /// The agents that sign the rule.
    pub authors: Authors,
    /// When the authors made the rule.
    pub timestamp: Timestamp,
    /// The predicate that the rule applies to.
    pub predicate: Predicate,
    /// The rule applies to this subject and those below it; `None` for all subjects.
    pub prefix: Option<Subject>,
    /// The rule's sources, fallback and synonyms.
    pub terms: RuleTerms,
}

/// The content of a rule. The default is empty, which cancels the previous rule.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RuleTerms {
    /// The preferred authors, best first. Keys are used because they stay the same across editions.
    pub sources: Vec<AgentId>,
    /// Which value to take where `sources` do not decide.
    pub fallback: Option<RuleFallback>,
    /// True if `sources` and `fallback` override the evidence. Otherwise they only break ties.
    pub is_strict: bool,
    /// Sets of values that mean the same. The first value of a set is preferred for display.
    pub synonyms: Vec<Vec<Brief>>,
    /// Other predicates whose values must come from the same source as this predicate's.
    pub together: Vec<Predicate>,
}

crate::named_enum! {
    /// How a rule chooses between values when its preferred sources do not decide.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum RuleFallback {
        /// Prefers the value with the newest claim.
        Newest = "newest",
        /// Prefers the largest number, or the latest date.
        Largest = "largest",
        /// Prefers the smallest number, or the earliest date.
        Smallest = "smallest",
        /// Prefers the text with the most characters.
        Longest = "longest",
    }
}

impl RuleTerms {
    /// Maximum number of entries in `sources`.
    pub const SOURCES_MAX: usize = 64;
    /// Maximum number of predicates in `together`.
    pub const TOGETHER_MAX: usize = 7;

    /// Whether the rule can choose between values, that is, has sources or a fallback.
    pub fn chooses(&self) -> bool {
        !self.sources.is_empty() || self.fallback.is_some()
    }

    /// Validates the terms of a rule for `predicate`.
    ///
    /// # Errors
    ///
    /// An [`InputRefusal`] that names the first invalid field.
    pub fn check(&self, predicate: &Predicate) -> Result<(), InputRefusal> {
        let refuse = |code, field, expected: String| Err(InputRefusal::new(code, field, expected));
        if self.sources.len() > Self::SOURCES_MAX {
            let expected = format!("at most {} sources", Self::SOURCES_MAX);
            return refuse(RefusalCode::TooLarge, "sources", expected);
        }
        if BTreeSet::from_iter(&self.sources).len() < self.sources.len() {
            return refuse(
                RefusalCode::NotDistinct,
                "sources",
                "each source once".into(),
            );
        }
        if self.is_strict && !self.chooses() {
            let expected = "sources or a fallback, since the rule is strict";
            return refuse(RefusalCode::MissingField, "sources", expected.into());
        }
        if self.together.len() > Self::TOGETHER_MAX {
            let expected = format!("at most {} predicates", Self::TOGETHER_MAX);
            return refuse(RefusalCode::TooLarge, "together", expected);
        }
        if BTreeSet::from_iter(self.together.iter().chain([predicate])).len() <= self.together.len()
        {
            let expected = "distinct predicates other than the rule's own";
            return refuse(RefusalCode::NotDistinct, "together", expected.into());
        }
        let mut keys = BTreeSet::new();
        for set in &self.synonyms {
            if set.len() < 2 || set.iter().any(|value| value.as_str().trim().is_empty()) {
                let expected = "synonym sets of two or more values, none of them empty";
                return refuse(RefusalCode::Empty, "synonyms", expected.into());
            }
            let key = |value: &Brief| comparison_key(ClaimValue::Text(value.as_str()));
            if let Some(value) = set.iter().find(|value| keys.contains(&key(value))) {
                let expected = format!("{:?} in one set only", value.as_str());
                return refuse(RefusalCode::NotDistinct, "synonyms", expected);
            }
            keys.extend(set.iter().map(key));
        }
        Ok(())
    }
}

impl OpaqueKind for PredicateRule {
    const KIND: &str = "predicate_rule";
    const SINCE: u16 = TYPED_SINCE;
    const LIST: Option<u8> = Some(7);

    fn authors(&self) -> &Authors {
        &self.authors
    }

    fn write(&self, members: &mut MemberWriter) {
        members.put("timestamp", &self.timestamp);
        members.put("predicate", &self.predicate);
        members.put("prefix", &self.prefix);
        members.put("sources", &self.terms.sources);
        members.put("fallback", &self.terms.fallback);
        members.put("synonyms", &self.terms.synonyms);
        members.put("together", &self.terms.together);
        if self.terms.is_strict {
            members.put_word("order", "strict");
        }
    }

    fn read(members: &MemberReader) -> Option<Self> {
        Some(Self {
            authors: members.get("authors")?,
            timestamp: members.get("timestamp")?,
            predicate: members.get("predicate")?,
            prefix: members.get("prefix")?,
            terms: RuleTerms {
                sources: members.get("sources")?,
                fallback: members.get("fallback")?,
                synonyms: members.get("synonyms")?,
                together: members.get("together")?,
                is_strict: members.word("order") == "strict",
            },
        })
    }

    fn topic(self) -> OpaqueTopic {
        OpaqueTopic {
            subject: self.prefix,
            predicate: Some(self.predicate),
        }
    }
}

impl PredicateRule {
    /// The predicate of a rule that orders the ties in all predicates. Only its sources count.
    pub const ANY_PREDICATE: &str = "*";

    /// [`Self::ANY_PREDICATE`] as a predicate.
    pub fn any_predicate() -> Predicate {
        Predicate::new(Self::ANY_PREDICATE).unwrap_or_else(|_| unreachable!("it is a valid name"))
    }

    /// Whether the rule orders the ties in all predicates.
    pub fn is_for_ties(&self) -> bool {
        self.predicate.as_str() == Self::ANY_PREDICATE
    }

    /// Parses a body as a rule; `None` if it is another kind of record.
    pub fn of(body: &RecordBody) -> Option<Self> {
        let RecordBody::Opaque(opaque) = body else {
            return None;
        };
        Self::from_canonical(&opaque.canonical)
    }

    /// The rule's own predicate, followed by those in `together`.
    pub fn predicates(&self) -> impl Iterator<Item = &Predicate> + Clone {
        std::iter::once(&self.predicate).chain(&self.terms.together)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn rules() -> impl Strategy<Value = PredicateRule> {
        let text = "[a\"\\\\\n\\]é ,]{0,4}".prop_map(|text| Brief::new(text).unwrap());
        let synonyms = prop::collection::vec(prop::collection::vec(text, 1..4), 0..3);
        let sources = prop::collection::vec(any::<[u8; 32]>().prop_map(AgentId), 0..3);
        let fallback = prop::option::of(prop::sample::select(RuleFallback::ALL.to_vec()));
        let prefix = prop::option::of("[a-z\"]{1,4}");
        let name = "[a-z\"]{1,4}".prop_map(|name| Predicate::new(name).unwrap());
        let together = prop::collection::vec(name, 0..3);
        (sources, fallback, any::<bool>(), synonyms, prefix, together).prop_map(
            |(sources, fallback, is_strict, synonyms, prefix, together)| PredicateRule {
                authors: Authors::new(vec![AgentId([1; 32])]).unwrap(),
                timestamp: Timestamp::from_ms(17).unwrap(),
                predicate: Predicate::new("é").unwrap(),
                prefix: prefix.map(|prefix| Subject::new(prefix).unwrap()),
                terms: RuleTerms {
                    sources,
                    fallback,
                    is_strict,
                    synonyms,
                    together,
                },
            },
        )
    }

    proptest! {
        #[test]
        fn a_rule_reads_back_from_its_canonical_bytes_alone(
            rule in rules(),
            at in any::<prop::sample::Index>(),
        ) {
            let mut canonical = rule.canonical();
            let json: serde_json::Value = serde_json::from_slice(&canonical).unwrap();
            prop_assert_eq!(&serde_jcs::to_vec(&json).unwrap(), &canonical);
            prop_assert_eq!(PredicateRule::from_canonical(&canonical), Some(rule.clone()));
            canonical.insert(at.index(canonical.len()), b' ');
            prop_assert_ne!(PredicateRule::from_canonical(&canonical), Some(rule));
        }
    }
}
