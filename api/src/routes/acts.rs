//! The route that turns an act into unsigned records.

use super::describe::ActProblems;
use super::{App, body};
use crate::database::ActRound;
use crate::problem::RequestFault;
use crate::query::QueryParameters;
use api_types::acts::{ActDrafts, ActRequest};
use api_types::request::RequestBody as _;
use axum::Json;
use axum::body::Body;
use axum::extract::RawQuery;
use axum::http::HeaderMap;
use axum::response::IntoResponse;

/// Draft the records of an act: say, correct, decide, add, remove or forget.
///
/// Nothing is stored. Check that the records say what you asked, sign them, and send them to
/// `POST /v1/records`. An act that could mean several periods gets the status 409, with `periods`.
#[utoipa::path(
    post, path = "/v1/acts", tag = "read", request_body = ActRequest,
    params((
        "marks" = Option<bool>, Query,
        description = "Draft claims with the marks of format version 4, once it is active. Without \
            them, concurrent additions can be lost, and undated claims replace those on periods.",
    )),
    responses(
        (status = 200, description = "The unsigned records, and their effect.", body = ActDrafts),
        ActProblems,
    ),
)]
pub(crate) async fn draft_act(
    app: App,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
    body: Body,
) -> Result<impl IntoResponse, RequestFault> {
    let database = app.database()?;
    database.must_write()?;
    body::check_media_type(&headers, body::JSON)?;
    // An act on a list has the values of many claims, so allow the size of the largest record.
    let bytes = body::read(&app, app.settings.source_bytes_max, &headers, body).await?;
    let mut order = ActRequest::parse(&bytes).map_err(RequestFault::Body)?;
    // Released nodes ignore all parameters here, but refuse an unknown field in the body.
    let parameters = QueryParameters::parse_any(query.as_deref().unwrap_or_default());
    order.act.accepts_marks = parameters.is_wanted("marks")?;
    let act = order.act.clone();
    let ActRound { draft, cursor } = database.draft(order).await?;
    app.note_subject(&act.subject);
    Ok((app.loss_header(), Json(ActDrafts::of(&act, draft, cursor))))
}
