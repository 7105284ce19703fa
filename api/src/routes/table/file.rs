//! The resolved table as a file. One pass finds its columns, and a second one, as of the same time,
//! sends its rows: so memory does not grow with them.

use super::audited;
use crate::database::{TablePage, TablePlan, TableReading};
use crate::problem::RequestFault;
use crate::query::{self, TableFileQuery, TableRequest, refuse};
use crate::routes::App;
use crate::routes::audit::note;
use crate::routes::describe::QueryProblems;
use crate::routes::layers::RequestPermit;
use crate::routes::served::Requester;
use api_types::answer::{ResolvedRow, TableMeta};
use axum::Extension;
use axum::body::Body;
use axum::extract::RawQuery;
use axum::response::{AppendHeaders, IntoResponse as _, Response};
use futures_util::stream;
use model::table::TableColumn;
use model::{InputRefusal, RefusalCode};
use serde::Serialize;
use std::io;
use std::num::NonZeroUsize;
use tabular::{FileChunks, FileFormat, FoundColumns};
use utoipa::ToSchema;

/// The maximum number of rows encoded before yielding to other requests.
const CHUNK_ROWS_MAX: usize = 128;

/// An Apache Parquet file.
#[derive(Serialize, ToSchema)]
#[schema(format = Binary)]
struct ParquetFile(String);

/// Get the table as CSV.
///
/// The header `stemedb-as-of` gives the table's time, and `stemedb-gaps` counts its omissions. If
/// the node cannot continue, the response is aborted, so that no client mistakes it for complete.
#[utoipa::path(
    get, path = "/v1/table.csv", tag = "read", params(TableFileQuery),
    responses(
        (status = 200, description = "All rows.", body = String, content_type = "text/csv"),
        QueryProblems,
    ),
)]
pub(super) async fn table_csv(
    app: App,
    who: Requester,
    Extension(permit): Extension<RequestPermit>,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    let request = query::table(query, TableFileQuery::NAMES)?;
    let is_raw = request.parameters.is_wanted("raw")?;
    Box::pin(file(app, who, permit, request, FileFormat::Csv { is_raw })).await
}

/// Get the table as Parquet, with typed columns.
///
/// Headers and errors are the same as for `/v1/table.csv`.
#[utoipa::path(
    get, path = "/v1/table.parquet", tag = "read", params(TableFileQuery),
    responses(
        (
            status = 200,
            description = "All rows.",
            body = inline(ParquetFile),
            content_type = "application/vnd.apache.parquet",
        ),
        QueryProblems,
    ),
)]
pub(super) async fn table_parquet(
    app: App,
    who: Requester,
    Extension(permit): Extension<RequestPermit>,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    let request = query::table(query, TableFileQuery::NAMES)?;
    Box::pin(file(app, who, permit, request, FileFormat::Parquet)).await
}

