//! A database that keeps envelopes in memory and answers queries with the results that the test
//! supplies.

#![allow(dead_code, reason = "each test file uses its own part")]

use api::Database;
use api::access::{KeyRing, QuotaMeter};
use api::database::{
    Consistency, DatabaseAudit, DatabaseControl, DatabaseErasures, DatabaseHealth, DatabaseKeys,
    DatabaseMaintenance, DatabaseReads, DatabaseWrites, ListedRule, RulePlan, *,
};
use api_types::access::{
    ClientKey, IssuedKey, KeyId, KeyLimits, KeyScope, KeyUpdate, LoginTokens, MachineToken, NewKey,
    SubjectScope, TokenIssuer,
};
use api_types::admin::*;
use api_types::answer::{
    ChangeCounts, ConflictCounts, ImportList, NextImport, RowCounts, SurveyProgress,
};
use api_types::write_tokens::JoinedTokens;
use model::acceptance::accept;
use model::acts::ClaimEffect;
use model::canonical::canonical_bytes;
use model::lens::Lens;
use model::record::{OpaqueKind as _, PredicateDefinition, Source, Subject};
use model::search::{ClaimSearch, FoundClaim};
use model::{
    AgentId, Envelope, Home, RecordBody, RecordId, Signature, Stamp, StorageProof, SubjectPrefix,
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::num::NonZeroU8;
use std::ops::RangeInclusive;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;
use tokio::sync::Semaphore;

/// An in-memory database whose state tests set and inspect.
pub(crate) struct FakeDatabase {
    pub(crate) records: Mutex<BTreeMap<RecordId, Envelope>>,
    pub(crate) erased: Mutex<Vec<RecordId>>,
    /// The result of queries, filtered to the questions asked. `None` makes the handler panic, to
    /// simulate a bug.
    pub(crate) page: Mutex<Option<Result<AnswerPage, ReadError>>>,
    pub(crate) plans: Mutex<Vec<QueryPlan>>,
    pub(crate) refuse_writes: Mutex<Option<SubmitError>>,
    pub(crate) batches: Mutex<Vec<usize>>,
    pub(crate) requests: Mutex<Vec<(String, u16)>>,
    pub(crate) parts: Mutex<Vec<ReadinessPart>>,
    pub(crate) findings: Mutex<Vec<ReportedFinding>>,
    /// The node's statistics; `None` makes the node report that it is not ready.
    pub(crate) status: Mutex<Option<NodeStatus>>,
    pub(crate) cluster: Mutex<Cluster>,
    pub(crate) nodes: Mutex<Result<Vec<NodeView>, ReadError>>,
    pub(crate) repair: Mutex<RepairStatus>,
    pub(crate) rulings: Mutex<Vec<OperatorRuling>>,
    pub(crate) keys: Mutex<Vec<ClientKey>>,
    pub(crate) enrolled: Mutex<BTreeMap<AgentId, KeyId>>,
    pub(crate) meter: Arc<QuotaMeter>,
    /// Whether people can log in.
    pub(crate) has_issuer: Mutex<bool>,
    /// Whether the node is cut off from the control plane.
    pub(crate) cut_off: Mutex<bool>,
    /// The `ack` level of each submitted batch.
    pub(crate) acks: Mutex<Vec<AckLevel>>,
    /// The batches of items for the next subscriber; `None` rejects its cursor.
    pub(crate) feed: Mutex<Option<VecDeque<Vec<FeedItem>>>>,
    pub(crate) feeds: Mutex<Vec<FeedPlan>>,
    /// The matches that searches return, best first.
    pub(crate) found: Mutex<Vec<FoundClaim>>,
    /// The queries sent to the audit log.
    pub(crate) asked: Mutex<Vec<AskedQuestion>>,
    pub(crate) audits: Mutex<Vec<AuditPlan>>,
    /// The requests other than queries sent to the audit log.
    pub(crate) served: Mutex<Vec<ServedRequest>>,
    /// The last reported duration for which no request got a slot.
    pub(crate) stuck: Mutex<Option<Duration>>,
    /// How long each page of an export takes.
    pub(crate) export_time: Mutex<Duration>,
    /// Lets a test hold up writes: each one waits for a permit.
    pub(crate) gate: Semaphore,
}

impl Default for FakeDatabase {
    fn default() -> Self {
        Self {
            records: Mutex::default(),
            erased: Mutex::default(),
            page: Mutex::default(),
            plans: Mutex::default(),
            refuse_writes: Mutex::default(),
            batches: Mutex::default(),
            requests: Mutex::default(),
            parts: Mutex::new(vec![ReadinessPart {
                name: "log".into(),
                ok: true,
                detail: "open".into(),
            }]),
            findings: Mutex::default(),
            status: Mutex::default(),
            cluster: Mutex::default(),
            nodes: Mutex::new(Ok(Vec::new())),
            repair: Mutex::default(),
            rulings: Mutex::default(),
            keys: Mutex::default(),
            enrolled: Mutex::default(),
            meter: Arc::default(),
            has_issuer: Mutex::default(),
            cut_off: Mutex::default(),
            acks: Mutex::default(),
            feed: Mutex::default(),
            feeds: Mutex::default(),
            found: Mutex::default(),
            asked: Mutex::default(),
            audits: Mutex::default(),
            served: Mutex::default(),
            stuck: Mutex::default(),
            export_time: Mutex::default(),
            gate: Semaphore::new(Semaphore::MAX_PERMITS),
        }
    }
}

/// The secret of an operator on the machine itself.
pub(crate) const MACHINE: [u8; 32] = [7; 32];
const RECEIVED_AT: u64 = 1_785_000_000_000;
pub(crate) const SCAN_TIME_MS: u64 = RECEIVED_AT + 1;
const SURVEY: SurveyProgress = SurveyProgress {
    complete: false,
    passes: 0,
    questions_checked: 0,
    truncated: false,
};

/// Describes the read of a table whose only question is left out.
fn reading() -> TableReading {
    let page = AnswerPage {
        answers: Vec::new(),
        ..crate::page()
    };
    TableReading {
        page,
        gaps: [(TableGap::Undecided, 1)].into(),
        absent: BTreeSet::new(),
    }
}

impl FakeDatabase {
    fn take(&self, envelope: Envelope, dry_run: bool) -> Result<WriteReceipt, SubmitError> {
        let record = accept(envelope)?;
        let mut records = self.records.lock().unwrap();
        if self.erased.lock().unwrap().contains(&record.id()) {
            return Err(SubmitError::Erased);
        }
        if let Some(error) = self.refuse_writes.lock().unwrap().clone() {
            return Err(error);
        }
        let durable = DurableRecord {
            scope: None,
            copies: 1,
            received_at: Stamp::new(RECEIVED_AT, 0).unwrap(),
        };
        let target_known = record
            .body()
            .vote()
            .map(|vote| records.contains_key(&vote.target));
        let outcome = match (records.contains_key(&record.id()), dry_run) {
            (true, _) => SubmitOutcome::Exists(durable),
            (false, true) => SubmitOutcome::WouldCreate,
            (false, false) => SubmitOutcome::Created(durable),
        };
        let id = record.id();
        if !dry_run {
            records.insert(id, record.into_envelope());
        }
        Ok(WriteReceipt {
            id,
            outcome,
            target_known,
            token: None,
        })
    }
}

/// A feed that yields the given batches, and then ends. One without any is interrupted.
#[derive(Debug)]
struct FakeFeed {
    is_complete: bool,
    batches: VecDeque<Vec<FeedItem>>,
}

impl Feed for FakeFeed {
    fn next(&mut self) -> DatabaseFuture<'_, Option<Vec<FeedItem>>> {
        Box::pin(async { self.batches.pop_front() })
    }

    fn is_complete(&self) -> bool {
        self.is_complete
    }
}

