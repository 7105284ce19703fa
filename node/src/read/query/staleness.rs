//! Staleness of answers: bounds it in a zone that is cut off, and enforces `max_staleness`.

use crate::read::query::QueryCoordinator;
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
        if plan.consistency == Consistency::All && !self.node.is_alone() {
            self.replica.must_answer()?;
            Box::pin(self.gatherer.catch_up_with_all()).await?;
        } else if self.needs_global_age(bound_ms) {
            Box::pin(
                self.gatherer
                    .renew_global_age(self.node.settings.read_deadline),
            )
            .await;
        }
        let mut page = self.query(&plan).await?;
        if let Some(silence) = self.node.zone_silence() {
            // Owners within a cut-off zone stay in sync with each other, yet miss the same writes.
            page.freshness_ms = (page.freshness_ms)
                .filter(|_| self.node.has_reached_other_zone())
                .map(|ms| ms.max(silence.0 + CUTOFF_BACK_MS));
            page.is_stale = true;
        }
        if bound_ms.is_none_or(|bound_ms| page.freshness_ms.is_some_and(|ms| ms <= bound_ms)) {
            return Ok(page);
        }
        if self.node.zone_silence().is_some() {
            let what = "cluster: this zone is cut off, and its answer may be older than \
                `max_staleness`; ask another zone";
            return Err(ReadError::NotReady { what: what.into() });
        }
        drop(page);
        plan.consistency = Consistency::All;
        Box::pin(self.gatherer.catch_up_with_all()).await?;
        Ok(AnswerPage {
            is_stale: false,
            ..Box::pin(self.query(&plan)).await?
        })
    }

    /// Whether the global records must be fetched because anti-entropy has not kept them fresh
    /// enough. This happens on their owner while the other owner is down.
    fn needs_global_age(&self, bound_ms: Option<u64>) -> bool {
        let is_beyond = |bound_ms| self.replica.global_age_ms().is_none_or(|ms| ms > bound_ms);
        bound_ms.is_some_and(is_beyond) && self.node.zone_silence().is_none()
    }
}
