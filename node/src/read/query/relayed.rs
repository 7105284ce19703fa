//! Relayed answers: an owner resolves a question and sends only the answer, so the claims stay on
//! that owner.

use crate::read::query::own_store::OwnAnswer;
use crate::read::query::unread_part;
use crate::read::view::ReadView;
use ::cluster::NodeId;
use api::database::{
    AnswerDetail, AnswerPage, QueryPlan, QuestionSelection, ReadError, RelayedAnswer,
};
use futures_util::future::join_all;
use model::lens::{LensFeature, Rule};
use model::{Home, Question, Stamp};
use proto::limits::{ANSWER_BYTES_MAX, ANSWER_IDS_MAX};
use proto::{AnswerReply, AnswerRequest, Bytes, RelayOutcome, RelayedQuestion, WireAnswer};
use resolve::answer_cache::QuestionSize;
use resolve::curation::aliases::has_other_names;
use serde_json::value::RawValue;

impl ReadView {
    /// Picks the nearest eligible owner to resolve a query, and builds its request. Returns `None`
    /// if the query cannot be relayed, or there is no such owner.
    pub(super) fn whom_to_ask_for_an_answer(
        &self,
        plan: &QueryPlan,
    ) -> Option<(NodeId, RelayedQuestion)> {
        let QuestionSelection {
            subject: Some(subject),
            predicate: Some(predicate),
            ..
        } = &plan.selection
        else {
            return None;
        };
        // While earlier releases may be in the cluster, all questions share one default lens.
        let settings = self.rulings(Stamp::MAX).lenses;
        let inherited =
            (!settings.version.has(LensFeature::RuledSettings)).then_some(settings.default_lens);
        let question = Question {
            subject: subject.clone(),
            predicate: predicate.clone(),
        };
        let plain = QueryPlan {
            limit: plan.limit,
            detail: plan.detail,
            // From lens version 6 on, `statements` makes no difference to the answer.
            statements: plan.statements && settings.version.has(LensFeature::Lists),
            ..QueryPlan::by_default(question.clone(), plan.lens)
        };
        // A caller that asks for constraints also needs the claims behind them.
        if self.gatherer.node.is_alone()
            || self.gatherer.is_current()
            || plan.rule() == Some(Rule::Constraints)
            || plain != *plan
            || has_other_names(&plan.selection)
        {
            return None;
        }
        let others = self
            .gatherer
            .candidates(Home::of(&question.subject))
            .into_iter()
            .filter(|other| other.is_eligible && other.node != self.gatherer.node.id);
        let nearest = others.min_by_key(|other| (other.latency_us, other.node))?;
        Some((
            nearest.node,
            RelayedQuestion {
                question,
                lens: plan.lens.or(inherited),
                brief: plan.detail == AnswerDetail::Brief,
            },
        ))
    }

    /// Asks another node for a rendered answer. Returns `None` if it fails or declines.
    pub(super) async fn answer_of_another(
        &self,
        (node, request): (NodeId, RelayedQuestion),
    ) -> Option<AnswerPage> {
        if self.gatherer.token().is_some() {
            let homes = [Home::of(&request.question.subject)].into_iter().collect();
            self.gatherer.catch_up(node, homes).await.ok()?;
        }
        let wants_brief = request.brief;
        let answered = self
            .gatherer
            .node
            .peers
            .answer(node, request, self.gatherer.node.settings.read_deadline)
            .await?;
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
            return None; // the peer's release does not support brief answers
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
            ..self.empty_page(as_of)
        })
    }

    /// Resolves questions that another node has relayed here. In a batch, large questions are
    /// deferred so that they do not delay the others.
    pub(crate) async fn answers_for_another(
        &self,
        AnswerRequest(questions): AnswerRequest,
    ) -> Result<AnswerReply, ReadError> {
        self.gatherer.node.store.state.note_single_request();
        let size = match questions.len() {
            1 => QuestionSize::Any,
            _ => QuestionSize::Small,
        };
        let bytes_max = ANSWER_BYTES_MAX / questions.len().max(1);
        let answer = |asked: RelayedQuestion| async move {
            let plan = QueryPlan::by_default(asked.question, asked.lens);
            let answer = match self.answer_here(&plan, size).await {
                Ok(OwnAnswer::Page(page)) if unread_part(&plan, &page).is_none() => {
                    to_wire(&page, asked.brief)
                }
                Ok(OwnAnswer::TooLarge) => return RelayOutcome::Deferred,
                // The caller then asks for the claims, and learns of the error.
                Ok(OwnAnswer::Page(_) | OwnAnswer::None) | Err(_) => None,
            };
            match answer.filter(|answer| answer.text.len() <= ANSWER_BYTES_MAX) {
                Some(answer) if answer.text.len() <= bytes_max => RelayOutcome::Answered(answer),
                Some(_) => RelayOutcome::Deferred,
                None => RelayOutcome::Declined,
            }
        };
        Ok(AnswerReply(
            join_all(questions.into_iter().map(answer)).await,
        ))
    }
}

/// Encodes a page's answer for relaying. `None` if it has no answer, or its freshness is unknown.
fn to_wire(page: &AnswerPage, brief: bool) -> Option<WireAnswer> {
    let answer = page.answers.first().filter(|it| !it.claims.is_empty())?;
    let detail = match brief {
        true => AnswerDetail::Brief,
        false => AnswerDetail::Full,
    };
    let ids = answer.claims.iter().map(|claim| claim.id);
    Some(WireAnswer {
        cutoff_age_ms: page.freshness_ms?,
        text: Bytes::copy_from_slice(api::answer_text(answer, detail).get().as_bytes()),
        ids: ids.take(ANSWER_IDS_MAX).collect(),
        claims: answer.claims.len() as u64,
        as_of: page.as_of,
        stable_at: page.stable_at,
        brief,
    })
}
