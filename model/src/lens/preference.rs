//! How a curator's rule ranks the values of a question: by their sources, then by its fallback.

use super::fallback;
use super::resolution::DecidingReason;
use super::voices::HeldClaim;
use super::{Cardinality, LensContext};
use crate::id::AgentId;
use crate::record::RuleTerms;
use std::collections::{BTreeMap, BTreeSet};

/// The rank of a value that the rule does not rank.
const LAST: usize = usize::MAX;

/// A value's rank under a rule. Lower is better.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RulePlace {
    source: usize,
    fallback: usize,
}

/// The ranks of all values under a rule. Without a rule, they are all equal.
#[derive(Debug, Default)]
pub(super) struct RuleRanking {
    /// The rank of each group of values.
    places: Vec<RulePlace>,
    is_strict: bool,
}

impl RuleRanking {
    /// Ranks each of `groups` groups of values by its most preferred source in the deciding tier.
    pub(super) fn by_sources(
        held: &[HeldClaim<'_, '_, '_>],
        groups: usize,
        context: &LensContext,
    ) -> Self {
        let Some(terms) = context.rule_terms().filter(|terms| terms.chooses()) else {
            return Self::default();
        };
        let unranked = RulePlace {
            source: LAST,
            fallback: LAST,
        };
        let mut places = vec![unranked; groups];
        for one in held {
            if let Some(place) = places.get_mut(one.value()) {
                place.source = place.source.min(source_place(terms, one).unwrap_or(LAST));
            }
        }
        Self {
            places,
            is_strict: terms.is_strict,
        }
    }

    /// Adds the fallback's ranks: for all values if the rule is strict, else for the best-supported
    /// ones.
    pub(super) fn add_fallback(
        &mut self,
        held: &[HeldClaim<'_, '_, '_>],
        has_most_support: impl Fn(usize) -> bool,
        context: &LensContext,
    ) {
        // With cardinality `many`, each value holds by its own support, so no fallback applies.
        let terms = context
            .rule_terms()
            .filter(|_| context.cardinality == Cardinality::One);
        let Some(fallback) = terms.and_then(|terms| terms.fallback) else {
            return;
        };
        let contending = held
            .iter()
            .filter(|one| self.is_strict || has_most_support(one.value()));
        let candidates = Vec::from_iter(contending.map(|one| *one.candidate));
        let merits = fallback::merits(fallback, &candidates, context);
        let mut best_first = Vec::from_iter(merits.values().copied());
        best_first.sort_by(|one, other| other.total_cmp(one));
        for (group, merit) in merits {
            if let Some(place) = self.places.get_mut(group) {
                place.fallback = best_first.partition_point(|other| *other > merit);
            }
        }
    }

    /// Whether the rule is strict and its fallback has ranked at least one value.
    pub(super) fn overrules_support(&self) -> bool {
        self.is_strict && self.places.iter().any(|place| place.fallback != LAST)
    }

    /// The rank that breaks ties between groups with equal support.
    pub(super) fn in_tie(&self, group: usize) -> RulePlace {
        self.places.get(group).copied().unwrap_or_default()
    }

    /// The rank that takes precedence over support. It is the same for all groups unless the rule
    /// is strict.
    pub(super) fn before_support(&self, group: usize) -> RulePlace {
        match self.is_strict {
            true => self.in_tie(group),
            false => RulePlace::default(),
        }
    }

    /// Why the rule prefers group `one` to `other`, if it does. `is_level` means equal support.
    pub(super) fn reason(
        &self,
        one: usize,
        other: usize,
        is_level: bool,
    ) -> Option<DecidingReason> {
        let (one, other) = (self.in_tie(one), self.in_tie(other));
        let reason = match one.source == other.source {
            true => DecidingReason::RuleFallback,
            false => DecidingReason::PreferredSource,
        };
        (one < other && (is_level || self.is_strict)).then_some(reason)
    }
}

/// Under a strict rule, the ranks of the claims by the most preferred source that has any, in any
/// tier. Otherwise empty.
pub(super) fn preferred_claims(
    held: &[HeldClaim<'_, '_, '_>],
    context: &LensContext,
) -> BTreeSet<usize> {
    let Some(terms) = context.rule_terms().filter(|terms| terms.is_strict) else {
        return BTreeSet::new();
    };
    let first = held.iter().filter_map(|one| source_place(terms, one)).min();
    let preferred =
        |one: &&HeldClaim<'_, '_, '_>| first.is_some() && source_place(terms, one) == first;
    held.iter().filter(preferred).map(|one| one.rank).collect()
}

/// Maps each exact value to the rank of its most preferred source. This decides which of several
/// near numbers or spellings of equal weight is shown.
pub(super) fn variant_places(
    held: &[HeldClaim<'_, '_, '_>],
    context: &LensContext,
) -> BTreeMap<usize, usize> {
    let mut places = BTreeMap::new();
    for one in held {
        if let Some(place) = context.rule_terms().and_then(|it| source_place(it, one)) {
            let best = places.entry(one.candidate.variant).or_insert(place);
            *best = place.min(*best);
        }
    }
    places
}

fn source_place(terms: &RuleTerms, held: &HeldClaim<'_, '_, '_>) -> Option<usize> {
    let author = AgentId::from(held.author);
    terms.sources.iter().position(|source| *source == author)
}
