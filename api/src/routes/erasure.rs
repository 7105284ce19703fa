//! The route by which operators erase all records about a subject.

use super::describe::EraseProblems;
use super::{App, body};
use crate::problem::RequestFault;
use api_types::access::KeyScope;
use api_types::admin::HIDDEN;
use api_types::admin::SubjectErasure;
use api_types::request::{RequestBody as _, SubjectErasureRequest};
use axum::Json;
use axum::body::Body;
use axum::http::HeaderMap;
use axum::response::IntoResponse;

/// Erase all records about a subject, or preview the erasure.
///
/// Its claims, votes, retractions, gold standards and aliases are erased, and its name is removed
/// from the audit log. Each request erases some of them: repeat it until the status is `erased`. A
/// key needs `operate` and `read *`. While a node has lost records, the answer has the header
/// `stemedb-may-be-incomplete: true`.
///
/// Only the named subjects are erased. To erase a joined row, preview the erasure, and repeat the
/// subjects of `joined` in `also`.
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
    let noted = format!(
        r#"{{"subject":"{HIDDEN}","dry_run":{},"backups":{}}}"#,
        order.dry_run, order.backups
    );
    app.note_body(noted.as_bytes());
    let erasure = database.erase_subject(order).await?;
    app.note_records(erasure.ordered.clone());
    Ok((app.loss_header(), Json(erasure)))
}
