//! Sending a batch of an import until every line of it has an outcome.
//!
//! Lines that fail temporarily are retried with backoff. That is always safe, since the same claim
//! is the same record. The import fails once [`RETRIES`] allows no further attempt.

use super::compat::journals::{ImportJournal, OwnRecord};
use super::report::{ImportReport, RefusedLine};
use super::{BATCH_BYTES_MAX, BATCH_LINES_MAX, lock};
use api_types::ERASED_SUBJECT_CODE;
use api_types::json::{parse_envelope, write_upload_line};
use common::failure::CommandFailure;
use host::clock::{NodeClock as _, SystemClock};
use host::stop::StopRequest;
use model::editions::{ClaimArchive, EditionMark, cell_of};
use model::{Assertion, Envelope, InputRefusal, RecordBody, Stamp, acceptance};
use serde::Deserialize;
use serde_json::Value;
use signing::key_folder::NamedKey;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use stemedb_client::retry::{Attempt, RetryPolicy};
use stemedb_client::{NodeClient, NodeReply, describe};

/// The earliest stamp of a batch is among those of its first lines.
const STAMPS_READ_MAX: usize = 16;

const RETRIES: RetryPolicy = RetryPolicy {
    attempts_max: 8,
    wait_min: Duration::from_millis(200),
    wait_max: Duration::from_secs(15),
};
/// Error codes for a truncated request. The line itself is not at fault, so it is retried.
const BROKEN_OFF: &[&str] = &["broken_body", "request_timeout"];

/// A record queued for sending, with the line it came from.
#[derive(Debug)]
pub(super) struct SendItem {
    /// The 1-based line number.
    pub line: u64,
    /// The record to send.
    pub payload: SendPayload,
}

impl SendItem {
    /// Returns the line's number and its claim if `key` is to sign it, and else the item itself.
    fn claim_of(self, key: &Arc<NamedKey>) -> Result<(u64, Box<Assertion>), Self> {
        match self.payload {
            SendPayload::Claim(it) if Arc::ptr_eq(&it.key, key) => Ok((self.line, it.claim)),
            payload @ (SendPayload::Envelope(_)
            | SendPayload::Own(..)
            | SendPayload::Source(_)
            | SendPayload::Claim(_)) => Err(Self { payload, ..self }),
        }
    }
}

/// A record to send, either signed or still to be signed.
#[derive(Debug)]
pub(super) enum SendPayload {
    /// A signed envelope from the input, sent unchanged.
    Envelope(Vec<u8>),
    /// An envelope that the import generated itself, and that belongs into its journal.
    Own(OwnRecord, Vec<u8>),
    /// A signed record that a line refers to: its source, or the beginning of its import. It is
    /// not counted in the import's summary.
    Source(Vec<u8>),
    /// A claim that must be signed before it is sent.
    Claim(Box<ImportedClaim>),
}

impl SendPayload {
    /// The size of the record if it is signed, and otherwise 0.
    pub(super) fn signed_bytes(&self) -> usize {
        match self {
            Self::Envelope(line) | Self::Own(_, line) | Self::Source(line) => line.len(),
            Self::Claim(_) => 0,
        }
    }
}

/// A claim that an import signs.
#[derive(Debug)]
pub(super) struct ImportedClaim {
    pub claim: Box<Assertion>,
    pub key: Arc<NamedKey>,
}

/// Sends batches; shared by the threads of an import.
#[derive(Clone, Copy, Debug)]
pub(super) struct BatchSender<'a> {
    /// The client of the target node.
    pub client: &'a NodeClient,
    /// Whether the node is to store nothing.
    pub dry_run: bool,
    /// Whether every node reads cell lines.
    pub sends_rows: bool,
    /// Collects the outcome of each line.
    pub report: &'a Mutex<ImportReport>,
    /// Logs newly created records; `None` if the import keeps no journal.
    pub journal: Option<&'a Mutex<ImportJournal>>,
    /// Interrupts the wait between retries.
    pub stop: &'a StopRequest,
}

struct SignedLine {
    line: u64,
    record: SignedRecord,
    is_counted: bool,
    /// The record's journal entry, if the import signed it.
    own: Option<OwnRecord>,
}

