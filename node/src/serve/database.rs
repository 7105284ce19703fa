//! The [`Database`] behind the HTTP interface. It passes requests to the node's services, or to its
//! own store.

use crate::audit::{AuditEntry, AuditSender, search};
use crate::backup::BackupOrder;
use crate::erasure::subject::feed_plans;
use crate::feed::FeedRelays;
use crate::lock;
use crate::login::ClientLogins;
use crate::read::error::to_client_error;
use crate::services::NodeServices;
use crate::status::findings::finding;
use crate::store::blocking_pool::BlockingPool;
use crate::store::state::NodeState;
use crate::store::writer::{WriterJob, WriterQueue};
use crate::traces::TraceParents;
use crate::world::Entropy;
use ::cluster::findings::{self, Code};
use api::access::{KeyRing, QuotaMeter};
use api::database::{
    AliasPlan, AnswerPage, AskedQuestion, AuditPage, AuditPlan, BackupCopies, ChangeError,
    CountPage, CountPlan, CountingAlias, Database, DatabaseFuture, DefinedPredicate, EraseError,
    ErasureReceipt, ExportPage, ExportPosition, Feed, FeedError, FeedPlan, GoldPage,
    HttpObservation, LoginError, NodeIdentity, QueryPlan, ReadError, RecordError, RecordTrace,
    SearchPage, SearchPlan, ServedRequest, StoredEnvelope, SubmitError, SubmitTerms, WriteReceipt,
};
use api_types::access::{ClientKey, IssuedKey, KeyId, KeyUpdate, LoginTokens, NewKey, TokenIssuer};
use api_types::admin::{
    AcceptedLoss, AckChange, AuditedRequest, BackupSummary, ChangeReceipt, CompactionReport,
    CurrentAuthorities, DatedRuling, ErasureOrder, FileCopies, LearningOrder, LearningReport,
    MembershipChange, NodeGauges, NodeJudgement, NodeStatus, NodeView, OperatorRuling,
    ReadinessPart, RepairStatus, RepairSteering, ReportedFinding, Speaks, SubjectErasure,
    SubjectErasureOrder, Versions,
};
use model::lens::{Lens, Rule};
use model::record::{Source, Subject};
use model::{AgentId, Envelope, Home, RecordId, Stamp, StorageProof};
use std::collections::BTreeMap;
use std::error::Error;
use std::num::NonZeroU8;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use storage::disk::Disk;
use storage::log::LogPosition;
use storage::store::{StoreMaintenance, StoreReader};
use tokio::sync::{mpsc, oneshot};

/// Answers the requests of this node's clients and operators, for its whole cluster.
#[derive(Debug)]
pub(super) struct NodeDatabase {
    pub(super) identity: NodeIdentity,
    pub(super) engine: &'static str,
    pub(super) services: NodeServices,
    pub(super) relays: FeedRelays,
    pub(super) audit: AuditSender,
    pub(super) reader: StoreReader,
    pub(super) writer: WriterQueue,
    pub(super) maintenance: Mutex<StoreMaintenance>,
    pub(super) blocking_pool: BlockingPool,
    /// One place, apart from those of clients.
    pub(super) compactions: BlockingPool,
    /// `None` if this node keeps no backups.
    pub(super) backups: Option<KeptBackups>,
    pub(super) state: Arc<NodeState>,
    pub(super) write_deadline: Duration,
    pub(super) started: Duration,
    pub(super) entropy: Arc<dyn Entropy>,
    pub(super) login: Option<ClientLogins>,
    pub(super) disk: Arc<dyn Disk>,
    pub(super) wal_dir: PathBuf,
    pub(super) db_dir: PathBuf,
}

/// The backups of this node.
#[derive(Debug)]
pub(super) struct KeptBackups {
    pub(super) orders: mpsc::Sender<BackupOrder>,
    /// For how many days they are kept.
    pub(super) keep_days: u64,
}

/// A database that is shared with the reads it has under way.
#[derive(Debug, Clone)]
pub(super) struct SharedDatabase(pub(super) Arc<NodeDatabase>);

