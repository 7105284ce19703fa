//! The contested questions, sorted and counted.

use crate::answer::{PrintedAnswer, held_answer, named_period, print_part, supported_values};
use crate::database::ClaimWindow;
use crate::problem::RequestFault;
use crate::query::{self, AuthorRole, ContestedQuery, ContestedRequest, RankedCursor};
use crate::routes::App;
use crate::routes::audit::{AnswerFacts, AuditedQuestion, noted};
use crate::routes::describe::QueryProblems;
use crate::routes::served::Requester;
use crate::survey::{Dispute, DisputeLedger, SurveyDepth, WorstConflict, about};
use api_types::answer::{
    ConflictCounts, ContestedList, ContestedMeta, ContestedResult, Decimal, ListedConflict,
};
use api_types::time::valid_time_text;
use axum::extract::RawQuery;
use axum::response::Response;
use futures_util::future::try_join;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use model::Question;
use model::comparison::ConflictKind;
use model::lens::Rule;
use std::cmp::Reverse;
use std::sync::Arc;

/// How many rows are answered at once.
const IN_FLIGHT_MAX: usize = 20;
/// The claims of each value that a row shows.
const SHOWN_CLAIMS: ClaimWindow = ClaimWindow { from: 0, max: 20 };

/// The questions of a page, before they are answered.
struct ChosenConflicts {
    rows: Vec<(Question, WorstConflict)>,
    has_more: bool,
    total: u64,
    counts: ConflictCounts,
}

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
    let depth = match request.author {
        Some(_) => SurveyDepth::Sides,
        None => SurveyDepth::Conflicts,
    };
    let advanced = app.surveys.advanced(app.database()?, depth, request.wait);
    let (chosen, survey) = {
        let (survey, progress) = advanced.await?;
        (choose(&survey.ledger, &request), progress)
    };
    let last = chosen.rows.last().filter(|_| chosen.has_more);
    let cursor = last.map(|(question, conflict)| RankedCursor {
        weight: conflict.weight,
        after: question.clone(),
    });
    let rows = Vec::from_iter(chosen.rows.iter().map(|row| answered(&app, &request, row)));
    let rows: Vec<_> = (stream::iter(rows).buffered(IN_FLIGHT_MAX).try_collect()).await?;
    let (questions, facts): (Vec<_>, Vec<_>) = rows.into_iter().flatten().unzip();
    let answers = Vec::from_iter(questions.iter().map(|row| Arc::clone(&row.answer)));
    let cursor = cursor.map(|cursor| cursor.print(&request.digest));
    let meta = ContestedMeta {
        page: app.page_meta(&request.parameters, &answers, cursor).await?,
        survey,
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
        subject: None,
    };
    let facts = facts.into_iter().reduce(AnswerFacts::and);
    let result = serde_json::to_vec(&result).or(Err(RequestFault::Internal))?;
    let sent = (vec![result.into()], &meta);
    noted(&app, who, &question, facts.unwrap_or_default(), sent)
}

fn choose(ledger: &DisputeLedger, request: &ContestedRequest) -> ChosenConflicts {
    let author = (request.author).map(|(author, role)| (ledger.number(&author), role));
    let is_listed = |dispute: &Dispute, kind: Option<ConflictKind>| {
        let Some((author, role)) = author else {
            return dispute.conflict.is_listed(kind);
        };
        let mut own = dispute.sides.iter().filter(|it| Some(it.author) == author);
        kind.is_none_or(|kind| kind == dispute.conflict.kind)
            && own.any(|side| match role {
                AuthorRole::Loses => !side.wins,
                AuthorRole::Decides => side.decides,
            })
    };
    let mut rows: Vec<_> = (ledger.disputes())
        .filter(|(question, _)| request.scope.contains(question))
        .collect();
    let count = |kind| rows.iter().filter(|(_, it)| is_listed(it, kind)).count() as u64;
    let total = count(request.kind);
    let counts = ConflictCounts {
        substance: count(Some(ConflictKind::Substance)),
        near_numbers: count(Some(ConflictKind::NearNumbers)),
        spelling: count(Some(ConflictKind::Spelling)),
    };
    let after = (request.cursor.as_ref()).map(|cursor| (Reverse(cursor.weight), &cursor.after));
    rows.retain(|(question, dispute)| {
        is_listed(dispute, request.kind)
            && Some((Reverse(dispute.conflict.weight), *question)) > after
    });
    // Stable, so that equal ones stay in the order of their questions.
    rows.sort_by_key(|(_, dispute)| Reverse(dispute.conflict.weight));
    let first = rows.iter().take(request.limit);
    ChosenConflicts {
        rows: first.map(|row| (row.0.clone(), row.1.conflict)).collect(),
        has_more: rows.len() > request.limit,
        total,
        counts,
    }
}

/// Nothing if the question has no claims any more.
async fn answered(
    app: &App,
    request: &ContestedRequest,
    (question, conflict): &(Question, WorstConflict),
) -> Result<Option<(ListedConflict<PrintedAnswer>, AnswerFacts)>, RequestFault> {
    let database = app.database()?;
    let ask = |lens, without| {
        let mut plan = about(question, lens, conflict.moment);
        plan.filter.without = without;
        plan.statements = true;
        Box::pin(database.query(plan))
    };
    let (page, mut held) = try_join(ask(Some(Rule::Skeptic.into()), None), ask(None, None)).await?;
    let held = held.answers.pop();
    let Some(answer) = page.answers.first() else {
        return Ok(None);
    };
    let row = ListedConflict {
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
        without: match request.author {
            Some((author, AuthorRole::Decides)) => {
                let answer = ask(None, Some(author)).await?.answers.pop();
                Some(held_answer(answer.as_deref()))
            }
            Some((_, AuthorRole::Loses)) | None => None,
        },
    };
    Ok(Some((row, AnswerFacts::of(&page))))
}
