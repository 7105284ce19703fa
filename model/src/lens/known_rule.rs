//! A curator's rule as lenses use it: where it applies, and which values it calls synonyms.

use super::ClaimValue;
use super::order::OrderedClaim;
use crate::canonical::id_of;
use crate::comparison::{ConflictKind, Quantity, ValueGroups, comparison_key};
use crate::id::RecordId;
use crate::prefix::SubjectPrefix;
use crate::record::{Brief, PredicateRule, Subject};
use std::collections::BTreeMap;

/// A rule, with its synonyms indexed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownRule {
    /// The id of its record.
    pub id: RecordId,
    /// What it says.
    pub rule: PredicateRule,
    /// By the comparison key of a value, the number of its set.
    synonym_sets: BTreeMap<String, usize>,
}

impl KnownRule {
    /// Of a rule that is signed, or yet to be.
    pub fn new(rule: PredicateRule) -> Self {
        let mut synonym_sets = BTreeMap::new();
        for (number, set) in rule.terms.synonyms.iter().enumerate() {
            for value in set {
                let key = comparison_key(ClaimValue::Text(value.as_str()));
                synonym_sets.entry(key).or_insert(number);
            }
        }
        Self {
            id: id_of(&rule.canonical()),
            rule,
            synonym_sets,
        }
    }

    /// Its prefix; empty if it applies to all subjects.
    pub fn prefix(&self) -> &str {
        self.rule.prefix.as_ref().map_or("", Subject::as_str)
    }

    /// Whether its prefix covers a subject.
    pub fn covers(&self, subject: &str) -> bool {
        SubjectPrefix::text_covers(self.prefix(), subject)
    }

    /// The first of a value's synonyms, if it has any. Tables give `1` and `true` a type of their
    /// own, so such a value is looked up as it is typed.
    pub(super) fn synonym(&self, quantity: Quantity<'_>) -> Option<&str> {
        if self.synonym_sets.is_empty() {
            return None;
        }
        let key = match quantity.value {
            ClaimValue::Text(_) => comparison_key(quantity.value),
            ClaimValue::Number(_) if !quantity.unit.is_empty() => return None,
            ClaimValue::Number(_) | ClaimValue::Boolean(_) => {
                comparison_key(ClaimValue::Text(&quantity.value.typed()))
            }
            ClaimValue::Reference(_) => return None,
        };
        let set = self
            .rule
            .terms
            .synonyms
            .get(*self.synonym_sets.get(&key)?)?;
        set.first().map(Brief::as_str)
    }

    /// Joins the groups of spellings whose values are synonyms.
    pub(super) fn join_synonyms(
        &self,
        candidates: &[OrderedClaim<'_, '_>],
        groups: &mut ValueGroups,
    ) {
        let mut leaders = BTreeMap::new();
        let mut joined = BTreeMap::new();
        for candidate in candidates {
            if let Some(synonym) = self.synonym(candidate.quantity()) {
                let leader = *leaders.entry(synonym).or_insert(candidate.group);
                joined.extend((leader != candidate.group).then_some((candidate.group, leader)));
            }
        }
        if joined.is_empty() {
            return;
        }
        for group in &mut groups.group_of {
            *group = joined.get(group).copied().unwrap_or(*group);
        }
        groups.renumber();
        if groups.groups == 1 {
            groups.kind = Some(ConflictKind::Spelling);
        }
        groups.has_synonyms = true;
    }
}
