//! The rules for asking an OpenAI-compatible embeddings service. No I/O.
//!
//! They follow OpenAI's own clients for retries, and the messages of OpenAI, Ollama and llama.cpp
//! for texts that are too long. `sdk/embedding_cases.json` has the cases that every client must
//! pass.

mod response;
#[cfg(test)]
mod tests;

pub use response::ServiceResponse;

use model::claim_text::EMBEDDED_CHARS_MAX;
use model::record::Vector;
use response::{ReadVector, RefusalCause};
use serde_json::json;
use std::time::Duration;

/// The default timeout of a request. A service may have to load its model first, and Ollama stops
/// doing so if the client hangs up.
pub const TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);
/// How long a call for which a user waits pauses in all while the service is busy.
pub const PATIENCE_OF_CALLS: Duration = Duration::from_secs(3);
/// The longest total pause within one request of a job that embeds many claims.
pub const PATIENCE_OF_JOBS: Duration = Duration::from_secs(300);
/// How long a job waits for a service that has crashed, unless its timeout is longer.
pub const RECOVERY_OF_JOBS: Duration = Duration::from_secs(15);
/// Maximum number of texts in one request.
pub const BATCH_TEXTS_MAX: usize = 32;
/// Maximum size of a response.
pub const REPLY_BYTES_MAX: usize = 8 << 20;
/// A service that refuses this text refuses every text.
pub const PLAIN_TEXT: &str = "hello";

/// The time that each further text adds to the timeout of a request. Each byte adds a millisecond.
const TIMEOUT_PER_TEXT: Duration = Duration::from_secs(1);
/// How often a request is repeated after an error of the service.
const RETRIES_MAX: u32 = 2;
const FIRST_PAUSE: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(8);
/// Every model takes a text of this length.
const SHORT_TEXT_BYTES: usize = 128;

/// The way to a service.
pub trait ServiceLink {
    /// Why no response arrived.
    type Fault;

    /// Posts JSON, and waits at most `timeout` for the whole response.
    ///
    /// # Errors
    ///
    /// Fails if no whole response arrives.
    fn post(&self, body: &str, timeout: Duration) -> Result<ServiceResponse, Self::Fault>;

    /// Whether a fault rules out a second try, as a timeout does.
    fn is_final(&self, fault: &Self::Fault) -> bool;

    /// Waits before a request is repeated.
    fn pause(&self, time: Duration);
}

/// Why a service gave no vector.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ServiceFailure<Fault> {
    /// No response arrived.
    #[error("no response")]
    Link(Fault),
    /// The service responded with an error.
    #[error("status {status}: {message}")]
    Refused {
        /// The HTTP status code.
        status: u16,
        /// The beginning of the service's message.
        message: String,
    },
    /// The response does not have one usable vector for each text.
    #[error("{0}")]
    Malformed(String),
}

/// The vectors of the first of some texts, and why the other texts have none.
#[derive(Debug)]
pub struct EmbeddedTexts<Failure> {
    /// For each of the first texts, its vector, or why the service refuses just that text.
    pub vectors: Vec<Result<Vector, Failure>>,
    /// The failure at which the work stopped. The vectors before it are good.
    pub failure: Option<Failure>,
    /// The number of texts after `vectors` of which one may have made the service crash or hang.
    pub suspects: usize,
}

/// Asks a service for the vectors of a model.
#[derive(Clone, Copy, Debug)]
pub struct ServiceCaller<'a, Link> {
    /// The way to the service.
    pub link: &'a Link,
    /// The name of the model.
    pub model: &'a str,
    /// The timeout of a request with one short text.
    pub timeout: Duration,
    /// The longest total pause within one request.
    pub patience: Duration,
    /// How long a service may need to recover from a text that it has failed on. With zero, the
    /// work stops unless the service answers again at once.
    pub recovery: Duration,
}

type Failure<Link> = ServiceFailure<<Link as ServiceLink>::Fault>;

/// The failure of a request, with what it may be due to.
struct FailedRequest<Link: ServiceLink>(Failure<Link>, RefusalCause);

