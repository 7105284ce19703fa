//! The route by which operators start learning the reliability of authors.

use super::describe::ChangeProblems;
use super::{App, agent_names, body};
use crate::problem::RequestFault;
use api_types::admin::LearningReport;
use api_types::request::LearningRequest;
use axum::Json;
use axum::body::Body;
use axum::http::HeaderMap;
use model::AgentId;

/// The number of authors at each end of the list whose self-declared names are looked up.
const NAMED_MAX: usize = 50;

/// Learn how reliable each author is, from how claims agree and from gold standards.
///
/// The node reads all questions as of now, and stores the result as records signed with its own
/// key, which it appoints as a curator. The lens `evidence` uses the result from then on; answers
/// as of an earlier time do not change. The request returns when the run is finished, and a node
/// does one run at a time. A key with prefixes can learn only for one of them.
#[utoipa::path(
    post, path = "/v1/admin/learn", tag = "admin", request_body = LearningRequest,
    responses(
        (status = 200, description = "The result of the run.", body = LearningReport),
        ChangeProblems,
    ),
)]
pub(crate) async fn learn(
    app: App,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<LearningReport>, RequestFault> {
    let database = app.database()?.operate()?;
    let order = body::order::<LearningRequest>(&app, &headers, body).await?;
    let order = app.database()?.confine(order)?;
    let mut report = database.learn(order).await?;
    let last = report.authors.len().saturating_sub(NAMED_MAX);
    for (place, author) in report.authors.iter_mut().enumerate() {
        if author.name.is_none()
            && !(NAMED_MAX..last).contains(&place)
            && let Some(agent) = AgentId::from_hex(&author.agent_id)
        {
            author.name = agent_names::look_up(database, agent).await;
        }
    }
    Ok(Json(report))
}
