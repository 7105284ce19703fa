//! The history of one answer, from now backwards.
//!
//! The question is answered before and after each of its statements and retractions. If the answers
//! at the two ends of a gap between them differ, bisection finds the moment.

use super::just_before;
use crate::answer::{held_answer, hold_the_same, step_claim};
use crate::database::{ClaimView, QueryPlan, ResolvedQuestion, ValidAt};
use crate::problem::RequestFault;
use crate::query::{self, HistoryQuery, QueryCursor};
use crate::routes::App;
use crate::routes::audit::{AnswerFacts, AuditedQuestion, noted};
use crate::routes::describe::QueryProblems;
use crate::routes::served::Requester;
use api_types::answer::{AnswerHistory, HistoryResult, HistoryStep};
use axum::extract::RawQuery;
use axum::response::Response;
use model::lens::{ExclusionReason, Rule};
use model::{RecordId, Stamp};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A page ends early, with a cursor, after so long.
const PAGE_TIME_MAX: Duration = Duration::from_secs(1);
/// The most retractions whose times are looked up. Others show if they change the answer.
const RETRACTIONS_MAX: usize = 100;
/// The most claims that a step shows.
const STEP_CLAIMS_MAX: usize = 20;

/// A statement, whose claims may have several stamps, or a retraction.
struct QuestionEvent<'a> {
    first: Stamp,
    last: Stamp,
    cause: &'static str,
    claims: Vec<&'a ClaimView>,
}

/// One question, to be asked as of any time.
struct PastQuestion<'a> {
    app: &'a App,
    plan: &'a QueryPlan,
}

type PastAnswer = Option<Arc<ResolvedQuestion>>;

/// The history of an answer: each statement and retraction, and each change, the latest first.
#[utoipa::path(
    get, path = "/v1/history", tag = "read", params(HistoryQuery),
    responses(
        (status = 200, description = "One page of steps.", body = AnswerHistory),
        QueryProblems,
    ),
)]
pub(crate) async fn history(
    app: App,
    who: Requester,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    let (question, request) = query::history(query.as_deref())?;
    let deadline = app.monotonic() + PAGE_TIME_MAX;
    let every_claim = QueryPlan {
        lens: Some(Rule::None.into()),
        valid_at: ValidAt::Any,
        ..request.terms.clone()
    };
    let page = Box::pin(app.database()?.query(every_claim)).await?;
    let past = PastQuestion {
        app: &app,
        plan: &request.terms,
    };
    let mut steps = Vec::new();
    let mut rest = None;
    if let Some(all) = page.answers.first() {
        let has_room =
            |steps: usize| steps == 0 || steps < request.limit.get() && app.monotonic() < deadline;
        rest = Box::pin(past.walk(all, page.as_of, &mut steps, has_room)).await?;
    }
    let cursor = rest.map(|as_of| QueryCursor {
        as_of,
        after: question.clone(),
    });
    let result = serde_json::value::to_raw_value(&HistoryResult { steps });
    let result = Arc::from(result.or(Err(RequestFault::Internal))?);
    let cursor = cursor.map(|cursor| cursor.print(&request.digest));
    let printed = std::slice::from_ref(&result);
    let meta = app.page_meta(&request.parameters, printed, cursor).await?;
    let audited = AuditedQuestion {
        route: "/v1/history",
        parameters: &request.parameters,
        filled_in: &[],
        lens: request.terms.lens.unwrap_or(page.lenses.default_lens),
        subject: Some(&question.subject),
    };
    let sent = (vec![result.get().to_owned().into()], &meta);
    noted(&app, who, &audited, AnswerFacts::of(&page), sent)
}

