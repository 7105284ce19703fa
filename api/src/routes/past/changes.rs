//! The answers that differ between two times.

use crate::answer::changes_result;
use crate::database::ChangesPlan;
use crate::problem::RequestFault;
use crate::query::{self, ChangesQuery, ChangesRequest, QueryCursor};
use crate::routes::App;
use crate::routes::audit::{AnswerFacts, AuditedQuestion, noted};
use crate::routes::describe::QueryProblems;
use crate::routes::served::Requester;
use api_types::answer::{AnswerChanges, ChangesMeta};
use axum::extract::RawQuery;
use axum::response::Response;
use model::record::PredicateRule;
use std::ops::RangeInclusive;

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
    compare(&app, who, "/v1/changes", request, Vec::new()).await
}

/// Responds with one page of changed answers, applying the unsigned rules in `trial` at the later
/// time.
pub(in crate::routes) async fn compare(
    app: &App,
    who: Requester,
    route: &'static str,
    request: ChangesRequest,
    trial: Vec<PredicateRule>,
) -> Result<Response, RequestFault> {
    let (database, terms) = (app.database()?, &request.common.terms);
    let present = database.present().await?;
    let import = match request.source {
        Some(source) => database.import_times(source, terms.as_of).await?,
        None => None,
    };
    let (before_import, after_import) = import.map(RangeInclusive::into_inner).unzip();
    let to = match terms.as_of.or(after_import) {
        Some(to) => to,
        None => database.scan_time(terms.consistency).await?,
    };
    // Clamp `from` to `to`: a `from` after the import, or in the future, yields no changes.
    let from = request.from.or(before_import).unwrap_or(to).min(to);
    let plan = ChangesPlan {
        terms: terms.clone(),
        from,
        to,
        only_claimed: request.only_claimed,
        source: request.source,
        trial: trial.into(),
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
        route,
        parameters: &request.common.parameters,
        filled_in: &[],
        lens: terms.lens.unwrap_or(present.lenses.default_lens),
    };
    let result = serde_json::to_vec(&changes_result(&page)).or(Err(RequestFault::Internal))?;
    let sent = (vec![result.into()], &meta);
    noted(app, who, &question, AnswerFacts::of(&present), sent)
}
