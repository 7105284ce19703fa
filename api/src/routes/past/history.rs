//! The history of one answer, from now backwards.

use crate::answer::history_step;
use crate::problem::RequestFault;
use crate::query::{self, HistoryQuery, QueryCursor};
use crate::routes::App;
use crate::routes::audit::{AnswerFacts, AuditedQuestion, noted};
use crate::routes::describe::QueryProblems;
use crate::routes::served::Requester;
use api_types::answer::{AnswerHistory, HistoryResult};
use axum::extract::RawQuery;
use axum::response::Response;
use std::sync::Arc;

/// The history of an answer: each statement and retraction, and each change, the latest first.
#[utoipa::path(
    get, path = "/v1/history", tag = "read", params(HistoryQuery),
    responses(
        (status = 200, description = "One page of the answer's history.", body = AnswerHistory),
        QueryProblems,
    ),
)]
pub(crate) async fn history(
    app: App,
    who: Requester,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    let (question, request) = query::history(query.as_deref())?;
    let database = app.database()?;
    let mut page = database.present().await?;
    let history = database
        .history(question.clone(), request.terms.clone())
        .await?;
    let cursor = history.next.map(|as_of| QueryCursor {
        as_of,
        after: question,
        rest: None,
    });
    let result = serde_json::value::to_raw_value(&HistoryResult {
        steps: history.steps.iter().map(history_step).collect(),
        abridged: history.is_abridged,
    });
    if !history.steps.is_empty() {
        page.as_of = history.as_of;
    }
    // The audit log records every claim that a step shows or depends on.
    for step in history.steps {
        page.answers.extend(step.answer.map(|mut answer| {
            answer.claims.extend(step.claims);
            Arc::new(answer)
        }));
    }
    let result = Arc::from(result.or(Err(RequestFault::Internal))?);
    let cursor = cursor.map(|cursor| cursor.print(&request.digest));
    let printed = std::slice::from_ref(&result);
    let meta = app.page_meta(&request.parameters, printed, cursor).await?;
    let audited = AuditedQuestion {
        route: "/v1/history",
        parameters: &request.parameters,
        filled_in: &[],
        lens: request.terms.lens.unwrap_or(page.lenses.default_lens),
    };
    let sent = (vec![result.get().to_owned().into()], &meta);
    noted(&app, who, &audited, AnswerFacts::of(&page), sent)
}