impl Database for FakeDatabase {}

impl DatabaseWrites for FakeDatabase {
    fn submit(
        &self,
        batch: Vec<Envelope>,
        terms: SubmitTerms,
    ) -> DatabaseFuture<'_, Vec<Result<WriteReceipt, SubmitError>>> {
        Box::pin(async move {
            self.gate.acquire().await.unwrap().forget();
            self.batches.lock().unwrap().push(batch.len());
            self.acks.lock().unwrap().push(terms.ack);
            batch
                .into_iter()
                .map(|envelope| self.take(envelope, terms.dry_run))
                .collect()
        })
    }

    fn proofs(&self, id: RecordId, _: Home) -> DatabaseFuture<'_, Vec<StorageProof>> {
        let proof = StorageProof {
            node: AgentId(id.0),
            received_at: Stamp::new(RECEIVED_AT, 0).unwrap(),
            epoch: 7,
            signature: Signature([9; 64]),
        };
        Box::pin(async move { vec![proof] })
    }
}

impl DatabaseReads for FakeDatabase {
    fn query(&self, plan: QueryPlan) -> DatabaseFuture<'_, Result<AnswerPage, ReadError>> {
        let mut page = self.page.lock().unwrap().clone();
        if let Some(Ok(page)) = &mut page {
            let QuestionSelection {
                subject, predicate, ..
            } = &plan.selection;
            page.answers.retain(|answer| {
                let question = &answer.question;
                subject
                    .as_ref()
                    .is_none_or(|asked| *asked == question.subject)
                    && predicate
                        .as_ref()
                        .is_none_or(|asked| *asked == question.predicate)
            });
        }
        self.plans.lock().unwrap().push(plan);
        Box::pin(async move { page.expect("no page was handed to the fake") })
    }

    fn table(&self, _: TablePlan) -> DatabaseFuture<'_, Result<TablePage, ReadError>> {
        Box::pin(async {
            Ok(TablePage {
                rows: Vec::new(),
                statements: Vec::new(),
                changes: ChangeCounts::default(),
                next: None,
                reading: reading(),
            })
        })
    }

    fn count_rows(
        &self,
        _: TablePlan,
    ) -> DatabaseFuture<'_, Result<(RowCounts, TableReading), ReadError>> {
        Box::pin(async { Ok((RowCounts::default(), reading())) })
    }

    fn review(&self, _: ReviewPlan) -> DatabaseFuture<'_, Result<ReviewState, ReadError>> {
        Box::pin(async {
            Ok(ReviewState {
                questions: Vec::new(),
                questions_left_out: 0,
                tally: model::review::ReviewTally::default(),
                decided_left_out: 0,
                earlier_judgements: 0,
                lapsed_judgements: 0,
                rules: Vec::new(),
                tolerances: Vec::new(),
                reading: reading(),
            })
        })
    }

    fn decisions(&self, _: TablePlan) -> DatabaseFuture<'_, Result<DecisionPage, ReadError>> {
        Box::pin(async {
            Ok(DecisionPage {
                cells: Vec::new(),
                total: 0,
                next: None,
                reading: reading(),
            })
        })
    }

    fn follow_table(
        &self,
        _: TableFeedPlan,
    ) -> DatabaseFuture<'_, Result<Box<dyn Feed>, FeedError>> {
        self.feed(FeedPlan::default())
    }

    fn draft(&self, _: ActPlan) -> DatabaseFuture<'_, Result<ActRound, ActError>> {
        Box::pin(async {
            Ok(ActRound {
                draft: model::acts::ActDraft::default(),
                cursor: None,
            })
        })
    }

    fn history(
        &self,
        _: model::Question,
        plan: QueryPlan,
    ) -> DatabaseFuture<'_, Result<HistoryPage, ReadError>> {
        self.plans.lock().unwrap().push(plan);
        Box::pin(async { Ok(HistoryPage::default()) })
    }

    fn scan_time(&self, _: Consistency) -> DatabaseFuture<'_, Result<Stamp, ReadError>> {
        Box::pin(async { Ok(Stamp::end_of_ms(SCAN_TIME_MS)) })
    }

    fn changes(&self, plan: ChangesPlan) -> DatabaseFuture<'_, Result<ChangesPage, ReadError>> {
        self.plans.lock().unwrap().push(plan.terms);
        Box::pin(async { Ok(ChangesPage::default()) })
    }

    fn search(
        &self,
        _: SearchPlan,
        _: QueryPlan,
    ) -> DatabaseFuture<'_, Result<HitPage, ReadError>> {
        let hit = |found: &FoundClaim| AnsweredMatch {
            best: found.clone(),
            shown: found.rank.id,
            likeness: None,
            page: self.page.lock().unwrap().clone().unwrap().unwrap(),
            present: None,
        };
        let hits = self.found.lock().unwrap().iter().map(hit).collect();
        let first = SearchPage {
            default_lens: Some(model::lens::Rule::Recency.into()),
            ..SearchPage::default()
        };
        Box::pin(async {
            Ok(HitPage {
                hits,
                next: None,
                first,
            })
        })
    }

    fn unembedded(
        &self,
        _plan: UnembeddedPlan,
    ) -> DatabaseFuture<'_, Result<UnembeddedPage, ReadError>> {
        Box::pin(async { Ok(UnembeddedPage::default()) })
    }

    fn import_times(
        &self,
        _: ClaimSearch,
    ) -> DatabaseFuture<'_, Result<Option<RangeInclusive<Stamp>>, ReadError>> {
        Box::pin(async { Err(ReadError::Overloaded) })
    }

    fn ranked(&self, _: RankingPlan) -> DatabaseFuture<'_, Result<RankedPage, ReadError>> {
        Box::pin(async { Err(ReadError::Fault) })
    }

    fn contested(
        &self,
        _: SubjectScope,
        _: ContestedPlan,
    ) -> DatabaseFuture<'_, Result<ContestedPage, ReadError>> {
        let counts = ConflictCounts {
            substance: 0,
            near_numbers: 0,
            spelling: 0,
        };
        Box::pin(async {
            Ok(ContestedPage {
                rows: Vec::new(),
                next: None,
                total: 0,
                counts,
                survey: SURVEY,
            })
        })
    }

    fn authors(
        &self,
        _: SubjectScope,
        _: AuthorsPlan,
    ) -> DatabaseFuture<'_, Result<SurveyedAuthors, ReadError>> {
        Box::pin(async {
            Ok(SurveyedAuthors {
                tallies: Vec::new(),
                resembling: Vec::new(),
                survey: SURVEY,
            })
        })
    }

    fn count_claims(&self, plan: CountPlan) -> DatabaseFuture<'_, Result<CountPage, ReadError>> {
        let counts = [("capital", 4), ("population", 2)];
        let behind = counts
            .into_iter()
            .filter(|(name, _)| *name > plan.after.as_str());
        let counts = behind.take(plan.limit.get());
        let counts = counts
            .map(|(name, count)| (name.to_owned(), count))
            .collect();
        Box::pin(async move {
            Ok(CountPage {
                names: counts,
                is_behind: false,
            })
        })
    }

    fn record(
        &self,
        id: RecordId,
        _: Option<Subject>,
    ) -> DatabaseFuture<'_, Result<StoredEnvelope, RecordError>> {
        Box::pin(async move {
            if self.erased.lock().unwrap().contains(&id) {
                return Err(RecordError::Erased);
            }
            let envelope = self
                .records
                .lock()
                .unwrap()
                .get(&id)
                .cloned()
                .ok_or(RecordError::NotFound)?;
            Ok(StoredEnvelope {
                envelope,
                received_at: Stamp::new(RECEIVED_AT, 0).unwrap(),
                target: None,
            })
        })
    }

    fn source(&self, id: RecordId) -> DatabaseFuture<'_, Option<Source>> {
        Box::pin(async move {
            let records = self.records.lock().unwrap();
            let RecordBody::Source(source) = records.get(&id)?.body() else {
                return None;
            };
            Some(Source::clone(source))
        })
    }

    fn trace(
        &self,
        id: RecordId,
        subject: Option<Subject>,
    ) -> DatabaseFuture<'_, Result<RecordTrace, RecordError>> {
        Box::pin(async move {
            let record = self.record(id, subject).await?;
            let judged = |counts| JudgingRecord {
                record: record.clone(),
                counts,
            };
            let source = NamedEvidence {
                id,
                record: None,
                judgements: vec![judged(false)],
            };
            Ok(RecordTrace {
                ancestry: vec![record.clone()],
                beyond: HiddenAncestors::Unknown(id),
                votes: vec![record.clone()],
                votes_in_all: 7,
                exclusion: None,
                retractions: vec![judged(true)],
                source: Some(source),
                epoch: None,
                record,
            })
        })
    }

    fn gold_standards(
        &self,
        after: Stamp,
        limit: usize,
    ) -> DatabaseFuture<'_, Result<GoldPage, ReadError>> {
        let is_gold =
            |envelope: &&Envelope| envelope.body().kind() == Some(model::RecordKind::GoldStandard);
        // Stamp the gold standards one millisecond apart.
        let stored = |(envelope, ms): (&Envelope, u64)| StoredEnvelope {
            envelope: envelope.clone(),
            received_at: Stamp::new(ms, 0).unwrap(),
            target: None,
        };
        let records = self.records.lock().unwrap();
        let all = records.values().filter(is_gold).zip(1..).map(stored);
        let gold_standards: Vec<_> = all
            .filter(|stored| stored.received_at > after)
            .take(limit)
            .collect();
        let next = gold_standards.get(limit - 1).map(|last| last.received_at);
        Box::pin(async move {
            Ok(GoldPage {
                gold_standards,
                next,
            })
        })
    }

    fn rules(&self, _: RulePlan) -> DatabaseFuture<'_, Result<Vec<ListedRule>, ReadError>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    fn predicates(
        &self,
        _: SubjectScope,
    ) -> DatabaseFuture<'_, Result<Vec<DefinedPredicate>, ReadError>> {
        let records = self.records.lock().unwrap();
        let defined = records.iter().filter_map(|(id, envelope)| {
            let canonical = canonical_bytes(envelope.body());
            let definition = PredicateDefinition::from_canonical(&canonical)?;
            Some(DefinedPredicate {
                id: *id,
                definition,
            })
        });
        let defined = defined.collect();
        Box::pin(async move { Ok(defined) })
    }

    fn feed(&self, plan: FeedPlan) -> DatabaseFuture<'_, Result<Box<dyn Feed>, FeedError>> {
        self.feeds.lock().unwrap().push(plan);
        let parts = self.feed.lock().unwrap().take();
        Box::pin(async move {
            parts.map_or(Err(FeedError::Cursor), |parts| {
                Ok(Box::new(FakeFeed {
                    is_complete: !parts.is_empty(),
                    batches: parts,
                }) as Box<dyn Feed>)
            })
        })
    }

    fn export(
        &self,
        after: Option<ExportPosition>,
        limit: usize,
    ) -> DatabaseFuture<'_, Result<ExportPage, ReadError>> {
        Box::pin(async move {
            let time = *self.export_time.lock().unwrap();
            tokio::time::sleep(time).await;
            let records = self.records.lock().unwrap();
            let start = after.map_or(0, |after| usize::try_from(after.0).unwrap());
            // A page may be shorter than requested. One record per page checks that the export
            // follows all pages.
            let envelopes: Vec<_> = records
                .values()
                .skip(start)
                .take(limit.min(1))
                .cloned()
                .collect();
            let end = start + envelopes.len();
            let next = (end < records.len()).then(|| ExportPosition(u64::try_from(end).unwrap()));
            Ok(ExportPage {
                envelopes,
                next,
                damaged: 0,
            })
        })
    }

    fn after_writes(&self, _tokens: &JoinedTokens) -> Option<Arc<dyn Database>> {
        None
    }

    fn current(&self, _tokens: &JoinedTokens) -> Option<Arc<dyn Database>> {
        None
    }

    fn may_miss_writes(&self) -> bool {
        false
    }

    fn claim_effect(
        &self,
        _plan: EffectPlan,
    ) -> DatabaseFuture<'_, Result<Option<ClaimEffect>, ReadError>> {
        Box::pin(async { Err(ReadError::Fault) })
    }

    fn aliases(
        &self,
        _plan: AliasPlan,
    ) -> DatabaseFuture<'_, Result<Vec<CountingAlias>, ReadError>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    fn merge(&self, _: MergeQuestion) -> DatabaseFuture<'_, Result<StoredMerge, ReadError>> {
        Box::pin(async { Ok(StoredMerge::default()) })
    }

    fn imports(&self, _plan: ImportsPlan) -> DatabaseFuture<'_, Result<ImportList, ReadError>> {
        Box::pin(async { Ok(ImportList::default()) })
    }

    fn next_import(
        &self,
        _plan: NextImportPlan,
    ) -> DatabaseFuture<'_, Result<NextImport, ReadError>> {
        Box::pin(async { Ok(NextImport::default()) })
    }

    fn identities(
        &self,
        _plan: IdentityPlan,
    ) -> DatabaseFuture<'_, Result<IdentityPage, ReadError>> {
        Box::pin(async { Ok(IdentityPage::default()) })
    }

    fn export_cluster(&self) -> DatabaseFuture<'_, Result<ClusterExport, ReadError>> {
        let what = "export: this node cannot export its cluster".to_owned();
        Box::pin(async { Err(ReadError::NotReady { what }) })
    }
}

