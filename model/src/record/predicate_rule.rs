//! A curator's rule for a predicate: which source to believe, which values mean the same, and
//! which other predicates come from the same source.
//!
//! It is stored and sent as an [`OpaqueBody`] of the global home. It is a record beside the
//! predicate's definition, since a predicate may have one for each prefix.

use super::field::{Authors, Brief, Predicate, Subject};
use super::{BODY_VERSION, OpaqueBody, OpaqueKind, OpaqueTopic, RecordBody};
use crate::canonical::{CanonicalReader, JsonObject, array, hex_array, integer, string};
use crate::comparison::comparison_key;
use crate::home::Home;
use crate::id::AgentId;
use crate::legacy::TYPED_SINCE;
use crate::lens::ClaimValue;
use crate::refusal::{InputRefusal, RefusalCode};
use crate::time::Timestamp;
use std::collections::BTreeSet;

/// A rule for a predicate. Not signed.
///
/// It counts if a curator of its prefix signed it; of several for one prefix the newest does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PredicateRule {
    /// Who says so.
    pub authors: Authors,
    /// When they do.
    pub timestamp: Timestamp,
    /// The predicate.
    pub predicate: Predicate,
    /// The subject on which, and below which, it applies; none for all.
    pub prefix: Option<Subject>,
    /// What it says.
    pub terms: RuleTerms,
}

/// What a rule says. By default nothing, and such a rule ends the one before it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RuleTerms {
    /// The authors to believe, the best first. An author's key outlives its editions.
    pub sources: Vec<AgentId>,
    /// Which value to take where `sources` do not decide.
    pub fallback: Option<RuleFallback>,
    /// Whether these two go before the evidence. Otherwise they only break its ties.
    pub is_strict: bool,
    /// Sets of values that mean the same, each with the one to show first.
    pub synonyms: Vec<Vec<Brief>>,
    /// Other predicates whose values come from the same source as that of this one.
    pub together: Vec<Predicate>,
}

/// How a rule chooses between values by the values themselves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RuleFallback {
    /// The one with the newest claim.
    Newest,
    /// The largest number, or the latest date.
    Largest,
    /// The smallest number, or the earliest date.
    Smallest,
    /// The text with the most characters.
    Longest,
}

impl RuleFallback {
    /// All of them.
    pub const ALL: [Self; 4] = [Self::Newest, Self::Largest, Self::Smallest, Self::Longest];

    /// The word that stands for it in records.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Newest => "newest",
            Self::Largest => "largest",
            Self::Smallest => "smallest",
            Self::Longest => "longest",
        }
    }

    /// The inverse of [`RuleFallback::as_str`].
    pub fn from_word(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|one| one.as_str() == word)
    }
}

impl RuleTerms {
    /// The most sources in an order.
    pub const SOURCES_MAX: usize = 64;
    /// The most predicates that come together with one.
    pub const TOGETHER_MAX: usize = 7;

    /// Whether it chooses between values at all.
    pub fn chooses(&self) -> bool {
        !self.sources.is_empty() || self.fallback.is_some()
    }

    /// Checks that the terms make sense for a predicate.
    ///
    /// # Errors
    ///
    /// [`InputRefusal`] with the first field that does not.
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
            let expected = "other predicates than that of the rule, each once";
            return refuse(RefusalCode::NotDistinct, "together", expected.into());
        }
        let mut keys = BTreeSet::new();
        for set in &self.synonyms {
            if set.len() < 2 || set.iter().any(|value| value.as_str().trim().is_empty()) {
                let expected = "sets of two or more values, none of them empty";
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

    fn into_opaque(self) -> OpaqueBody {
        OpaqueBody {
            home: Home::GLOBAL,
            canonical: self.canonical(),
            authors: self.authors,
        }
    }

    fn from_canonical(canonical: &[u8]) -> Option<Self> {
        let ids = |texts: Vec<String>| {
            let ids = texts.iter().map(|text| AgentId::from_hex(text));
            ids.collect::<Option<Vec<_>>>()
        };
        let mut reader = CanonicalReader::new(canonical);
        let authors = Authors::new(ids(reader.strings("authors")?)?).ok()?;
        let fallback = reader.optional_string("fallback")?;
        if reader.string("kind")? != Self::KIND {
            return None;
        }
        let is_strict = reader.optional_string("order")?.is_some();
        let predicate = Predicate::new(reader.string("predicate")?).ok()?;
        let prefix = reader.optional_string("prefix")?.map(Subject::new);
        let sources = ids(reader.strings("sources").unwrap_or_default())?;
        let synonyms = reader.string_lists("synonyms").unwrap_or_default();
        let briefs = |set: Vec<String>| set.into_iter().map(|text| Brief::new(text).ok()).collect();
        let timestamp = Timestamp::from_ms(reader.integer("timestamp")?)?;
        let together = reader.strings("together").unwrap_or_default();
        let together = together.into_iter().map(|name| Predicate::new(name).ok());
        let rule = Self {
            authors,
            timestamp,
            predicate,
            prefix: prefix.transpose().ok()?,
            terms: RuleTerms {
                sources,
                fallback: fallback.and_then(|word| RuleFallback::from_word(&word)),
                is_strict,
                synonyms: synonyms.into_iter().map(briefs).collect::<Option<_>>()?,
                together: together.collect::<Option<_>>()?,
            },
        };
        // There is one spelling, so bytes that encode back differently are not ours.
        (rule.canonical() == canonical).then_some(rule)
    }

    fn topic(self) -> OpaqueTopic {
        OpaqueTopic {
            subject: self.prefix,
            predicate: Some(self.predicate),
        }
    }
}

impl PredicateRule {
    /// The rule that a record is, if it is one.
    pub fn of(body: &RecordBody) -> Option<Self> {
        let RecordBody::Opaque(opaque) = body else {
            return None;
        };
        Self::from_canonical(&opaque.canonical)
    }

    /// Its predicate, and those that come together with it.
    pub fn predicates(&self) -> impl Iterator<Item = &Predicate> + Clone {
        std::iter::once(&self.predicate).chain(&self.terms.together)
    }

    /// The bytes that are signed.
    pub(crate) fn canonical(&self) -> Vec<u8> {
        let terms = &self.terms;
        let mut out = Vec::with_capacity(512);
        let mut body = JsonObject::open(&mut out);
        hex_array(self.authors.as_slice(), body.key("authors"));
        if let Some(fallback) = terms.fallback {
            string(fallback.as_str(), body.key("fallback"));
        }
        string(Self::KIND, body.key("kind"));
        if terms.is_strict {
            string("strict", body.key("order"));
        }
        string(self.predicate.as_str(), body.key("predicate"));
        if let Some(prefix) = &self.prefix {
            string(prefix.as_str(), body.key("prefix"));
        }
        if !terms.sources.is_empty() {
            hex_array(&terms.sources, body.key("sources"));
        }
        if !terms.synonyms.is_empty() {
            array(terms.synonyms.iter(), body.key("synonyms"), |set, out| {
                array(set.iter().map(Brief::as_str), out, string);
            });
        }
        integer(self.timestamp.ms(), body.key("timestamp"));
        if !terms.together.is_empty() {
            let names = terms.together.iter().map(Predicate::as_str);
            array(names, body.key("together"), string);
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
