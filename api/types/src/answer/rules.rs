//! The curators' rules for predicates.

use super::Word;
use model::lens::KnownRule;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The curators' rules for predicates that are in force.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RuleList {
    /// The rules, sorted by predicate and then by prefix.
    pub rules: Vec<ShownRule>,
}

/// A curator's rule for a predicate. Its fields are those of its record.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ShownRule {
    /// The id of the record; retract it to go back to the rule before.
    pub id: String,
    /// The predicate to which the rule applies.
    pub predicate: String,
    /// The rule applies to this subject and those below it; omitted for all subjects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub prefix: Option<String>,
    /// The public keys of the preferred authors, best first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<String>,
    /// The value to take where `sources` do not decide: `newest`, `largest`, `smallest` or
    /// `longest`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("newest"))]
    pub fallback: Option<Word>,
    /// `strict` if `sources` and `fallback` override the evidence; omitted if they only break ties.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("strict"))]
    pub order: Option<Word>,
    /// Sets of equivalent values. The first value of each set is the one shown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub synonyms: Vec<Vec<String>>,
    /// Other predicates whose values are taken from the same source as this predicate's.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub together: Vec<String>,
    /// The id of a rule on a preferred alias of the predicate. It overrides this rule wherever
    /// aliases are followed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub shadowed_by: Option<String>,
    /// The agents who signed the rule.
    pub authors: Vec<String>,
    /// When the rule was signed, in milliseconds since the Unix epoch.
    pub timestamp: u64,
}

impl From<&KnownRule> for ShownRule {
    fn from(known: &KnownRule) -> Self {
        let (rule, terms) = (&known.rule, &known.rule.terms);
        Self {
            id: known.id.to_string(),
            predicate: rule.predicate.to_string(),
            prefix: rule.prefix.as_ref().map(ToString::to_string),
            sources: texts(&terms.sources),
            fallback: terms.fallback.map(|it| it.as_str().into()),
            order: terms.is_strict.then(|| "strict".into()),
            synonyms: terms.synonyms.iter().map(|set| texts(set)).collect(),
            together: texts(&terms.together),
            shadowed_by: None,
            authors: texts(rule.authors.as_slice()),
            timestamp: rule.timestamp.ms(),
        }
    }
}

fn texts(all: &[impl ToString]) -> Vec<String> {
    all.iter().map(ToString::to_string).collect()
}
