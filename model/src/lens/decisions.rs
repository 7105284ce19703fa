//! Finds the curators' decision on a question.
//!
//! A **decision** is a curator's claim with a reason under the meta key [`DECISION_META_KEY`], or a
//! curator's gold standard. The newest counts, with the values that its authors state at the same
//! moment or add later; where a predicate has many values, all count. Nothing here weighs a claim.

use super::LensFeature;
use super::order::{OrderedClaim, number_units};
use super::summary::CuratorDecision;
use super::{Cardinality, ClaimValue, LensContext, clamped};
use crate::comparison::{Quantity, ValueComparison, unit_of_truth};
use crate::id::{AgentId, RecordId};
use crate::record::GoldStandard;
use crate::time::{Stamp, Timestamp};
use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The meta key that makes a curator's claim a decision. Its value is the reason.
pub const DECISION_META_KEY: &str = "decision";

/// A curator's unretracted gold standard on the question.
#[derive(Clone, Debug, PartialEq)]
pub struct KnownGold {
    /// The id of the gold standard's record.
    pub id: RecordId,
    /// When a node accepted the gold standard.
    pub received_at: Stamp,
    /// The gold standard's content: a question and its known true value.
    pub standard: GoldStandard,
}

/// The decision that counts, and the values that it states.
#[derive(Debug)]
pub(super) struct DecidedQuestion {
    pub decision: CuratorDecision,
    /// The distinct decided values, newest first. Never empty.
    pub values: Vec<DecidedValue>,
}

/// A value that a curator decided on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DecidedValue {
    /// The candidate at this index states the value.
    Claimed(usize),
    /// Only a gold standard states the value. Holds its index in the context.
    Unclaimed(usize),
}

/// A decision or a gold standard.
struct CuratorStatement<'s> {
    id: RecordId,
    received_at: Stamp,
    timestamp: Timestamp,
    authors: Vec<AgentId>,
    quantity: Quantity<'s>,
    stated_by: DecidedValue,
    is_addition: bool,
}

/// Whether a claim is marked as a decision and was signed by a curator.
pub(super) fn is_decision(candidate: &OrderedClaim<'_, '_>, context: &LensContext) -> bool {
    context.decisions.contains(&candidate.claim.id)
        && context
            .standing
            .has_curator(candidate.claim.signers(), candidate.claim.received_at)
}

/// Infers the unit of each curator's decision that states a bare number: the unit shared by the
/// other claimed numbers. Does nothing if the predicate defines a unit.
pub(super) fn imply_units(candidates: &mut [OrderedClaim<'_, '_>], context: &LensContext) {
    if context.decisions.is_empty() || !context.unit.trim().is_empty() {
        return;
    }
    let lacks_unit = |one: &OrderedClaim<'_, '_>| {
        one.claim.value.is_number() && one.claim.unit.trim().is_empty() && is_decision(one, context)
    };
    let others = candidates.iter().filter(|one| !lacks_unit(one));
    // From version 6 on, numbers that came later count only if no earlier one does.
    let decided = candidates.iter().filter(|one| lacks_unit(one));
    let decided_at = decided.map(|one| one.claim.received_at).max();
    let is_earlier = |one: &OrderedClaim<'_, '_>| {
        one.claim.value.is_number() && Some(one.claim.received_at) <= decided_at
    };
    let skips_later = context.has(LensFeature::ImpliedUnits) && others.clone().any(is_earlier);
    let others = others.filter(|one| !skips_later || is_earlier(one));
    let unit = unit_of_truth("", claimed_units(others, context));
    for decision in candidates.iter_mut().filter(|one| lacks_unit(one)) {
        decision.unit = unit;
    }
}

/// The units that [`imply_units`] has given, which answers show from version 6 on.
pub(super) fn implied_units(
    candidates: &[OrderedClaim<'_, '_>],
    context: &LensContext,
) -> BTreeMap<RecordId, String> {
    if context.decisions.is_empty()
        || !context.unit.trim().is_empty()
        || !context.has(LensFeature::ImpliedUnits)
    {
        return BTreeMap::new();
    }
    let implied = candidates
        .iter()
        .filter(|one| one.claim.unit.trim().is_empty() && !one.unit.is_empty());
    implied
        .map(|one| (one.claim.id, one.unit.to_owned()))
        .collect()
}

/// The units of the numbers that a curator decides between. From version 6 on, only the strongest
/// tier with numbers is considered.
fn claimed_units<'s, 'c: 's, 'a: 'c>(
    candidates: impl Iterator<Item = &'s OrderedClaim<'c, 'a>> + Clone,
    context: &LensContext,
) -> impl Iterator<Item = &'c str> {
    let numbers = candidates.clone().filter(|one| one.claim.value.is_number());
    let strongest = numbers
        .map(OrderedClaim::tier)
        .min()
        .filter(|_| context.has(LensFeature::SeparateTiers));
    number_units(candidates.filter(move |one| strongest.is_none_or(|tier| one.tier() == tier)))
}