impl DatabaseErasures for FakeDatabase {
    fn erase(&self, id: RecordId) -> DatabaseFuture<'_, Result<ErasureReceipt, EraseError>> {
        Box::pin(async move {
            if self.erased.lock().unwrap().contains(&id) {
                return Ok(ErasureReceipt::AlreadyErased);
            }
            self.records
                .lock()
                .unwrap()
                .remove(&id)
                .ok_or(EraseError::NotFound)?;
            self.erased.lock().unwrap().push(id);
            Ok(ErasureReceipt::Erased)
        })
    }

    /// Reports a fixed expiry time or, if a rewrite is requested, one node that has not finished.
    fn erase_in_backups(
        &self,
        order: ErasureOrder,
    ) -> DatabaseFuture<'_, Result<BackupCopies, EraseError>> {
        Box::pin(async move {
            Ok(BackupCopies {
                nodes: order.backups.then(|| "n2".to_owned()).into_iter().collect(),
                until_ms: (!order.backups).then_some(1_785_000_000_000),
            })
        })
    }
}

impl DatabaseMaintenance for FakeDatabase {
    fn compact(&self) -> DatabaseFuture<'_, Result<CompactionReport, ReadError>> {
        Box::pin(async {
            Ok(CompactionReport {
                segments: 1,
                bytes_before: 2,
                bytes_after: 1,
                ..CompactionReport::default()
            })
        })
    }

    fn repair(&self) -> RepairStatus {
        self.repair.lock().unwrap().clone()
    }

    fn steer_repair(&self, steering: RepairSteering) {
        let mut repair = self.repair.lock().unwrap();
        repair.is_paused = steering.paused.unwrap_or(repair.is_paused);
        repair.bytes_per_second = steering.bytes_per_second.unwrap_or(repair.bytes_per_second);
        repair.totals.comparisons += u64::from(steering.now == Some(true));
    }
}

