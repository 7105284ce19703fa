//! The role [`DatabaseReads`].

use crate::database::{
    ActError, ActPlan, ActRound, AliasPlan, AnswerPage, AuthorsPlan, ChangesPage, ChangesPlan,
    ContestedPage, ContestedPlan, CountPage, CountPlan, CountingAlias, Database, DatabaseFuture,
    DecisionPage, DefinedPredicate, EffectPlan, ExportPage, ExportPosition, Feed, FeedError,
    FeedPlan, GoldPage, HistoryPage, HitPage, ListedRule, QueryPlan, ReadError, RecordError,
    RecordTrace, ReviewPlan, ReviewState, RulePlan, SearchPlan, StoredEnvelope, SurveyedAuthors,
    TableFeedPlan, TablePage, TablePlan, TableReading,
};
use api_types::access::SubjectScope;
use api_types::answer::RowCounts;
use api_types::write_tokens::JoinedTokens;
use model::acts::ClaimEffect;
use model::record::{Source, Subject};
use model::search::ClaimSearch;
use model::{Question, RecordId, Stamp};
use std::ops::RangeInclusive;
use std::sync::Arc;

/// Answers queries, and finds records.
pub trait DatabaseReads: Send + Sync {
    /// This database for one request, whose reads show the writes of these tokens or fail, unless
    /// [`DatabaseReads::may_miss_writes`]. `None` if all its reads show all writes.
    fn after_writes(&self, _tokens: &JoinedTokens) -> Option<Arc<dyn Database>> {
        None
    }

    /// Whether an answer that it has given may lack one of those writes.
    fn may_miss_writes(&self) -> bool {
        false
    }

    /// Answers a query: one page of questions, in ascending order of (subject, predicate), each
    /// resolved.
    fn query(&self, plan: QueryPlan) -> DatabaseFuture<'_, Result<AnswerPage, ReadError>>;

    /// One page of the resolved table.
    fn table(&self, _plan: TablePlan) -> DatabaseFuture<'_, Result<TablePage, ReadError>> {
        Box::pin(async { Err(ReadError::Fault) })
    }

    /// Counts the rows of the resolved table.
    fn count_rows(
        &self,
        _plan: TablePlan,
    ) -> DatabaseFuture<'_, Result<(RowCounts, TableReading), ReadError>> {
        Box::pin(async { Err(ReadError::Fault) })
    }

    /// Draws questions from the resolved table, and sums up those that were judged.
    fn review(&self, _plan: ReviewPlan) -> DatabaseFuture<'_, Result<ReviewState, ReadError>> {
        Box::pin(async { Err(ReadError::Fault) })
    }

    /// The cells of the resolved table that curators have decided.
    fn decisions(&self, _plan: TablePlan) -> DatabaseFuture<'_, Result<DecisionPage, ReadError>> {
        Box::pin(async { Err(ReadError::Fault) })
    }

    /// The changes of the resolved table.
    fn follow_table(
        &self,
        _plan: TableFeedPlan,
    ) -> DatabaseFuture<'_, Result<Box<dyn Feed>, FeedError>> {
        Box::pin(async { Err(ReadError::Fault.into()) })
    }

    /// One page of the history of a question, which is that of the plan.
    fn history(
        &self,
        question: Question,
        plan: QueryPlan,
    ) -> DatabaseFuture<'_, Result<HistoryPage, ReadError>>;

    /// One page of the answers that differ between two times.
    fn changes(&self, plan: ChangesPlan) -> DatabaseFuture<'_, Result<ChangesPage, ReadError>>;

    /// Finds questions by what is claimed on them, and answers each under these terms.
    fn search(
        &self,
        plan: SearchPlan,
        terms: QueryPlan,
    ) -> DatabaseFuture<'_, Result<HitPage, ReadError>>;

    /// From just before the first of some claims that cite a source to the last, if there is any.
    fn import_times(
        &self,
        claims: ClaimSearch,
    ) -> DatabaseFuture<'_, Result<Option<RangeInclusive<Stamp>>, ReadError>>;

    /// One page of the contested questions on some subjects, the worst first.
    fn contested(
        &self,
        within: SubjectScope,
        plan: ContestedPlan,
    ) -> DatabaseFuture<'_, Result<ContestedPage, ReadError>>;

    /// How the authors on some subjects fare in disputes.
    fn authors(
        &self,
        within: SubjectScope,
        plan: AuthorsPlan,
    ) -> DatabaseFuture<'_, Result<SurveyedAuthors, ReadError>>;

    /// Drafts the records of an act from the claims that there are. It stores nothing.
    fn draft(&self, _plan: ActPlan) -> DatabaseFuture<'_, Result<ActRound, ActError>> {
        Box::pin(async { Err(ReadError::Fault.into()) })
    }

    /// What a stored claim does; nothing if later claims have pushed it out of what is read.
    fn claim_effect(
        &self,
        _plan: EffectPlan,
    ) -> DatabaseFuture<'_, Result<Option<ClaimEffect>, ReadError>> {
        Box::pin(async { Err(ReadError::Fault) })
    }

    /// Counts claims by name, in the order of the names' bytes.
    fn count_claims(&self, plan: CountPlan) -> DatabaseFuture<'_, Result<CountPage, ReadError>>;

    /// The envelope of one record. `subject`, if the caller knows it, says where to look.
    fn record(
        &self,
        id: RecordId,
        subject: Option<Subject>,
    ) -> DatabaseFuture<'_, Result<StoredEnvelope, RecordError>>;

    /// A source, if this node's own copy has it. No other node is asked.
    fn source(&self, id: RecordId) -> DatabaseFuture<'_, Option<Source>>;

    /// A record with all that it rests on and that speaks about it.
    fn trace(
        &self,
        id: RecordId,
        subject: Option<Subject>,
    ) -> DatabaseFuture<'_, Result<RecordTrace, RecordError>>;

    /// The gold standards that a curator signed and that were accepted after `after`: some `limit`
    /// of them, the earliest first, and after when there may be more.
    fn gold_standards(
        &self,
        after: Stamp,
        limit: usize,
    ) -> DatabaseFuture<'_, Result<GoldPage, ReadError>>;

    /// The definitions of predicates that count on all subjects of a scope, in the order of the
    /// predicates.
    fn predicates(
        &self,
        on: SubjectScope,
    ) -> DatabaseFuture<'_, Result<Vec<DefinedPredicate>, ReadError>>;

    /// The rules for predicates that count, on any subject, by predicate and prefix.
    fn rules(&self, plan: RulePlan) -> DatabaseFuture<'_, Result<Vec<ListedRule>, ReadError>>;

    /// Some of the aliases that count, in the order of their ids.
    fn aliases(
        &self,
        _plan: AliasPlan,
    ) -> DatabaseFuture<'_, Result<Vec<CountingAlias>, ReadError>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// Follows what is accepted anywhere in the cluster. Returns once every record accepted from
    /// then on will be delivered.
    fn feed(&self, plan: FeedPlan) -> DatabaseFuture<'_, Result<Box<dyn Feed>, FeedError>>;

    /// Up to `limit` (at least 1) envelopes in the order of the log, from just after `after`;
    /// erased ones are left out.
    fn export(
        &self,
        after: Option<ExportPosition>,
        limit: usize,
    ) -> DatabaseFuture<'_, Result<ExportPage, ReadError>>;
}
