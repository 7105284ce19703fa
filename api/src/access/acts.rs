//! Access control for acts: a key may draft acts on subjects that it can write, based on claims
//! that it can read.

use super::guard::GuardedDatabase;
use crate::database::{ActError, ActPlan, ActRound, EffectPlan, ReadError};
use crate::problem::RequestFault;
use api_types::acts::ActOrder;
use model::acts::{ActDraft, ActKind, ClaimEffect};
use model::lens::DECISION_META_KEY;
use model::record::Subject;
use model::{AgentId, Question, RecordId};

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
        let round = match self.database.draft(plan).await {
            Ok(round) => round,
            Err(ActError::Read(
                error @ (ReadError::Unavailable { .. } | ReadError::NotReady { .. }),
            )) => unread(error.into())?,
            Err(ActError::Read(error)) => return Err(error.into()),
            Err(ActError::Refused(refusal)) => return Err(refusal.into()),
        };
        // The key must be able to send every retraction: a partly applied act could restore a claim
        // under an alias.
        for drafted in &round.draft.retractions {
            self.must_write_on(&drafted.target.subject)?;
        }
        if !act.kind.states()
            && let Some(why) = Box::pin(self.why_void(act.agent, &round.draft)).await?
        {
            return Err(RequestFault::Conflict(format!(
                "nothing is retracted: {why}"
            )));
        }
        Ok(round)
    }

    /// Explains why the drafted retractions would not count if `agent` signed them.
    async fn why_void(
        self,
        agent: AgentId,
        draft: &ActDraft,
    ) -> Result<Option<String>, RequestFault> {
        if draft.retractions.is_empty() {
            return Ok(None);
        }
        if let Some(why) = self.why_barred(&[agent]).await {
            return Ok(Some(why));
        }
        let own_keys = self.linked_keys(agent).await?;
        let curators = self.curators();
        let targets = draft.retractions.iter().map(|it| &it.target);
        let mut decisions = targets.filter(|it| it.meta.get(DECISION_META_KEY).is_some());
        Ok(decisions.find_map(|decision| {
            let why = curators.why_out_of_office(&[agent], &own_keys, &decision.clone().into())?;
            Some(format!(
                "your claim on {} is a decision, and {why}",
                decision.predicate
            ))
        }))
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