async fn file(
    app: App,
    who: Requester,
    permit: RequestPermit,
    request: TableRequest,
    format: FileFormat,
) -> Result<Response, RequestFault> {
    let (route, media_type) = match format {
        FileFormat::Csv { .. } => ("/v1/table.csv", "text/csv; charset=utf-8"),
        FileFormat::Parquet => ("/v1/table.parquet", "application/vnd.apache.parquet"),
    };
    let mut plan = request.plan.clone();
    let has_all_rows = request.parameters.text("limit").is_none();
    if has_all_rows {
        plan.terms.limit = NonZeroUsize::MAX;
    }
    let mut pages = TablePages {
        app: app.clone(),
        rest: Some(TablePlan {
            skips_sorting: has_all_rows, // the order does not affect the set of columns
            ..plan.clone()
        }),
    };
    let mut found = FoundColumns::default();
    let mut meta = TableMeta::default();
    let mut unnoted = Some(who);
    while let Some((rows, reading)) = pages.next().await? {
        if let Some(who) = unnoted.take() {
            plan.terms.as_of = Some(reading.page.as_of);
            let (question, facts) = audited(route, &request, &reading);
            note(&app, who, &question, facts, Vec::new());
        }
        let too_wide = || {
            refuse(
                RefusalCode::MissingField,
                "columns",
                "at most 16,000 columns",
            )
        };
        rows.iter()
            .try_for_each(|row| found.take(row))
            .or(Err(too_wide()))?;
        meta.append(reading.into_meta(None));
    }
    // A file cannot carry a visible warning, so fail if it is empty and a condition names a column
    // without values.
    let is_tested = |name: &&String| {
        plan.conditions
            .iter()
            .filter_map(|it| it.column.predicate())
            .any(|it| it.as_str() == *name)
    };
    if let Some(name) = meta
        .absent
        .iter()
        .find(is_tested)
        .filter(|_| found.units().next().is_none())
    {
        let expected = format!("a column of the table: no value holds for “{name}”");
        return Err(RequestFault::Parameter(InputRefusal::new(
            RefusalCode::UnknownValue,
            "where",
            expected,
        )));
    }
    let wanted = Vec::from_iter(
        plan.columns
            .iter()
            .filter_map(TableColumn::predicate)
            .map(ToString::to_string),
    );
    let chunks = FileChunks::new(
        found.into_layout(&wanted, &meta.absent, plan.details),
        format,
    );
    let body = FileBody {
        pages: TablePages {
            app,
            rest: Some(plan),
        },
        rows: Vec::new().into_iter(),
        chunks: Some(chunks.or(Err(RequestFault::Internal))?),
        _permit: permit,
    };
    let body = Body::from_stream(stream::try_unfold(Box::new(body), FileBody::next));
    Ok((headers(media_type, meta), body).into_response())
}

fn headers(media_type: &str, meta: TableMeta) -> AppendHeaders<Vec<(&'static str, String)>> {
    let mut headers = vec![
        ("content-type", media_type.to_owned()),
        ("x-content-type-options", "nosniff".to_owned()),
        ("stemedb-as-of", meta.as_of),
    ];
    headers.extend(
        meta.gaps
            .iter()
            .map(|gap| ("stemedb-gaps", format!("{}={}", gap.reason, gap.count))),
    );
    headers.extend(
        meta.may_be_incomplete
            .then(|| (api_types::MAY_BE_INCOMPLETE, "true".to_owned())),
    );
    AppendHeaders(headers)
}

/// Iterates over the pages of a table, up to the plan's row limit.
struct TablePages {
    app: App,
    rest: Option<TablePlan>,
}

impl TablePages {
    async fn next(&mut self) -> Result<Option<(Vec<ResolvedRow>, TableReading)>, RequestFault> {
        let Some(mut plan) = self.rest.take() else {
            return Ok(None);
        };
        let TablePage {
            rows,
            next,
            reading,
            ..
        } = self.app.database()?.table(plan.clone()).await?;
        let left = NonZeroUsize::new(plan.terms.limit.get().saturating_sub(rows.len()));
        if let (Some(limit), Some(_)) = (left, &next) {
            plan.terms.limit = limit;
            plan.terms.as_of = Some(reading.page.as_of);
            plan.after = next;
            self.rest = Some(plan);
        }
        Ok(Some((rows, reading)))
    }
}

struct FileBody {
    pages: TablePages,
    /// The rows of the current page that are not sent yet.
    rows: std::vec::IntoIter<ResolvedRow>,
    chunks: Option<FileChunks>,
    _permit: RequestPermit,
}

impl FileBody {
    async fn next(mut self: Box<Self>) -> io::Result<Option<(Vec<u8>, Box<Self>)>> {
        let Some(mut chunks) = self.chunks.take() else {
            return Ok(None);
        };
        while self.rows.len() == 0 {
            match self
                .pages
                .next()
                .await
                .map_err(|fault| io::Error::other(format!("{fault:?}")))?
            {
                Some((rows, _)) => self.rows = rows.into_iter(),
                None => return Ok(Some((chunks.finish()?, self))),
            }
        }
        tokio::task::yield_now().await;
        let bytes = chunks.push(&Vec::from_iter(self.rows.by_ref().take(CHUNK_ROWS_MAX)))?;
        self.chunks = Some(chunks);
        Ok(Some((bytes, self)))
    }
}
