//! Tables, histories and other views, restricted to the subjects that a key may read.

use super::guard::{GuardedDatabase, NOBODY};
use crate::database::{
    AuthorsPlan, ChangesPage, ChangesPlan, Consistency, ContestedPage, ContestedPlan, DecisionPage,
    Feed, HistoryPage, QueryPlan, RankedPage, RankingPlan, ReviewPlan, ReviewState,
    SurveyedAuthors, TableFeedPlan, TablePage, TablePlan, TableReading,
};
use crate::problem::RequestFault;
use api_types::answer::RowCounts;
use model::record::Subject;
use model::search::ClaimSearch;
use model::{Question, RecordId, Stamp};
use std::ops::RangeInclusive;

impl GuardedDatabase<'_> {
    /// Calls [`crate::database::DatabaseReads::history`] within the key's read scope.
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

    /// Calls [`crate::database::DatabaseReads::table`] within the key's read scope.
    pub(crate) async fn table(self, mut plan: TablePlan) -> Result<TablePage, RequestFault> {
        plan.terms.selection.within = self.reads()?.clone();
        Ok(self.database.table(plan).await?)
    }

    /// Calls [`crate::database::DatabaseReads::count_rows`] within the key's read scope.
    pub(crate) async fn count_rows(
        self,
        mut plan: TablePlan,
    ) -> Result<(RowCounts, TableReading), RequestFault> {
        plan.terms.selection.within = self.reads()?.clone();
        Ok(self.database.count_rows(plan).await?)
    }

    /// Calls [`crate::database::DatabaseReads::review`] within the key's read scope.
    pub(crate) async fn review(self, mut plan: ReviewPlan) -> Result<ReviewState, RequestFault> {
        plan.table.terms.selection.within = self.reads()?.clone();
        Ok(self.database.review(plan).await?)
    }

    /// Calls [`crate::database::DatabaseReads::decisions`] within the key's read scope.
    pub(crate) async fn decisions(self, mut plan: TablePlan) -> Result<DecisionPage, RequestFault> {
        plan.terms.selection.within = self.reads()?.clone();
        Ok(self.database.decisions(plan).await?)
    }

    /// Calls [`crate::database::DatabaseReads::follow_table`] within the key's read scope.
    pub(crate) async fn follow_table(
        self,
        mut plan: TableFeedPlan,
    ) -> Result<Box<dyn Feed>, RequestFault> {
        plan.table.terms.selection.within = self.reads()?.clone();
        Ok(self.database.follow_table(plan).await?)
    }

    /// Calls [`crate::database::DatabaseReads::scan_time`], if the key may read.
    pub(crate) async fn scan_time(self, consistency: Consistency) -> Result<Stamp, RequestFault> {
        self.reads()?;
        Ok(self.database.scan_time(consistency).await?)
    }

    /// Calls [`crate::database::DatabaseReads::changes`] within the key's read scope.
    pub(crate) async fn changes(self, mut plan: ChangesPlan) -> Result<ChangesPage, RequestFault> {
        plan.terms.selection.within = self.reads()?.clone();
        Ok(self.database.changes(plan).await?)
    }

    /// Calls [`crate::database::DatabaseReads::contested`] within the key's read scope.
    pub(crate) async fn contested(
        self,
        plan: ContestedPlan,
    ) -> Result<ContestedPage, RequestFault> {
        Ok(self.database.contested(self.reads()?.clone(), plan).await?)
    }

    /// Calls [`crate::database::DatabaseReads::ranked`] within the key's read scope.
    pub(crate) async fn ranked(self, mut plan: RankingPlan) -> Result<RankedPage, RequestFault> {
        let selection = &mut plan.terms.selection;
        selection.within = self.reads()?.clone();
        if (selection.subject.iter()).any(|it| !selection.within.contains(it)) {
            selection.subject = Some(Subject::new(NOBODY).or(Err(RequestFault::Internal))?);
        }
        Ok(self.database.ranked(plan).await?)
    }

    /// Calls [`crate::database::DatabaseReads::authors`] within the key's read scope.
    pub(crate) async fn authors(self, plan: AuthorsPlan) -> Result<SurveyedAuthors, RequestFault> {
        Ok(self.database.authors(self.reads()?.clone(), plan).await?)
    }

    /// Calls [`crate::database::DatabaseReads::import_times`] within the key's read scope.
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
