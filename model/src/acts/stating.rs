//! The acts that make claims: say, correct, decide and add.
//!
//! The new claims get a timestamp after the agent's earlier ones, and [marks](super::marking) that
//! say whether they replace those or add to them.

use super::compat::{self, AdoptedList};
use super::marking;
use super::matching::ValueIndex;
use super::period::shared;
use super::question::{AgentView, ClaimSet, unsigned_archives};
use super::records::{StatementTerms, claim_id};
use super::retracting::must_lie_in;
use super::rounds::ActTargets;
use super::{
    Act, ActDraft, ActKind, ActPeriod, ActRefusal, DraftedClaim, NamedPeriod, PeriodChoices,
};
use crate::basis::{ArchivedClaim, QuestionSources};
use crate::comparison::{UNIT_META_KEY, comparison_key, unit_key, unit_of_truth};
use crate::lens::{ClaimValue, StoredClaim};
use crate::record::{ClaimMarks, Validity};
use crate::{Assertion, Envelope, InputRefusal, Timestamp, ValidTime};
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn draft(act: &Act, view: &AgentView<'_>) -> Result<ActDraft, ActRefusal> {
    let is_curator = view.is_curator(act.agent);
    if act.kind == ActKind::Decide && !is_curator {
        return Err(ActRefusal::NotCurator(act.agent));
    }
    let named = act.period.on(view)?.or_else(|| period_of_list(act, view));
    let mut period = named.clone().unwrap_or_default();
    period.validity = period.validity.for_format(view.question.format)?;
    let before = view.before(period.validity);
    let followed = match act.kind {
        ActKind::Add => view.those(&before, |claim| claim.validity.covers(period.validity)),
        ActKind::Correct if is_curator => view.decisions(&before),
        // A new fact corrects no decision that has ended.
        ActKind::Say if is_curator && !view.has_many_values() => match named {
            Some(_) => view.decisions(&before),
            None => view.decisions(&view.list_at(act.now.into())),
        },
        ActKind::Say
        | ActKind::Correct
        | ActKind::Decide
        | ActKind::Remove
        | ActKind::Forget
        | ActKind::Retract
        | ActKind::End => ClaimSet::new(),
    };
    let is_marked = act.accepts_marks && view.question.format >= ClaimMarks::SINCE;
    let is_unmarked_addition = act.kind == ActKind::Add && !is_marked;
    let last = match is_unmarked_addition {
        true => compat::joined_claim(act, view, &followed),
        // A client checks an implied period against that of the claim which is followed.
        false if act.kind == ActKind::Add && act.period == ActPeriod::Unnamed => {
            let period_of = |at| Some(NamedPeriod::of(&view.decoded(at)?.body));
            let mut list = view.in_order(&followed).into_iter();
            list.rfind(|at| period_of(*at).as_ref() == Some(&period))
        }
        false => view.in_order(&followed).pop(),
    };
    let last = last.and_then(|at| view.decoded(at));
    let follows = last.as_ref().map(|signed| &signed.body);
    let decides = is_curator && act.decision(follows).is_some();
    // A new fact can spare all other periods, but a correction may be meant for one of them.
    if named.is_none() && (!is_marked || decides || act.kind == ActKind::Correct) {
        must_be_of_one_time(view, decides.then_some(act.now.into()))?;
    }

    let joined = follows.filter(|_| act.kind == ActKind::Add);
    let mut timestamp = act.timestamp;
    let mut adopted = AdoptedList::default();
    if is_unmarked_addition {
        if act.period != ActPeriod::Unnamed || joined.is_none() {
            compat::must_be_one_list(view, &before, joined)?;
        }
        if act.adopts && view.each(&before).all(|(_, it)| it.marks.is_addition()) {
            adopted = AdoptedList::of(act, view, period.validity)?;
        }
        timestamp = timestamp.or(joined.map(|last| last.timestamp));
    }
    let act = &act.after_adopting(&adopted.values);
    let timestamp = timestamp.unwrap_or_else(|| next_timestamp(act, view, decides));
    let marks = match is_marked {
        true => marking::marks(act, view, period.validity, timestamp),
        false => ClaimMarks::default(),
    };
    let terms = StatementTerms {
        timestamp,
        period: &period,
        first_position: joined.map_or(0, |_| next_position(view, &followed)),
        follows,
        marks,
        is_set: adopted.is_set,
        shared_unit: (decides || marks.is_addition())
            .then(|| shared_unit(view, period.validity))
            .flatten(),
    };
    let claims = match act.kind == ActKind::Add {
        true => added_claims(act, view, &followed, &adopted, &terms)?,
        false => stated_claims(act, &terms)?,
    };
    let follows = last
        .map(|it| Envelope::new(it.body.into(), it.signatures))
        .transpose()?;
    let mut draft = ActDraft {
        claims,
        adopted: adopted.values,
        follows,
        basis: decides.then(|| sources(view).basis(period.validity)),
        period,
        is_marked,
        ..ActDraft::default()
    };
    replace(act, view, &before, &mut draft)?;
    draft.effect.decides = decides;
    draft.effect.outlasting = view.listed(&outlasting(act, view, draft.period.validity));
    Ok(draft)
}