#[deny(clippy::missing_trait_methods)]
impl Database for SharedDatabase {
    fn submit(
        &self,
        envelopes: Vec<Envelope>,
        terms: SubmitTerms,
    ) -> DatabaseFuture<'_, Vec<Result<WriteReceipt, SubmitError>>> {
        Box::pin(async move {
            let count = envelopes.len();
            let begun = self.monotonic();
            // A write answers by its deadline; if it cannot, for example on a stuck disk, it times
            // out here.
            let deadline = self.0.write_deadline + self.0.services.node.settings.owner_deadline;
            let submitted =
                tokio::time::timeout(deadline, self.0.services.writes.submit(envelopes, terms))
                    .await;
            self.0
                .state
                .metrics
                .write(terms.ack, self.monotonic().saturating_sub(begun));
            submitted.unwrap_or_else(|_| vec![Err(late()); count])
        })
    }

    fn proofs(&self, id: RecordId, home: Home) -> DatabaseFuture<'_, Vec<StorageProof>> {
        Box::pin(self.0.services.writes.proofs(id, home))
    }

    fn search(&self, plan: SearchPlan) -> DatabaseFuture<'_, Result<SearchPage, ReadError>> {
        self.0.state.note_request();
        Box::pin(self.0.services.queries.search(plan))
    }

    fn count_claims(&self, plan: CountPlan) -> DatabaseFuture<'_, Result<CountPage, ReadError>> {
        Box::pin(self.0.services.queries.count_claims(plan))
    }

    fn query(&self, plan: QueryPlan) -> DatabaseFuture<'_, Result<AnswerPage, ReadError>> {
        self.0.state.note_request();
        Box::pin(async move {
            // A part of a list does not tell the other names that it has read.
            let subject = plan.selection.subject.as_ref();
            let home = subject
                .filter(|_| plan.selection.part_of.is_none())
                .map(Home::of);
            let mut page = self.0.services.queries.query_fresh(plan).await?;
            let reads = |lacking| {
                home.is_none_or(|home| home == lacking)
                    || page.names.iter().any(|name| Home::of(name) == lacking)
            };
            page.may_be_incomplete = self.0.services.node.may_lack_records(reads);
            match page.damaged.first() {
                Some(damaged) if page.answers.is_empty() && page.next.is_none() => {
                    Err(ReadError::NotReady {
                        what: format!(
                            "a claim on {} {} is damaged on disk at {}; send it again to repair it",
                            damaged.question.subject, damaged.question.predicate, damaged.position
                        ),
                    })
                }
                _ => Ok(page),
            }
        })
    }

    fn record(
        &self,
        id: RecordId,
        subject: Option<Subject>,
    ) -> DatabaseFuture<'_, Result<StoredEnvelope, RecordError>> {
        Box::pin(async move { self.0.services.queries.record(id, subject).await })
    }

    fn source(&self, id: RecordId) -> DatabaseFuture<'_, Option<Source>> {
        Box::pin(self.0.services.queries.source(id))
    }

    fn trace(
        &self,
        id: RecordId,
        subject: Option<Subject>,
    ) -> DatabaseFuture<'_, Result<RecordTrace, RecordError>> {
        Box::pin(async move { self.0.services.queries.trace(id, subject).await })
    }

    fn gold_standards(
        &self,
        after: Stamp,
        limit: usize,
    ) -> DatabaseFuture<'_, Result<GoldPage, ReadError>> {
        Box::pin(self.0.services.queries.gold_standards(after, limit))
    }

    fn predicates(
        &self,
        on: api_types::access::SubjectScope,
    ) -> DatabaseFuture<'_, Result<Vec<DefinedPredicate>, ReadError>> {
        Box::pin(self.0.services.queries.predicates(on))
    }

    fn aliases(
        &self,
        plan: AliasPlan,
    ) -> DatabaseFuture<'_, Result<Vec<CountingAlias>, ReadError>> {
        Box::pin(self.0.services.queries.aliases(plan))
    }

    fn feed(&self, plan: FeedPlan) -> DatabaseFuture<'_, Result<Box<dyn Feed>, FeedError>> {
        Box::pin(self.0.relays.subscribe(plan))
    }

    fn export(
        &self,
        after: Option<ExportPosition>,
        limit: usize,
    ) -> DatabaseFuture<'_, Result<ExportPage, ReadError>> {
        self.read(move |database| {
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
        })
    }

    fn erase(&self, id: RecordId) -> DatabaseFuture<'_, Result<ErasureReceipt, EraseError>> {
        Box::pin(self.0.services.erasures.erase_everywhere(id))
    }

    fn erase_in_models(&self, id: RecordId) -> DatabaseFuture<'_, Result<usize, EraseError>> {
        Box::pin(self.0.services.erasures.erase_in_models(id))
    }

    fn erase_in_files(&self) -> DatabaseFuture<'_, FileCopies> {
        Box::pin(self.0.services.erasures.purge_everywhere())
    }

    fn erase_subject(
        &self,
        order: SubjectErasureOrder,
    ) -> DatabaseFuture<'_, Result<SubjectErasure, EraseError>> {
        Box::pin(async move {
            let mut feeds = Vec::new();
            for plan in feed_plans(&order.subject) {
                let feed = self.0.relays.subscribe(plan).await;
                feeds.push(feed.map_err(|error| SubmitError::NotReady {
                    what: format!("erasure: the feed: {error}"),
                })?);
            }
            let erasures = &self.0.services.erasures;
            let mut erasure = erasures.erase_subject(&order, feeds).await?;
            let left_alone = self.0.backups.as_ref().filter(|_| !order.backups);
            erasure.in_backups_until_ms =
                left_alone.map(|backups| erasures.backups_expire_ms(backups.keep_days));
            Ok(erasure)
        })
    }

    fn erase_in_backups(
        &self,
        order: ErasureOrder,
    ) -> DatabaseFuture<'_, Result<BackupCopies, EraseError>> {
        Box::pin(async move {
            let erasures = &self.0.services.erasures;
            let mut copies = BackupCopies::default();
            if order.backups {
                copies.nodes = erasures.erase_in_backups(order.id).await?;
            } else if let Some(backups) = &self.0.backups {
                copies.until_ms = erasures.in_backups_until(order.id, backups.keep_days).await;
            }
            Ok(copies)
        })
    }

    fn compact(&self) -> DatabaseFuture<'_, Result<CompactionReport, ReadError>> {
        Box::pin(async move {
            let (reply, rolled) = oneshot::channel();
            let not_ready = || ReadError::NotReady {
                what: "the log: it is stopping".to_owned(),
            };
            self.0
                .writer
                .send(WriterJob::Roll { reply })
                .await
                .or(Err(not_ready()))?;
            rolled.await.or(Err(not_ready()))?;
            self.read_until(&self.0.compactions, |database, _| database.compact())
                .await
        })
    }

    fn backup(&self) -> DatabaseFuture<'_, Result<BackupSummary, ChangeError>> {
        Box::pin(async {
            let why = "this node keeps no backups: set backup.address to a folder on another \
                       disk, or to s3://bucket/folder";
            let backups = self
                .0
                .backups
                .as_ref()
                .ok_or_else(|| ChangeError::Refused(why.to_owned()))?;
            let not_now = |why: String| {
                ChangeError::Read(ReadError::NotReady {
                    what: format!("the backup: {why}"),
                })
            };
            let (order, done) = oneshot::channel();
            backups
                .orders
                .send(BackupOrder::Copy(order))
                .await
                .map_err(|error| not_now(error.to_string()))?;
            done.await
                .map_err(|error| not_now(error.to_string()))?
                .map_err(not_now)
        })
    }

    fn learn(
        &self,
        order: LearningOrder,
    ) -> DatabaseFuture<'_, Result<LearningReport, ChangeError>> {
        Box::pin(self.0.services.learning.learn(order))
    }

    fn status(&self) -> DatabaseFuture<'_, Result<NodeStatus, ReadError>> {
        self.read(|database| Ok(database.status()))
    }

    fn cluster(&self) -> DatabaseFuture<'_, Result<api_types::admin::Cluster, ReadError>> {
        Box::pin(async { Ok(self.0.services.status.described()) })
    }

    fn set_replication_factor(
        &self,
        copies: NonZeroU8,
    ) -> DatabaseFuture<'_, Result<(), ReadError>> {
        Box::pin(self.0.services.consensus.set_replication_factor(copies))
    }

    fn set_default_lens(&self, lens: Lens) -> DatabaseFuture<'_, Result<(), ChangeError>> {
        Box::pin(self.0.services.consensus.set_default_lens(lens))
    }

    fn set_ack(&self, change: AckChange) -> DatabaseFuture<'_, Result<(), ChangeError>> {
        Box::pin(self.0.services.consensus.set_ack(change))
    }

    fn change(
        &self,
        change: MembershipChange,
        plan_only: bool,
    ) -> DatabaseFuture<'_, Result<ChangeReceipt, ChangeError>> {
        Box::pin(self.0.services.consensus.change(change, plan_only))
    }

    fn authorities(&self) -> CurrentAuthorities {
        self.0.services.consensus.authorities()
    }

    fn rule(&self, ruling: OperatorRuling) -> DatabaseFuture<'_, Result<DatedRuling, ChangeError>> {
        Box::pin(self.0.services.consensus.rule(ruling))
    }

    fn key_ring(&self) -> Arc<KeyRing> {
        self.0.services.access.key_ring()
    }

    fn meter(&self) -> Arc<QuotaMeter> {
        self.0.services.access.meter()
    }

    fn in_this_trace(
        &self,
        write: DatabaseFuture<'static, Vec<Result<WriteReceipt, SubmitError>>>,
    ) -> DatabaseFuture<'static, Vec<Result<WriteReceipt, SubmitError>>> {
        match TraceParents::current() {
            parents if parents.is_empty() => write,
            parents => Box::pin(parents.scope(write)),
        }
    }

    fn knows_keys(&self) -> bool {
        self.0.services.node.table().is_some()
    }

    fn may_miss_keys(&self) -> bool {
        self.0.services.access.may_miss_keys()
    }

    fn hears_of_keys(&self) -> bool {
        self.0.services.access.hears_of_keys()
    }

    fn keys(&self) -> Vec<ClientKey> {
        self.0.services.access.client_keys()
    }

    fn issue_key(&self, new: NewKey) -> DatabaseFuture<'_, Result<IssuedKey, ChangeError>> {
        Box::pin(async {
            let mut id = [0; 8];
            let mut secret = [0; 32];
            let drawn = self.0.entropy.fill(&mut id);
            drawn
                .and_then(|()| self.0.entropy.fill(&mut secret))
                .map_err(|error| {
                    let what = format!("cannot get random numbers from the system: {error}");
                    ChangeError::Read(ReadError::NotReady { what })
                })?;
            let secret = (KeyId(id), secret);
            // Other nodes may have claims although this one has none.
            let is_empty = self.key_ring().is_open() && self.0.reader.counts().records() == 0 && {
                let first = self.query(QueryPlan::every(Rule::None.into())).await;
                first.map_err(ChangeError::Read)?.answers.is_empty()
            };
            self.0
                .services
                .access
                .issue_key(new, secret, is_empty)
                .await
        })
    }

    fn update_key(
        &self,
        id: KeyId,
        update: KeyUpdate,
    ) -> DatabaseFuture<'_, Result<Option<ClientKey>, ChangeError>> {
        let change = move |key: &mut ClientKey| key.update(&update);
        Box::pin(self.0.services.access.change_key(id, change))
    }

    fn takes_logins(&self) -> bool {
        self.0.login.is_some()
    }

    fn issuer(&self) -> Option<TokenIssuer> {
        self.0.login.as_ref()?.issuer().cloned()
    }

    fn log_in(&self, tokens: LoginTokens) -> DatabaseFuture<'_, Result<IssuedKey, LoginError>> {
        Box::pin(async move {
            let disabled = LoginError::Refused("login is not set up here");
            let login = self.0.login.as_ref().ok_or(disabled)?;
            let new = login.admit(&tokens, self.wall_ms()).await?;
            tracing::info!(name = new.name, "login token accepted");
            self.issue_key(new).await.map_err(LoginError::Change)
        })
    }

    fn end_key(
        &self,
        id: KeyId,
        at: Option<u64>,
    ) -> DatabaseFuture<'_, Result<Option<ClientKey>, ChangeError>> {
        Box::pin(self.0.services.access.end_key(id, at))
    }

    fn enrol(
        &self,
        key: KeyId,
        agent: AgentId,
        max: u32,
    ) -> DatabaseFuture<'_, Result<bool, ChangeError>> {
        Box::pin(self.0.services.access.enrol(key, agent, max))
    }

    fn nodes(&self) -> DatabaseFuture<'_, Result<Vec<NodeView>, ReadError>> {
        Box::pin(async { Ok(self.0.services.status.nodes().await) })
    }

    fn repair(&self) -> RepairStatus {
        self.0.services.repair.repair_now()
    }

    fn steer_repair(&self, steering: RepairSteering) {
        self.0.services.repair.steer_repair(steering);
    }

    fn is_zone_cut_off(&self) -> bool {
        self.0.services.node.zone_silence().is_some()
    }

    fn has_lost_records(&self) -> bool {
        self.0.services.node.may_lack_records(|_| true)
    }

    fn accept_losses(&self) -> DatabaseFuture<'_, Result<Vec<AcceptedLoss>, ChangeError>> {
        Box::pin(self.0.services.consensus.accept_losses())
    }

    fn identity(&self) -> NodeIdentity {
        self.0.identity.clone()
    }

    fn versions(&self) -> Versions {
        let speaks = self.0.services.node.speaks;
        Versions {
            speaks: Speaks {
                min: speaks.min.0,
                max: speaks.max.0,
            },
            active: self.0.services.node.version().map(|version| version.0),
        }
    }

    fn readiness(&self) -> Vec<ReadinessPart> {
        self.0.readiness()
    }

    fn findings(&self) -> Vec<ReportedFinding> {
        self.0
            .services
            .status
            .own_findings()
            .into_iter()
            .map(finding)
            .collect()
    }

    fn judgement(&self) -> NodeJudgement {
        self.0.services.status.judged()
    }

    fn metrics(&self) -> String {
        self.0
            .state
            .metrics
            .ready
            .set(i64::from(self.0.readiness().iter().all(|part| part.ok)));
        self.0
            .state
            .metrics
            .set_findings(&self.0.services.status.judged_for_metrics().findings);
        self.0.state.metrics.set_repair(&self.repair());
        self.0
            .state
            .metrics
            .keys
            .set(self.0.services.access.meter().totals());
        self.0
            .state
            .metrics
            .age_backup(self.0.state.clock.wall_ms());
        self.0
            .state
            .metrics
            .readers
            .feed
            .set(i64::try_from(self.0.relays.readers()).unwrap_or(i64::MAX));
        self.0.state.metrics.text()
    }

    fn gauges(&self) -> NodeGauges {
        self.0.state.metrics.gauges(self.0.state.clock.wall_ms())
    }

    fn monotonic(&self) -> Duration {
        self.0.state.clock.monotonic()
    }

    fn wall_ms(&self) -> u64 {
        self.0.state.clock.wall_ms()
    }

    fn note_asked(&self, asked: AskedQuestion) {
        self.0.audit.note(asked, self.0.state.clock.wall_ms());
    }

    fn audit(&self, plan: AuditPlan) -> DatabaseFuture<'_, Result<AuditPage, ReadError>> {
        self.read(move |database| database.audited(&database.audit.folder, &plan))
    }

    fn note_request(&self, served: ServedRequest) {
        let now = self.0.state.clock.wall_ms();
        self.0.audit.note_request(served, now);
    }

    fn audited_requests(
        &self,
        plan: AuditPlan,
    ) -> DatabaseFuture<'_, Result<AuditPage<AuditedRequest>, ReadError>> {
        self.read(move |database| {
            let folder = database.audit.request_folder();
            database.audited(&folder, &plan)
        })
    }

    fn observe(&self, observation: HttpObservation<'_>) {
        if let HttpObservation::Stuck(stuck) = observation {
            let what = stuck.map(|stuck| {
                let seconds = stuck.as_secs();
                format!(
                    "all request slots have been in use for {seconds} s, and new requests are \
                     refused"
                )
            });
            self.0.state.notice(Code::RequestsStuck, what);
        }
        self.0.state.metrics.observe(observation);
    }
}

