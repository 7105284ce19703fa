//! Background writers that send claims during a fault, and record the outcomes.
//!
//! One writer starts on each node. Each writes claims sequentially to its own subjects, and retries
//! with a [`FailoverClient`]. Writers observe the nodes only through responses.

use super::history::{AcknowledgedClaim, DemoHistory, FailedAttempt};
use super::persistence::{ATTEMPT_MAX, FailoverClient};
use host::clock::NodeClock;
use host::stop::StopRequest;
use model::record::{
    Confidence, Lifecycle, Meta, Object, Predicate, SourceClass, Subject, Text, Validity, Vector,
};
use model::{Assertion, InputRefusal, RecordBody, RecordId, RefusalCode, Timestamp};
use signing::key_folder::NamedKey;
use signing::{refused, signed_line, sole_author};
use std::thread::{self, ScopedJoinHandle};
use std::time::Duration;
use stemedb_client::{NodeClient, NodeReply};
use terminal::failure::CommandFailure;

/// A writer's pause between claims, so that the demo does not saturate the machine.
const PACE: Duration = Duration::from_millis(5);
/// Maximum number of claims per writer.
const CLAIMS_MAX: u64 = 100_000;

/// Runs one writer per URL while `act` runs. Returns the writers' history and the result of `act`.
///
/// # Errors
///
/// [`CommandFailure`] if `act` fails, a URL is invalid, or a key cannot be generated.
///
/// # Panics
///
/// Panics if a writer thread panics.
pub fn write_while<T>(
    urls: &[String],
    clock: &dyn NodeClock,
    act: impl FnOnce() -> Result<T, CommandFailure>,
) -> Result<(DemoHistory, T), CommandFailure> {
    let enough = StopRequest::default();
    thread::scope(|scope| {
        let writer = |number| DemoWriter::new(number, urls, clock, &enough);
        let writers: Vec<_> = (0..urls.len()).map(writer).collect::<Result<_, _>>()?;
        let running: Vec<_> = writers
            .into_iter()
            .map(|mut writer| scope.spawn(move || writer.run()))
            .collect();
        let acted = act();
        enough.ask();
        let seen: Result<Vec<_>, _> = running.into_iter().map(ended).collect();
        let mut history = DemoHistory::default();
        seen?.into_iter().for_each(|own| history.add(own));
        Ok((history, acted?))
    })
}

/// Joins a writer's thread, and returns its history.
fn ended(
    writer: ScopedJoinHandle<'_, Result<DemoHistory, CommandFailure>>,
) -> Result<DemoHistory, CommandFailure> {
    writer
        .join()
        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

struct DemoWriter<'a> {
    number: usize,
    clients: Vec<NodeClient>,
    key: NamedKey,
    client: FailoverClient,
    clock: &'a dyn NodeClock,
    enough: &'a StopRequest,
    /// Used only to sleep between retries. It is never triggered, so a started write always
    /// finishes.
    rest: StopRequest,
    seen: DemoHistory,
}

impl<'a> DemoWriter<'a> {
    fn new(
        number: usize,
        urls: &[String],
        clock: &'a dyn NodeClock,
        enough: &'a StopRequest,
    ) -> Result<Self, CommandFailure> {
        let clients = urls
            .iter()
            .map(|url| NodeClient::with_deadline(url, ATTEMPT_MAX))
            .collect::<Result<_, _>>()?;
        let key = NamedKey::generate("demo")?;
        let client = FailoverClient::new(number, urls.len());
        Ok(Self {
            number,
            clients,
            key,
            client,
            clock,
            enough,
            rest: StopRequest::default(),
            seen: DemoHistory::default(),
        })
    }

    fn run(&mut self) -> Result<DemoHistory, CommandFailure> {
        for n in 0..CLAIMS_MAX {
            if !self.enough.wait(PACE) {
                break;
            }
            self.write(n)?;
        }
        Ok(std::mem::take(&mut self.seen))
    }

    /// Writes one claim with retries, and records the outcome.
    fn write(&mut self, n: u64) -> Result<(), CommandFailure> {
        let subject = format!("test://writer/{}/{n}", self.number + 1);
        let (id, line) = self
            .claim(&subject, n)
            .map_err(|refusal| refused(&refusal))?;
        let Self {
            client,
            clients,
            clock,
            seen,
            rest,
            ..
        } = self;
        let begun = clock.monotonic();
        let attempt = |node: usize| {
            seen.attempts += 1;
            let answer = clients.get(node).map(|client| acknowledged(client, &line));
            match answer.unwrap_or_else(|| Err("there is no such node".to_owned())) {
                Ok(copies) => Some(copies),
                Err(why) => {
                    seen.failed_attempts.push(FailedAttempt {
                        at: clock.monotonic(),
                        why,
                    });
                    None
                }
            }
        };
        match client.write(attempt, |time| rest.wait(time)) {
            Some(copies) => {
                self.seen.copies_min = self.seen.copies_min.into_iter().chain([copies]).min();
                let at = self.clock.monotonic();
                self.seen.acknowledged.push(AcknowledgedClaim {
                    id,
                    subject,
                    at,
                    took: at.saturating_sub(begun),
                });
            }
            None => self.seen.failed_writes += 1,
        }
        Ok(())
    }

    /// Signs a new, unique claim on `subject`, and returns its id and bytes.
    fn claim(&self, subject: &str, n: u64) -> Result<(RecordId, Vec<u8>), InputRefusal> {
        let number = Text::new(n.to_string())?;
        let now = Timestamp::from_ms(self.clock.wall_ms());
        let assertion = Assertion {
            authors: sole_author(self.key.agent_id())?,
            timestamp: now.ok_or_else(|| {
                InputRefusal::new(
                    RefusalCode::OutOfRange,
                    "timestamp",
                    "a clock before the year 280,000",
                )
            })?,
            subject: Subject::new(subject)?,
            predicate: Predicate::new("number")?,
            object: Object::Text(number),
            confidence: Confidence::new(1.0)?,
            source_class: SourceClass::Anecdotal,
            // A deprecated claim is stored and replicated, but appears in no answer. That keeps
            // this load out of the lists of sources and changes.
            lifecycle: Lifecycle::Deprecated,
            source_hash: None,
            parent_hash: None,
            epoch: None,
            visual_hash: None,
            vector: Vector::default(),
            validity: Validity::default(),
            meta: Meta::default(),
        };
        signed_line(RecordBody::Assertion(Box::new(assertion)), &self.key)
    }
}

/// Sends a claim once. Returns the number of copies in the receipt, or the error text.
fn acknowledged(client: &NodeClient, line: &[u8]) -> Result<u64, String> {
    let answered: NodeReply = client
        .post("/v1/assert", &[], "application/json", line)
        .map_err(|error| host::chain(&error))?;
    let receipt = answered.taken().map_err(|error| host::chain(&error))?;
    receipt
        .get("copies")
        .and_then(serde_json::Value::as_u64)
        .ok_or_else(|| "the receipt has no `copies` field".to_owned())
}
