//! The route by which operators erase subjects, a prefix or an import.

use super::describe::EraseProblems;
use super::{App, body};
use crate::problem::RequestFault;
use api_types::access::KeyScope;
use api_types::admin::{ErasureTarget, HIDDEN, SubjectErasure};
use api_types::request::{RequestBody as _, SubjectErasureRequest};
use axum::Json;
use axum::body::Body;
use axum::http::HeaderMap;
use axum::response::IntoResponse;

/// Erase a subject, a prefix or an import, or preview the erasure.
///
/// A subject's claims, votes, retractions, gold standards and aliases are erased, and its name is
/// removed from the audit log. Repeat the request until the status is `erased`. Only the named
/// subjects are erased. To erase a joined row, preview the erasure, and repeat the subjects of
/// `joined` in `also`.
///
/// Send a request for a `prefix` or an `import` once, and then ask for the `progress` until the
/// status is `erased`. Both need format version 5.
///
/// A key needs `operate` and `read *`. While a node has lost records, the answer has the header
/// `stemedb-may-be-incomplete: true`.
#[utoipa::path(
    post, path = "/v1/admin/erase/subject", tag = "admin", request_body = SubjectErasureRequest,
    responses(
        (status = 200, description = "The progress of the erasure.", body = SubjectErasure),
        EraseProblems,
    ),
)]
pub(crate) async fn erase_subject(
    app: App,
    headers: HeaderMap,
    body: Body,
) -> Result<impl IntoResponse, RequestFault> {
    let database = app.database()?.uncut(&KeyScope::Operate)?;
    body::check_media_type(&headers, body::JSON)?;
    let bytes = body::read(&app, app.settings.body_bytes_max, &headers, body).await?;
    let order = SubjectErasureRequest::parse(&bytes).map_err(RequestFault::Body)?;
    let target = match &order.target {
        ErasureTarget::Subjects(_) => format!(r#""subject":"{HIDDEN}""#),
        ErasureTarget::Prefix(_) => format!(r#""prefix":"{HIDDEN}""#),
        ErasureTarget::Import(id) => format!(r#""import":"{id}""#),
        ErasureTarget::Notes(notes) => format!(r#""notes":{}"#, notes.len()),
        ErasureTarget::Progress => r#""progress":true"#.to_owned(),
    };
    let noted = format!(
        r#"{{{target},"dry_run":{},"backups":{}}}"#,
        order.dry_run, order.backups
    );
    app.note_body(noted.as_bytes());
    let erasure = database.erase_subject(order).await?;
    app.note_records(erasure.ordered.clone());
    Ok((app.loss_header(), Json(erasure)))
}
