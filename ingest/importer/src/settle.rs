//! Reconciles a file's claims with earlier ones once all are sent. Fetches the node's claims on
//! each question, and sends the corrections that [`StatedAnswer`] computes.

use super::BATCH_LINES_MAX;
use super::edition::DroppedCells;
use super::journal::OwnRecord;
use super::ledger::ImportLedger;
use super::report::{ImportReport, ReplacedClaim};
use super::send::{BatchSender, SendItem, SendPayload};
use super::stated::{Settlement, SourceQuestion, StatedAnswer};
use super::stated_questions::StatedQuestions;
use crate::known_claims::{AgentQuestion, ClaimState, KnownClaim, ask_each};
use api_types::json::parse_envelope;
use model::record::{Brief, Edition, OpaqueKind as _, Subject};
use model::{AgentId, Assertion, RecordBody, RecordId, Timestamp};
use signing::key_folder::NamedKey;
use signing::{refused, signed_line, signed_retraction};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use stemedb_client::NodeClient;
use terminal::failure::CommandFailure;

/// The reason stored in an import's retractions.
const REASON: &str = "its source no longer lists it";
/// Number of questions queried before their corrections are sent.
const QUESTIONS_AT_ONCE: usize = 512;
/// Maximum reconciliation rounds per question. Two suffice unless others write with the same key.
const ROUNDS_MAX: usize = 5;

/// Reconciles a file's claims with the earlier claims of its sources.
pub(super) struct FileSettler<'a> {
    pub sender: &'a BatchSender<'a>,
    pub ledger: &'a mut ImportLedger,
    pub keys: BTreeMap<AgentId, Arc<NamedKey>>,
    /// Whether to keep the sources' earlier claims instead of replacing them (`--add`).
    pub add: bool,
    pub now: Timestamp,
}

/// A question being reconciled, with the file's claims and the node's.
struct OpenQuestion {
    question: SourceQuestion,
    stated: StatedAnswer,
    known: Vec<KnownClaim>,
}

