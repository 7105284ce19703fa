//! The role [`DatabaseReads`].

use crate::database::{
    ActError, ActPlan, ActRound, AliasPlan, AnswerPage, AuthorsPlan, ChangesPage, ChangesPlan,
    ClusterExport, Consistency, ContestedPage, ContestedPlan, CountPage, CountPlan, CountingAlias,
    Database, DatabaseFuture, DecisionPage, DefinedPredicate, EffectPlan, ExportPage,
    ExportPosition, Feed, FeedError, FeedPlan, GoldPage, HistoryPage, HitPage, IdentityPage,
    IdentityPlan, ImportsPlan, ListedRule, MergeQuestion, NextImportPlan, QueryPlan, RankedPage,
    RankingPlan, ReadError, RecordError, RecordTrace, ReviewPlan, ReviewState, RulePlan,
    SearchPlan, StoredEnvelope, StoredMerge, SurveyedAuthors, TableFeedPlan, TablePage, TablePlan,
    TableReading, UnembeddedPage, UnembeddedPlan,
};
use api_types::access::SubjectScope;
use api_types::answer::{ImportList, NextImport, RowCounts};
use api_types::write_tokens::JoinedTokens;
use model::acts::ClaimEffect;
use model::record::{Source, Subject};
use model::search::ClaimSearch;
use model::{Question, RecordId, Stamp};
use std::ops::RangeInclusive;
use std::sync::Arc;

/// Answers queries, and finds records.
///
/// No method has a default, so that the test that all reads agree does not compile without it.
pub trait DatabaseReads: Send + Sync {
    /// Returns a view for one request whose reads either include the writes of these tokens or
    /// fail, unless [`DatabaseReads::may_miss_writes`]. `None` if reads already include all writes.
    fn after_writes(&self, tokens: &JoinedTokens) -> Option<Arc<dyn Database>>;

    /// Returns a view for one request whose reads either include every write that was acknowledged
    /// before, or fail. The tokens cover writes that asked for fewer copies than usual. `None` if
    /// reads already include all writes.
    fn current(&self, tokens: &JoinedTokens) -> Option<Arc<dyn Database>>;

    /// Whether an answer from this view may lack a write whose token was passed to `after_writes`.
    fn may_miss_writes(&self) -> bool;

    /// Answers a query: one page of questions, in ascending order of (subject, predicate), each
    /// resolved.
    fn query(&self, plan: QueryPlan) -> DatabaseFuture<'_, Result<AnswerPage, ReadError>>;

    /// One page of the resolved table.
    fn table(&self, plan: TablePlan) -> DatabaseFuture<'_, Result<TablePage, ReadError>>;

    /// Counts the rows of the resolved table.
    fn count_rows(
        &self,
        plan: TablePlan,
    ) -> DatabaseFuture<'_, Result<(RowCounts, TableReading), ReadError>>;

    /// Draws questions from the resolved table for review, and summarises those already judged.
    fn review(&self, plan: ReviewPlan) -> DatabaseFuture<'_, Result<ReviewState, ReadError>>;

    /// The cells of the resolved table that curators have decided.
    fn decisions(&self, plan: TablePlan) -> DatabaseFuture<'_, Result<DecisionPage, ReadError>>;

    /// Subscribes to the changes of the resolved table.
    fn follow_table(
        &self,
        plan: TableFeedPlan,
    ) -> DatabaseFuture<'_, Result<Box<dyn Feed>, FeedError>>;

    /// Returns one page of the history of `question`, which must be the question that `plan`
    /// selects.
    fn history(
        &self,
        question: Question,
        plan: QueryPlan,
    ) -> DatabaseFuture<'_, Result<HistoryPage, ReadError>>;

    /// The time as of which a read of many questions shows the present.
    fn scan_time(&self, consistency: Consistency) -> DatabaseFuture<'_, Result<Stamp, ReadError>>;

    /// One page of the answers that differ between two times.
    fn changes(&self, plan: ChangesPlan) -> DatabaseFuture<'_, Result<ChangesPage, ReadError>>;

    /// Finds questions by searching their claims, and resolves each with the options in `terms`.
    fn search(
        &self,
        plan: SearchPlan,
        terms: QueryPlan,
    ) -> DatabaseFuture<'_, Result<HitPage, ReadError>>;

    /// Lists the claims that have no vector of a model.
    fn unembedded(
        &self,
        plan: UnembeddedPlan,
    ) -> DatabaseFuture<'_, Result<UnembeddedPage, ReadError>>;

