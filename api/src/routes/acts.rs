//! The route that turns an act into unsigned records.

use super::describe::ActProblems;
use super::{App, body};
use crate::database::ActRound;
use crate::problem::RequestFault;
use crate::query::{QueryParameters, zone};
use api_types::acts::{ActDrafts, ActOrder, ActRequest, in_any_zone, in_zone};
use api_types::request::RequestBody as _;
use axum::body::Body;
use axum::extract::RawQuery;
use axum::http::{HeaderMap, header};
use axum::response::IntoResponse;
use model::acts::{Act, ActPeriod, ActRefusal};

/// The size of a drafted claim, apart from the texts that its act gives it.
const CLAIM_BYTES: usize = 512;
/// How many copies of a claim exist at once: its body, its archive, its JSON, and the response,
/// which may have twice the capacity that it needs.
const CLAIM_COPIES: usize = 5;

/// Draft the records of an act: say, correct, decide, add, remove, end or forget.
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
    app.database()?.must_write()?;
    body::check_media_type(&headers, body::JSON)?;
    // An act on a list has the values of many claims, so allow the size of the largest record.
    let bytes = body::read(&app, app.settings.source_bytes_max, &headers, body).await?;
    let mut order = ActRequest::parse(&bytes).map_err(RequestFault::Body)?;
    // Released nodes ignore all parameters here, but refuse an unknown field in the body.
    let parameters = QueryParameters::parse_any(query.as_deref().unwrap_or_default());
    order.act.accepts_marks = parameters.is_wanted("marks")?;
    order.act = in_zone(order.act, zone(&parameters, &headers)?);
    let act = order.act.clone();
    let memory = memory_for(&act, bytes.len());
    let reserved = app.responses.reserve(app.client().key, memory).await?;
    let ActRound { draft, cursor } = Box::pin(draft_across_zones(&app, order)).await?;
    app.note_subject(&act.subject);
    let drafts = serde_json::to_vec(&ActDrafts::of(&act, draft, cursor));
    let drafts = reserved.until_sent(drafts.or(Err(RequestFault::Internal))?);
    let media_type = [(header::CONTENT_TYPE, "application/json")];
    Ok((media_type, app.loss_header(), drafts))
}

/// Estimates the memory that the claims of an act take while they are drafted. Each repeats the
/// act's texts, so a small request can have a large response.
fn memory_for(act: &Act, request_bytes: usize) -> usize {
    let predicate = act.predicate.as_ref().map_or("", |it| it.as_str());
    let reason = act.reason.as_ref().map_or("", |it| it.as_str());
    let claim_bytes = CLAIM_BYTES + act.subject.as_str().len() + predicate.len() + reason.len();
    (act.values.len() * claim_bytes + request_bytes) * CLAIM_COPIES
}

/// Drafts an act. If the question has claims on the same day in another time zone, such as imported
/// ones, the act takes their bounds. Released clients would refuse to sign those.
async fn draft_across_zones(app: &App, order: ActOrder) -> Result<ActRound, RequestFault> {
    let wider = in_any_zone(&order.act).filter(|act| act.accepts_marks);
    let after = order.after.clone();
    let first = app.database()?.draft(order).await;
    let is_ambiguous = matches!(
        first,
        Err(RequestFault::Act(ActRefusal::AmbiguousPeriod(_)))
    );
    let Some(act) = wider.filter(|_| is_ambiguous) else {
        return first;
    };
    let ActPeriod::Named { calendar, .. } = act.period else {
        return first;
    };
    let round = app.database()?.draft(ActOrder { act, after }).await?;
    // The widest bounds only serve to find those claims, which may have been retracted meanwhile.
    let is_widest = round
        .draft
        .claims
        .iter()
        .any(|it| it.claim.validity.to().is_some() && Some(it.claim.validity) == calendar);
    if is_widest { first } else { Ok(round) }
}
