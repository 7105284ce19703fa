//! The act `end`: values stop holding at some moment, and hold as before until then.
//!
//! For each value the act signs an [end](crate::lens::apply_ends). The original claim keeps its
//! votes, its vectors and its edition, and goes on replacing the agent's older claims.

use super::matching::ValueIndex;
use super::question::{AgentView, ClaimSet, unsigned_archives};
use super::{Act, ActDraft, ActPeriod, ActRefusal, DraftedClaim};
use crate::canonical::canonical_bytes;
use crate::comparison::UNIT_META_KEY;
use crate::lens::{ClaimValue, ENDS_SINCE, StoredClaim};
use crate::record::{
    Authors, Lifecycle, MODEL_META_KEY, Meta, NO_MODEL, SPARES_META_KEY, SparedPeriods, Validity,
    Vector,
};
use crate::{Assertion, Envelope, InputRefusal, RefusalCode, Timestamp, ValidTime};
use std::collections::BTreeMap;

/// The meta key under which an end has the reason of its act.
const REASON_META_KEY: &str = "reason";
/// The length of a leap year.
const YEAR_MS_MAX: i64 = 366 * 86_400_000;

pub(super) fn draft(act: &Act, view: &AgentView<'_>) -> Result<ActDraft, ActRefusal> {
    if view.question.format < ENDS_SINCE {
        let expected = "no `end` until `stemedb node activate 5` has activated format version 5";
        return Err(InputRefusal::new(RefusalCode::UnknownValue, "act", expected).into());
    }
    let end = act.end()?;
    let later = Validity::new(Some(end), None)?;
    let has_begun = |it: &StoredClaim<'_>| it.validity.from() <= Some(end);
    let begun = view.those(&view.before(later), has_begun);
    let mut ending = meant(act, view, &begun);
    if ending.is_empty() {
        return postpone(act, view, later);
    }
    let staying = match view.is_curator(act.agent) {
        true => ClaimSet::new(),
        false => view.decisions(&ending),
    };
    ending = &ending - &staying;
    let identity = view.identity(act.agent);
    loop {
        let mut draft = ends_of(act, view, &ending, later)?;
        let archives = unsigned_archives(&draft.claims);
        let ends = view.as_stored(&archives, identity.as_deref());
        let after = view.after(later, &ends, &ClaimSet::new());
        // An undated claim may have given way to one that ends, and must not take its place.
        let restored = &view.those(&(&after & &view.own), has_begun) - &(&begun | &ending);
        if restored.is_empty() {
            let first_moment = Validity::new(Some(end), ValidTime::from_ms(end.ms() + 1))?;
            let holding = view.after(first_moment, &ends, &ClaimSet::new());
            if !ends.is_empty() && ending.is_subset(&holding) {
                return Err(ActRefusal::WithoutEffect);
            }
            // A value has ended even if it holds again in a period that begins later.
            let left = &(&after & &begun) - &(&ending - &holding);
            draft.effect = view.effect(&begun, &left);
            draft.effect.staying_decisions = staying.len();
            return Ok(draft);
        }
        ending.extend(restored);
    }
}

/// Moves the latest end of each named value to the later time that the act names.
fn postpone(act: &Act, view: &AgentView<'_>, later: Validity) -> Result<ActDraft, ActRefusal> {
    let end = act.end()?;
    // Without a time, the act may only repeat an earlier one.
    let is_asked = !act.values.is_empty() && act.period != ActPeriod::Unnamed;
    let valid = view.those(&view.upheld_own(), |it| {
        is_asked && it.validity.contains(end)
    });
    let of_values = by_value(view, &meant(act, view, &valid));
    let latest = of_values.values().filter_map(|it| view.in_order(it).pop());
    // A claim that was made before the new end would no longer give way, and take over the past.
    let sparing = view.those(&view.upheld, |it| {
        it.is_active() && it.marks.spares.is_some()
    });
    let made = view.each(&sparing).map(|(_, it)| it.clamped_timestamp());
    let last_made = made.map(ValidTime::from).filter(|it| *it < end).max();
    let postponed = view.those(&latest.collect(), |it| {
        it.end
            .is_some_and(|old| old.at < end && last_made < Some(old.closed_at))
    });
    let mut draft = ends_of(act, view, &postponed, later)?;
    let ends = view.those(&(&view.signed & &view.upheld), StoredClaim::is_end);
    let ends = by_value(view, &ends);
    // `ends_of` takes the values in this order too.
    for (value, claims) in by_value(view, &postponed)
        .iter()
        .take(draft.originals.len())
    {
        let earliest = view
            .each(claims)
            .filter_map(|(_, it)| Some(it.end?.at))
            .min();
        for (at, earlier) in ends.get(value).into_iter().flat_map(|it| view.each(it)) {
            let is_moved = (earliest..Some(end)).contains(&earlier.validity.from());
            if let Some(target) = view.decoded(at).filter(|_| is_moved) {
                draft.retract(act.retraction(target.body)?);
            }
        }
    }
    draft.effect.ended = view.listed(&postponed);
    Ok(draft)
}

