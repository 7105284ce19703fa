//! The editable form of predicate rules, and the TOML file that holds them.

use super::sources::SourceNames;
use api_types::answer::ShownRule;
use host::text_input::composed;
use model::record::{Authors, Brief, Predicate, PredicateRule, RuleFallback, RuleTerms, Subject};
use model::{AgentId, InputRefusal, RefusalCode, Timestamp};
use serde::{Deserialize, Serialize};
use signing::refused;
use std::path::Path;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::text::harmless;

/// The TOML file that `rule export` writes and `rule apply` reads.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RuleFile {
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    rule: Vec<WrittenRule>,
}

/// A rule in editable form, with fields named after the flags of `rule set`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct WrittenRule {
    pub(crate) predicate: String,
    pub(crate) prefix: Option<String>,
    /// The preferred sources, best first, by name or agent id.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) prefer: Vec<String>,
    pub(super) fallback: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) strict: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) synonyms: Vec<Vec<String>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) together: Vec<String>,
}

/// A rule as the JSON of its record has it.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct RecordedRule {
    predicate: String,
    prefix: Option<String>,
    sources: Vec<String>,
    fallback: Option<String>,
    order: Option<String>,
    synonyms: Vec<Vec<String>>,
    together: Vec<String>,
}

impl RuleFile {
    /// Reads the rules in a file. Fails if two have the same predicate and prefix.
    pub(super) fn read(path: &Path) -> Result<Vec<WrittenRule>, CommandFailure> {
        let name = path.display();
        let text = std::fs::read_to_string(path)
            .map_err(|error| CommandFailure::of(format_args!("{name} cannot be read"), &error))?;
        let file: Self = toml::from_str(text.trim_start_matches('\u{feff}'))
            .map_err(|error| CommandFailure::Refused(format!("{name}: {error}")))?;
        let mut rules = Vec::<WrittenRule>::new();
        for mut rule in file.rule {
            let synonyms = rule.synonyms.iter_mut().flatten();
            for text in synonyms
                .chain(&mut rule.together)
                .chain(&mut rule.prefix)
                .chain([&mut rule.predicate])
            {
                *text = composed(text);
            }
            if rules.iter().any(|other| rule.replaces(other)) {
                let twice = format!("{name} has two rules for {}: keep one", rule.place());
                return Err(CommandFailure::Refused(twice));
            }
            rules.push(rule);
        }
        Ok(rules)
    }

    /// Prints these rules as TOML, with source names in place of agent ids.
    pub(super) fn print(
        mut rule: Vec<WrittenRule>,
        names: &mut SourceNames<'_>,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        for source in rule.iter_mut().flat_map(|rule| &mut rule.prefer) {
            *source = names.name_of(source)?;
        }
        let text = toml::to_string(&Self { rule })
            .map_err(|error| CommandFailure::of("the rules cannot be written", &error))?;
        Ok(console.line(text.trim_end())?)
    }
}

impl WrittenRule {
    /// Whether both rules are for the same predicate and prefix.
    pub(super) fn replaces(&self, other: &Self) -> bool {
        (&self.predicate, &self.prefix) == (&other.predicate, &other.prefix)
    }

    /// The rule's predicate, and the predicates that must come from the same source.
    pub(super) fn predicates(&self) -> impl Iterator<Item = &String> + Clone {
        std::iter::once(&self.predicate).chain(&self.together)
    }

    /// An empty rule for the same predicate and prefix. Signing it removes this rule.
    pub(super) fn ended(&self) -> Self {
        Self {
            predicate: self.predicate.clone(),
            prefix: self.prefix.clone(),
            ..Self::default()
        }
    }

    /// Describes where the rule applies, like "revenue under co://".
    pub(crate) fn place(&self) -> String {
        harmless(&match &self.prefix {
            Some(prefix) => format!("{} under {prefix}", self.predicate),
            None => self.predicate.clone(),
        })
    }

    /// Builds the rule's record. Source names must already be resolved to agent ids.
    pub(super) fn record(
        &self,
        authors: &Authors,
        timestamp: Timestamp,
    ) -> Result<PredicateRule, CommandFailure> {
        let only_sources = Self {
            prefer: self.prefer.clone(),
            ..self.ended()
        };
        if self.predicate == PredicateRule::ANY_PREDICATE && *self != only_sources {
            let why = "a rule for all predicates only orders their ties: give it --prefer alone";
            return Err(CommandFailure::Usage(why.to_owned()));
        }
        let record = || {
            let rule = PredicateRule {
                authors: authors.clone(),
                timestamp,
                predicate: Predicate::new(self.predicate.as_str())?,
                prefix: self.prefix.as_deref().map(Subject::new).transpose()?,
                terms: self.terms()?,
            };
            rule.terms.check(&rule.predicate).map(|()| rule)
        };
        record().map_err(|refusal: InputRefusal| {
            CommandFailure::Refused(format!(
                "the rule for {}: {}",
                self.place(),
                refused(&refusal)
            ))
        })
    }

    fn terms(&self) -> Result<RuleTerms, InputRefusal> {
        let unknown =
            |field, expected| InputRefusal::new(RefusalCode::UnknownValue, field, expected);
        let source = |key: &String| AgentId::from_hex(key).ok_or_else(|| unknown("prefer", "keys"));
        let fallback = |word| {
            let expected = "`newest`, `largest`, `smallest` or `longest`";
            RuleFallback::from_word(word).ok_or_else(|| unknown("fallback", expected))
        };
        let briefs = |set: &Vec<String>| set.iter().map(|it| Brief::new(it.as_str())).collect();
        let together = self.together.iter().map(|it| Predicate::new(it.as_str()));
        Ok(RuleTerms {
            sources: self.prefer.iter().map(source).collect::<Result<_, _>>()?,
            fallback: self.fallback.as_deref().map(fallback).transpose()?,
            is_strict: self.strict,
            synonyms: self.synonyms.iter().map(briefs).collect::<Result<_, _>>()?,
            together: together.collect::<Result<_, _>>()?,
        })
    }
}

impl From<RecordedRule> for WrittenRule {
    fn from(rule: RecordedRule) -> Self {
        Self {
            predicate: rule.predicate,
            prefix: rule.prefix,
            prefer: rule.sources,
            fallback: rule.fallback,
            strict: rule.order.is_some(),
            synonyms: rule.synonyms,
            together: rule.together,
        }
    }
}

impl From<&ShownRule> for WrittenRule {
    fn from(rule: &ShownRule) -> Self {
        Self {
            predicate: rule.predicate.clone(),
            prefix: rule.prefix.clone(),
            prefer: rule.sources.clone(),
            fallback: rule.fallback.as_deref().map(str::to_owned),
            strict: rule.order.is_some(),
            synonyms: rule.synonyms.clone(),
            together: rule.together.clone(),
        }
    }
}
