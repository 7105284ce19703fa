//! Answers queries, and finds records.

use super::{NodeDatabase, SharedDatabase};
use crate::disputes::SurveyReads;
use crate::feed::{ClusterSnapshot, RelayKind, SnapshotPlan};
use crate::read::gather::ClaimGatherer;
use crate::read::gather::lookup::{find_record, find_source};
use crate::read::query::hits::hit_page;
use crate::read::query::pages::answer_page;
use crate::read::views::changes::{changes, import_times};
use crate::read::views::history::history;
use crate::read::views::identities::list_identities;
use crate::read::views::imports::{list_imports, next_import};
use crate::read::views::merges::stored_merge;
use crate::read::views::registers::{gold_standards, list_aliases, list_predicates, list_rules};
use crate::read::views::review::{list_decisions, review};
use crate::read::views::search::count_claims;
use crate::read::views::table::{count_rows, table_page};
use crate::read::views::trace::trace;
use crate::read::views::unembedded::list_unembedded;
use crate::table_feed::follow_table;
use ::cluster::placement::homes;
use api::database::{
    ActError, ActPlan, ActRound, AliasPlan, AnswerPage, AuthorsPlan, ChangesPage, ChangesPlan,
    ClusterExport, Consistency, ContestedPage, ContestedPlan, CountPage, CountPlan, CountingAlias,
    Database, DatabaseFuture, DatabaseHealth as _, DatabaseReads, DecisionPage, DefinedPredicate,
    EffectPlan, ExportPage, ExportPosition, Feed, FeedError, FeedPlan, GoldPage, HistoryPage,
    HitPage, IdentityPage, IdentityPlan, ImportsPlan, ListedRule, MergeQuestion, NextImportPlan,
    QueryPlan, RankedPage, RankingPlan, ReadError, RecordError, RecordTrace, ReviewPlan,
    ReviewState, RulePlan, SearchPlan, StoredEnvelope, StoredMerge, SurveyedAuthors, TableFeedPlan,
    TablePage, TablePlan, TableReading, UnembeddedPage, UnembeddedPlan,
};
use api_types::access::SubjectScope;
use api_types::answer::{ImportList, NextImport, RowCounts};
use api_types::write_tokens::JoinedTokens;
use model::acts::ClaimEffect;
use model::record::{Source, Subject};
use model::search::ClaimSearch;
use model::{Question, RecordId, Stamp};
use resolve::error::to_client_error;
use std::ops::{ControlFlow, RangeInclusive};
use std::sync::Arc;
use storage::log::LogPosition;

impl DatabaseReads for SharedDatabase {
    fn after_writes(&self, tokens: &JoinedTokens) -> Option<Arc<dyn Database>> {
        let gatherer = self.gatherer().after_writes(tokens);
        Some(Arc::new(self.through(gatherer)))
    }

    fn current(&self, tokens: &JoinedTokens) -> Option<Arc<dyn Database>> {
        let gatherer = self.gatherer().after_writes(tokens);
        Some(Arc::new(self.through(gatherer.current())))
    }

    fn may_miss_writes(&self) -> bool {
        self.gatherer().may_miss_writes()
    }

