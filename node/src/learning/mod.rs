//! Learns which authors to believe: feeds [`model::learning`] the questions of the cluster, and
//! stores the result as records. [`resolve::curation::learned`] finds them for queries.

mod observers;
mod report;
mod storing;

use crate::consensus::ConsensusMember;
use crate::membership::LocalNode;
use crate::read::gather::ClaimGatherer;
use crate::read::views::observation::{ObservedTime, observe, run_in_force};
use crate::write::WriteCoordinator;
use api::database::{ChangeError, ReadError};
use api_types::admin::{LearningMode, LearningOrder, LearningReport, LearningStatus};
use ed25519_dalek::SigningKey;
use model::Stamp;
use model::learning::LearningMethod;
use model::lens::LensFeature;
use model::record::Subject;
use node_transport::identity::NodeSecret;
use observers::{ChangedAnswers, FinishedLearning, LearningObserver};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, OwnedMutexGuard};

/// The context for deriving the key that signs runs.
const KEY_CONTEXT: &str = "stemedb-v1 the key by which a node signs what it learned";
/// How long a learning request waits for the previous run to finish.
const TURN_DEADLINE: Duration = Duration::from_secs(60);
/// A run over at most this many claims reads them a second time, to count the answers that change.
const RECOUNTED_CLAIMS_MAX: u64 = 250_000;

/// Executes learning runs, one at a time.
#[derive(Debug)]
pub(crate) struct LearningService {
    node: Arc<LocalNode>,
    consensus: Arc<ConsensusMember>,
    gatherer: Arc<ClaimGatherer>,
    writes: Arc<WriteCoordinator>,
    key: SigningKey,
    memory_bytes_max: u64,
    turn: Arc<Mutex<()>>,
}

/// The parameters that, together with the records, determine the result of a learning run.
#[derive(Clone, Debug)]
struct RunTerms {
    method: LearningMethod,
    prefix: Option<Subject>,
    as_of: Stamp,
    memory_bytes_max: u64,
}

impl LearningService {
    /// Creates a service whose learner uses at most `memory_bytes_max` of memory.
    pub(crate) fn new(
        (node, consensus): (Arc<LocalNode>, Arc<ConsensusMember>),
        (gatherer, writes): (Arc<ClaimGatherer>, Arc<WriteCoordinator>),
        secret: &NodeSecret,
        memory_bytes_max: u64,
    ) -> Self {
        Self {
            node,
            consensus,
            gatherer,
            writes,
            key: SigningKey::from_bytes(&secret.derived_key(KEY_CONTEXT)),
            memory_bytes_max,
            turn: Arc::default(),
        }
    }

    /// Executes a learning request. Dropping the future cancels the run; model parts that are
    /// already stored have no effect without the run's record.
    pub(crate) async fn learn(&self, order: LearningOrder) -> Result<LearningReport, ChangeError> {
        let turn = tokio::time::timeout(TURN_DEADLINE, Arc::clone(&self.turn).lock_owned()).await;
        let busy = "this node is still learning; retry when its current learning run is done";
        let turn = Arc::new(turn.or(Err(not_ready(busy)))?);
        let now = self.now().await?;
        if !self.node.standing(now).has(LensFeature::Learning) {
            return Err(refused(
                "the cluster uses the lenses of an earlier release, which cannot use a learned \
                 model: upgrade all nodes first",
            ));
        }
        match order.mode {
            LearningMode::Check => Box::pin(self.check(order.prefix, now, &turn)).await,
            LearningMode::Store | LearningMode::DryRun => {
                Box::pin(self.learn_anew(order, now, &turn)).await
            }
        }
    }

