//! Programs that fetch a file in ranges without a condition such as `If-Match`. A node cannot tell
//! which version of the table such a request continues, so each of them needs a precaution.

use axum::http::header::USER_AGENT;
use axum::http::request::Parts;

/// The program that requests a table file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TableReader {
    /// DuckDB fails if the `ETag` changes between ranges. If `HEAD` tells it no length, it fetches
    /// the file in one request instead.
    DuckDb,
    /// polars needs ranges, and ignores the `ETag`. It gets CSV in gzip, which reveals a mix of two
    /// versions. Parquet files have padding for the same purpose.
    Polars,
    Other,
}

impl TableReader {
    pub(super) fn of(head: &Parts) -> Self {
        match head.headers.get(USER_AGENT).map(|it| it.as_bytes()) {
            Some(agent) if agent.starts_with(b"duckdb") => Self::DuckDb,
            Some(agent) if agent.starts_with(b"polars") => Self::Polars,
            Some(_) | None => Self::Other,
        }
    }
}
