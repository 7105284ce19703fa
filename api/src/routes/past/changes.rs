//! The answers that differ between two times.

use crate::access::GuardedDatabase;
use crate::answer::changes_result;
use crate::database::{ChangesPlan, SearchPlan};
use crate::problem::RequestFault;
use crate::query::{self, ChangesQuery, ChangesRequest, QueryCursor};
use crate::routes::App;
use crate::routes::audit::{AnswerFacts, AuditedQuestion, noted};
use crate::routes::describe::QueryProblems;
use crate::routes::served::Requester;
use api_types::answer::{AnswerChanges, ChangesMeta};
use axum::extract::RawQuery;
use axum::response::Response;
use model::Stamp;
use model::search::ClaimSearch;
use std::num::NonZeroUsize;

/// List the answers that differ between two times, or that one import changed.
///
/// All questions are compared, in the order of subject and predicate. A page takes a limited time,
/// so it may be empty although `meta.cursor` says that more follows.
#[utoipa::path(
    get, path = "/v1/changes", tag = "read", params(ChangesQuery),
    responses(
        (status = 200, description = "One page of changed answers.", body = AnswerChanges),
        QueryProblems,
    ),
)]
pub(crate) async fn changes(
    app: App,
    who: Requester,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    let request = query::changes(query.as_deref())?;
    let (database, terms) = (app.database()?, &request.common.terms);
    let present = database.present().await?;
    let [from, to] = Box::pin(times(database, &request, present.as_of)).await?;
    let plan = ChangesPlan {
        terms: terms.clone(),
        from,
        to,
        only_claimed: request.only_claimed,
        source: request.source,
    };
    let page = database.changes(plan).await?;
    let last = page.next.clone().or_else(|| request.common.resumed.clone());
    let cursor = last.map(|after| QueryCursor {
        as_of: to,
        after,
        rest: page.next_period,
    });
    let meta = ChangesMeta {
        from: from.to_string(),
        to: to.to_string(),
        cursor: cursor.map(|cursor| cursor.print(&request.common.digest)),
        may_be_incomplete: page.may_be_incomplete || app.may_be_incomplete(),
    };
    let question = AuditedQuestion {
        route: "/v1/changes",
        parameters: &request.common.parameters,
        filled_in: &[],
        lens: terms.lens.unwrap_or(present.lenses.default_lens),
        subject: None,
    };
    let result = serde_json::to_vec(&changes_result(&page)).or(Err(RequestFault::Internal))?;
    let sent = (vec![result.into()], &meta);
    noted(&app, who, &question, AnswerFacts::of(&present), sent)
}

/// The two times of a request. Those of an import are just before its first claim, and its last.
async fn times(
    database: GuardedDatabase<'_>,
    request: &ChangesRequest,
    now: Stamp,
) -> Result<[Stamp; 2], RequestFault> {
    let to = request.common.terms.as_of;
    let Some(source) = request.source else {
        return Ok([request.from.unwrap_or(Stamp::ZERO), to.unwrap_or(now)]);
    };
    let latest_until = async |until| {
        let plan = SearchPlan {
            search: ClaimSearch {
                source: Some(source),
                until,
                ..ClaimSearch::default()
            },
            limit: NonZeroUsize::MIN,
            weights: None,
            waits: true,
            aliases: None,
        };
        let found = database.search(plan).await?.found;
        Ok::<_, RequestFault>(found.first().map(|claim| claim.accepted))
    };
    let to = match to {
        Some(to) => to,
        None => latest_until(None).await?.unwrap_or(now),
    };
    if let Some(from) = request.from {
        return Ok([from, to]);
    }
    // The source is mostly accepted first. If it is not, go back in growing steps.
    let stored = database.record(source, None).await;
    let mut from = stored
        .map_or(to, |source| source.received_at.min(to))
        .previous();
    let mut step_ms = 1_u64;
    while let Some(earlier) = latest_until(Some(from)).await? {
        from = Stamp::end_of_ms(earlier.ms().saturating_sub(step_ms));
        step_ms = step_ms.saturating_mul(2);
    }
    Ok([from, to])
}
