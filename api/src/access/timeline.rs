//! The views of timelines, cut to the subjects of a key.

use super::guard::GuardedDatabase;
use crate::database::{
    AuthorsPlan, ChangesPage, ChangesPlan, ContestedPage, ContestedPlan, DecisionPage, Feed,
    HistoryPage, QueryPlan, ReviewPlan, ReviewState, SurveyedAuthors, TableFeedPlan, TablePage,
    TablePlan, TableReading,
};
use crate::problem::RequestFault;
use api_types::answer::RowCounts;
use model::search::ClaimSearch;
use model::{Question, RecordId, Stamp};
use std::ops::RangeInclusive;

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

    /// As [`crate::database::DatabaseReads::table`].
    pub(crate) async fn table(self, mut plan: TablePlan) -> Result<TablePage, RequestFault> {
        plan.terms.selection.within = self.reads()?.clone();
        Ok(self.database.table(plan).await?)
    }

    /// As [`crate::database::DatabaseReads::count_rows`].
    pub(crate) async fn count_rows(
        self,
        mut plan: TablePlan,
    ) -> Result<(RowCounts, TableReading), RequestFault> {
        plan.terms.selection.within = self.reads()?.clone();
        Ok(self.database.count_rows(plan).await?)
    }

    /// As [`crate::database::DatabaseReads::review`].
    pub(crate) async fn review(self, mut plan: ReviewPlan) -> Result<ReviewState, RequestFault> {
        plan.table.terms.selection.within = self.reads()?.clone();
        Ok(self.database.review(plan).await?)
    }

    /// As [`crate::database::DatabaseReads::decisions`].
    pub(crate) async fn decisions(self, mut plan: TablePlan) -> Result<DecisionPage, RequestFault> {
        plan.terms.selection.within = self.reads()?.clone();
        Ok(self.database.decisions(plan).await?)
    }

    /// As [`crate::database::DatabaseReads::follow_table`].
    pub(crate) async fn follow_table(
        self,
        mut plan: TableFeedPlan,
    ) -> Result<Box<dyn Feed>, RequestFault> {
        plan.table.terms.selection.within = self.reads()?.clone();
        Ok(self.while_admitted(self.database.follow_table(plan).await?))
    }

    /// As [`crate::database::DatabaseReads::changes`].
    pub(crate) async fn changes(self, mut plan: ChangesPlan) -> Result<ChangesPage, RequestFault> {
        plan.terms.selection.within = self.reads()?.clone();
        Ok(self.database.changes(plan).await?)
    }

    /// As [`crate::database::DatabaseReads::contested`].
    pub(crate) async fn contested(
        self,
        plan: ContestedPlan,
    ) -> Result<ContestedPage, RequestFault> {
        Ok(self.database.contested(self.reads()?.clone(), plan).await?)
    }

    /// As [`crate::database::DatabaseReads::authors`].
    pub(crate) async fn authors(self, plan: AuthorsPlan) -> Result<SurveyedAuthors, RequestFault> {
        Ok(self.database.authors(self.reads()?.clone(), plan).await?)
    }

    /// As [`crate::database::DatabaseReads::import_times`].
    pub(crate) async fn import_times(
        self,
        source: RecordId,
        until: Option<Stamp>,
    ) -> Result<Option<RangeInclusive<Stamp>>, RequestFault> {
        let mut claims = ClaimSearch {
            source: Some(source),
            until,
            ..ClaimSearch::default()
        };
        match self.narrows_to_nothing(&mut claims)? {
            true => Ok(None),
            false => Ok(self.database.import_times(claims).await?),
        }
    }
}
