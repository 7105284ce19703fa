//! Exports every record, one per line.

use super::App;
use super::describe::ExportProblems;
use crate::database::ExportPage;
use crate::problem::RequestFault;
use crate::query::QueryParameters;
use api_types::json::write_envelope;
use axum::body::{Body, Bytes};
use axum::extract::RawQuery;
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Response};
use futures_util::stream;
use model::{InputRefusal, RefusalCode};
use std::io;
use utoipa::ToSchema;

/// How many records are read at once.
const STRETCH: usize = 256;

/// Export all records as signed envelopes, one per line.
///
/// Records come in the order in which this node stored them, excluding erased ones.
/// `POST /v1/records` accepts them on any node, byte for byte. If the node cannot continue, or if
/// disk damage makes records unreadable, the response is aborted so that no client mistakes it for
/// complete; `damaged=skip` skips damaged records instead. While a node has lost records, the
/// response has the header `stemedb-may-be-incomplete: true`.
#[utoipa::path(
    get, path = "/v1/records", tag = "read",
    params(
        (
            "damaged" = inline(Option<WhatOfDamage>),
            Query,
            description = "How to handle damaged records; `refuse` by default."
        ),
    ),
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
    let parameters = QueryParameters::parse(query.as_deref(), &["damaged"])?;
    let damage = parameters
        .field("damaged", WhatOfDamage::parse)?
        .unwrap_or_default();
    let first = app.database()?.export(None, STRETCH).await?;
    let loss = app.loss_header();
    let stretches = stream::try_unfold(ExportStep::Print(first, 0), move |next| {
        let app = app.clone();
        async move {
            let (stretch, damaged) = match next {
                ExportStep::Print(stretch, damaged) => (stretch, damaged),
                ExportStep::End(0) => return Ok::<_, io::Error>(None),
                ExportStep::End(damaged) => {
                    return Err(io::Error::other(format!(
                        "{damaged} damaged log regions were not exported"
                    )));
                }
            };
            let damaged = match damage {
                WhatOfDamage::Refuse => damaged + stretch.damaged,
                WhatOfDamage::Skip => 0,
            };
            let following = match stretch.next {
                Some(next) => {
                    let next = async { app.database()?.export(Some(next), STRETCH).await };
                    let broken = |fault| io::Error::other(format!("{fault:?}"));
                    ExportStep::Print(next.await.map_err(broken)?, damaged)
                }
                None => ExportStep::End(damaged),
            };
            Ok(Some((printed(&stretch), following)))
        }
    });
    let media_type = HeaderValue::from_static("application/x-ndjson");
    Ok((
        [(header::CONTENT_TYPE, media_type)],
        loss,
        Body::from_stream(stretches),
    )
        .into_response())
}

/// How an export handles records that it cannot read.
#[derive(Clone, Copy, Debug, Default, ToSchema)]
#[schema(rename_all = "snake_case")]
enum WhatOfDamage {
    /// If any record is damaged, abort the export after the last readable record.
    #[default]
    Refuse,
    /// Skip the damaged records.
    Skip,
}

impl WhatOfDamage {
    fn parse(word: &str) -> Result<Self, InputRefusal> {
        match word {
            "refuse" => Ok(Self::Refuse),
            "skip" => Ok(Self::Skip),
            _ => Err(InputRefusal::new(
                RefusalCode::UnknownValue,
                "damaged",
                "refuse or skip",
            )),
        }
    }
}

/// The next step of an export, with the number of damaged log ranges so far.
enum ExportStep {
    Print(ExportPage, usize),
    End(usize),
}

fn printed(stretch: &ExportPage) -> Bytes {
    let mut out = Vec::with_capacity(stretch.envelopes.len() * 1024);
    for envelope in &stretch.envelopes {
        write_envelope(envelope, &mut out);
        out.push(b'\n');
    }
    out.into()
}
