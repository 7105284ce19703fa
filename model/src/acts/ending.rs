//! The act `end`: values stop holding at some moment, and hold as before until then.
//!
//! A claim can only be retracted as a whole. So the act signs a copy of the claim for each earlier
//! period in which it counted, and retracts the claim. A copy keeps the timestamp, the marks and
//! the position, and so its place among the other claims.

use super::matching::ValueIndex;
use super::period::covers;
use super::question::{AgentView, ClaimSet, unsigned_archives};
use super::rounds::ActTargets;
use super::{Act, ActDraft, ActPeriod, ActRefusal, DraftedClaim, NamedPeriod};
use crate::id::ArchivedAgentId;
use crate::lens::StoredClaim;
use crate::record::{Authors, Meta, Validity};
use crate::timeline::PERIOD_META_KEY;
use crate::{Assertion, Envelope, InputRefusal, RefusalCode, ValidTime};
use std::collections::BTreeMap;

/// How often a draft is checked for claims that would give way to its copies.
const CHECKS_MAX: usize = 4;

/// For some claims, periods that do not touch each other.
type ClaimPeriods = BTreeMap<usize, Vec<Validity>>;

pub(super) fn draft(act: &Act, view: &AgentView<'_>) -> Result<ActDraft, ActRefusal> {
    let end = act.end()?;
    let later = Validity::new(Some(end), None)?;
    let mut draft = ActDraft {
        period: NamedPeriod {
            validity: later,
            name: None,
        },
        ..ActDraft::default()
    };
    let holding = view.list_at(end);
    let ending = meant(act, view, &holding);
    let before = view.before(later);
    let targets = ActTargets {
        all: &with_replaced(act, view, &ending, &holding, end),
        before: &before,
        last: ending,
    };
    let retracted = targets.retract(act, view, &mut draft)?;
    draft_past(
        act,
        view,
        &retracted,
        Validity::new(None, Some(end))?,
        &mut draft,
    )?;
    draft.effect = view.effect(&before, &view.after(later, &[], &retracted));
    Ok(draft)
}

/// Those of the claims `holding` that state the act's values, or all if it names none.
fn meant(act: &Act, view: &AgentView<'_>, holding: &ClaimSet) -> ClaimSet {
    let index = ValueIndex::of(view, holding);
    match act.values.is_empty() {
        true => holding.clone(),
        false => act
            .values
            .iter()
            .flat_map(|it| index.meant(it, holding))
            .collect(),
    }
}

/// Adds the claims that would take the place of `ending`: the agent's other claims that are valid
/// at the end, and do not hold then.
fn with_replaced(
    act: &Act,
    view: &AgentView<'_>,
    ending: &ClaimSet,
    holding: &ClaimSet,
    end: ValidTime,
) -> ClaimSet {
    let context = view.question.context;
    let staying = holding - ending;
    let staying = BTreeMap::from_iter(
        view.each(&staying)
            .map(|(_, it)| (it.value.key(), it.list_order())),
    );
    let own = &view.own & &(&view.upheld | &view.dormant);
    let replaced = view.those(&(&own - holding), |claim| {
        let item = staying.get(&claim.value.key());
        let repeats_item =
            claim.marks.is_addition() && item.is_some_and(|it| *it < claim.list_order());
        !ending.is_empty() && claim.validity.contains(end) && !repeats_item
    });
    let all = ending | &replaced;
    match context.standing.curators.is_in_office(&act.agent) {
        true => all,
        false => &all - &view.decisions(&all),
    }
}

/// Drafts the copies by which the `earlier` time keeps its values.
///
/// An undated claim that stays may give way to the copies, since those have a closed period. It
/// then gets copies too.
fn draft_past(
    act: &Act,
    view: &AgentView<'_>,
    retracted: &ClaimSet,
    earlier: Validity,
    draft: &mut ActDraft,
) -> Result<(), InputRefusal> {
    let staying = &view.upheld - retracted;
    let sparing = view.those(&(&view.own & &staying), |it| it.marks.spares.is_some());
    let before = PastClaims {
        view,
        earlier,
        stored: &view.upheld,
        drafts: &[],
    };
    let identities = &view.question.context.standing.identities;
    let identity = identities.authors(&[ArchivedAgentId(act.agent.0)]);
    let mut copied = before.periods(|at, _| retracted.contains(&at));
    draft_copies(act, view, &copied, draft)?;
    for _ in (0..CHECKS_MAX).take_while(|_| !sparing.is_empty()) {
        let archives = unsigned_archives(&draft.claims);
        let drafts = view.as_stored(&archives, identity.as_deref());
        let after = PastClaims {
            stored: &staying,
            drafts: &drafts,
            ..before
        };
        let kept = after.periods(|at, _| sparing.contains(&at));
        let needed = before.periods(|at, period| {
            has(&copied, at, period) || (sparing.contains(&at) && !has(&kept, at, period))
        });
        if needed == copied {
            break;
        }
        copied = needed;
        draft_copies(act, view, &copied, draft)?;
    }
    Ok(())
}