impl SignedLine {
    /// The claim, if this import has signed it, or an earlier one whose export this is. An erased
    /// record cannot return, so it is a failure if the `client` allows erased data.
    fn imported_claim(&self, client: &NodeClient) -> Option<Assertion> {
        match &self.record {
            SignedRecord::Claim(record) => record.body().assertion().cloned(),
            SignedRecord::Text(_) if !client.refuses_erased_subjects() => None,
            SignedRecord::Text(line) => {
                let record = parse_envelope(line, None).ok()?;
                let claim = record.body().assertion()?;
                EditionMark::of_claim(claim).map(|_| claim.clone())
            }
        }
    }

    fn is_retraction(&self) -> bool {
        let SignedRecord::Text(line) = &self.record else {
            return false;
        };
        parse_envelope(line, None).is_ok_and(|it| matches!(it.body(), RecordBody::Retraction(_)))
    }

    /// Whether this is a source record that the import has made for its claims.
    fn is_source(&self) -> bool {
        let (SignedRecord::Text(line), false) = (&self.record, self.is_counted) else {
            return false;
        };
        parse_envelope(line, None).is_ok_and(|it| matches!(it.body(), RecordBody::Source(_)))
    }
}

/// A signed record, as the input had it or as the import signed it.
enum SignedRecord {
    Text(Vec<u8>),
    Claim(Envelope),
}

/// Sends records that an import generates besides its claims, such as editions. They do not count
/// as lines of the file.
#[derive(Debug)]
pub(super) struct OwnRecords<'a> {
    sender: BatchSender<'a>,
    batch: Vec<SendItem>,
    bytes: usize,
}

impl<'a> OwnRecords<'a> {
    pub(super) fn new(sender: BatchSender<'a>) -> Self {
        Self {
            sender,
            batch: Vec::new(),
            bytes: 0,
        }
    }

    /// Queues a signed record, and sends the batch once it is full.
    pub(super) fn push(&mut self, payload: SendPayload) -> Result<(), CommandFailure> {
        self.bytes += payload.signed_bytes();
        self.batch.push(SendItem { line: 0, payload });
        match self.batch.len() >= BATCH_LINES_MAX || self.bytes >= BATCH_BYTES_MAX {
            true => self.flush(),
            false => Ok(()),
        }
    }

    /// Sends the queued records, and fails if the node refuses any.
    pub(super) fn flush(&mut self) -> Result<(), CommandFailure> {
        let report = Mutex::new(ImportReport::default());
        let sender = BatchSender {
            report: &report,
            ..self.sender
        };
        self.bytes = 0;
        sender.deliver(std::mem::take(&mut self.batch))?;
        let refusals = lock(&report).take_refused();
        refusals.first().map_or(Ok(()), |first| {
            let RefusedLine { expected, code, .. } = first;
            Err(CommandFailure::Refused(format!(
                "the node refused a record that completes the import: expected {expected} ({code})"
            )))
        })
    }
}

/// The first attempt to send a batch. If its response is lost, it may still have stored records.
/// The next attempt finds that they exist, but they are this import's, and an undo must know them.
struct FirstAttempt {
    node: NodeClient,
    wall_ms: u64,
    is_over: bool,
}

/// The node's response for one line.
enum LineOutcome {
    Created,
    Exists,
    ErasedSubject(String),
    Refused {
        code: String,
        field: String,
        expected: String,
    },
    Again(String),
}