impl NodeDatabase {
    fn audited<Entry: AuditEntry>(
        &self,
        folder: &Path,
        plan: &AuditPlan,
    ) -> Result<AuditPage<Entry>, ReadError> {
        search(self.audit.disk.as_ref(), folder, plan).map_err(|error| {
            tracing::error!(%error, "the audit cannot be read");
            ReadError::Fault
        })
    }
}

impl SharedDatabase {
    /// Runs a short read in the blocking pool.
    fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&NodeDatabase) -> Result<T, ReadError> + Send + 'static,
    ) -> DatabaseFuture<'_, Result<T, ReadError>> {
        self.read_until(&self.0.blocking_pool, |database, _| read(database))
    }

    /// Runs work in a blocking pool; a flag tells the work when the caller no longer waits.
    fn read_until<'a, T: Send + 'static>(
        &self,
        blocking_pool: &'a BlockingPool,
        read: impl FnOnce(&NodeDatabase, &AtomicBool) -> Result<T, ReadError> + Send + 'static,
    ) -> DatabaseFuture<'a, Result<T, ReadError>> {
        let database = Arc::clone(&self.0);
        let run = blocking_pool.run(move |abandoned| read(&database, abandoned));
        Box::pin(async move { run.await.unwrap_or(Err(ReadError::Fault)) })
    }
}

