//! Enforces a query's `consistency` and `max_staleness`.

use crate::read::view::ReadView;
use api::database::{AnswerPage, Consistency, QueryPlan, ReadError};

impl ReadView {
    /// Answers one page of a client's query. If one owner's answer may be older than the plan
    /// allows, all owners are asked.
    pub(crate) async fn query_fresh(&self, mut plan: QueryPlan) -> Result<AnswerPage, ReadError> {
        let node = &self.gatherer.node;
        let bound_ms = plan.max_staleness_ms.take();
        let mut view = self.with(plan.consistency).await?;
        if view.needs_global_age(bound_ms) {
            Box::pin(self.gatherer.renew_global_age(node.settings.read_deadline)).await;
            *view.to_mut() = Self::as_is(&self.gatherer)?;
        }
        let mut page = view.query(&plan).await?;
        view.mark_if_cut_off(&mut page);
        if bound_ms.is_none_or(|bound_ms| page.freshness_ms.is_some_and(|ms| ms <= bound_ms)) {
            return Ok(page);
        }
        if node.zone_silence().is_some() {
            let what = "cluster: this zone is cut off, and its answer may be older than \
                `max_staleness`; ask another zone";
            return Err(ReadError::NotReady { what: what.into() });
        }
        drop(page);
        plan.consistency = Consistency::All;
        let view = view.with(plan.consistency).await?;
        Ok(AnswerPage {
            is_stale: false,
            ..Box::pin(view.query(&plan)).await?
        })
    }

    /// Whether the global records must be fetched because anti-entropy has not kept them fresh
    /// enough. This happens on their owner while the other owner is down.
    fn needs_global_age(&self, bound_ms: Option<u64>) -> bool {
        let is_beyond = |bound_ms| self.global_age_ms.is_none_or(|ms| ms > bound_ms);
        bound_ms.is_some_and(is_beyond) && self.gatherer.node.zone_silence().is_none()
    }
}