fn has(periods: &ClaimPeriods, at: usize, period: Validity) -> bool {
    (periods.get(&at).into_iter().flatten()).any(|it| covers(*it, period))
}

/// Replaces the claims and the originals of `draft`.
fn draft_copies(
    act: &Act,
    view: &AgentView<'_>,
    copied: &ClaimPeriods,
    draft: &mut ActDraft,
) -> Result<(), InputRefusal> {
    draft.claims.clear();
    draft.originals.clear();
    for (at, periods) in copied {
        let Some(signed) = view.decoded(*at) else {
            continue;
        };
        for period in periods {
            draft.claims.push(DraftedClaim {
                value: draft.originals.len(),
                claim: act.copy_of(&signed.body, period.for_format(view.question.format)?)?,
                is_repeated: false,
            });
        }
        let original = Envelope::new(signed.body.into(), signed.signatures)?;
        draft.originals.push(original);
    }
    Ok(())
}

/// The claims of a question in the time before an end.
#[derive(Clone, Copy)]
struct PastClaims<'a> {
    view: &'a AgentView<'a>,
    earlier: Validity,
    stored: &'a ClaimSet,
    drafts: &'a [StoredClaim<'a>],
}

impl PastClaims<'_> {
    /// For each claim, those of the periods in which it counts that are wanted.
    fn periods(self, is_wanted: impl Fn(usize, Validity) -> bool) -> ClaimPeriods {
        let mut periods = ClaimPeriods::new();
        (self.view).sweep(
            self.earlier,
            self.stored,
            self.drafts,
            |period, counting| {
                let Some(period) = period.overlap(self.earlier) else {
                    return;
                };
                for at in counting.filter(|at| is_wanted(*at, period)) {
                    let own = periods.entry(at).or_default();
                    let adjacent = own.pop_if(|last| last.to() == period.from());
                    own.extend(Validity::new(adjacent.unwrap_or(period).from(), period.to()).ok());
                }
            },
        );
        periods
    }
}

impl Act {
    /// The first moment at which ended values do not hold.
    fn end(&self) -> Result<ValidTime, InputRefusal> {
        let expected =
            "the day from which the value no longer holds, such as 2025-06-30 or `today`";
        match self.period {
            ActPeriod::Unnamed => Ok(self.now.into()),
            ActPeriod::Exact(_) | ActPeriod::Named { .. } => (self.period.reach().from())
                .ok_or_else(|| InputRefusal::new(RefusalCode::UnknownValue, "period", expected)),
        }
    }

    /// Copies a claim for a part of its period. The copy belongs to no edition.
    fn copy_of(&self, original: &Assertion, validity: Validity) -> Result<Assertion, InputRefusal> {
        let mut meta = original.meta.clone();
        meta.set_mark(None);
        let mut pairs = meta.as_slice().to_vec();
        pairs.retain(|(key, _)| key != PERIOD_META_KEY);
        Ok(Assertion {
            authors: Authors::new(vec![self.agent])?,
            validity,
            meta: if pairs.is_empty() {
                Meta::default()
            } else {
                Meta::new(pairs)?
            },
            ..original.clone()
        })
    }

    /// Whether each claim of a draft only repeats what the agent has signed, for an earlier time.
    pub(super) fn are_copies(&self, draft: &ActDraft) -> Result<bool, InputRefusal> {
        for DraftedClaim { value, claim, .. } in &draft.claims {
            let Some(original) = draft
                .originals
                .get(*value)
                .and_then(|it| it.body().assertion())
            else {
                return Ok(false);
            };
            let is_shorter =
                claim.validity.to().is_some() && covers(original.validity, claim.validity);
            if !is_shorter || *claim != self.copy_of(original, claim.validity)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