impl NodeDatabase {
    /// Compacts until no segment is due, and purges the store.
    fn compact(&self) -> Result<CompactionReport, ReadError> {
        let mut maintenance = lock(&self.maintenance);
        let mut done = CompactionReport {
            segments: 0,
            bytes_before: 0,
            bytes_after: 0,
        };
        loop {
            let compacted = maintenance.compact().and_then(|compacted| match compacted {
                None => maintenance.purge(&mut || {}).map(|_| None),
                some @ Some(_) => Ok(some),
            });
            match compacted {
                Ok(Some(compacted)) => {
                    done.segments += 1;
                    done.bytes_before += compacted.bytes_before;
                    done.bytes_after += compacted.bytes_after;
                }
                Ok(None) => return Ok(done),
                Err(error) => {
                    tracing::error!(error = &error as &dyn Error, "compaction ended early");
                    return Err(ReadError::NotReady {
                        what: format!("the log: {error}"),
                    });
                }
            }
        }
    }

    /// What must hold for the node to get traffic: a part holds as long as no finding about it
    /// refuses traffic.
    pub(super) fn readiness(&self) -> Vec<ReadinessPart> {
        const ALWAYS: [findings::NodePart; 4] = [
            findings::NodePart::Log,
            findings::NodePart::Index,
            findings::NodePart::Clock,
            findings::NodePart::Cluster,
        ];
        let mut failing: BTreeMap<findings::NodePart, Vec<String>> = BTreeMap::new();
        for finding in self.services.status.own_findings() {
            if let Some(part) = finding
                .part()
                .filter(|_| finding.severity == findings::FindingSeverity::RefusesTraffic)
            {
                failing.entry(part).or_default().push(finding.what);
            }
        }
        let is_checking = self.reader.checking();
        let is_lacking = self.state.damaged.lost().is_some();
        let well = |part| match part {
            findings::NodePart::Log if is_lacking => {
                "ok; a part is missing, and its records are being fetched from other nodes"
            }
            findings::NodePart::Index if is_checking => {
                "ok; being compared with the log since the last stop was not clean"
            }
            findings::NodePart::Log
            | findings::NodePart::Index
            | findings::NodePart::Clock
            | findings::NodePart::Cluster
            | findings::NodePart::Disk
            | findings::NodePart::Process => "ok",
        };
        let others: Vec<_> = failing
            .keys()
            .filter(|part| !ALWAYS.contains(part))
            .copied()
            .collect();
        let describe = |part: findings::NodePart| {
            let why = failing.get(&part).map(|why| why.join("; "));
            ReadinessPart {
                name: part.as_str().to_owned(),
                ok: why.is_none(),
                detail: why.unwrap_or_else(|| well(part).to_owned()),
            }
        };
        ALWAYS.into_iter().chain(others).map(describe).collect()
    }

