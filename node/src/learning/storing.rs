//! Signs a learned model and stores it: first its parts, then the run that puts it in force.

use crate::learning::observers::FinishedLearning;
use crate::learning::{LearningService, RunTerms, not_ready, refused};
use crate::read::views::observation::until_settled;
use api::database::{ChangeError, ReadError, SubmitError, SubmitOutcome, SubmitTerms};
use api_types::admin::OperatorRuling;
use ed25519_dalek::SigningKey;
use model::record::{Authors, Brief, LearnedPart, LearnedRun, OpaqueKind};
use model::{AgentId, InputRefusal, Record, RecordBody, RecordId, Stamp, Timestamp, acceptance};
use std::time::Duration;

/// Timeout for writing one record, even if the disk hangs.
const WRITE_DEADLINE: Duration = Duration::from_secs(30);
/// How long to wait for a stored run to reach the other nodes.
const SPREAD_DEADLINE: Duration = Duration::from_secs(10);

impl LearningService {
    /// Signs and stores a model, and waits until this node's queries use it. Returns the run's id
    /// and the number of new records.
    pub(super) async fn store(
        &self,
        terms: &RunTerms,
        learned: FinishedLearning,
    ) -> Result<(RecordId, u64), ChangeError> {
        let key = self.key.clone();
        let terms = terms.clone();
        let now = Timestamp::from_ms(self.node.clock.wall_ms()).unwrap_or(Timestamp::EPOCH);
        let signed = self
            .node
            .store
            .read(move |_| sign_run(&key, terms, &learned, now));
        let signed = signed.await.or(Err(ChangeError::Read(ReadError::Fault)))?;
        let (parts, run) = signed.map_err(|refusal| refused(refusal.to_string()))?;
        if parts.len() > LearnedRun::PARTS_MAX {
            return Err(refused(
                "the model is larger than 48 MiB: learn for one prefix at a time, or lower \
                 learn.memory_bytes_max",
            ));
        }
        self.become_curator().await?;
        let id = run.id();
        let mut created = 0;
        let mut latest = Stamp::ZERO;
        for record in parts.into_iter().chain([run]) {
            if let SubmitOutcome::Created(durable) = self.write(record).await? {
                created += 1;
                latest = latest.max(durable.received_at);
            }
        }
        if !self.node.is_alone() {
            let spread = Box::pin(until_settled(&self.gatherer, latest));
            tokio::time::timeout(SPREAD_DEADLINE, spread).await.ok(); // the run is stored anyway
        }
        Ok((id, created))
    }

    /// Admits this node's signing key and appoints it curator if needed, so that its runs apply.
    async fn become_curator(&self) -> Result<(), ChangeError> {
        let agent = agent_of(&self.key);
        let standing = self.node.standing(Stamp::MAX);
        let admission = &standing.admission;
        if admission.blocked.contains_key(&agent) {
            return Err(refused(format!(
                "this node's key for signing learned models is blocked: run `stemedb agent \
                 unblock {agent}`, or learn on another node"
            )));
        }
        if admission.is_closed && !admission.admitted.contains(&agent) {
            self.consensus.rule(OperatorRuling::Admit(agent)).await?;
        }
        if !standing.curators.is_in_office(&agent) {
            self.consensus.rule(OperatorRuling::Appoint(agent)).await?;
        }
        Ok(())
    }

    async fn write(&self, record: Record) -> Result<SubmitOutcome, ChangeError> {
        let batch = vec![record.into_envelope()];
        let written = Box::pin(self.writes.submit(batch, SubmitTerms::default()));
        let written = tokio::time::timeout(WRITE_DEADLINE, written).await;
        let mut written = written.or(Err(not_ready("this node's disk is not responding")))?;
        match written.pop().unwrap_or(Err(SubmitError::Fault)) {
            Ok(receipt) => Ok(receipt.outcome),
            Err(error) if error.passes() => Err(not_ready(format!(
                "the learned model is not stored: {error}"
            ))),
            Err(error) => Err(refused(format!(
                "the learned model cannot be stored: {error}"
            ))),
        }
    }
}

/// Splits a model into signed part records, and signs the run record that lists them.
fn sign_run(
    key: &SigningKey,
    terms: RunTerms,
    learned: &FinishedLearning,
    timestamp: Timestamp,
) -> Result<(Vec<Record>, Record), InputRefusal> {
    let authors = Authors::new(vec![agent_of(key)])?;
    let encoded = learned.model.encode();
    let parts = encoded.chunks(LearnedPart::BYTES_MAX).map(|data| {
        let authors = authors.clone();
        let data = data.to_vec();
        sign(key, LearnedPart { authors, data })
    });
    let parts = parts.collect::<Result<Vec<_>, _>>()?;
    let run = LearnedRun {
        authors,
        timestamp,
        method: Brief::new(terms.method.as_str())?,
        as_of: terms.as_of,
        prefix: terms.prefix,
        memory_bytes_max: terms.memory_bytes_max,
        sampled_one_in: learned.sampled_one_in,
        questions: learned.questions,
        claims: learned.claims,
        gold_questions: learned.gold_questions,
        parts: parts.iter().map(Record::id).collect(),
    };
    Ok((parts, sign(key, run)?))
}

fn sign(key: &SigningKey, body: impl OpaqueKind) -> Result<Record, InputRefusal> {
    let body = RecordBody::Opaque(Box::new(body.into_opaque()));
    acceptance::sign(body, std::slice::from_ref(key))
}

fn agent_of(key: &SigningKey) -> AgentId {
    AgentId(key.verifying_key().to_bytes())
}
