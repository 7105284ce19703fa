//! Routes for load balancers, Prometheus and readers of the API documentation.

use super::describe::{Health, KeyProblems, ProbeProblems, Readiness};
use super::{App, DescribedRoutes};
use crate::database::HttpObservation;
use crate::problem::RequestFault;
use axum::Json;
use axum::http::{HeaderName, header};
use utoipa_axum::routes;

/// Routes that answer however busy the node is.
pub(super) fn routes() -> DescribedRoutes {
    DescribedRoutes::default()
        .routes(routes!(health))
        .routes(routes!(ready))
        .routes(routes!(metrics))
        .routes(routes!(openapi))
}

/// Whether the path is a load balancer's probe, which must be answered quickly.
pub(super) fn is_probe(path: &str) -> bool {
    matches!(path, "/v1/health" | "/v1/ready")
}

/// Whether the node is alive. It never says whether the node can serve.
#[utoipa::path(
    get, path = "/v1/health", tag = "probe",
    responses((status = 200, description = "The node is alive.", body = Health)),
)]
pub(crate) async fn health(app: App) -> Json<Health> {
    let identity = app.identity();
    let versions = app.versions();
    Json(Health {
        status: "healthy",
        version: identity.version,
        node_id: identity.node_id,
        cluster_id: identity.cluster_id,
        started_at: identity.started_at_ms,
        speaks: versions.speaks,
        active_version: versions.active,
    })
}

/// Whether the node should get traffic.
#[utoipa::path(
    get, path = "/v1/ready", tag = "probe",
    responses((status = 200, description = "The node can serve.", body = Readiness), ProbeProblems),
)]
pub(crate) async fn ready(app: App) -> Result<Json<Readiness>, RequestFault> {
    let stuck = app.inflight.stuck_for(app.monotonic());
    app.observe(HttpObservation::Stuck(stuck));
    let readiness = app.readiness();
    if readiness.parts.iter().all(|part| part.ok) {
        Ok(Json(readiness))
    } else {
        Err(RequestFault::Unready(readiness.parts, readiness.findings))
    }
}

/// All metrics, in Prometheus' text format.
#[utoipa::path(
    get, path = "/metrics", tag = "probe",
    responses(
        (status = 200, description = "All metrics.", body = String, content_type = "text/plain"),
        KeyProblems,
    ),
)]
pub(crate) async fn metrics(
    app: App,
) -> Result<([(HeaderName, &'static str); 1], String), RequestFault> {
    Ok((
        [(
            header::CONTENT_TYPE,
            "text/plain; version=0.0.4; charset=utf-8",
        )],
        app.database()?.metrics()?,
    ))
}

/// Get the OpenAPI description of this API.
#[utoipa::path(
    get, path = "/v1/openapi.json", tag = "probe",
    responses(
        (
            status = 200,
            description = "An OpenAPI 3.1 document.",
            body = Object,
            content_type = "application/json"
        ),
    ),
)]
pub(crate) async fn openapi(app: App) -> ([(HeaderName, &'static str); 1], String) {
    (
        [(header::CONTENT_TYPE, "application/json")],
        app.openapi.clone(),
    )
}
