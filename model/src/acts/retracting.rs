//! The acts that retract: remove, forget and retract.
//!
//! They retract the claims that the node has seen, so a concurrent addition of an item stays.
//!
//! Retracting a statement would restore the one that it replaced. So when a statement loses its
//! last value, the agent's replaced claims for the same period are retracted too. `Remove` always
//! does this, because a concurrent removal may empty the rest of the list.

use super::matching::ValueIndex;
use super::period::shared;
use super::question::{AgentView, ClaimSet};
use super::rounds::ActTargets;
use super::{Act, ActDraft, ActKind, ActRefusal, PeriodChoices};
use crate::lens::StoredClaim;
use crate::record::Validity;
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn draft(act: &Act, view: &AgentView<'_>) -> Result<ActDraft, ActRefusal> {
    let named = act.period.on(view)?;
    let period = named.as_ref().map(|it| it.validity).unwrap_or_default();
    let before = view.before(period);
    let now = act.now.into();
    let needs_period = act.kind == ActKind::Remove && named.is_none();
    let meant = match needs_period.then(|| view.list_at(now)) {
        // As with `Add`, target the list that is valid now, if there is one.
        Some(list) if !list.is_empty() => view.those(&meant(act, view, &list), |claim| {
            claim.period().contains(now)
        }),
        // An item that has ended is out of the list already, and its past stays.
        Some(_) => view.those(&meant(act, view, &before), |claim| {
            claim.end.is_none_or(|end| now < end.at)
        }),
        None => meant(act, view, &before),
    };
    let counting = &meant & &before;
    if needs_period && shared(view, &counting).is_none() {
        return Err(ActRefusal::AmbiguousPeriod(PeriodChoices::of(
            view, &counting,
        )));
    }
    let targets = view.those(&meant, |claim| period.covers(claim.validity));
    let ending = &targets & &before;
    // Claims with a wider period are kept. Fail if the act names their values, or ends no claim.
    if act.predicate.is_some() && (ending.is_empty() || !act.values.is_empty()) {
        must_lie_in(period, view, &counting)?;
    }
    let hidden = left_to_closed_periods(view, &ending, &before);
    let history = before_an_end(view, &(&hidden - &ending), &(&before - &ending));
    let holding = &before - &(&hidden - &history);
    let replaced = &replaced_by(act.kind, view, &ending, &holding) - &holding;
    let targets = ActTargets {
        all: &(&(&targets | &replaced) | &dormant(act, view, &ending, period)),
        before: &before,
        // A round finds replaced claims through those that count, and may be refused without one.
        last: match act.values.is_empty() {
            true => view.in_order(&ending).pop().into_iter().collect(),
            false => ending,
        },
    };
    let mut draft = ActDraft {
        period: named.unwrap_or_default(),
        ..ActDraft::default()
    };
    let retracted = targets.retract(act, view, &mut draft)?;
    let repeated = &(&retracted & &view.repeated) - &before;
    draft.repeated_targets = view.each(&repeated).map(|(_, claim)| claim.id).collect();
    let after = view.after(period, &[], &retracted);
    // A claim that had only its past left is restored if it holds now again.
    let returning = match period.contains(now) && !(&before & &after).is_empty() {
        true => &view.list_after(now, &[], &retracted) - &view.list_at(now),
        false => ClaimSet::new(),
    };
    draft.effect = view.effect(&(&before - &returning), &after);
    Ok(draft)
}

/// Refuses to retract claims that also hold outside the period of the act.
pub(super) fn must_lie_in(
    period: Validity,
    view: &AgentView<'_>,
    claims: &ClaimSet,
) -> Result<(), ActRefusal> {
    let wider = view.those(claims, |claim| !period.covers(claim.validity));
    match wider.is_empty() {
        true => Ok(()),
        false => Err(ActRefusal::WiderClaim(PeriodChoices::as_signed(
            view, &wider,
        ))),
    }
}