impl BatchSender<'_> {
    /// A sender that stores nothing, and counts in `report` what the node would do.
    pub(super) fn trying<'t>(&'t self, report: &'t Mutex<ImportReport>) -> BatchSender<'t> {
        BatchSender {
            dry_run: true,
            report,
            journal: None,
            ..*self
        }
    }

    /// Signs and sends `batch`; returns when every line has an outcome, or early when asked to
    /// stop.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node cannot be reached, keeps failing, or refuses the request as a
    /// whole.
    pub(super) fn deliver(&self, batch: Vec<SendItem>) -> Result<(), CommandFailure> {
        let mut pending = self.sign(batch);
        if pending.is_empty() {
            return Ok(());
        }
        let mut first = FirstAttempt {
            node: self.client.pinned(),
            wall_ms: SystemClock::start().wall_ms(),
            is_over: false,
        };
        let mut is_stopped = false;
        let wait = |time| {
            is_stopped = !self.stop.wait(time);
            !is_stopped
        };
        let reason = |sent: &Result<(), CommandFailure>| {
            sent.as_ref()
                .err()
                .map(ToString::to_string)
                .unwrap_or_default()
        };
        let sent = (self.client).retrying(
            RETRIES,
            wait,
            || self.send(&mut pending, &mut first),
            reason,
        );
        if is_stopped { Ok(()) } else { sent }
    }

    /// Sends the lines once, and leaves those without an outcome in `pending`.
    fn send(
        &self,
        pending: &mut Vec<SignedLine>,
        first: &mut FirstAttempt,
    ) -> Attempt<Result<(), CommandFailure>> {
        let is_retry = std::mem::replace(&mut first.is_over, true);
        let reply = match self.post(pending) {
            Ok(reply) if reply.is_success() => reply,
            Ok(reply) if reply.is_worth_retrying() => {
                return Attempt::failed(Err(reply.refusal().into()), reply.retry_after);
            }
            Ok(reply) => return Attempt::Final(Err(reply.refusal().into())),
            Err(failure) => return Attempt::failed(Err(failure), None),
        };
        let before = pending.len();
        let mut created = Vec::new();
        let has_failed_over = self.client.pinned().address() != first.node.address();
        let own_since_ms = (is_retry || has_failed_over).then_some(first.wall_ms);
        let why = self.sort_out(&reply, own_since_ms, pending, &mut created);
        match self.journal.map_or(Ok(()), |it| lock(it).note(&created)) {
            Ok(()) if !pending.is_empty() => Attempt::Retry {
                outcome: Err(why),
                made_progress: pending.len() < before,
                retry_after: reply.retry_after,
            },
            noted => Attempt::Final(noted),
        }
    }

    /// Signs the claims of a batch, all successive ones of a key at once.
    fn sign(&self, batch: Vec<SendItem>) -> Vec<SignedLine> {
        let mut signed = Vec::with_capacity(batch.len());
        let mut items = batch.into_iter().peekable();
        while let Some(SendItem { line, payload }) = items.next() {
            let as_it_stands = |bytes, is_counted, own| SignedLine {
                line,
                record: SignedRecord::Text(bytes),
                is_counted,
                own,
            };
            match payload {
                SendPayload::Envelope(bytes) => signed.push(as_it_stands(bytes, true, None)),
                SendPayload::Own(own, bytes) => signed.push(as_it_stands(bytes, true, Some(own))),
                SendPayload::Source(bytes) => signed.push(as_it_stands(bytes, false, None)),
                SendPayload::Claim(first) => {
                    let ImportedClaim { claim, key } = *first;
                    let following =
                        std::iter::from_fn(|| items.next_if_map(|it| it.claim_of(&key)));
                    let claims = [(line, claim)].into_iter().chain(following);
                    signed.extend(self.sign_claims(claims.collect(), &key));
                }
            }
        }
        signed
    }

    /// Signs claims, which come with the numbers of their lines, and reports those that it cannot.
    fn sign_claims(&self, claims: Vec<(u64, Box<Assertion>)>, key: &NamedKey) -> Vec<SignedLine> {
        let (lines, claims): (Vec<_>, Vec<_>) = claims.into_iter().unzip();
        let subjects = claims
            .iter()
            .map(|it| self.journal.map(|_| it.subject.clone()));
        let subjects = Vec::from_iter(subjects);
        let bodies = claims.into_iter().map(RecordBody::Assertion).collect();
        let records = acceptance::sign_batch(bodies, &key.secret);
        let agent = key.agent_id();
        let signed = lines.into_iter().zip(subjects).zip(records);
        let signed = signed.filter_map(|((line, subject), record)| {
            let refuse = |why: &_| self.count(|report| report.refuse(refused(line, why)));
            let record = record.inspect_err(refuse).ok()?;
            let id = record.id();
            Some(SignedLine {
                line,
                is_counted: true,
                own: Some(OwnRecord { agent, id, subject }),
                record: SignedRecord::Claim(record.into_envelope()),
            })
        });
        signed.collect()
    }

    fn post(&self, pending: &[SignedLine]) -> Result<NodeReply, CommandFailure> {
        let mut body = Vec::new();
        let mut previous = None;
        for signed in pending {
            previous = match &signed.record {
                SignedRecord::Text(line) => {
                    body.extend_from_slice(line);
                    None
                }
                SignedRecord::Claim(claim) => {
                    write_upload_line(claim, previous, &mut body);
                    self.sends_rows.then_some(claim)
                }
            };
            body.push(b'\n');
        }
        let parameters: &[_] = if self.dry_run {
            &[("dry_run", "true".to_owned())]
        } else {
            &[]
        };
        Ok(self
            .client
            .post("/v1/records", parameters, "application/x-ndjson", &body)?)
    }

    /// Counts the lines with a final outcome, and leaves the others in `pending`. Returns the
    /// reason for retrying those. The import's own new records are added to `created`.
    fn sort_out(
        &self,
        reply: &NodeReply,
        own_since_ms: Option<u64>,
        pending: &mut Vec<SignedLine>,
        created: &mut Vec<OwnRecord>,
    ) -> CommandFailure {
        let mut why = "the node stopped in the middle of its response".to_owned();
        let mut answers = reply
            .body
            .split(|byte| *byte == b'\n')
            .filter(|line| !line.is_empty())
            .map(|line| read_outcome(line, own_since_ms));
        self.count(|report| {
            let first_lines = reply
                .body
                .split(|byte| *byte == b'\n')
                .take(STAMPS_READ_MAX);
            let is_new =
                |line: &&[u8]| matches!(read_outcome(line, own_since_ms), LineOutcome::Created);
            let stamps = first_lines.filter(is_new).filter_map(received_at);
            report.first_stamp = stamps.chain(report.first_stamp).min();
            if self.client.writes_in_order() {
                let receipts = reply.body.split(|byte| *byte == b'\n');
                (receipts.filter_map(received_at)).for_each(|stamp| report.order.note(stamp));
            }
            pending.retain_mut(|signed| match answers.next() {
                Some(LineOutcome::Created) => {
                    report.summary.created += u64::from(signed.is_counted);
                    created.extend(signed.own.take());
                    false
                }
                Some(LineOutcome::Exists) => {
                    report.summary.existing += u64::from(signed.is_counted);
                    false
                }
                Some(LineOutcome::ErasedSubject(subject)) => {
                    report.leave_out(subject);
                    false
                }
                Some(LineOutcome::Refused { code, .. })
                    if code == "erased" && signed.is_source() =>
                {
                    report.lacks_source = true;
                    false
                }
                Some(LineOutcome::Refused { code, .. })
                    if code == "erased"
                        && self.client.refuses_erased_subjects()
                        && signed.is_retraction() =>
                {
                    report.leave_out_retraction();
                    false
                }
                Some(LineOutcome::Refused {
                    code,
                    field,
                    expected,
                }) => {
                    // With editions, each import signs new records, so it is the value that was
                    // erased.
                    if self.sends_rows
                        && code == "erased"
                        && let Some(claim) = signed.imported_claim(self.client)
                    {
                        report.leave_out_value(cell_of(ClaimArchive::of(&claim).claim()));
                        return false;
                    }
                    report.refuse(RefusedLine {
                        line: signed.line,
                        code,
                        field,
                        expected,
                        found: None,
                    });
                    false
                }
                Some(LineOutcome::Again(reason)) => {
                    why = reason;
                    true
                }
                None => true,
            });
        });
        CommandFailure::Failed(why)
    }

    fn count(&self, change: impl FnOnce(&mut ImportReport)) {
        change(&mut lock(self.report));
    }
}

