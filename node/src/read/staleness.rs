//! Marks the answers of a zone that is cut off, and holds answers to a client's bound on their age.

use crate::read::QueryCoordinator;
use crate::replica::stable_time::CUTOFF_BACK_MS;
use api::database::{AnswerPage, Consistency, QueryPlan, ReadError};
use std::sync::Arc;

impl QueryCoordinator {
    /// Answers one page of a client's query. If one owner's answer may be older than the plan
    /// allows, all owners are asked.
    pub(crate) async fn query_fresh(
        self: &Arc<Self>,
        mut plan: QueryPlan,
    ) -> Result<AnswerPage, ReadError> {
        let bound_ms = plan.max_staleness_ms.take();
        let mut page = self.query(&plan).await?;
        if let Some(silence) = self.node.zone_silence() {
            // Two owners in this zone stay in sync with each other, and both miss the same.
            page.freshness_ms = (page.freshness_ms)
                .filter(|_| self.node.has_reached_other_zone())
                .map(|ms| ms.max(silence.0 + CUTOFF_BACK_MS));
            page.is_stale = true;
        }
        if bound_ms.is_none_or(|bound_ms| page.freshness_ms.is_some_and(|ms| ms <= bound_ms)) {
            return Ok(page);
        }
        if page.is_stale {
            let what = "cluster: this zone is cut off, and its answer may be older than \
                `max_staleness`; ask another zone";
            return Err(ReadError::NotReady { what: what.into() });
        }
        drop(page);
        plan.consistency = Consistency::All;
        Box::pin(self.query(&plan)).await
    }
}
