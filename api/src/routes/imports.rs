//! Lists the history of imports, and tells an importer where a source's tables stand.

use super::describe::QueryProblems;
use super::{App, DescribedRoutes};
use crate::problem::RequestFault;
use crate::query::{ImportsQuery, NextImportQuery, imports};
use api_types::answer::{ImportList, NextImport};
use axum::Json;
use axum::extract::RawQuery;
use utoipa_axum::routes;

/// Returns the routes that read the history of imports.
pub(super) fn routes() -> DescribedRoutes {
    DescribedRoutes::default()
        .routes(routes!(list_imports))
        .routes(routes!(next_import))
}

/// List the imports, the latest first.
///
/// A key with prefixes sees the imports whose tables lie within the subjects that it may read or
/// write.
#[utoipa::path(
    get, path = "/v1/imports", tag = "read", params(ImportsQuery),
    responses(
        (status = 200, description = "One page of imports.", body = ImportList),
        QueryProblems,
    ),
)]
async fn list_imports(
    app: App,
    RawQuery(query): RawQuery,
) -> Result<Json<ImportList>, RequestFault> {
    let plan = imports::listing(query.as_deref())?;
    Ok(Json(app.database()?.imports(plan).await?))
}

/// Get a name for a new import, and a source's latest import and tables.
///
/// The read is always current. It reserves nothing.
#[utoipa::path(
    get, path = "/v1/imports/next", tag = "read", params(NextImportQuery),
    responses(
        (status = 200, description = "The facts for the next import.", body = NextImport),
        QueryProblems,
    ),
)]
async fn next_import(
    app: App,
    RawQuery(query): RawQuery,
) -> Result<Json<NextImport>, RequestFault> {
    let plan = imports::next(query.as_deref())?;
    Ok(Json(app.database()?.next_import(plan).await?))
}
