//! Relayed answers: an owner resolves a question and sends only the answer, so the claims stay on
//! that owner.

use crate::read::QueryCoordinator;
use crate::read::aliases::has_other_names;
use crate::read::coordinator::lacks_votes;
use ::cluster::NodeId;
use api::database::{
    AnswerDetail, AnswerPage, QueryPlan, QuestionSelection, ReadError, RelayedAnswer,
};
use model::lens::{LensVersion, Rule};
use model::{Home, Question, Stamp};
use proto::limits::{ANSWER_BYTES_MAX, ANSWER_IDS_MAX};
use proto::{AnswerRequest, Bytes, WireAnswer};
use serde_json::value::RawValue;
use std::sync::Arc;

impl QueryCoordinator {
    /// Which node is best asked for the answer to a plan, and for which; `None` if it is not one
    /// that nodes answer for each other.
    pub(super) fn whom_to_ask_for_an_answer(
        &self,
        plan: &QueryPlan,
    ) -> Option<(NodeId, AnswerRequest)> {
        let QuestionSelection {
            subject: Some(subject),
            predicate: Some(predicate),
            ..
        } = &plan.selection
        else {
            return None;
        };
        // While earlier releases may be in the cluster, its default is the same for all questions.
        let settings = self.node.standing(Stamp::MAX).lenses;
        let inherited = (settings.version == LensVersion::V4).then_some(settings.default_lens);
        let question = Question {
            subject: subject.clone(),
            predicate: predicate.clone(),
        };
        let plain = QueryPlan {
            limit: plan.limit,
            detail: plan.detail,
            ..QueryPlan::by_default(question.clone(), plan.lens)
        };
        // A caller that asks for constraints also needs the claims behind them.
        if self.node.is_alone()
            || plan.rule() == Some(Rule::Constraints)
            || plain != *plan
            || has_other_names(&plan.selection)
        {
            return None;
        }
        let others = self
            .candidates(Home::of(&question.subject))
            .into_iter()
            .filter(|other| other.is_eligible && other.node != self.node.id);
        let nearest = others.min_by_key(|other| (other.latency_us, other.node))?;
        Some((
            nearest.node,
            AnswerRequest {
                question,
                lens: plan.lens.or(inherited),
                brief: plan.detail == AnswerDetail::Brief,
            },
        ))
    }

    /// The answer that another node gives its clients; nothing if it gives none.
    pub(super) async fn answer_of_another(
        &self,
        (node, request): (NodeId, AnswerRequest),
    ) -> Option<AnswerPage> {
        let wants_brief = request.brief;
        let answered = self
            .node
            .peers
            .answer(node, request, self.node.settings.read_deadline)
            .await
            .ok()?
            .0?;
        let WireAnswer {
            text,
            ids,
            claims,
            as_of,
            cutoff_age_ms,
            stable_at,
            brief,
        } = answered;
        if brief != wants_brief {
            return None; // it is of a release that knows no brief answers
        }
        let text = RawValue::from_string(String::from_utf8(text.into()).ok()?)
            .ok()?
            .into();
        let relayed = Some(RelayedAnswer { text, ids, claims });
        Some(AnswerPage {
            relayed,
            copies_consulted: 1,
            freshness_ms: Some(cutoff_age_ms),
            stable_at,
            ..self.page(as_of)
        })
    }

    /// The answer to one question for another node to give its clients; nothing if this node has
    /// none by itself.
    pub(crate) async fn answer_for_another(
        self: &Arc<Self>,
        AnswerRequest {
            question,
            lens,
            brief,
        }: AnswerRequest,
    ) -> Result<Option<WireAnswer>, ReadError> {
        self.replica.must_answer()?;
        let now = self.node.store.reader().now(self.node.clock.wall_ms());
        let detail = if brief {
            AnswerDetail::Brief
        } else {
            AnswerDetail::Full
        };
        let plan = QueryPlan::by_default(question, lens);
        let page = self.from_own_store(&plan, now).await?;
        let page = page.filter(|page| !lacks_votes(&plan, page));
        Ok(page.and_then(
            |AnswerPage {
                 answers,
                 as_of,
                 freshness_ms,
                 stable_at,
                 ..
             }| {
                let (answer, cutoff_age_ms) = answers.first().zip(freshness_ms)?;
                let text = answer.text(detail);
                let ids: Vec<_> = answer
                    .claims
                    .iter()
                    .map(|claim| claim.id)
                    .take(ANSWER_IDS_MAX)
                    .collect();
                let fits = text.get().len() <= ANSWER_BYTES_MAX && !ids.is_empty();
                let text = Bytes::copy_from_slice(text.get().as_bytes());
                let claims = answer.claims.len() as u64;
                fits.then_some(WireAnswer {
                    text,
                    ids,
                    claims,
                    as_of,
                    cutoff_age_ms,
                    stable_at,
                    brief,
                })
            },
        ))
    }
}