impl PastQuestion<'_> {
    /// Adds the steps up to `until`, the latest first. Returns the time up to which some are left.
    async fn walk(
        &self,
        all: &ResolvedQuestion,
        mut until: Stamp,
        steps: &mut Vec<HistoryStep>,
        has_room: impl Fn(usize) -> bool,
    ) -> Result<Option<Stamp>, RequestFault> {
        let step = |as_of: Stamp, changed, holds: &PastAnswer, cause: &'static str| HistoryStep {
            as_of: as_of.to_string(),
            changed,
            holds: held_answer(holds.as_deref()),
            cause: cause.into(),
            claims: Vec::new(),
        };
        let mut later = self.at(until).await?;
        for event in self.events(all).await?.into_iter().rev() {
            let after = self.at(event.last).await?;
            loop {
                if !has_room(steps.len()) {
                    return Ok(Some(until));
                }
                if until <= event.last || hold_the_same(after.as_deref(), later.as_deref()) {
                    break;
                }
                let (before, since) = self.last_change((event.last, until), &later).await?;
                steps.push(step(since, true, &later, "other"));
                (until, later) = (before, self.at(before).await?);
            }
            until = just_before(event.first);
            later = self.at(until).await?;
            let changed = !hold_the_same(later.as_deref(), after.as_deref());
            let claims = event.claims.iter().take(STEP_CLAIMS_MAX);
            steps.push(HistoryStep {
                claims: claims.map(|claim| step_claim(all, claim)).collect(),
                ..step(event.last, changed, &after, event.cause)
            });
        }
        Ok(None)
    }

    async fn at(&self, as_of: Stamp) -> Result<PastAnswer, RequestFault> {
        let plan = QueryPlan {
            as_of: Some(as_of),
            ..self.plan.clone()
        };
        let mut page = Box::pin(self.app.database()?.query(plan)).await?;
        Ok(page.answers.pop())
    }

    /// Narrows a stretch at whose end the answer is `holds`, and another at its beginning, to a
    /// millisecond.
    async fn last_change(
        &self,
        (mut before, mut since): (Stamp, Stamp),
        holds: &PastAnswer,
    ) -> Result<(Stamp, Stamp), RequestFault> {
        while since.ms() - before.ms() > 1 {
            let middle = Stamp::end_of_ms(before.ms().midpoint(since.ms()));
            match hold_the_same(self.at(middle).await?.as_deref(), holds.as_deref()) {
                true => since = middle,
                false => before = middle,
            }
        }
        Ok((before, since))
    }

    /// The statements and the retractions of the period that is asked for, the earliest first.
    async fn events<'a>(
        &self,
        all: &'a ResolvedQuestion,
    ) -> Result<Vec<QuestionEvent<'a>>, RequestFault> {
        let event = |stamp, cause, claims| QuestionEvent {
            first: stamp,
            last: stamp,
            cause,
            claims,
        };
        let is_meant = |claim: &&ClaimView| {
            let validity = claim.assertion.validity;
            match self.plan.valid_at {
                ValidAt::Any => true,
                ValidAt::Moment(moment) => validity.contains(moment),
                ValidAt::AsOf => (validity.to()).is_none_or(|to| to > claim.received_at.into()),
            }
        };
        let claims = all.claims.iter().filter(is_meant);
        let mut events = Vec::from_iter(claims.map(|it| event(it.received_at, "claim", vec![it])));
        let mut retracted = BTreeMap::<(RecordId, bool), Vec<_>>::new();
        for excluded in &all.resolution.excluded {
            let by = if let ExclusionReason::SourceWithdrawn { by, .. } = excluded.reason {
                (by, false)
            } else if let ExclusionReason::Retracted(by) | ExclusionReason::Quarantined(by) =
                excluded.reason
            {
                (by, true)
            } else {
                continue;
            };
            if let Some(claim) = all.claims.get(excluded.claim).filter(is_meant) {
                retracted.entry(by).or_default().push(claim);
            }
        }
        for ((by, has_subject), claims) in retracted.into_iter().take(RETRACTIONS_MAX) {
            let claim = claims.first().filter(|_| has_subject);
            let subject = claim.map(|claim| claim.assertion.subject.clone());
            if let Ok(found) = Box::pin(self.app.database()?.record(by, subject)).await {
                events.push(event(found.received_at, "retraction", claims));
            }
        }
        events.sort_by_key(|event| event.first);
        events.dedup_by(|next, event| {
            let statement = |event: &QuestionEvent<'a>| {
                let claim = &event.claims.first()?.assertion;
                Some((event.cause, &claim.authors, claim.timestamp))
            };
            let is_one = next.first == event.last || statement(next) == statement(event);
            if is_one {
                event.last = next.last;
                event.claims.append(&mut next.claims);
            }
            is_one
        });
        Ok(events)
    }
}
