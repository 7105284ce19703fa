//! The reads over time, cut to the subjects of a key.

use super::guard::GuardedDatabase;
use crate::database::{AnswerPage, ChangesPage, ChangesPlan, HistoryPage, QueryPlan};
use crate::problem::RequestFault;
use model::Question;
use std::num::NonZeroUsize;

/// The most further pages that are read for the periods of one question.
const PERIOD_PAGES_MAX: usize = 10;
/// The most periods on each of them.
pub(crate) const PAGE_PERIODS: NonZeroUsize = NonZeroUsize::new(20_000).unwrap();

impl GuardedDatabase<'_> {
    /// As [`crate::database::DatabaseReads::history`].
    pub(crate) async fn history(
        self,
        question: Question,
        mut plan: QueryPlan,
    ) -> Result<HistoryPage, RequestFault> {
        plan.selection.within = self.reads()?.clone();
        if !plan.selection.within.contains(&question.subject) {
            return Ok(HistoryPage::default());
        }
        Ok(self.database.history(question, plan).await?)
    }

    /// As [`crate::database::DatabaseReads::changes`].
    pub(crate) async fn changes(self, mut plan: ChangesPlan) -> Result<ChangesPage, RequestFault> {
        plan.terms.selection.within = self.reads()?.clone();
        Ok(self.database.changes(plan).await?)
    }

    /// A page of periods that ends with the last one of a question, unless that has too many.
    pub(crate) async fn whole_timelines(self, plan: QueryPlan) -> Result<AnswerPage, RequestFault> {
        let mut page = Box::pin(self.query(plan.clone())).await?;
        for _ in 0..PERIOD_PAGES_MAX {
            let (Some(question), Some(_)) = (page.next.clone(), page.next_period) else {
                break;
            };
            let rest = QueryPlan {
                as_of: Some(page.as_of),
                first_period: page.next_period,
                limit: PAGE_PERIODS,
                ..plan.on(&question)
            };
            page = page.and(Box::pin(self.query(rest)).await?);
            page.next = Some(question);
        }
        Ok(page)
    }
}
