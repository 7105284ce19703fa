//! A curator's rule as lenses use it: where it applies, and which values it calls synonyms.

use super::ClaimValue;
use super::order::OrderedClaim;
use crate::canonical::id_of;
use crate::comparison::{ConflictKind, Quantity, ValueGroups, comparison_key};
use crate::id::RecordId;
use crate::identities::Identities;
use crate::prefix::SubjectPrefix;
use crate::record::{Brief, OpaqueKind as _, PredicateRule, Subject};
use std::collections::BTreeMap;

/// A curator's rule for a predicate, with its synonyms indexed for lookup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownRule {
    /// The id of the rule's record.
    pub id: RecordId,
    /// The rule as the curator signed it: its predicate, sources, fallback and synonyms.
    pub rule: PredicateRule,
    /// Maps a value's comparison key to the index of its synonym set.
    synonym_sets: BTreeMap<String, usize>,
}

impl KnownRule {
    /// Indexes a rule, which need not be signed yet.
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

    /// Returns the rule with each preferred key replaced by its identity; `None` if that changes
    /// nothing. The id stays that of the signed rule.
    pub fn preferring_identities(&self, identities: &Identities) -> Option<Self> {
        let signed = &self.rule.terms.sources;
        let sources = Vec::from_iter(signed.iter().map(|key| identities.identity(*key)));
        (sources != *signed).then(|| {
            let mut linked = self.clone();
            linked.rule.terms.sources = sources;
            linked
        })
    }

    /// The rule's subject prefix; empty if it applies to all subjects.
    pub fn prefix(&self) -> &str {
        self.rule.prefix.as_ref().map_or("", Subject::as_str)
    }

    /// Whether the rule applies to `subject`.
    pub fn covers(&self, subject: &str) -> bool {
        SubjectPrefix::text_covers(self.prefix(), subject)
    }

    /// The first entry of a value's synonym set, if it has one. Imports turn `1` and `true` into a
    /// number and a boolean, so such values are looked up by their text.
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