/// Drafts as many ends of these claims' values as fit in one round.
fn ends_of(
    act: &Act,
    view: &AgentView<'_>,
    ending: &ClaimSet,
    later: Validity,
) -> Result<ActDraft, InputRefusal> {
    let mut draft = ActDraft::default();
    draft.period.validity = later;
    draft.is_marked = act.accepts_marks;
    let next = || view.next_timestamp(act.now, &view.signed);
    let timestamp = act.timestamp.unwrap_or_else(next);
    let stated = view.those(&view.upheld_own(), StoredClaim::is_active);
    let stated = by_value(view, &stated);
    for (value, claims) in by_value(view, ending) {
        if draft.used_bytes > view.question.room_bytes {
            draft.is_cut = true;
            break;
        }
        let Some(signed) = view.in_order(&claims).pop().and_then(|at| view.decoded(at)) else {
            continue;
        };
        let periods = view.each(stated.get(&value).unwrap_or(&claims));
        for period in ended_periods(act.end()?, periods.map(|(_, it)| it.validity).collect()) {
            draft.claims.push(DraftedClaim {
                value: draft.originals.len(),
                claim: act.end_of(&signed.body, period, timestamp)?,
                is_repeated: false,
            });
        }
        let original = Envelope::new(signed.body.into(), signed.signatures)?;
        draft.used_bytes += canonical_bytes(original.body()).len();
        draft.originals.push(original);
    }
    Ok(draft)
}

/// Those of the claims `holding` that state the act's values, or all if it names none.
fn meant(act: &Act, view: &AgentView<'_>, holding: &ClaimSet) -> ClaimSet {
    if act.values.is_empty() {
        return holding.clone();
    }
    let index = ValueIndex::of(view, holding);
    let values = act.values.iter();
    values.flat_map(|it| index.meant(it, holding)).collect()
}

/// A value as it is written, under one name of the subject.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct StatedValue<'a> {
    subject: &'a str,
    value: ClaimValue<'a>,
    unit: &'a str,
}

impl<'a> StatedValue<'a> {
    fn of(claim: &StoredClaim<'a>) -> Self {
        Self {
            subject: claim.subject,
            value: claim.value,
            unit: claim.unit,
        }
    }
}

fn by_value<'a>(view: &AgentView<'a>, claims: &ClaimSet) -> BTreeMap<StatedValue<'a>, ClaimSet> {
    let mut groups = BTreeMap::<_, ClaimSet>::new();
    for (at, claim) in view.each(claims) {
        groups.entry(StatedValue::of(claim)).or_default().insert(at);
    }
    groups
}

/// The periods in which a value stops holding, given all the periods for which it is `stated`.
/// Those that begin after the `end` are left out: whoever left a firm may have joined it again.
fn ended_periods(end: ValidTime, mut stated: Vec<Validity>) -> Vec<Validity> {
    stated.sort_unstable_by_key(|it| it.from());
    let (begun, later) = stated.split_at(stated.partition_point(|it| it.from() <= Some(end)));
    let last_end = begun
        .iter()
        .try_fold(end, |last, it| Some(last.max(it.to()?)));
    let mut periods = Vec::new();
    let mut from = end;
    for period in later {
        let to = period.from().into_iter().chain(last_end).min();
        periods.extend(Validity::new(Some(from), to).ok());
        match period.to() {
            Some(to) => from = from.max(to),
            None => return periods,
        }
    }
    periods.extend(Validity::new(Some(from), last_end).ok());
    periods
}

impl Act {
    /// The first moment at which ended values do not hold.
    fn end(&self) -> Result<ValidTime, InputRefusal> {
        if self.period == ActPeriod::Unnamed {
            return Ok(self.now.into());
        }
        let period = self.period.reach();
        // Whoever names the years in which a value held does not want it to end at their start.
        let is_range = |from: &ValidTime| {
            period
                .to()
                .is_some_and(|to| to.ms() - from.ms() > YEAR_MS_MAX)
        };
        let expected =
            "the day from which the value no longer holds, such as 2025-06-30 or `today`";
        let unknown = || InputRefusal::new(RefusalCode::UnknownValue, "period", expected);
        period.from().filter(|it| !is_range(it)).ok_or_else(unknown)
    }

    /// Builds the claim that the value of `original` does not hold during `validity`.
    fn end_of(
        &self,
        original: &Assertion,
        validity: Validity,
        timestamp: Timestamp,
    ) -> Result<Assertion, InputRefusal> {
        let meta = [
            (REASON_META_KEY, self.reason.as_ref().map(|it| it.as_str())),
            // The original has the vector, or may be meant to have none.
            (MODEL_META_KEY, Some(NO_MODEL)),
            (SPARES_META_KEY, Some(SparedPeriods::Past.as_str())),
            (UNIT_META_KEY, original.meta.get(UNIT_META_KEY)),
        ];
        let meta = Vec::from_iter(meta.into_iter().filter_map(|(key, text)| {
            let text = text.filter(|it| !it.is_empty())?;
            Some((key.to_owned(), text.to_owned()))
        }));
        Ok(Assertion {
            authors: Authors::new(vec![self.agent])?,
            timestamp,
            subject: original.subject.clone(),
            predicate: original.predicate.clone(),
            object: original.object.clone(),
            confidence: original.confidence,
            source_class: original.source_class,
            lifecycle: Lifecycle::Deprecated,
            source_hash: None,
            parent_hash: None,
            epoch: None,
            visual_hash: None,
            vector: Vector::default(),
            validity,
            meta: Meta::new(meta)?,
        })
    }

    /// Whether each claim of a draft only ends one that the agent has signed, and not too early.
    pub(super) fn are_ends(&self, draft: &ActDraft) -> Result<bool, InputRefusal> {
        let later = Validity::new(Some(self.end()?), None)?;
        for DraftedClaim { value, claim, .. } in &draft.claims {
            let original = draft.originals.get(*value);
            let Some(original) = original.and_then(|it| it.body().assertion()) else {
                return Ok(false);
            };
            let asked = self.end_of(original, claim.validity, claim.timestamp)?;
            if !later.covers(claim.validity) || !self.is_timely(claim, None) || *claim != asked {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
