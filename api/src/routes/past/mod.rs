//! Routes that compare answers over time.

mod changes;
mod history;

pub(super) use changes::compare;

use super::DescribedRoutes;
use utoipa_axum::routes;

/// Returns the routes for the history of an answer and for the changes between two times.
pub(super) fn routes() -> DescribedRoutes {
    DescribedRoutes::default()
        .routes(routes!(history::history))
        .routes(routes!(changes::changes))
}