/// The agent's claims of the act's values that run through the end of `period`. Whoever gives a
/// value an end may expect that it stops holding.
fn outlasting(act: &Act, view: &AgentView<'_>, period: Validity) -> ClaimSet {
    let Some(end) = period.to() else {
        return ClaimSet::new();
    };
    let holding = view.those(&view.list_at(end), |it| {
        it.validity.overlap(period).is_some()
    });
    let index = ValueIndex::of(view, &holding);
    act.values.iter().flat_map(|it| index.same(it)).collect()
}

fn sources<'a>(view: &AgentView<'a>) -> QuestionSources<'a> {
    let question = view.question;
    let claims = question.claims.iter().zip(question.archives);
    let claims = claims.map(|(&claim, &stored)| ArchivedClaim {
        claim,
        archive: &stored.body,
    });
    QuestionSources::new(claims, question.context)
}

/// The default period of an `Add`: that of the agent's currently valid statement, if it has one.
fn period_of_list(act: &Act, view: &AgentView<'_>) -> Option<NamedPeriod> {
    let now = (act.kind == ActKind::Add).then_some(ValidTime::from(act.now))?;
    let stated = view.those(&view.list_at(now), |claim| !claim.marks.is_addition());
    let last = view.in_order(&stated).pop()?;
    Some(NamedPeriod::of(&view.decoded(last)?.body))
}

/// The common unit of all numbers that count in `period`, unless the predicate defines a unit. A
/// decision or an addition signs this unit, so that 5 still means 5 kg if the sources use grams
/// later.
fn shared_unit<'a>(view: &AgentView<'a>, period: Validity) -> Option<&'a str> {
    let context = view.question.context;
    let numbers = view.those(&view.counting(period, &view.upheld, &[]), |claim| {
        claim.value.is_number() && !(claim.unit.is_empty() && context.decisions.contains(&claim.id))
    });
    let units = view.each(&numbers).map(|(_, claim)| unit_key(claim.unit));
    Some(unit_of_truth("", units)).filter(|unit| !unit.is_empty() && context.unit.trim().is_empty())
}

/// Refuses an undated statement if the periods of the counting claims have no common moment. A
/// decision overrides all authors, so for a decision they must all include `decided_at`.
fn must_be_of_one_time(
    view: &AgentView<'_>,
    decided_at: Option<ValidTime>,
) -> Result<(), ActRefusal> {
    let is_of_one_time = |claims: &ClaimSet| {
        shared(view, claims).is_some_and(|time| decided_at.is_none_or(|now| time.contains(now)))
    };
    // Most questions have no dates, and need no sweep.
    if is_of_one_time(&view.upheld) {
        return Ok(());
    }
    let counting = view.counting(Validity::default(), &view.upheld, &[]);
    match is_of_one_time(&counting) {
        true => Ok(()),
        false => Err(ActRefusal::AmbiguousPeriod(PeriodChoices::of(
            view, &counting,
        ))),
    }
}

/// The agent's judgements that have lapsed. They count again if the sources return to their basis.
fn lapsed(view: &AgentView<'_>) -> ClaimSet {
    let changes = &view.question.context.source_changes;
    view.those(&view.own, |claim| changes.lapse(&claim.id).is_some())
}

