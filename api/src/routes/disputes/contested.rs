//! The contested questions, sorted and counted.

use crate::answer::{
    PrintedAnswer, held_answer, named_period, print_part, supported_values, values_left_out,
};
use crate::database::{AnsweredDispute, AuthorRole, ClaimWindow, ContestedPlan};
use crate::problem::RequestFault;
use crate::query::{self, ContestedQuery, RankedCursor};
use crate::routes::App;
use crate::routes::audit::{AnswerFacts, AuditedQuestion, noted};
use crate::routes::describe::QueryProblems;
use crate::routes::served::Requester;
use api_types::answer::{ContestedList, ContestedMeta, ContestedResult, Decimal, ListedConflict};
use api_types::time::valid_time_text;
use axum::extract::RawQuery;
use axum::response::Response;
use model::lens::Rule;
use std::sync::Arc;

/// Limits the list of contested questions to the first 20 claims for each value.
const SHOWN_CLAIMS: ClaimWindow = ClaimWindow { from: 0, max: 20 };

/// List the contested questions, the worst first, with their number by kind.
///
/// Aliases are followed, and each validity period is judged by itself. A question that a curator
/// has decided is left out until a later claim disagrees. The node keeps a summary of all disputes,
/// which each request advances: while `meta.survey.complete` is false, ask again.
#[utoipa::path(
    get, path = "/v1/contested", tag = "read", params(ContestedQuery),
    responses(
        (status = 200, description = "One page of questions.", body = ContestedList),
        QueryProblems,
    ),
)]
pub(crate) async fn contested(
    app: App,
    who: Requester,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    let request = query::contested(query.as_deref())?;
    let chosen = app.database()?.contested(request.plan.clone()).await?;
    let cursor = chosen
        .next
        .map(|(weight, after)| RankedCursor { weight, after });
    let questions = Vec::from_iter(
        chosen
            .rows
            .iter()
            .filter_map(|row| listed(row, &request.plan)),
    );
    let answers = Vec::from_iter(questions.iter().map(|row| Arc::clone(&row.answer)));
    let cursor = cursor.map(|cursor| cursor.print(&request.digest));
    let meta = ContestedMeta {
        page: app.page_meta(&request.parameters, &answers, cursor).await?,
        survey: chosen.survey,
    };
    let result = ContestedResult {
        questions,
        total: chosen.total,
        counts: chosen.counts,
    };
    let question = AuditedQuestion {
        route: "/v1/contested",
        parameters: &request.parameters,
        filled_in: &[],
        lens: Rule::Skeptic.into(),
    };
    let facts = chosen
        .rows
        .iter()
        .map(|row| AnswerFacts::of(&row.page))
        .reduce(AnswerFacts::and);
    let result = serde_json::to_vec(&result).or(Err(RequestFault::Internal))?;
    let sent = (vec![result.into()], &meta);
    noted(&app, who, &question, facts.unwrap_or_default(), sent)
}

/// Renders a dispute as a row of the list; `None` if the question no longer has claims.
fn listed(row: &AnsweredDispute, plan: &ContestedPlan) -> Option<ListedConflict<PrintedAnswer>> {
    let AnsweredDispute {
        conflict,
        page,
        holds: held,
        without,
    } = row;
    let answer = page.answers.first()?;
    let question = &answer.question;
    Some(ListedConflict {
        subject: question.subject.to_string(),
        predicate: question.predicate.to_string(),
        kind: conflict.kind.as_str().into(),
        score: Decimal(conflict.score),
        spread: Decimal((conflict.spread * 1e6).round() / 1e6),
        period: conflict
            .period
            .and_then(|period| named_period(period, answer.candidates())),
        valid_at: conflict.moment.map(valid_time_text),
        other_periods: conflict.other_periods,
        answer: print_part(answer, SHOWN_CLAIMS),
        holds: held_answer(held.as_deref()),
        values: held.as_deref().map(supported_values).unwrap_or_default(),
        values_left_out: held.as_deref().and_then(values_left_out),
        without: matches!(plan.author, Some((_, AuthorRole::Decides)))
            .then(|| held_answer(without.as_deref())),
    })
}