/// Converts an input refusal into a report entry.
pub(super) fn refused(line: u64, refusal: &InputRefusal) -> RefusedLine {
    RefusedLine {
        line,
        code: refusal.code.to_string(),
        field: refusal.field.to_string(),
        expected: refusal.expected.to_string(),
        found: None,
    }
}

/// Parses a line of the node's response: a receipt, a final error (`refused`) or a temporary one
/// (`failed`). A record that was received at `own_since_ms` or later counts as created.
fn read_outcome(line: &[u8], own_since_ms: Option<u64>) -> LineOutcome {
    #[derive(Deserialize)]
    struct LineStatus<'a> {
        status: &'a str,
    }
    match serde_json::from_slice(line).map(|it: LineStatus<'_>| it.status) {
        Ok("created" | "would_create") => return LineOutcome::Created,
        Ok("exists")
            if own_since_ms.is_some() && received_at(line).map(Stamp::ms) >= own_since_ms =>
        {
            return LineOutcome::Created;
        }
        Ok("exists") => return LineOutcome::Exists,
        Ok(_) | Err(_) => {}
    }
    let answer: Value = serde_json::from_slice(line).unwrap_or_default();
    let member = |name| answer.get(name).and_then(Value::as_str);
    let code = member("code").unwrap_or_default();
    match member("status") {
        Some("refused") if code == ERASED_SUBJECT_CODE => {
            LineOutcome::ErasedSubject(member("detail").unwrap_or_default().to_owned())
        }
        Some("refused") if !BROKEN_OFF.contains(&code) => LineOutcome::Refused {
            code: code.to_owned(),
            field: member("field").unwrap_or("body").to_owned(),
            expected: member("expected")
                .or(member("detail"))
                .unwrap_or("another line")
                .to_owned(),
        },
        _ => LineOutcome::Again(
            describe(&answer).unwrap_or_else(|| "cannot parse the node's response".to_owned()),
        ),
    }
}