/// Finds the effective decision among the grouped candidates and the context's gold standards.
pub(super) fn find(
    candidates: &[OrderedClaim<'_, '_>],
    comparison: ValueComparison,
    context: &LensContext,
) -> Option<DecidedQuestion> {
    let counting = counting(candidates, context);
    let newest = counting.first()?;
    let are_synonyms = |one: Quantity<'_>, other: Quantity<'_>| {
        let synonym = context.synonym(one).filter(|_| !comparison.exact);
        synonym.is_some() && synonym == context.synonym(other)
    };
    let agree =
        |one: Quantity<'_>, other: Quantity<'_>| match context.has(LensFeature::EquivalentValues) {
            true if are_synonyms(one, other) => true,
            true => comparison.same(
                &context.predicate,
                Quantity {
                    value: context.referent(one.value),
                    ..one
                },
                Quantity {
                    value: context.referent(other.value),
                    ..other
                },
            ),
            false => one.unit == other.unit && comparison.agree(one.value, other.value),
        };
    // Groups tell which claims agree, but version 5 lets near numbers of two groups count as one.
    let goes_by_groups =
        context.has(LensFeature::EquivalentValues) || comparison.tolerance.is_none();
    let mut first_ranks = BTreeMap::new();
    if !context.gold.is_empty() {
        let ranks = candidates.iter().enumerate().rev();
        first_ranks.extend(ranks.map(|(rank, one)| (one.quantity(), rank)));
    }
    let mut values = Vec::new();
    let mut groups = BTreeSet::new();
    for (place, statement) in counting.iter().enumerate() {
        let rank = match statement.stated_by {
            DecidedValue::Claimed(rank) => Some(rank),
            DecidedValue::Unclaimed(_) => {
                first_ranks.get(&statement.quantity).copied().or_else(|| {
                    let agreeing = first_ranks
                        .iter()
                        .filter(|(claimed, _)| agree(statement.quantity, **claimed));
                    agreeing.map(|(_, rank)| *rank).min()
                })
            }
        };
        let group = rank.and_then(|rank| Some(candidates.get(rank)?.group));
        let mut earlier = counting.iter().take(place);
        let is_repeated = (group.is_none() || !goes_by_groups)
            && earlier.any(|other| agree(other.quantity, statement.quantity));
        if !is_repeated && group.is_none_or(|group| groups.insert(group)) {
            values.push(rank.map_or(statement.stated_by, DecidedValue::Claimed));
        }
    }
    let decided_at = counting.iter().map(|one| one.received_at).max()?;
    let change = context.source_changes.since(&newest.id);
    let challenges = |candidate: &OrderedClaim<'_, '_>| {
        let is_unseen = match change.and_then(|it| it.unseen_claims.as_ref()) {
            Some(unseen) => unseen.contains(&candidate.claim.id),
            None => candidate.claim.received_at > decided_at,
        };
        is_unseen && !groups.contains(&candidate.group)
    };
    let decision = CuratorDecision {
        id: newest.id,
        is_gold: matches!(newest.stated_by, DecidedValue::Unclaimed(_)),
        curators: newest.authors.clone(),
        is_challenged: candidates.iter().any(challenges),
        have_sources_changed: change.is_some_and(|it| it.has_changed),
    };
    Some(DecidedQuestion { decision, values })
}

/// The decisions and gold standards in force, newest first.
fn counting<'s>(
    candidates: &'s [OrderedClaim<'_, '_>],
    context: &'s LensContext,
) -> Vec<CuratorStatement<'s>> {
    let decisions = candidates
        .iter()
        .enumerate()
        .filter(|(_, candidate)| is_decision(candidate, context))
        .map(
            |(rank, OrderedClaim { claim, unit, .. })| CuratorStatement {
                id: claim.id,
                received_at: claim.received_at,
                timestamp: claim.timestamp,
                authors: claim.signers().iter().map(AgentId::from).collect(),
                quantity: Quantity {
                    value: claim.value,
                    unit,
                },
                stated_by: DecidedValue::Claimed(rank),
                is_addition: claim.marks.is_addition(),
            },
        );
    let gold_unit =
        LazyCell::new(|| unit_of_truth(&context.unit, claimed_units(candidates.iter(), context)));
    let gold = context.gold.iter().enumerate();
    let gold = gold.map(|(place, gold)| CuratorStatement {
        id: gold.id,
        received_at: gold.received_at,
        timestamp: gold.standard.timestamp,
        authors: gold.standard.authors.as_slice().to_vec(),
        quantity: Quantity {
            value: ClaimValue::from(&gold.standard.object),
            unit: match ClaimValue::from(&gold.standard.object).is_number() {
                true => *gold_unit,
                false => "",
            },
        },
        stated_by: DecidedValue::Unclaimed(place),
        is_addition: false,
    });
    let mut statements: Vec<_> = decisions.chain(gold).collect();
    let ties_by_value = candidates.iter().any(|it| it.ties_by_value);
    let stated = statements.iter().filter(|one| !one.is_addition);
    let with_statement = BTreeSet::from_iter(stated.map(|one| one.authors.clone()));
    statements.sort_by_key(|one| {
        // Adding to a decision does not make it newer.
        let extends = one.is_addition && with_statement.contains(&one.authors);
        let age = Reverse(clamped(one.timestamp, one.received_at));
        (extends, age, (!ties_by_value).then_some(one.id))
    });
    if let Some(newest) = statements.first()
        && context.cardinality == Cardinality::One
    {
        let moment = (newest.timestamp, newest.authors.clone());
        statements.retain(|one| {
            (one.timestamp == moment.0 || one.is_addition) && one.authors == moment.1
        });
    }
    statements
}
