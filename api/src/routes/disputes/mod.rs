//! Routes that read the node's survey of all disputes.

mod authors;
mod contested;

use super::DescribedRoutes;
use utoipa_axum::routes;

/// Returns the routes that list contested questions and authors.
pub(super) fn routes() -> DescribedRoutes {
    DescribedRoutes::default()
        .routes(routes!(contested::contested))
        .routes(routes!(authors::authors))
        .routes(routes!(authors::author))
}