impl DatabaseControl for FakeDatabase {
    fn cluster(&self) -> DatabaseFuture<'_, Result<Cluster, ReadError>> {
        Box::pin(async { Ok(self.cluster.lock().unwrap().clone()) })
    }

    fn set_replication_factor(
        &self,
        copies: NonZeroU8,
    ) -> DatabaseFuture<'_, Result<(), ReadError>> {
        self.cluster.lock().unwrap().settings.replication_factor = copies.get();
        Box::pin(async { Ok(()) })
    }

    fn set_default_lens(&self, lens: Lens) -> DatabaseFuture<'_, Result<(), ChangeError>> {
        self.cluster.lock().unwrap().settings.default_lens = lens.as_str().to_owned();
        Box::pin(async { Ok(()) })
    }

    fn set_ack(&self, change: AckChange) -> DatabaseFuture<'_, Result<(), ChangeError>> {
        let settings = &mut self.cluster.lock().unwrap().settings;
        settings.ack = change.scope.unwrap_or(settings.ack);
        settings.ack_copies = change.copies.unwrap_or(settings.ack_copies);
        Box::pin(async { Ok(()) })
    }

    fn change(
        &self,
        change: MembershipChange,
        plan_only: bool,
    ) -> DatabaseFuture<'_, Result<ChangeReceipt, ChangeError>> {
        let answer = match change {
            MembershipChange::Join(node) => Err(ChangeError::UnknownNode(node)),
            MembershipChange::Activate(version) => Ok(ChangeReceipt {
                is_made: !plan_only,
                homes_to_move: 0,
                active_version: version,
                nodes: Vec::new(),
                pin: None,
                pin_incomplete: None,
            }),
            MembershipChange::Remove(_) => Err(ChangeError::Refused("no other node has it".into())),
            MembershipChange::Drain(_)
            | MembershipChange::Keep(_)
            | MembershipChange::Replace { .. }
            | MembershipChange::Pause
            | MembershipChange::Resume => Ok(ChangeReceipt {
                is_made: !plan_only,
                homes_to_move: 3,
                active_version: 1,
                nodes: Vec::new(),
                pin: None,
                pin_incomplete: None,
            }),
        };
        Box::pin(async { answer })
    }

    fn authorities(&self) -> CurrentAuthorities {
        let rulings = self.rulings.lock().unwrap();
        let ruled =
            |ruling: &OperatorRuling| DatedRuling::new(Stamp::new(RECEIVED_AT, 0), ruling.clone());
        let tiers_open = self.cluster.lock().unwrap().settings.tiers_open;
        CurrentAuthorities {
            tiers_open,
            agents_open: true,
            agents: Vec::new(),
            curators: Vec::new(),
            retired: Vec::new(),
            tiers: Vec::new(),
            history: rulings.iter().map(ruled).collect(),
        }
    }

    fn rule(&self, ruling: OperatorRuling) -> DatabaseFuture<'_, Result<DatedRuling, ChangeError>> {
        Box::pin(async move {
            if let OperatorRuling::Revoke(_) = ruling {
                return Err(ChangeError::Refused(
                    "there are too many rulings".to_owned(),
                ));
            }
            self.rulings.lock().unwrap().push(ruling.clone());
            Ok(DatedRuling::new(Stamp::new(RECEIVED_AT, 0), ruling))
        })
    }

    fn nodes(&self) -> DatabaseFuture<'_, Result<Vec<NodeView>, ReadError>> {
        Box::pin(async { self.nodes.lock().unwrap().clone() })
    }
}

