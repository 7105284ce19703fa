//! Routes that a web page needs before it shows anything: the rights of its key, and the state of
//! the cluster.

use super::describe::{AdminProblems, ExportProblems};
use super::{App, DescribedRoutes, admin, keys};
use crate::access::OwnRights;
use crate::problem::RequestFault;
use crate::proxies::is_forwarded;
use crate::query::{self, AccessQuery};
use api_types::access::ListedKey;
use api_types::admin::{NodeGauges, NodeReport, RepairStatus, StatusReport};
use axum::Json;
use axum::extract::RawQuery;
use axum::http::HeaderMap;
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::routes;

/// An overview of the cluster for operators.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ClusterOverview {
    /// The node that was asked, a summary of the cluster, and the findings.
    status: StatusReport,
    /// Counters, free space and the age of the backup, of the node that was asked.
    gauges: NodeGauges,
    /// Every node; empty if this node cannot report on the cluster now.
    nodes: Vec<NodeReport>,
    /// Repair between this node and its peers.
    repair: RepairStatus,
    /// The access keys; null without the right `root`.
    keys: Option<Vec<ListedKey>>,
}

/// Returns the routes that show a client's own rights and an overview of the cluster.
pub(super) fn routes() -> DescribedRoutes {
    DescribedRoutes::default()
        .routes(routes!(own_rights))
        .routes(routes!(cluster_overview))
}

/// Get the rights of this request's key, and the prefixes that an agent curates.
#[utoipa::path(
    get, path = "/v1/access", tag = "read", params(AccessQuery),
    responses((status = 200, description = "The rights.", body = OwnRights), ExportProblems),
)]
pub(crate) async fn own_rights(
    app: App,
    RawQuery(query): RawQuery,
) -> Result<Json<OwnRights>, RequestFault> {
    let agent = query::named_agent(query.as_deref())?;
    Ok(Json(app.database()?.rights(agent).await))
}

/// Get a read-only overview of the cluster.
///
/// Needs the right `operate`. A cluster without keys refuses this request through a proxy, since a
/// proxy is also what hides its metrics and admin routes from clients.
#[utoipa::path(
    get, path = "/v1/cluster", tag = "read",
    responses((status = 200, description = "The cluster.", body = ClusterOverview), AdminProblems),
)]
pub(crate) async fn cluster_overview(
    app: App,
    headers: HeaderMap,
) -> Result<Json<ClusterOverview>, RequestFault> {
    let database = app.database()?;
    if database.is_anonymous() && is_forwarded(&headers) {
        let why = "through a proxy, the state of the cluster needs a key with the right `operate`; \
                   this cluster has no keys, so ask a node directly";
        return Err(RequestFault::Forbidden(why.to_owned()));
    }
    let repair = database.observe()?.repair();
    let (status, nodes, keys) = tokio::join!(
        admin::status(app.clone()),
        admin::nodes(app.clone()),
        keys::keys(app.clone(), HeaderMap::new())
    );
    Ok(Json(ClusterOverview {
        status: status?.0,
        gauges: database.observe()?.gauges(),
        nodes: nodes.map(|Json(all)| all.nodes).unwrap_or_default(),
        repair,
        keys: keys.ok().map(|Json(all)| all.keys),
    }))
}