    fn query(&self, plan: QueryPlan) -> DatabaseFuture<'_, Result<AnswerPage, ReadError>> {
        self.0.state.note_request();
        if plan.selection.is_one_question() {
            self.0.state.note_single_request();
        }
        Box::pin(async move { answer_page(&self.view().await?, plan).await })
    }

    fn table(&self, plan: TablePlan) -> DatabaseFuture<'_, Result<TablePage, ReadError>> {
        self.0.state.note_request();
        Box::pin(async move { table_page(&self.view().await?, plan).await })
    }

    fn count_rows(
        &self,
        plan: TablePlan,
    ) -> DatabaseFuture<'_, Result<(RowCounts, TableReading), ReadError>> {
        self.0.state.note_request();
        Box::pin(async move { count_rows(&self.view().await?, plan).await })
    }

    fn review(&self, plan: ReviewPlan) -> DatabaseFuture<'_, Result<ReviewState, ReadError>> {
        self.0.state.note_request();
        Box::pin(async move { review(&self.view().await?, plan).await })
    }

    fn decisions(&self, plan: TablePlan) -> DatabaseFuture<'_, Result<DecisionPage, ReadError>> {
        self.0.state.note_request();
        Box::pin(async move { list_decisions(&self.view().await?, plan).await })
    }

    fn follow_table(
        &self,
        plan: TableFeedPlan,
    ) -> DatabaseFuture<'_, Result<Box<dyn Feed>, FeedError>> {
        Box::pin(async move {
            let view = self.view().await?;
            let client = plan.client;
            let feed = Box::pin(follow_table(view, self.0.relays.clone(), plan));
            self.0.relays.table_slots().admit(client, feed).await
        })
    }

    fn history(
        &self,
        question: Question,
        plan: QueryPlan,
    ) -> DatabaseFuture<'_, Result<HistoryPage, ReadError>> {
        self.0.state.note_request();
        Box::pin(async move { history(&self.view().await?, question, plan).await })
    }

    fn scan_time(&self, consistency: Consistency) -> DatabaseFuture<'_, Result<Stamp, ReadError>> {
        Box::pin(async move { self.view().await?.scan_time(consistency, None).await })
    }

    fn changes(&self, plan: ChangesPlan) -> DatabaseFuture<'_, Result<ChangesPage, ReadError>> {
        self.0.state.note_request();
        Box::pin(async move { changes(&self.view().await?, &plan).await })
    }

    fn search(
        &self,
        plan: SearchPlan,
        terms: QueryPlan,
    ) -> DatabaseFuture<'_, Result<HitPage, ReadError>> {
        self.0.state.note_request();
        Box::pin(async move { hit_page(&self.view().await?, plan, &terms).await })
    }

    fn import_times(
        &self,
        claims: ClaimSearch,
    ) -> DatabaseFuture<'_, Result<Option<RangeInclusive<Stamp>>, ReadError>> {
        self.0.state.note_request();
        Box::pin(async move { import_times(&self.view().await?, claims).await })
    }

    fn contested(
        &self,
        within: SubjectScope,
        plan: ContestedPlan,
    ) -> DatabaseFuture<'_, Result<ContestedPage, ReadError>> {
        self.0.state.note_request();
        Box::pin(async move {
            self.0
                .surveys
                .contested(self.survey_reads(&within).await?, &plan)
                .await
        })
    }

    fn ranked(&self, plan: RankingPlan) -> DatabaseFuture<'_, Result<RankedPage, ReadError>> {
        self.0.state.note_request();
        Box::pin(async move {
            let reads = self.survey_reads(&plan.terms.selection.within).await?;
            self.0.surveys.ranked(reads, &plan).await
        })
    }

    fn authors(
        &self,
        within: SubjectScope,
        plan: AuthorsPlan,
    ) -> DatabaseFuture<'_, Result<SurveyedAuthors, ReadError>> {
        self.0.state.note_request();
        Box::pin(async move {
            self.0
                .surveys
                .authors(self.survey_reads(&within).await?, plan)
                .await
        })
    }

    fn count_claims(&self, plan: CountPlan) -> DatabaseFuture<'_, Result<CountPage, ReadError>> {
        Box::pin(async move { count_claims(&self.view().await?, plan).await })
    }

    fn unembedded(
        &self,
        plan: UnembeddedPlan,
    ) -> DatabaseFuture<'_, Result<UnembeddedPage, ReadError>> {
        Box::pin(async move { list_unembedded(&self.view().await?, plan).await })
    }

    fn record(
        &self,
        id: RecordId,
        subject: Option<Subject>,
    ) -> DatabaseFuture<'_, Result<StoredEnvelope, RecordError>> {
        Box::pin(async move { find_record(self.caught_up().await?, id, subject).await })
    }

    fn source(&self, id: RecordId) -> DatabaseFuture<'_, Option<Source>> {
        Box::pin(async move { find_source(self.caught_up().await.ok()?, id).await })
    }

    fn trace(
        &self,
        id: RecordId,
        subject: Option<Subject>,
    ) -> DatabaseFuture<'_, Result<RecordTrace, RecordError>> {
        Box::pin(async move { trace(&self.view().await?, id, subject).await })
    }

    fn gold_standards(
        &self,
        after: Stamp,
        limit: usize,
    ) -> DatabaseFuture<'_, Result<GoldPage, ReadError>> {
        Box::pin(async move { gold_standards(&self.view().await?, after, limit).await })
    }

    fn predicates(
        &self,
        on: SubjectScope,
    ) -> DatabaseFuture<'_, Result<Vec<DefinedPredicate>, ReadError>> {
        Box::pin(async move { list_predicates(&self.view().await?, on).await })
    }

    fn rules(&self, plan: RulePlan) -> DatabaseFuture<'_, Result<Vec<ListedRule>, ReadError>> {
        Box::pin(async move { list_rules(&self.view().await?, plan).await })
    }

    fn aliases(
        &self,
        plan: AliasPlan,
    ) -> DatabaseFuture<'_, Result<Vec<CountingAlias>, ReadError>> {
        Box::pin(async move { list_aliases(&self.view().await?, plan).await })
    }

    fn merge(&self, asked: MergeQuestion) -> DatabaseFuture<'_, Result<StoredMerge, ReadError>> {
        Box::pin(async move { stored_merge(&self.view().await?, asked).await })
    }

    fn imports(&self, plan: ImportsPlan) -> DatabaseFuture<'_, Result<ImportList, ReadError>> {
        Box::pin(async move { list_imports(&self.view().await?, plan).await })
    }

    fn next_import(
        &self,
        plan: NextImportPlan,
    ) -> DatabaseFuture<'_, Result<NextImport, ReadError>> {
        Box::pin(async move { next_import(&self.view().await?, plan).await })
    }

    fn identities(
        &self,
        plan: IdentityPlan,
    ) -> DatabaseFuture<'_, Result<IdentityPage, ReadError>> {
        Box::pin(async move { list_identities(&self.view().await?, plan).await })
    }

    fn draft(&self, plan: ActPlan) -> DatabaseFuture<'_, Result<ActRound, ActError>> {
        self.0.state.note_request();
        Box::pin(async move { crate::acts::draft(&self.view().await?, plan).await })
    }

    fn claim_effect(
        &self,
        plan: EffectPlan,
    ) -> DatabaseFuture<'_, Result<Option<ClaimEffect>, ReadError>> {
        Box::pin(async move { crate::acts::claim_effect(&self.view().await?, plan).await })
    }

    fn feed(&self, plan: FeedPlan) -> DatabaseFuture<'_, Result<Box<dyn Feed>, FeedError>> {
        Box::pin(async move {
            let mut kind = RelayKind::Shared;
            // A following feed need not wait: it eventually receives every write.
            if !plan.follow {
                let gatherer = self.caught_up().await?;
                if gatherer.has_recent_writes() || gatherer.has_gaps() {
                    let avoided = gatherer.catch_up_everywhere().await?;
                    kind = RelayKind::Private { avoided };
                }
            }
            self.0.relays.subscribe_in(plan, kind).await
        })
    }

    fn export(
        &self,
        after: Option<ExportPosition>,
        limit: usize,
    ) -> DatabaseFuture<'_, Result<ExportPage, ReadError>> {
        let export = move |database: &NodeDatabase| {
            let from = after.map_or(LogPosition::START, |ExportPosition(bits)| {
                LogPosition::from_bits(bits)
            });
            let mut envelopes = Vec::new();
            let mut failed = false;
            let exported = database.reader.export(from, &mut |record| {
                match record.to_envelope() {
                    Some(envelope) => envelopes.push(envelope),
                    None => failed = true,
                }
                if failed || envelopes.len() == limit {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                }
            });
            let exported = exported.map_err(|error| to_client_error(&error))?;
            for damage in &exported.damages {
                tracing::error!(%damage, "a damaged region of the log is missing from an export");
            }
            for position in &exported.misnamed {
                tracing::error!(
                    %position,
                    "a record that does not hash to its id is missing from an export"
                );
            }
            if failed {
                return Err(ReadError::Fault);
            }
            let next = (envelopes.len() == limit).then(|| ExportPosition(exported.next.to_bits()));
            Ok(ExportPage {
                envelopes,
                next,
                damaged: exported.damages.len() + exported.misnamed.len(),
            })
        };
        Box::pin(async move {
            self.gatherer().prepare_to_read_here().await?;
            self.read(export).await
        })
    }

    fn export_cluster(&self) -> DatabaseFuture<'_, Result<ClusterExport, ReadError>> {
        Box::pin(async move {
            let mut gatherer = ClaimGatherer::clone(self.gatherer());
            // A single node has all there is, and must export it even if it refuses other reads.
            if !gatherer.node.is_alone() {
                gatherer = gatherer.current();
            }
            gatherer.prepare_to_read().await?;
            let avoided = gatherer.catch_up_everywhere().await?;
            let plan = SnapshotPlan {
                homes: homes().collect(),
                until: gatherer.not_before_own_writes(gatherer.now()),
                avoided,
                is_ordered: true,
            };
            let records = ClusterSnapshot::open(self.0.services.clone(), plan).await?;
            Ok(ClusterExport {
                records: Box::new(records),
                erasures: (gatherer.node.store.reader()).erasure_notes(|notes| {
                    let all = notes.all().iter();
                    all.map(|note| note.for_other_cluster()).collect()
                }),
                may_be_incomplete: self.has_lost_records()
                    || gatherer.node.zone_silence().is_some(),
            })
        })
    }
}

impl SharedDatabase {
    async fn survey_reads<'a>(
        &'a self,
        within: &'a SubjectScope,
    ) -> Result<SurveyReads<'a>, ReadError> {
        self.view().await?;
        Ok(SurveyReads {
            gatherer: self.gatherer(),
            feeds: self,
            within,
        })
    }
}
