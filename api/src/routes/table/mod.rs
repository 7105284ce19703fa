//! The resolved table: pages of rows, and their count.

mod file;
mod imports;
mod review;

use super::audit::{AnswerFacts, AuditedQuestion, note};
use super::describe::QueryProblems;
use super::served::Requester;
use super::{App, DescribedRoutes, reply};
use crate::answer::listed_decision;
use crate::database::TableReading;
use crate::problem::RequestFault;
use crate::query::{self, DecisionsQuery, RowCountQuery, TableQuery, TableRequest};
use api_types::answer::{DecisionList, DecisionsResult, RowCountAnswer, TableAnswer, TableResult};
use axum::body::Bytes;
use axum::extract::RawQuery;
use axum::response::Response;
use serde::Serialize;
use utoipa_axum::routes;

pub(super) fn routes() -> DescribedRoutes {
    DescribedRoutes::default()
        .routes(routes!(table))
        .routes(routes!(count_rows))
        .routes(routes!(review::review))
        .routes(routes!(decisions))
        .routes(routes!(imports::statements))
        .routes(routes!(imports::count_changes))
}

pub(super) fn file_routes() -> DescribedRoutes {
    DescribedRoutes::default()
        .routes(routes!(file::table_csv))
        .routes(routes!(file::table_parquet))
}

/// List the values that hold, with a row for each subject and period.
///
/// Unlike a query, it follows aliases and covers all periods by default. A page is limited in size
/// and time, so it may be short or empty although `meta.cursor` says that more follows.
#[utoipa::path(
    get, path = "/v1/table", tag = "read", params(TableQuery),
    responses((status = 200, description = "One page of rows.", body = TableAnswer), QueryProblems),
)]
async fn table(
    app: App,
    who: Requester,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    let request = query::table(query, TableQuery::NAMES)?;
    let page = app.database()?.table(request.plan.clone()).await?;
    let cursor = page
        .next
        .map(|place| request.cursor(page.reading.page.as_of, &place));
    let result = printed(&TableResult { rows: page.rows })?;
    let (question, facts) = audited("/v1/table", &request, &page.reading);
    note(&app, who, &question, facts, result.clone());
    let mut meta = page.reading.into_meta(cursor);
    meta.read_all = !request.plan.order.is_empty();
    reply::json(&result, &meta)
}

/// Count the rows of the table, in total or grouped by a column.
#[utoipa::path(
    get, path = "/v1/table/count", tag = "read", params(RowCountQuery),
    responses((status = 200, description = "The counts.", body = RowCountAnswer), QueryProblems),
)]
async fn count_rows(
    app: App,
    who: Requester,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    let request = query::table(query, RowCountQuery::NAMES)?;
    let (counts, reading) = app.database()?.count_rows(request.plan.clone()).await?;
    let result = printed(&counts)?;
    let (question, facts) = audited("/v1/table/count", &request, &reading);
    note(&app, who, &question, facts, result.clone());
    reply::json(&result, &reading.into_meta(None))
}

/// List the cells that curators have decided, the newest first.
///
/// The list includes gold standards and the judgements of reviews. Each page scans the whole table.
#[utoipa::path(
    get, path = "/v1/decisions", tag = "read", params(DecisionsQuery),
    responses((status = 200, description = "One page.", body = DecisionList), QueryProblems),
)]
async fn decisions(
    app: App,
    who: Requester,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    let request = query::decisions(query.as_deref())?;
    let page = app.database()?.decisions(request.plan.clone()).await?;
    let cursor = (page.next).map(|place| request.cursor(page.reading.page.as_of, &place));
    let result = printed(&DecisionsResult {
        decisions: page.cells.iter().filter_map(listed_decision).collect(),
        total: page.total,
    })?;
    let (question, facts) = audited("/v1/decisions", &request, &page.reading);
    note(&app, who, &question, facts, result.clone());
    reply::json(&result, &page.reading.into_meta(cursor))
}

fn printed(result: &impl Serialize) -> Result<Vec<Bytes>, RequestFault> {
    Ok(vec![
        serde_json::to_vec(result)
            .or(Err(RequestFault::Internal))?
            .into(),
    ])
}

/// Builds the audit details of a table read. They list no claims, since rows name none.
fn audited<'a>(
    route: &'static str,
    request: &'a TableRequest,
    reading: &TableReading,
) -> (AuditedQuestion<'a>, AnswerFacts) {
    let terms = &request.plan.terms;
    let question = AuditedQuestion {
        route,
        parameters: &request.parameters,
        filled_in: &[],
        lens: terms.lens.unwrap_or(reading.page.lenses.default_lens),
    };
    let mut facts = AnswerFacts::of(&reading.page);
    facts.is_aliased = terms.selection.follow_aliases;
    (question, facts)
}