fn received_at(receipt: &[u8]) -> Option<Stamp> {
    #[derive(Deserialize)]
    struct ReceiptTime<'a> {
        received_at: &'a str,
    }
    let receipt: ReceiptTime<'_> = serde_json::from_slice(receipt).ok()?;
    receipt.received_at.parse().ok()
}

#[test]
fn a_record_that_an_unanswered_attempt_stored_counts_as_created() {
    let receipt = br#"{"status":"exists","received_at":"50.3"}"#;
    let is_created = |since| matches!(read_outcome(receipt, since), LineOutcome::Created);
    assert_eq!(
        [None, Some(50), Some(51)].map(is_created),
        [false, true, false]
    );
}

#[test]
fn an_answer_is_told_apart() {
    let describe = |line: &str| match read_outcome(line.as_bytes(), None) {
        LineOutcome::Created => "created".to_owned(),
        LineOutcome::Exists => "exists".to_owned(),
        LineOutcome::ErasedSubject(subject) => format!("without {subject}"),
        LineOutcome::Refused {
            code,
            field,
            expected,
        } => format!("{field} {expected} {code}"),
        LineOutcome::Again(why) => format!("again: {why}"),
    };
    for (line, expected) in [
        (
            r#"{"id":"00","status":"created","copies":1,"received_at":"1.0"}"#,
            "created",
        ),
        (
            r#"{"id":"00","status":"exists","copies":1,"received_at":"1.0"}"#,
            "exists",
        ),
        (r#"{"id":"00","status":"would_create"}"#, "created"),
        (
            r#"{"status":"refused","code":"bad_hex","field":"epoch","expected":"64 digits"}"#,
            "epoch 64 digits bad_hex",
        ),
        (
            r#"{"status":"refused","code":"erased","detail":"never comes back"}"#,
            "body never comes back erased",
        ),
        (
            r#"{"status":"failed","code":"overloaded","detail":"later"}"#,
            "again: later (overloaded)",
        ),
        (
            r#"{"status":"refused","code":"broken_body","detail":"it broke"}"#,
            "again: it broke (broken_body)",
        ),
        (
            r#"{"status":"refused","code":"erased_subject","detail":"hr://ada"}"#,
            "without hr://ada",
        ),
        ("half a li", "again: cannot parse the node's response"),
    ] {
        assert_eq!(describe(line), expected, "{line}");
    }
}
