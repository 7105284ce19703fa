//! The fields that only the rule for a predicate has.

use super::fields::{HEX_64, brief, check_count, hex, list, once, predicate, refuse_foreign, word};
use super::path::JsonPath;
use super::reader::JsonReader;
use model::record::{Brief, Predicate, RuleFallback, RuleTerms};
use model::{AgentId, InputRefusal, RecordKind};

const FALLBACKS: &str = "one of `newest`, `largest`, `smallest`, `longest`";
const SOURCES: &str = "1 to 64 public keys";
const SYNONYMS: &str = "at least one set of values";
const TOGETHER: &str = "1 to 7 predicates";

/// The fields of a predicate rule that have been parsed so far.
#[derive(Default)]
pub(super) struct RuleFields {
    sources: Option<Vec<AgentId>>,
    fallback: Option<RuleFallback>,
    is_strict: Option<()>,
    synonyms: Option<Vec<Vec<Brief>>>,
    together: Option<Vec<Predicate>>,
}

impl RuleFields {
    /// Parses the value of the field `key`. Returns `None`, consuming nothing, if `key` is not one
    /// of this struct's fields.
    pub(super) fn read(
        &mut self,
        reader: &mut JsonReader<'_>,
        key: &str,
    ) -> Option<Result<(), InputRefusal>> {
        let path = JsonPath::Field(key);
        Some(match key {
            "sources" => once(&mut self.sources, path, || {
                list(reader, path, SOURCES, |reader, element, position| {
                    check_count(position, RuleTerms::SOURCES_MAX, path, SOURCES)?;
                    hex(reader, element, AgentId::from_hex, HEX_64)
                })
            }),
            "fallback" => once(&mut self.fallback, path, || {
                word(reader, path, RuleFallback::from_word, FALLBACKS)
            }),
            "order" => once(&mut self.is_strict, path, || {
                let strict = |text: &str| (text == "strict").then_some(());
                word(reader, path, strict, "`strict`")
            }),
            "synonyms" => once(&mut self.synonyms, path, || {
                list(reader, path, SYNONYMS, |reader, set, _| {
                    list(reader, set, "two or more values", |reader, value, _| {
                        brief(reader, value)
                    })
                })
            }),
            "together" => once(&mut self.together, path, || {
                list(reader, path, TOGETHER, |reader, element, position| {
                    check_count(position, RuleTerms::TOGETHER_MAX, path, TOGETHER)?;
                    predicate(reader, element)
                })
            }),
            _ => return None,
        })
    }

    /// Fails if any of these fields is present and `kind` is not a predicate rule.
    pub(super) fn all_belong_to(&self, kind: RecordKind) -> Result<(), InputRefusal> {
        let is_rule = kind == RecordKind::PredicateRule;
        refuse_foreign([
            ("sources", self.sources.is_some(), is_rule),
            ("fallback", self.fallback.is_some(), is_rule),
            ("order", self.is_strict.is_some(), is_rule),
            ("synonyms", self.synonyms.is_some(), is_rule),
            ("together", self.together.is_some(), is_rule),
        ])
    }

    pub(super) fn finish(self, predicate: &Predicate) -> Result<RuleTerms, InputRefusal> {
        let terms = RuleTerms {
            sources: self.sources.unwrap_or_default(),
            fallback: self.fallback,
            is_strict: self.is_strict.is_some(),
            synonyms: self.synonyms.unwrap_or_default(),
            together: self.together.unwrap_or_default(),
        };
        terms.check(predicate).map(|()| terms)
    }
}