/// Picks a timestamp after all of the agent's claims. A decision also goes after other curators'
/// decisions, as the newest wins.
fn next_timestamp(act: &Act, view: &AgentView<'_>, decides: bool) -> Timestamp {
    let mut earlier = view.signed.clone();
    if decides {
        let standing = &view.question.context.standing;
        let is_by_curator =
            |claim: &StoredClaim<'_>| standing.has_curator(claim.signers(), claim.received_at);
        earlier.extend(view.those(&view.decisions(&view.upheld), is_by_curator));
    }
    view.next_timestamp(act.now, &earlier)
}

fn next_position(view: &AgentView<'_>, list: &ClaimSet) -> u64 {
    let taken = view.each(list).filter_map(|(_, claim)| claim.position);
    taken
        .map(|position| position.saturating_add(1))
        .fold(list.len() as u64, u64::max)
}

fn stated_claims(act: &Act, terms: &StatementTerms<'_>) -> Result<Vec<DraftedClaim>, InputRefusal> {
    let drafted = act.values.iter().enumerate().map(|(value, stated)| {
        Ok(DraftedClaim {
            value,
            claim: act.claim(stated, value as u64, terms)?,
            is_repeated: false,
        })
    });
    drafted.collect()
}

/// Drafts the adopted values, and the distinct values that the agent's `list` lacks. An item that
/// the list has is signed again, so that it survives a removal which this node has not seen yet.
fn added_claims(
    act: &Act,
    view: &AgentView<'_>,
    list: &ClaimSet,
    adopted: &AdoptedList,
    terms: &StatementTerms<'_>,
) -> Result<Vec<DraftedClaim>, InputRefusal> {
    let (period, editions) = (terms.period.validity, &view.question.context.editions);
    let lasting = view.those(list, |it| {
        it.period().covers(period) && !editions.has_gap(it, period)
    });
    let listed = ValueIndex::of(view, &(&lasting | &adopted.claims));
    let is_exact = view.question.context.policy.comparison.exact;
    // A dated claim may hide a listed item in a part of the period that the act names.
    let is_divided = terms.marks.is_addition() && act.period != ActPeriod::Unnamed && {
        let counting = view.before(terms.period.validity);
        let dated = view.those(&counting, |it| it.validity.is_bounded());
        !dated.is_subset(list)
    };
    let mut seen = BTreeSet::new();
    let mut claims = Vec::new();
    let mut offset = 0;
    for (at, wanted) in act.values.iter().enumerate() {
        let value = ClaimValue::from(&wanted.object);
        let key = (
            comparison_key(value),
            is_exact.then(|| value.typed()),
            &wanted.unit,
        );
        let is_first = seen.insert(key);
        let same = listed.same(wanted);
        let claim = act.claim(wanted, offset, terms)?;
        let unit = claim.meta.get(UNIT_META_KEY).unwrap_or_default();
        let is_new = at < adopted.values.len() || (is_first && same.is_empty());
        let is_repeated = is_first
            && terms.marks.is_addition()
            && view.each(&same).any(|(_, it)| {
                (it.value, it.unit) == (value, unit)
                    && (is_divided || it.validity == claim.validity)
            });
        offset += u64::from(is_new);
        claims.extend((is_new || is_repeated).then_some(DraftedClaim {
            value: at,
            claim,
            is_repeated,
        }));
    }
    Ok(claims)
}