    async fn learn_anew(
        &self,
        LearningOrder { prefix, mode }: LearningOrder,
        as_of: Stamp,
        turn: &Arc<OwnedMutexGuard<()>>,
    ) -> Result<LearningReport, ChangeError> {
        let terms = RunTerms {
            method: LearningMethod::under(self.node.standing(as_of).lenses.version),
            prefix,
            as_of,
            memory_bytes_max: self.memory_bytes_max,
        };
        let mut time = ObservedTime::new(terms.as_of);
        let learned = self.compute(&terms, &mut time, turn).await?;
        let before = run_in_force(&self.gatherer, terms.prefix.clone(), as_of);
        let (before, is_uniform) = before.await.map_err(ChangeError::Read)?;
        let mut report = self
            .report(&terms, &time, &learned, before.as_ref())
            .await?;
        // An empty run for a prefix would shadow the broader run for claims written there later.
        let is_unused_prefix = terms.prefix.is_some() && learned.claims_read == 0;
        if is_unused_prefix || (before.is_none() && is_uniform && report.authors_total == 0) {
            report.status = LearningStatus::NothingToLearn;
            return Ok(report);
        }
        if is_uniform && before.is_some_and(|before| before.model == learned.model) {
            return Ok(report);
        }
        report.answers_changed = None;
        if learned.claims_read <= RECOUNTED_CLAIMS_MAX {
            let counter = ChangedAnswers::under(Arc::clone(&learned.model));
            let counted = observe(&self.gatherer, terms.prefix.clone(), &mut time, counter);
            report.answers_changed = Some(counted.await.map_err(ChangeError::Read)?.count);
        }
        report.status = LearningStatus::WouldStore;
        if mode == LearningMode::Store {
            let (run, created) = Box::pin(self.store(&terms, learned)).await?;
            report.status = LearningStatus::Stored;
            report.run = Some(run.to_string());
            report.records_stored = created;
        }
        Ok(report)
    }

    /// Recomputes the run in force, and reports whether the result matches the stored one.
    async fn check(
        &self,
        prefix: Option<Subject>,
        now: Stamp,
        turn: &Arc<OwnedMutexGuard<()>>,
    ) -> Result<LearningReport, ChangeError> {
        let found = run_in_force(&self.gatherer, prefix, now).await;
        let (found, _) = found.map_err(ChangeError::Read)?;
        let none = "no learning run is in force for these subjects: give the prefix of an existing \
                    run, or learn first";
        let found = found.ok_or_else(|| refused(none))?;
        let run = &found.listed.run;
        let Some(method) = LearningMethod::from_word(run.method.as_str()) else {
            return Err(refused(format!(
                "the run in force has the method {:?}, which this node does not know: learn again",
                run.method.as_str()
            )));
        };
        if run.memory_bytes_max > self.memory_bytes_max {
            return Err(refused(format!(
                "the run in force had a memory limit of {} bytes: check it on a node whose \
                 learn.memory_bytes_max is at least that",
                run.memory_bytes_max
            )));
        }
        let terms = RunTerms {
            method,
            prefix: run.prefix.clone(),
            as_of: run.as_of.min(now),
            memory_bytes_max: run.memory_bytes_max,
        };
        let mut time = ObservedTime::new(terms.as_of);
        let learned = self.compute(&terms, &mut time, turn).await?;
        let mut report = self.report(&terms, &time, &learned, Some(&found)).await?;
        let is_same = found.model == learned.model
            && (run.questions, run.claims) == (report.questions, report.claims)
            && run.gold_questions == report.gold_questions
            && run.sampled_one_in == report.sampled_one_in;
        report.answers_changed = None;
        report.status = match is_same {
            true => LearningStatus::Verified,
            false => LearningStatus::Differs,
        };
        Ok(report)
    }

    async fn compute(
        &self,
        terms: &RunTerms,
        time: &mut ObservedTime,
        turn: &Arc<OwnedMutexGuard<()>>,
    ) -> Result<FinishedLearning, ChangeError> {
        let room = usize::try_from(terms.memory_bytes_max).unwrap_or(usize::MAX);
        let observer = LearningObserver::new(terms.method, room);
        let observed = observe(&self.gatherer, terms.prefix.clone(), time, observer);
        let observer = Box::pin(observed).await.map_err(ChangeError::Read)?;
        let turn = Arc::clone(turn);
        let finished = self.node.store.read(move |_| {
            let _turn = turn; // held until the memory is freed, even if the caller cancels
            observer.finish()
        });
        finished.await.or(Err(ChangeError::Read(ReadError::Fault)))
    }

    /// A time after every write that this node has acknowledged.
    async fn now(&self) -> Result<Stamp, ChangeError> {
        self.node.must_coordinate().map_err(not_ready)?;
        if self.node.is_alone() {
            self.node.reach_rulings().await;
            return Ok(self.node.store.reader().now(self.node.clock.wall_ms()));
        }
        // Take a fresh stamp: the query time does not advance on a node that receives no writes.
        let stamps = self.node.store.stamps(1).await;
        let stamps = stamps.map_err(|error| not_ready(error.to_string()))?;
        Ok(stamps.first().copied().unwrap_or(Stamp::ZERO))
    }
}

fn refused(why: impl Into<String>) -> ChangeError {
    ChangeError::Refused(why.into())
}

fn not_ready(what: impl Into<String>) -> ChangeError {
    ChangeError::Read(ReadError::NotReady { what: what.into() })
}
