//! Staleness of answers: flags those from a zone that is cut off, and enforces `max_staleness`.

use crate::read::query::QueryCoordinator;
use crate::replica::stable_time::CUTOFF_BACK_MS;
use ::cluster::Millis;
use api::database::{AnswerPage, Consistency, QueryPlan, ReadError};
use std::sync::Arc;
use tokio::time::timeout;

/// For this long after it starts, a node fetches global records on demand if anti-entropy has not
/// compared them yet.
const STARTING_MAX: Millis = Millis(10_000);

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
            Box::pin(self.renew_global_age(bound_ms)).await;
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
        if page.is_stale {
            let what = "cluster: this zone is cut off, and its answer may be older than \
                `max_staleness`; ask another zone";
            return Err(ReadError::NotReady { what: what.into() });
        }
        drop(page);
        plan.consistency = Consistency::All;
        Box::pin(self.gatherer.catch_up_with_all()).await?;
        Box::pin(self.query(&plan)).await
    }

    /// Whether the global records must be fetched because anti-entropy has not kept them fresh
    /// enough. This happens just after a start, or on their owner while the other owner is down.
    fn needs_global_age(&self, bound_ms: Option<u64>) -> bool {
        let age_ms = || self.replica.global_age_ms();
        let is_starting = self.node.now() < self.started + STARTING_MAX && age_ms().is_none();
        let is_beyond = |bound_ms| age_ms().is_none_or(|age_ms| age_ms > bound_ms);
        is_starting || (bound_ms.is_some_and(is_beyond) && self.node.zone_silence().is_none())
    }

    /// Fetches missing global records from other nodes. On failure, answers report the old age.
    async fn renew_global_age(&self, bound_ms: Option<u64>) {
        // At least one other node must respond.
        let silent_max = usize::from(self.node.member_ids().len() > 2);
        if self.node.down().len() > silent_max || self.replica.must_answer().is_err() {
            return;
        }
        let deadline = match bound_ms {
            Some(_) => self.node.settings.read_deadline,
            None => self.node.settings.owner_deadline,
        };
        let caught_up = self.gatherer.catch_up_with_all_but(silent_max);
        timeout(deadline, caught_up).await.ok();
    }
}