impl DatabaseKeys for FakeDatabase {
    fn key_ring(&self) -> Arc<KeyRing> {
        let machine = Some(MachineToken::new(&MACHINE));
        let ring = KeyRing::new(self.keys.lock().unwrap().iter(), machine);
        let enrolled = self.enrolled.lock().unwrap();
        let enrolled = enrolled.iter().map(|(agent, key)| (*agent, key.0));
        Arc::new(ring.with_enrolled(enrolled.collect()))
    }

    fn meter(&self) -> Arc<QuotaMeter> {
        Arc::clone(&self.meter)
    }

    fn is_laggard(&self) -> bool {
        *self.cut_off.lock().unwrap()
    }

    fn hears_of_keys(&self) -> bool {
        !*self.cut_off.lock().unwrap()
    }

    fn knows_keys(&self) -> bool {
        !*self.cut_off.lock().unwrap()
    }

    fn keys(&self) -> Vec<ClientKey> {
        self.keys.lock().unwrap().clone()
    }

    fn issue_key(&self, new: NewKey) -> DatabaseFuture<'_, Result<IssuedKey, ChangeError>> {
        let mut keys = self.keys.lock().unwrap();
        let number = u8::try_from(keys.len()).unwrap();
        let secret = (KeyId([number; 8]), [number; 32]);
        let (key, issued) = ClientKey::issue(new, secret, self.wall_ms());
        keys.push(key);
        Box::pin(async { Ok(issued) })
    }

    fn update_key(
        &self,
        id: KeyId,
        update: KeyUpdate,
    ) -> DatabaseFuture<'_, Result<Option<ClientKey>, ChangeError>> {
        let mut keys = self.keys.lock().unwrap();
        let key = keys.iter_mut().find(|key| key.id == id.to_string());
        let updated = key.map(|key| {
            key.update(&update);
            key.clone()
        });
        Box::pin(async { Ok(updated) })
    }

    fn issuer(&self) -> Option<TokenIssuer> {
        let issuer = "https://login.example.com".to_owned();
        let client_id = "db".to_owned();
        self.has_issuer.lock().unwrap().then_some(TokenIssuer {
            issuer,
            client_id,
            ..TokenIssuer::default()
        })
    }

    fn log_in(&self, tokens: LoginTokens) -> DatabaseFuture<'_, Result<IssuedKey, LoginError>> {
        let token = tokens.id_token;
        let new = NewKey {
            name: token.clone(),
            scopes: vec![KeyScope::Read(SubjectPrefix::parse("*").unwrap())],
            limits: KeyLimits::default(),
            family: None,
            person: Some(token.clone()),
            expires_at: None,
        };
        let issued = self.issue_key(new);
        Box::pin(async move {
            match token.as_str() {
                "of.a.stranger" => Err(LoginError::NothingGranted(token)),
                "too.old.now" => Err(LoginError::Refused("it has expired")),
                _ => issued.await.map_err(LoginError::Change),
            }
        })
    }

    fn end_key(
        &self,
        id: KeyId,
        at: Option<u64>,
    ) -> DatabaseFuture<'_, Result<Option<ClientKey>, ChangeError>> {
        let now = self.wall_ms();
        let mut keys = self.keys.lock().unwrap();
        let key = keys.iter_mut().find(|key| key.id == id.to_string());
        let ended = key.map(|key| {
            match at {
                Some(at) => key.expires_at = Some(at),
                None => key.revoked_at = Some(now),
            }
            key.clone()
        });
        Box::pin(async { Ok(ended) })
    }

    fn enrol(
        &self,
        key: KeyId,
        agents: Vec<AgentId>,
        max: u32,
    ) -> DatabaseFuture<'_, Vec<Result<bool, ChangeError>>> {
        let mut enrolled = self.enrolled.lock().unwrap();
        let outcomes = Vec::from_iter(agents.into_iter().map(|agent| {
            let count = enrolled.values().filter(|other| **other == key).count();
            if count < usize::try_from(max).unwrap() {
                enrolled.insert(agent, key);
            }
            Ok(enrolled.get(&agent) == Some(&key))
        }));
        Box::pin(async move { outcomes })
    }
}

