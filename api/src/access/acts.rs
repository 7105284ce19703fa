//! Access control for acts: a key may draft acts on subjects that it can write, based on claims
//! that it can read.

use super::guard::GuardedDatabase;
use crate::database::{ActError, ActPlan, ActRound, EffectPlan, ReadError};
use crate::problem::RequestFault;
use api_types::acts::ActOrder;
use model::acts::{ActDraft, ActKind, ClaimEffect};
use model::lens::DECISION_META_KEY;
use model::record::Subject;
use model::{AgentId, Assertion, Question, RecordId, Stamp};

impl GuardedDatabase<'_> {
    /// Calls [`crate::database::DatabaseReads::draft`] with the key's rights. A `say` act needs
    /// only write access: it works with a key that may not read, and while no owner responds.
    pub(crate) async fn draft(self, order: ActOrder) -> Result<ActRound, RequestFault> {
        let act = &order.act;
        self.must_write_on(&act.subject)?;
        let format = self.database.versions().active.unwrap_or(1);
        let unread = |fault| match act.kind == ActKind::Say {
            true => Ok(ActRound {
                draft: act.draft_unread(format)?,
                cursor: None,
            }),
            false => Err(fault),
        };
        let Some(within) = self.reads().ok().filter(|it| it.contains(&act.subject)) else {
            let why = format!(
                "`{}` needs a key that may read this subject",
                act.kind.as_str()
            );
            return unread(RequestFault::Forbidden(why));
        };
        let plan = ActPlan {
            order: order.clone(),
            within: within.clone(),
            format,
        };
        let mut round = match self.database.draft(plan).await {
            Ok(round) => round,
            Err(ActError::Read(
                error @ (ReadError::Unavailable { .. }
                | ReadError::NotReady { .. }
                | ReadError::Damaged { .. }),
            )) => unread(error.into())?,
            Err(ActError::Read(error)) => return Err(error.into()),
            Err(ActError::Refused(refusal)) => return Err(refusal.into()),
        };
        // The key must be able to send every record: a partly applied act could restore a claim
        // under an alias.
        for drafted in &round.draft.claims {
            self.must_write_on(&drafted.claim.subject)?;
        }
        for drafted in &round.draft.retractions {
            self.must_write_on(&drafted.target.subject)?;
        }
        if act.kind.states() || round.draft.retractions.is_empty() {
            return Ok(round);
        }
        let refusal = |why| RequestFault::Conflict(format!("nothing is retracted: {why}"));
        // If none of the agent's records count, its retractions will once its claims do.
        let admission = &self.database.standing().admission;
        let is_barred_throughout = admission
            .bar::<AgentId>(&[act.agent], Stamp::ZERO)
            .is_some();
        if !is_barred_throughout && let Some(why) = Box::pin(self.why_barred(&[act.agent])).await {
            return Err(refusal(why));
        }
        let why_spared = Box::pin(self.spare_decisions(act.agent, &mut round.draft)).await?;
        let has_other_pages = order.after.is_some() || round.cursor.is_some();
        let is_void =
            round.draft.retractions.is_empty() && (round.draft.is_cut || !has_other_pages);
        why_spared
            .filter(|_| is_void)
            .map(refusal)
            .map_or(Ok(round), Err)
    }

    /// Removes the retractions of those decisions that `agent` can no longer take back. Returns the
    /// reason for one of them.
    async fn spare_decisions(
        self,
        agent: AgentId,
        draft: &mut ActDraft,
    ) -> Result<Option<String>, RequestFault> {
        let own_keys = self.linked_keys(agent).await?;
        let curators = self.curators();
        let why_final = |claim: &Assertion| {
            claim.meta.get(DECISION_META_KEY)?;
            let why = curators.why_out_of_office(&[agent], &own_keys, &claim.clone().into())?;
            Some(format!(
                "your claim on {} is a decision, and {why}",
                claim.predicate
            ))
        };
        let why = draft
            .retractions
            .iter()
            .find_map(|it| why_final(&it.target));
        let effect = &mut draft.effect;
        let spared = (draft.retractions).extract_if(.., |it| why_final(&it.target).is_some());
        effect.staying_decisions = spared.count();
        let spared = (effect.ended.listed).extract_if(.., |it| why_final(&it.claim).is_some());
        effect.ended.count -= spared.count();
        Ok(why)
    }

    /// Calls [`crate::database::DatabaseReads::claim_effect`] if the key may read the question.
    pub(crate) async fn claim_effect(
        self,
        claim: RecordId,
        question: Question,
    ) -> Result<Option<ClaimEffect>, RequestFault> {
        let within = self.reads()?.clone();
        if !within.contains(&question.subject) {
            let why = "the effect of a claim needs a key that may read its subject";
            return Err(RequestFault::Forbidden(why.to_owned()));
        }
        let plan = EffectPlan {
            claim,
            question,
            within,
        };
        Ok(self.database.claim_effect(plan).await?)
    }

    fn must_write_on(self, subject: &Subject) -> Result<(), RequestFault> {
        match self.writes().contains(subject) {
            true => Ok(()),
            false => Err(RequestFault::Forbidden(format!(
                "the key may not write on the subject {subject:?}, which this act changes"
            ))),
        }
    }
}