/// Simulates the new claims on the timeline, drafts retractions for the claims that they should
/// replace but do not, and records the effect.
fn replace(
    act: &Act,
    view: &AgentView<'_>,
    before: &ClaimSet,
    draft: &mut ActDraft,
) -> Result<(), ActRefusal> {
    let period = draft.period.validity;
    let new = draft.claims.iter().filter(|it| !it.is_repeated);
    let mut archives = unsigned_archives(new);
    // An act with a timestamp may have been carried out before, with or without its basis.
    let mut drafted_ids = BTreeMap::from_iter(archives.keys().map(|id| (*id, *id)));
    if let Some(basis) = &draft.basis {
        for DraftedClaim { claim, .. } in &draft.claims {
            let with_basis = Assertion {
                meta: basis.added_to(&claim.meta)?,
                ..claim.clone()
            };
            drafted_ids.insert(claim_id(&with_basis), claim_id(claim));
        }
    }
    let mut stated = view.those(&view.signed, |claim| drafted_ids.contains_key(&claim.id));
    for (_, claim) in view.each(&stated) {
        if let Some(id) = drafted_ids.get(&claim.id) {
            archives.remove(id);
        }
    }
    stated.extend((view.question.claims.len()..).take(archives.len()));
    let identity = view.identity(act.agent);
    let drafts = view.as_stored(&archives, identity.as_deref());

    let mut retracted = ClaimSet::new();
    let mut after = view.after(period, &drafts, &retracted);
    let earlier = &unreplaced(act, view, drafts.first()) - &stated;
    let in_the_way = &earlier & &(&after | &lapsed(view));
    if !in_the_way.is_empty() {
        retracted = view.those(&earlier, |claim| period.covers(claim.validity));
        after = view.after(period, &drafts, &retracted);
        must_lie_in(period, view, &(&earlier & &after))?;
        // The final round must still find a decision to follow, and a claim in its way.
        let last = [view.decisions(before), in_the_way]
            .map(|claims| view.in_order(&(&claims & &retracted)).pop());
        let targets = ActTargets {
            all: &retracted,
            before,
            last: last.into_iter().flatten().collect(),
        };
        let in_this_round = targets.retract(act, view, draft)?;
        if draft.is_cut {
            draft.claims.clear();
            draft.effect = view.effect(before, &view.after(period, &[], &in_this_round));
            return Ok(());
        }
    }
    let is_inactive = act.lifecycle.is_some_and(|it| !it.is_active());
    // A claim may go on counting in other periods, but has ended if it no longer holds.
    let now = act.now.into();
    let has_period = view.each(before).any(|(_, it)| it.period().is_bounded());
    let leaving = match has_period && period.contains(now) {
        true => &view.list_at(now) - &view.list_after(now, &drafts, &retracted),
        false => ClaimSet::new(),
    };
    draft.effect = view.effect(before, &(&after - &leaving));
    if act.kind == ActKind::Add && act.period == ActPeriod::Unnamed {
        // Clients report these as the list to which nothing had to be added.
        let present = &after & &view.list_at(act.now.into());
        if !present.is_empty() || draft.claims.iter().any(|it| !it.is_repeated) {
            draft.effect.kept = view.listed(&present);
        }
    }
    // An addition that cancels the end of a value counts through the value's earlier claim.
    let cancels_end = || {
        let index = ValueIndex::of(view, &view.those(&after, |it| it.end.is_some()));
        act.kind == ActKind::Add && act.values.iter().any(|it| !index.same(it).is_empty())
    };
    draft.effect.is_void = !is_inactive && !stated.is_subset(&after) && !cancels_end();
    draft.effect.is_new_question = act.kind == ActKind::Decide && view.question.claims.is_empty();
    match act.kind == ActKind::Decide && draft.effect.is_void {
        true => Err(ActRefusal::WithoutEffect),
        false => Ok(()),
    }
}

/// The earlier claims that the act must retract explicitly, because a new statement replaces
/// nothing when the cardinality is `many`. `new` is one of the act's claims.
fn unreplaced(act: &Act, view: &AgentView<'_>, new: Option<&StoredClaim<'_>>) -> ClaimSet {
    let is_earlier = |claim: &StoredClaim<'_>| {
        act.timestamp.is_none_or(|time| claim.timestamp < time)
            && !new.is_some_and(|it| it.spares(claim.period()))
    };
    let earlier = || view.those(&(&view.own & &(&view.upheld | &lapsed(view))), is_earlier);
    match act.kind {
        _ if !view.has_many_values() => ClaimSet::new(),
        ActKind::Correct => earlier(),
        ActKind::Decide => view.decisions(&earlier()),
        ActKind::Say
        | ActKind::Add
        | ActKind::Remove
        | ActKind::Forget
        | ActKind::Retract
        | ActKind::End => ClaimSet::new(),
    }
}