impl FileSettler<'_> {
    /// Reconciles all questions; a dry run only reports what would be replaced. Returns whether any
    /// question lost a claim without getting a new one.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node refuses, keeps failing or does not respond.
    pub(super) fn settle(&mut self, questions: StatedQuestions) -> Result<bool, CommandFailure> {
        let mut has_only_retracted = false;
        let mut questions = questions.sorted()?;
        while !self.sender.stop.is_asked() {
            let part = questions.take(QUESTIONS_AT_ONCE)?;
            if part.is_empty() {
                break;
            }
            self.report().begin_questions();
            let mut open: Vec<_> = part
                .into_iter()
                .map(|(question, stated)| OpenQuestion {
                    question,
                    stated,
                    known: Vec::new(),
                })
                .collect();
            for _ in 0..ROUNDS_MAX {
                ask_all(self.sender.client, &mut open)?;
                for question in open.iter().filter(|_| !self.add) {
                    let stated = &question.stated;
                    let known = &question.known;
                    if self.sender.dry_run {
                        self.report_replaced(question, stated.would_replace(known));
                    } else if stated.claims.iter().any(|claim| claim.is_new) {
                        self.report_replaced(question, stated.replaced(known));
                    }
                }
                if self.sender.dry_run {
                    break;
                }
                has_only_retracted |= self.change_all(&mut open)?;
                if open.is_empty() {
                    break;
                }
            }
        }
        Ok(has_only_retracted)
    }

    /// Retracts the claims in the cells that the file no longer has.
    pub(super) fn prune(&self, dropped: DroppedCells) -> Result<(), CommandFailure> {
        let mut cells = dropped.sorted()?;
        while !self.sender.stop.is_asked() {
            let mut periods = BTreeMap::<_, BTreeSet<_>>::new();
            for cell in cells.by_ref().take(QUESTIONS_AT_ONCE) {
                let (question, period) = cell?;
                periods.entry(question).or_default().insert(period);
            }
            if periods.is_empty() {
                break;
            }
            let mut open = Vec::from_iter(periods.keys().map(|question| OpenQuestion {
                question: question.clone(),
                stated: StatedAnswer::default(),
                known: Vec::new(),
            }));
            ask_all(self.sender.client, &mut open)?;
            let mut lines = Vec::new();
            for (open, periods) in open.iter().zip(periods.values()) {
                let key = self.keys.get(&open.question.agent);
                for claim in &open.known {
                    // An outdated claim would count again once the newer one is gone.
                    let stands =
                        matches!(claim.state, ClaimState::Counts | ClaimState::Outdated(_));
                    let is_dropped = periods.contains(claim.period.as_deref().unwrap_or_default());
                    if let Some(key) = key.filter(|_| stands && is_dropped) {
                        lines.push(self.retraction(&open.question, claim.id, key)?);
                    }
                }
            }
            self.send(lines)?;
        }
        Ok(())
    }

    /// Signs and sends an edition. Returns whether the node accepted it.
    pub(super) fn confirm(&self, agent: AgentId, edition: Edition) -> Result<bool, CommandFailure> {
        let body = RecordBody::Opaque(Box::new(edition.into_opaque()));
        // An edition with very many predicates or periods is too large to sign.
        let Some(Ok((id, line))) = self.keys.get(&agent).map(|key| signed_line(body, key)) else {
            return Ok(false);
        };
        let own = OwnRecord {
            agent,
            id,
            subject: None,
        };
        let report = self.deliver(vec![SendPayload::Own(own, line)])?;
        Ok(report.summary.created + report.summary.existing == 1)
    }

    /// Notes which claims on a question the file replaces; each counts once.
    fn report_replaced(&self, question: &OpenQuestion, replaced: Vec<&KnownClaim>) {
        let OpenQuestion {
            question, stated, ..
        } = question;
        let by: Vec<_> = stated
            .claims
            .iter()
            .map(|claim| claim.value.as_str())
            .collect();
        let mut report = self.report();
        // A value that only gets another date, tier or confidence does not count as replaced.
        let replaced = replaced.into_iter();
        for claim in replaced.filter(|claim| !by.contains(&claim.value.as_str())) {
            report.replace(ReplacedClaim {
                id: claim.id,
                subject: question.subject.to_string(),
                predicate: question.predicate.to_string(),
                value: claim.value.clone(),
                by: by.join(", "),
            });
        }
    }

    fn report(&self) -> MutexGuard<'_, ImportReport> {
        let report = self.sender.report.lock();
        report.unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends the corrections for these questions, and leaves in `open` those that need another
    /// round. Returns whether any question lost a claim without getting a new one.
    fn change_all(&mut self, open: &mut Vec<OpenQuestion>) -> Result<bool, CommandFailure> {
        let mut has_only_retracted = false;
        let mut lines = Vec::new();
        let mut again = Vec::new();
        for mut question in std::mem::take(open) {
            let retracted = self.taken_back_by_source(&question)?;
            let stated = &question.stated;
            let known = &question.known;
            let settlement = if self.add {
                stated.settle_beside(known, &retracted, self.now)
            } else {
                stated.settle(known, &retracted, self.now)
            };
            let Settlement {
                said_anew,
                taken_back,
            } = settlement;
            let Some(key) = self.keys.get(&question.question.agent).cloned() else {
                continue;
            };
            let has_new_claim = stated.claims.iter().any(|claim| claim.is_new);
            has_only_retracted |= !taken_back.is_empty() && !has_new_claim;
            for target in &taken_back {
                lines.push(self.retraction(&question.question, *target, &key)?);
            }
            let known = question.known.iter();
            let gone = known.filter(|claim| taken_back.contains(&claim.id));
            self.report_replaced(&question, gone.collect());
            if said_anew.is_empty() {
                continue;
            }
            for (id, at) in said_anew {
                lines.extend(self.say_anew(&mut question, (id, at), &key)?);
            }
            again.push(question);
        }
        self.ledger.sync()?;
        self.send(lines)?;
        *open = again;
        Ok(has_only_retracted)
    }

    /// Finds the file's claims that their own source had retracted, so that they can be re-signed.
    /// A claim that a curator retracted stays retracted.
    fn taken_back_by_source(
        &self,
        question: &OpenQuestion,
    ) -> Result<BTreeSet<RecordId>, CommandFailure> {
        let mut claims = BTreeSet::new();
        for claim in &question.known {
            let ClaimState::Retracted(by) = claim.state else {
                continue;
            };
            if !question
                .stated
                .claims
                .iter()
                .any(|stated| stated.id == claim.id)
            {
                continue;
            }
            let body = self.record(&question.question, by)?;
            let agent = question.question.agent;
            if body.is_some_and(|body| body.authors().as_slice() == [agent]) {
                claims.insert(claim.id);
            } else {
                self.report().overrule(claim.id);
            }
        }
        Ok(claims)
    }

    fn record(
        &self,
        question: &SourceQuestion,
        id: RecordId,
    ) -> Result<Option<RecordBody>, CommandFailure> {
        let subject = [("subject", question.subject.to_string())];
        let reply = self
            .sender
            .client
            .get(&format!("/v1/records/{id}"), &subject)?;
        if matches!(reply.status, 404 | 410) {
            return Ok(None);
        }
        if !reply.is_success() {
            return Err(reply.refusal().into());
        }
        let envelope = parse_envelope(&reply.body, None).map_err(|refusal| refused(&refusal))?;
        Ok(Some(envelope.body().clone()))
    }

    fn retraction(
        &self,
        question: &SourceQuestion,
        target: RecordId,
        key: &NamedKey,
    ) -> Result<SendPayload, CommandFailure> {
        let agent = key.agent_id();
        let reason = Brief::new(REASON);
        let (id, line) = signed_retraction(key, self.now, (target, &question.subject), reason)?;
        let subject = Subject::new(&*question.subject).map_err(|refusal| refused(&refusal))?;
        Ok(SendPayload::Own(
            OwnRecord {
                agent,
                id,
                subject: Some(subject),
            },
            line,
        ))
    }

    /// Re-signs the claim `id` with the timestamp `at`; `None` if the node no longer has it.
    fn say_anew(
        &mut self,
        question: &mut OpenQuestion,
        (id, at): (RecordId, Timestamp),
        key: &NamedKey,
    ) -> Result<Option<SendPayload>, CommandFailure> {
        let Some(RecordBody::Assertion(claim)) = self.record(&question.question, id)? else {
            return Ok(None);
        };
        let anew = Assertion {
            timestamp: at,
            ..*claim
        };
        let agent = key.agent_id();
        let subject = Some(anew.subject.clone());
        let signed = signed_line(RecordBody::Assertion(Box::new(anew)), key);
        let (new, line) = signed.map_err(|refusal| refused(&refusal))?;
        if (question.stated.claims.iter()).any(|stated| stated.id == id && !stated.is_new) {
            self.report().recount_as_created();
        }
        if let Some(saying) = question.stated.replace(id, new, at) {
            self.ledger.set_time(&saying, at);
        }
        let own = OwnRecord {
            agent,
            id: new,
            subject,
        };
        Ok(Some(SendPayload::Own(own, line)))
    }

    /// Sends generated records with a separate report, so that they do not count as lines of the
    /// file.
    fn deliver(&self, payloads: Vec<SendPayload>) -> Result<ImportReport, CommandFailure> {
        let report = Mutex::new(ImportReport::default());
        let sender = BatchSender {
            report: &report,
            ..*self.sender
        };
        let mut items = (payloads.into_iter()).map(|payload| SendItem { line: 0, payload });
        while items.len() > 0 {
            sender.deliver(items.by_ref().take(BATCH_LINES_MAX).collect())?;
        }
        Ok(report.into_inner().unwrap_or_else(PoisonError::into_inner))
    }

    /// Sends generated records, and fails if the node refuses any.
    fn send(&self, payloads: Vec<SendPayload>) -> Result<(), CommandFailure> {
        let refusals = self.deliver(payloads)?.take_refused();
        match refusals.first() {
            Some(refused) => Err(CommandFailure::Refused(format!(
                "the claims that the file replaces could not be retracted: {}",
                refused.text()
            ))),
            None => Ok(()),
        }
    }
}

/// Fetches the source's stored claims on each question into `known`.
fn ask_all(client: &NodeClient, open: &mut [OpenQuestion]) -> Result<(), CommandFailure> {
    let known = ask_each(open, |OpenQuestion { question, .. }| {
        let question = AgentQuestion {
            agent: question.agent,
            subject: &question.subject,
            predicate: &question.predicate,
        };
        question.ask(client)
    })?;
    for (open, known) in open.iter_mut().zip(known) {
        open.known = known;
    }
    Ok(())
}