    /// Returns the time range of the matching claims that cite a source, starting just before the
    /// first. `None` if there are none.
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

    /// Returns a page of the skeptic's answers, the most severe conflict first.
    fn ranked(&self, plan: RankingPlan) -> DatabaseFuture<'_, Result<RankedPage, ReadError>>;

    /// Returns how each author fares in the disputes on the given subjects.
    fn authors(
        &self,
        within: SubjectScope,
        plan: AuthorsPlan,
    ) -> DatabaseFuture<'_, Result<SurveyedAuthors, ReadError>>;

    /// Drafts the records of an act from the existing claims. Stores nothing.
    fn draft(&self, plan: ActPlan) -> DatabaseFuture<'_, Result<ActRound, ActError>>;

    /// Returns the effect of a stored claim on its answer; `None` if newer claims have pushed it
    /// beyond the read limit.
    fn claim_effect(
        &self,
        plan: EffectPlan,
    ) -> DatabaseFuture<'_, Result<Option<ClaimEffect>, ReadError>>;

    /// Counts claims grouped by a field, in byte order of the group names.
    fn count_claims(&self, plan: CountPlan) -> DatabaseFuture<'_, Result<CountPage, ReadError>>;

    /// The envelope of one record. `subject`, if the caller knows it, says where to look.
    fn record(
        &self,
        id: RecordId,
        subject: Option<Subject>,
    ) -> DatabaseFuture<'_, Result<StoredEnvelope, RecordError>>;

    /// A source, if this node's own copy has it. No other node is asked.
    fn source(&self, id: RecordId) -> DatabaseFuture<'_, Option<Source>>;

    /// Returns a record with the records that it refers to, and those that refer to it.
    fn trace(
        &self,
        id: RecordId,
        subject: Option<Subject>,
    ) -> DatabaseFuture<'_, Result<RecordTrace, RecordError>>;

    /// Returns about `limit` curator-signed gold standards accepted after `after`, earliest first,
    /// and the stamp to continue from.
    fn gold_standards(
        &self,
        after: Stamp,
        limit: usize,
    ) -> DatabaseFuture<'_, Result<GoldPage, ReadError>>;

    /// Returns the predicate definitions in force on all subjects of a scope, sorted by predicate.
    fn predicates(
        &self,
        on: SubjectScope,
    ) -> DatabaseFuture<'_, Result<Vec<DefinedPredicate>, ReadError>>;

    /// Returns the predicate rules in force on any subject of the plan, sorted by predicate and
    /// prefix.
    fn rules(&self, plan: RulePlan) -> DatabaseFuture<'_, Result<Vec<ListedRule>, ReadError>>;

    /// Returns a page of the aliases in force, sorted by id.
    fn aliases(&self, plan: AliasPlan)
    -> DatabaseFuture<'_, Result<Vec<CountingAlias>, ReadError>>;

    /// Returns the state in which earlier runs have left a merge.
    fn merge(&self, question: MergeQuestion) -> DatabaseFuture<'_, Result<StoredMerge, ReadError>>;

    /// Returns a page of the history of imports.
    fn imports(&self, plan: ImportsPlan) -> DatabaseFuture<'_, Result<ImportList, ReadError>>;

    /// Returns the facts that a source's next import needs.
    fn next_import(
        &self,
        plan: NextImportPlan,
    ) -> DatabaseFuture<'_, Result<NextImport, ReadError>>;

    /// Looks up identities by name or by key, in this node's own copy of the global partition.
    fn identities(&self, plan: IdentityPlan)
    -> DatabaseFuture<'_, Result<IdentityPage, ReadError>>;

    /// Subscribes to the records accepted anywhere in the cluster. Every record accepted after this
    /// returns will be delivered.
    fn feed(&self, plan: FeedPlan) -> DatabaseFuture<'_, Result<Box<dyn Feed>, FeedError>>;

    /// Up to `limit` (at least 1) envelopes in the order of the log, from just after `after`;
    /// erased ones are left out.
    fn export(
        &self,
        after: Option<ExportPosition>,
        limit: usize,
    ) -> DatabaseFuture<'_, Result<ExportPage, ReadError>>;

    /// Opens an export of the whole cluster. Fails unless it will have every acknowledged record.
    fn export_cluster(&self) -> DatabaseFuture<'_, Result<ClusterExport, ReadError>>;
}
