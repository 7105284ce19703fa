//! Table scans for imports: the earlier statements of their sources, and counts of changed answers.

use super::{audited, printed};
use crate::database::TablePage;
use crate::problem::RequestFault;
use crate::query::{self, ChangeCountQuery, StatementsQuery, TableRequest};
use crate::routes::audit::note;
use crate::routes::describe::QueryProblems;
use crate::routes::served::Requester;
use crate::routes::{App, reply};
use api_types::answer::{CountedChanges, StatementList, StatementsResult};
use axum::extract::RawQuery;
use axum::response::Response;
use model::lens::LensFeature;
use model::search::SubjectPart;
use serde::Serialize;

/// List each author's latest statement on each question and period.
///
/// An importer compares a file with the digests, and signs only what differs. Aliases are not
/// followed. A page may be empty although `meta.cursor` says that more follows.
#[utoipa::path(
    get, path = "/v1/statements", tag = "read", params(StatementsQuery),
    responses(
        (status = 200, description = "One page of statements.", body = StatementList),
        QueryProblems,
    ),
)]
pub(super) async fn statements(
    app: App,
    who: Requester,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    let request = query::statements(query)?;
    let database = app.database()?;
    let mut page = database.table(request.plan.clone()).await?;
    let prefix = request.plan.terms.selection.prefix.as_ref();
    let whole = prefix.cloned().map(SubjectPart::Beginning);
    let readable = database.reads()?.parts(prefix);
    let is_whole = readable.is_none_or(|parts| whole.is_some_and(|it| parts.contains(&it)));
    let result = StatementsResult {
        statements: std::mem::take(&mut page.statements),
        takes_editions: is_whole
            && page
                .reading
                .page
                .lenses
                .version
                .has(LensFeature::Confirmations),
    };
    page_reply(&app, who, "/v1/statements", &request, page, &result)
}

/// Count the answers that differ between `from` and `as_of`, which is now unless given.
///
/// It follows aliases by default. A page takes a limited time: add up the counts of all pages.
#[utoipa::path(
    get, path = "/v1/changes/count", tag = "read", params(ChangeCountQuery),
    responses(
        (status = 200, description = "The counts of one page.", body = CountedChanges),
        QueryProblems,
    ),
)]
pub(super) async fn count_changes(
    app: App,
    who: Requester,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    let request = query::change_counts(query)?;
    let page = app.database()?.table(request.plan.clone()).await?;
    let counts = page.changes;
    page_reply(&app, who, "/v1/changes/count", &request, page, &counts)
}

fn page_reply(
    app: &App,
    who: Requester,
    route: &'static str,
    request: &TableRequest,
    page: TablePage,
    result: &impl Serialize,
) -> Result<Response, RequestFault> {
    let cursor = (page.next).map(|place| request.cursor(page.reading.page.as_of, &place));
    let result = printed(result)?;
    let (question, facts) = audited(route, request, &page.reading);
    note(app, who, &question, facts, result.clone());
    reply::json(&result, &page.reading.into_meta(cursor))
}
