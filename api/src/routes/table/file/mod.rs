//! The resolved table as a file. Nothing is stored: every request builds the file, so that any node
//! can serve any part of it.
//!
//! | module | job |
//! |---|---|
//! | `survey` | the first pass over the rows, which finds the columns |
//! | `pass` | a further pass as of the same time, which yields the bytes |
//! | `ranges` | the part of the file that a request wants, by the rules of HTTP |
//! | `delivery` | the response: from memory if it is short, and else streamed |
//! | `readers` | precautions for DuckDB and polars |
//! | `gzip` | CSV for polars, in a form that reveals a mix of two versions |

mod delivery;
mod gzip;
mod pass;
mod ranges;
mod readers;
mod survey;

use crate::problem::{Problem, RequestFault};
use crate::query::{self, TableFileQuery, TableRequest};
use crate::routes::App;
use crate::routes::describe::QueryProblems;
use crate::routes::served::Requester;
use api_types::answer::TableMeta;
use axum::body::{Body, Bytes};
use axum::extract::RawQuery;
use axum::http::Method;
use axum::http::request::Parts;
use axum::response::{AppendHeaders, IntoResponse as _, Response};
use futures_util::stream;
use gzip::gzipped;
use pass::TableFile;
use readers::TableReader;
use serde::Serialize;
use std::convert::Infallible;
use survey::TableSurvey;
use tabular::FileFormat;
use utoipa::{IntoResponses, ToSchema};

/// The responses to range requests and conditional requests.
#[derive(IntoResponses)]
#[expect(dead_code, reason = "only describes responses")]
enum RangeResponses {
    /// The bytes that the header `Range` asks for.
    #[response(status = 206)]
    Partial,
    /// The file still has the `ETag` in the header `If-None-Match`.
    #[response(status = 304)]
    Unchanged,
    /// The file no longer has the `ETag` in the header `If-Match`.
    #[response(status = 412, content_type = "application/problem+json")]
    Changed(Problem),
    /// The range begins after the end of the file.
    #[response(status = 416, content_type = "application/problem+json")]
    Unsatisfiable(Problem),
}

/// An Apache Parquet file.
#[derive(Serialize, ToSchema)]
#[schema(format = Binary)]
struct ParquetFile(String);

/// Get the table as CSV.
///
/// The header `stemedb-as-of` gives the table's time, and `stemedb-gaps` counts its omissions. If
/// the node cannot continue, the response is aborted, so that no client mistakes it for complete.
/// `HEAD` and a single `Range` are supported; the `ETag` is a hash of the file.
#[utoipa::path(
    get, path = "/v1/table.csv", tag = "read", params(TableFileQuery),
    responses(
        (status = 200, description = "All rows.", body = String, content_type = "text/csv"),
        RangeResponses,
        QueryProblems,
    ),
)]
pub(super) async fn table_csv(
    app: App,
    who: Requester,
    head: Parts,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    let request = query::table(query, TableFileQuery::NAMES)?;
    let is_raw = request.parameters.is_wanted("raw")?;
    Box::pin(file(app, who, &head, request, FileFormat::Csv { is_raw })).await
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
        RangeResponses,
        QueryProblems,
    ),
)]
pub(super) async fn table_parquet(
    app: App,
    who: Requester,
    head: Parts,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    let request = query::table(query, TableFileQuery::NAMES)?;
    Box::pin(file(app, who, &head, request, FileFormat::Parquet)).await
}

async fn file(
    app: App,
    who: Requester,
    head: &Parts,
    request: TableRequest,
    format: FileFormat,
) -> Result<Response, RequestFault> {
    let (route, media_type) = match format {
        FileFormat::Csv { .. } => ("/v1/table.csv", "text/csv; charset=utf-8"),
        FileFormat::Parquet => ("/v1/table.parquet", "application/vnd.apache.parquet"),
    };
    let TableSurvey { plan, layout, meta } = TableSurvey::of(&app, who, route, &request).await?;
    let file = TableFile {
        app,
        plan,
        layout: layout.into(),
        format,
    };
    let memory = file.memory()?;
    let mut headers = headers(media_type, meta);
    let reader = TableReader::of(head);
    if reader == TableReader::DuckDb && head.method == Method::HEAD {
        let of_unknown_length = Body::from_stream(stream::empty::<Result<Bytes, Infallible>>());
        return Ok((headers, of_unknown_length).into_response());
    }
    let is_gzipped = reader == TableReader::Polars && format != FileFormat::Parquet;
    headers
        .0
        .extend(is_gzipped.then(|| ("content-encoding", "gzip".to_owned())));
    let pass = || match is_gzipped {
        true => file.pass().map(gzipped),
        false => file.pass(),
    };
    let key = file.app.client().key;
    let reserved = file.app.responses.reserve(key, memory).await?;
    Ok((headers, delivery::deliver(head, pass, reserved).await?).into_response())
}

fn headers(media_type: &str, meta: TableMeta) -> AppendHeaders<Vec<(&'static str, String)>> {
    let mut headers = vec![
        ("content-type", media_type.to_owned()),
        ("x-content-type-options", "nosniff".to_owned()),
        ("cache-control", "no-cache".to_owned()),
        ("vary", "user-agent".to_owned()),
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
    let is_stale = meta.stale || meta.freshness_ms.is_none();
    headers.extend(is_stale.then(|| (api_types::STALE, "true".to_owned())));
    AppendHeaders(headers)
}
