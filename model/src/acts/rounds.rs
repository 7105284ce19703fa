//! Spreads the retractions of an act over rounds.
//!
//! Each round is drafted from the stored records alone. So the claims that determine the draft are
//! retracted last, and the final round drafts what the first would have.

use super::question::{AgentView, ClaimSet};
use super::{Act, ActDraft, ActRefusal};
use crate::comparison::comparison_key;
use crate::lens::StoredClaim;
use crate::record::Validity;
use std::collections::BTreeSet;

/// Maximum number of claims that wait for the final round because they hide other claims.
const HIDING_MAX: usize = 100;

/// The claims that an act retracts.
pub(super) struct ActTargets<'a> {
    pub all: &'a ClaimSet,
    /// The agent's claims that count before the act.
    pub before: &'a ClaimSet,
    /// The targets from which a later round finds the others. They are retracted together.
    pub last: ClaimSet,
}

impl ActTargets<'_> {
    /// Drafts as many retractions as fit in one round, and returns their targets.
    pub(super) fn retract(
        &self,
        act: &Act,
        view: &AgentView<'_>,
        draft: &mut ActDraft,
    ) -> Result<ClaimSet, ActRefusal> {
        let chosen = self.of_this_round(act, view, draft.period.validity)?;
        draft.is_cut = chosen.len() < self.all.len();
        for target in self
            .in_order(view, &chosen)
            .filter_map(|at| view.decoded(at))
        {
            draft.retract(act.retraction(target.body)?);
        }
        Ok(chosen)
    }

    fn of_this_round(
        &self,
        act: &Act,
        view: &AgentView<'_>,
        period: Validity,
    ) -> Result<ClaimSet, ActRefusal> {
        let early = &(self.all - &self.last) - &self.hiding(act, view, period);
        let mut chosen = ClaimSet::new();
        let mut used_bytes = 0;
        for at in self.in_order(view, &early) {
            chosen.insert(at);
            if let Some(target) = view.decoded(at) {
                used_bytes += act.retraction(target.body)?.size_bytes();
            }
            if used_bytes > view.question.room_bytes {
                return Ok(chosen);
            }
        }
        Ok(self.all.clone())
    }

    /// Puts replaced claims first, so that an interruption does not restore them.
    fn in_order(&self, view: &AgentView<'_>, claims: &ClaimSet) -> impl Iterator<Item = usize> {
        let groups = [claims - self.before, claims & self.before];
        groups.into_iter().flat_map(|it| view.in_order(&it))
    }

    /// Finds the targets that may hide a claim which stays, or which spares their period. Once
    /// restored, it could make the act ambiguous, make a decision of it, or hide another target.
    fn hiding(&self, act: &Act, view: &AgentView<'_>, period: Validity) -> ClaimSet {
        let context = view.question.context;
        let upheld = view.those(&view.upheld_own(), |it| {
            period.overlap(it.validity).is_some()
        });
        let may_give_way = view.each(&upheld).any(|(_, it)| it.marks.spares.is_some());
        // Clients that list what an act without values forgot expect all replaced claims first.
        let targets = match act.values.is_empty() {
            true => &(self.all & self.before),
            false => self.all,
        };
        let spared = view.those(targets, |it| may_give_way && it.period().is_bounded());
        // A replaced claim that waits for the final round must stay hidden until then.
        let staying = &(&upheld - self.all) | &(&spared - self.before);
        let key = |claim: &StoredClaim<'_>| comparison_key(context.referent(claim.value));
        let values = BTreeSet::from_iter(view.each(&staying).map(|(_, it)| key(it)));
        let replacing = view.those(targets, |it| {
            !values.is_empty()
                && (it.replaces_other_values(context.cardinality) || values.contains(&key(it)))
        });
        let newest = view.in_order(&(&spared | &replacing)).into_iter().rev();
        newest.take(HIDING_MAX).collect()
    }
}