/// Finds the agent's claims that state the act's values. `Remove` skips values that are not in the
/// current list.
fn meant(act: &Act, view: &AgentView<'_>, counting: &ClaimSet) -> ClaimSet {
    if act.values.is_empty() {
        return view.own.clone();
    }
    let index = ValueIndex::of(view, &view.own);
    let mut meant = ClaimSet::new();
    for value in &act.values {
        let claims = index.meant(value, counting);
        if act.kind != ActKind::Remove || !claims.is_disjoint(counting) {
            meant.extend(claims);
        }
    }
    meant
}

/// Finds the claims that would bring back what the act ends, once an import is undone.
fn dormant(act: &Act, view: &AgentView<'_>, ending: &ClaimSet, period: Validity) -> ClaimSet {
    let within = view.those(&view.dormant, |claim| period.covers(claim.validity));
    if act.kind == ActKind::Forget && act.values.is_empty() {
        return within;
    }
    let index = ValueIndex::of(view, &within);
    let ended = BTreeSet::from_iter(view.each(ending).map(|(_, it)| it.value.key()));
    let mut meant = view.those(&within, |claim| ended.contains(&claim.value.key()));
    for value in act.values.iter().filter(|_| act.kind == ActKind::Forget) {
        meant.extend(index.meant(value, &ClaimSet::new()));
    }
    meant
}

/// Finds the undated claims that count only in the periods which a newer statement spares, if all
/// of that statement is in `ending`. They would hold today again.
fn left_to_closed_periods(
    view: &AgentView<'_>,
    ending: &ClaimSet,
    counting: &ClaimSet,
) -> ClaimSet {
    let cardinality = view.question.context.cardinality;
    let undated = view.those(counting, |it| !it.period().is_bounded());
    let stated = view.those(&undated, |it| it.replaces_other_values(cardinality));
    let newest = view.each(&stated).map(|(_, it)| it.timestamp).max();
    let is_ending = (view.each(&stated))
        .filter(|(_, it)| Some(it.timestamp) == newest)
        .all(|(at, it)| ending.contains(&at) && it.marks.spares.is_some());
    let older = view.those(&undated, |it| is_ending && Some(it.timestamp) < newest);
    &older - &view.decisions(&older)
}

/// Finds those of the `hidden` claims that count before the end of a value in `staying`. An end
/// promises that the past stays, so they are not retracted, and hold again.
fn before_an_end(view: &AgentView<'_>, hidden: &ClaimSet, staying: &ClaimSet) -> ClaimSet {
    let ends = view.each(staying).filter_map(|(_, it)| Some(it.end?.at));
    let past = ends.max().and_then(|at| Validity::new(None, Some(at)).ok());
    past.map(|it| hidden & &view.before(it)).unwrap_or_default()
}

/// Finds the agent's replaced claims that would count again if retracting `ending` emptied its
/// latest statement for a period, so that they can be retracted too.
fn replaced_by(
    kind: ActKind,
    view: &AgentView<'_>,
    ending: &ClaimSet,
    counting: &ClaimSet,
) -> ClaimSet {
    if kind == ActKind::Retract {
        return ClaimSet::new();
    }
    let bounds = |claim: &StoredClaim<'_>| (claim.validity.from(), claim.validity.to());
    let cardinality = view.question.context.cardinality;
    let statements = |claims: &ClaimSet| {
        let replacing = view
            .each(claims)
            .filter(|(_, it)| it.replaces_other_values(cardinality));
        BTreeMap::from_iter(replacing.map(|(_, it)| (bounds(it), it.timestamp)))
    };
    let mut emptied = statements(ending);
    if kind == ActKind::Forget {
        let remaining = statements(&view.those(&(counting - ending), |it| it.end.is_none()));
        emptied.retain(|period, _| !remaining.contains_key(period));
    }
    view.those(&view.upheld_own(), |claim| {
        // A later addition that does not count is a repeated one, and was never replaced.
        let stated_at = emptied.get(&bounds(claim));
        claim.end.is_none()
            && stated_at.is_some_and(|time| !claim.marks.is_addition() || claim.timestamp < *time)
    })
}