impl DatabaseHealth for FakeDatabase {
    fn status(&self) -> DatabaseFuture<'_, Result<NodeStatus, ReadError>> {
        let status = self.status.lock().unwrap().clone();
        Box::pin(async {
            status.ok_or_else(|| ReadError::NotReady {
                what: "index: rebuilding".into(),
            })
        })
    }

    fn identity(&self) -> NodeIdentity {
        NodeIdentity {
            version: "0.1.0".into(),
            node_id: "fake".into(),
            cluster_id: Some("0f".repeat(16)),
            started_at_ms: 7,
        }
    }

    fn versions(&self) -> Versions {
        Versions {
            speaks: Speaks { min: 1, max: 1 },
            active: Some(1),
        }
    }

    fn readiness(&self) -> Vec<ReadinessPart> {
        self.parts.lock().unwrap().clone()
    }

    fn findings(&self) -> Vec<ReportedFinding> {
        self.findings.lock().unwrap().clone()
    }

    fn judgement(&self) -> NodeJudgement {
        let works = Some(ServedHomes {
            homes: 257,
            reads: 171,
            writes: 0,
        });
        NodeJudgement {
            findings: self.findings(),
            works,
        }
    }

    fn metrics(&self) -> String {
        "stemedb_assertions_total 0\n".into()
    }

    fn monotonic(&self) -> Duration {
        static START: LazyLock<tokio::time::Instant> = LazyLock::new(tokio::time::Instant::now);
        tokio::time::Instant::now().saturating_duration_since(*START)
    }

    fn wall_ms(&self) -> u64 {
        0
    }

    fn observe(&self, observation: HttpObservation<'_>) {
        if let HttpObservation::Stuck(stuck) = observation {
            *self.stuck.lock().unwrap() = stuck;
        }
        if let HttpObservation::Request { route, status, .. } = observation {
            self.requests
                .lock()
                .unwrap()
                .push((route.to_owned(), status));
        }
    }
}

impl DatabaseAudit for FakeDatabase {
    fn note_asked(&self, asked: AskedQuestion) {
        self.asked.lock().unwrap().push(asked);
    }

    fn audit(&self, plan: AuditPlan) -> DatabaseFuture<'_, Result<AuditPage, ReadError>> {
        self.audits.lock().unwrap().push(plan);
        Box::pin(async {
            Ok(AuditPage {
                entries: Vec::new(),
                next: Some(AuditPosition(7)),
            })
        })
    }

    fn note_request(&self, served: ServedRequest) {
        self.served.lock().unwrap().push(served);
    }

    fn audited_requests(
        &self,
        plan: AuditPlan,
    ) -> DatabaseFuture<'_, Result<AuditPage<AuditedRequest>, ReadError>> {
        self.audits.lock().unwrap().push(plan);
        Box::pin(async {
            Ok(AuditPage {
                entries: Vec::new(),
                next: None,
            })
        })
    }
}