impl<Link: ServiceLink> ServiceCaller<'_, Link> {
    /// Embeds the beginning of one text.
    ///
    /// # Errors
    ///
    /// Fails if the service gives no vector.
    pub fn embed(&self, text: &str) -> Result<Vector, Failure<Link>> {
        self.shortened_to_fit(beginning(text)).map_err(|it| it.0)
    }

    /// Embeds the beginning of each text. A refused text costs no other its vector.
    pub fn embed_each(&self, texts: &[&str]) -> EmbeddedTexts<Failure<Link>> {
        let texts = Vec::from_iter(texts.iter().map(|it| beginning(it)));
        let mut done = EmbeddedTexts {
            vectors: Vec::new(),
            failure: None,
            suspects: 0,
        };
        let mut batches = texts.chunks(BATCH_TEXTS_MAX);
        let outcome = batches.try_for_each(|it| self.embed_batch(it, &mut done));
        done.failure = outcome.err();
        done
    }

    /// Halves a refused batch until the refused texts are found.
    fn embed_batch(
        &self,
        texts: &[&str],
        done: &mut EmbeddedTexts<Failure<Link>>,
    ) -> Result<(), Failure<Link>> {
        let mut attempt = || {
            let outcome = match texts {
                [text] => self.shortened_to_fit(text).map(|it| vec![Ok(it)]),
                _ => self.request(texts),
            };
            if matches!(outcome, Err(FailedRequest(_, RefusalCause::Error)))
                && texts != [PLAIN_TEXT]
            {
                (self.await_recovery()).inspect_err(|_| done.suspects = texts.len())?;
            }
            Ok(outcome)
        };
        let outcome = match attempt()? {
            // The service may have been unwell for another reason than this text.
            Err(FailedRequest(_, RefusalCause::Error)) if texts.len() == 1 && self.is_job() => {
                attempt()?
            }
            outcome => outcome,
        };
        // The pauses of a call must not add up over the parts of its batch.
        let for_parts = if self.is_job() { self } else { &self.hasty() };
        match outcome {
            Ok(found) => {
                for (text, vector) in texts.iter().zip(found) {
                    match vector {
                        Ok(vector) => done.vectors.push(Ok(vector)),
                        Err(_) => for_parts.embed_batch(&[text], done)?,
                    }
                }
            }
            Err(FailedRequest(failure, cause)) if !cause.may_be_text() => return Err(failure),
            // Only a job has the time to find the one text on which a service hangs.
            Err(FailedRequest(failure, RefusalCause::Hang)) if !self.is_job() => {
                done.suspects = texts.len();
                return Err(failure);
            }
            Err(FailedRequest(failure, cause)) if texts.len() == 1 => {
                if cause != RefusalCause::Error {
                    self.embed(PLAIN_TEXT)?;
                }
                done.vectors.push(Err(failure));
            }
            // Each half that has the text would take another timeout.
            Err(FailedRequest(_, RefusalCause::Hang)) => {
                self.embed(PLAIN_TEXT)?;
                let mut single = texts.chunks(1);
                single.try_for_each(|text| self.embed_batch(text, done))?;
            }
            Err(_) => {
                let (first, second) = texts.split_at(texts.len() / 2);
                for_parts.embed_batch(first, done)?;
                for_parts.embed_batch(second, done)?;
            }
        }
        Ok(())
    }

    /// Returns once the service embeds a plain text again.
    fn await_recovery(&self) -> Result<(), Failure<Link>> {
        let mut paused = Duration::ZERO;
        while let Err(FailedRequest(failure, cause)) = self.hasty().request(&[PLAIN_TEXT]) {
            if self.recovery.is_zero() {
                return Err(failure);
            }
            if cause != RefusalCause::Error || paused >= self.recovery.max(self.timeout) {
                return self.embed(PLAIN_TEXT).map(drop);
            }
            self.link.pause(FIRST_PAUSE);
            paused += FIRST_PAUSE;
        }
        Ok(())
    }

    /// Returns a copy of this caller that never pauses between requests.
    fn hasty(&self) -> Self {
        Self {
            patience: Duration::ZERO,
            ..*self
        }
    }

    fn is_job(&self) -> bool {
        self.patience >= PATIENCE_OF_JOBS
    }

    /// Embeds a text, and halves it while the service says that it is too long.
    fn shortened_to_fit(&self, text: &str) -> Result<Vector, FailedRequest<Link>> {
        match self.request(&[text]) {
            Err(FailedRequest(_, RefusalCause::TooLong)) if text.len() > SHORT_TEXT_BYTES => {
                self.shortened_to_fit(text.split_at(text.floor_char_boundary(text.len() / 2)).0)
            }
            outcome => Ok(outcome?.into_iter().flatten().next().unwrap_or_default()),
        }
    }

    /// Sends one request, and repeats it as long as that may help. After an error, a batch is
    /// halved instead.
    fn request(&self, texts: &[&str]) -> Result<Vec<ReadVector>, FailedRequest<Link>> {
        let body = json!({"model": self.model, "input": texts}).to_string();
        let further_texts = u32::try_from(texts.len().saturating_sub(1)).unwrap_or(u32::MAX);
        let extra = TIMEOUT_PER_TEXT * further_texts + Duration::from_millis(body.len() as u64);
        let timeout = self.timeout.saturating_add(extra);
        let (mut retries, mut paused) = (0, Duration::ZERO);
        let mut has_failed = false;
        loop {
            let response = match self.link.post(&body, timeout) {
                // A service may have closed a connection that was idle.
                Err(fault) if !self.link.is_final(&fault) => {
                    has_failed = true;
                    self.link.post(&body, timeout)
                }
                response => response,
            };
            let response = response.map_err(|fault| {
                let cause = match self.link.is_final(&fault) {
                    true => RefusalCause::Hang,
                    false => RefusalCause::Error,
                };
                FailedRequest(ServiceFailure::Link(fault), cause)
            })?;
            let FailedRequest(failure, mut cause) = match read::<Link>(&response, texts.len()) {
                Ok(vectors) => return Ok(vectors),
                Err(failed) => failed,
            };
            // A service that these texts have crashed may load its model again, and a proxy may
            // answer for it. Only the plain text can wait for that without crashing it again.
            let may_have_crashed = cause == RefusalCause::Unavailable
                || (cause == RefusalCause::Loading && has_failed);
            if may_have_crashed && texts != [PLAIN_TEXT] {
                cause = RefusalCause::Error;
            }
            has_failed |= cause == RefusalCause::Error;
            let backoff = FIRST_PAUSE
                .saturating_mul(2_u32.saturating_pow(retries))
                .min(PAUSE_MAX);
            let pause = response.asked_pause().unwrap_or(backoff);
            paused = paused.saturating_add(pause);
            let is_repeated = match cause {
                // The last pause may end a little after the timeout.
                RefusalCause::Loading => {
                    let limit = self.patience.max(self.timeout) + backoff;
                    !self.patience.is_zero() && paused < limit
                }
                RefusalCause::Busy | RefusalCause::Unavailable => paused <= self.patience,
                RefusalCause::Error => {
                    texts.len() == 1 && paused <= self.patience && retries < RETRIES_MAX
                }
                RefusalCause::TooLong
                | RefusalCause::Hang
                | RefusalCause::Request
                | RefusalCause::Service => false,
            };
            if !is_repeated {
                return Err(FailedRequest(failure, cause));
            }
            self.link.pause(pause);
            retries += 1;
        }
    }
}

/// Reads the vectors of `count` texts from a response. At least one of them is usable.
fn read<Link: ServiceLink>(
    response: &ServiceResponse,
    count: usize,
) -> Result<Vec<ReadVector>, FailedRequest<Link>> {
    if let Some(cause) = response.refusal_cause() {
        let (status, message) = (response.status, response.message());
        return Err(FailedRequest(
            ServiceFailure::Refused { status, message },
            cause,
        ));
    }
    // A proxy may send its own error page with the status of a success.
    let malformed = |why| FailedRequest(ServiceFailure::Malformed(why), RefusalCause::Error);
    response.vectors(count).map_err(malformed)
}

fn beginning(text: &str) -> &str {
    let end = text.char_indices().nth(EMBEDDED_CHARS_MAX);
    end.map_or(text, |(end, _)| text.split_at(end).0)
}