    fn status(&self) -> NodeStatus {
        let counts = self.reader.counts();
        let mut parts = self.readiness();
        let full = self.state.disk_full();
        let detail = if full {
            "full: writes are refused, reads continue"
        } else {
            "ok"
        };
        parts.push(ReadinessPart {
            name: "disk".to_owned(),
            ok: !full,
            detail: detail.to_owned(),
        });
        NodeStatus {
            version: self.identity.version.clone(),
            commit: crate::release::COMMIT.map(str::to_owned),
            format_min: Some(self.services.node.speaks.min.0),
            format_max: Some(self.services.node.speaks.max.0),
            node_id: self.identity.node_id.clone(),
            parts,
            index_engine: self.engine.to_owned(),
            records: counts.records(),
            erased: counts.erased,
            damaged: u64::try_from(self.state.damaged.count()).unwrap_or(0),
            segments: u64::from(self.reader.applied().segment),
            log_bytes: self.disk.used_bytes(&self.wal_dir).unwrap_or(0),
            index_bytes: self.disk.used_bytes(&self.db_dir).unwrap_or(0),
            uptime_s: self
                .state
                .clock
                .monotonic()
                .saturating_sub(self.started)
                .as_secs(),
        }
    }
}

/// What is told to a writer whose records were not synced in time. Some of them may be.
fn late() -> SubmitError {
    SubmitError::Unavailable {
        durable: 0,
        wanted: 1,
        who: "the disk of this node".to_owned(),
        retry_after_s: 1,
        is_new: false,
    }
}
