//! Exports every record of the cluster or of one node, one per line.

mod cluster;
mod node;

use super::App;
use super::describe::ExportProblems;
use crate::problem::{Problem, RequestFault};
use crate::query::{ExportQuery, QueryParameters, declared};
use api_types::export::ABORTED_LINE;
use axum::body::{Body, Bytes};
use axum::extract::RawQuery;
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Response};
use futures_util::{Stream, StreamExt as _, stream};
use std::io;
use std::time::Duration;

/// How long the reason for aborting an export has to reach the client. The server discards what it
/// has not sent when the response fails.
const LAST_LINE_WAIT: Duration = Duration::from_millis(100);

/// Export all records as signed envelopes, one per line.
///
/// `POST /v1/records` accepts them on any node, byte for byte. Erased records are left out.
///
/// **With `scope=cluster`** the export has every acknowledged record of the cluster once, in the
/// order of acceptance, or the request fails. It also has lines of the kind `notice`, with the keys
/// `notice` and `detail`: `export_begin` first, with the settings that decide answers;
/// `export_ruling` for each ruling in force; on request `export_erasures`; and `export_end` last,
/// with the number of `records` and `rulings`. An export without that last line is incomplete.
///
/// **By default** it has only the records that this node stores, in the order of its log.
///
/// If the node cannot continue, or if disk damage makes records unreadable, it sends the reason as
/// a last line that is not JSON, and aborts the response; `damaged=skip` skips damaged records
/// instead. While a node has lost records, the response has the header
/// `stemedb-may-be-incomplete: true`.
#[utoipa::path(
    get, path = "/v1/records", tag = "read",
    params(ExportQuery),
    responses(
        (
            status = 200,
            description = "One envelope per line.",
            body = String,
            content_type = "application/x-ndjson"
        ),
        ExportProblems,
    ),
)]
pub(crate) async fn export(app: App, RawQuery(query): RawQuery) -> Result<Response, RequestFault> {
    let parameters = QueryParameters::parse(query.as_deref(), ExportQuery::NAMES)?;
    let damage = parameters.value(declared::DAMAGED, |word| match word {
        "refuse" => Some(WhatOfDamage::Refuse),
        "skip" => Some(WhatOfDamage::Skip),
        _ => None,
    })?;
    let damage = damage.unwrap_or_default();
    let is_of_cluster = parameters.value(declared::SCOPE, |word| match word {
        "node" => Some(false),
        "cluster" => Some(true),
        _ => None,
    })?;
    let with_erasures = parameters.is_wanted(declared::ERASURES)?;
    let lines = match is_of_cluster.unwrap_or(false) {
        false => body(node::lines(app.clone(), damage).await?),
        true => body(cluster::lines(app.clone(), damage, with_erasures).await?),
    };
    let media_type = HeaderValue::from_static("application/x-ndjson");
    let headers = [(header::CONTENT_TYPE, media_type)];
    Ok((headers, app.loss_header(), lines).into_response())
}

/// Why an export that has begun cannot be completed.
#[derive(Debug)]
struct ExportAbort(String);

impl ExportAbort {
    fn of_damage(what: String) -> Self {
        Self(format!(
            "{what} could not be read because of damage; `damaged=skip`, or --skip-damaged, \
             exports the others"
        ))
    }
}

impl From<RequestFault> for ExportAbort {
    fn from(fault: RequestFault) -> Self {
        let problem = Problem::from(fault);
        let (_, detail, ..) = problem.parts();
        Self(detail.to_owned())
    }
}

/// Sends the lines. A failure is reported in the body before the response is aborted, since an
/// aborted response looks complete over HTTP/1.0.
fn body(lines: impl Stream<Item = Result<Bytes, ExportAbort>> + Send + 'static) -> Body {
    let parts = lines.flat_map(|part| {
        stream::iter(match part {
            Ok(lines) => vec![Ok(lines)],
            Err(ExportAbort(why)) => vec![Ok(format!("{ABORTED_LINE}{why}").into()), Err(why)],
        })
    });
    Body::from_stream(parts.then(|part| async move {
        if part.is_err() {
            tokio::time::sleep(LAST_LINE_WAIT).await;
        }
        part.map_err(io::Error::other)
    }))
}

/// How an export handles records that it cannot read.
#[derive(Clone, Copy, Debug, Default)]
enum WhatOfDamage {
    /// If any record is damaged, abort the export after the last readable record.
    #[default]
    Refuse,
    /// Skip the damaged records.
    Skip,
}
