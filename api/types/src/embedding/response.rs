//! Reads the response of an embeddings service.

use model::record::Vector;
use serde::Deserialize;
use serde_json::Value;
use std::time::Duration;

/// Maximum length of the service's own message in an error.
const MESSAGE_CHARS_MAX: usize = 200;
/// The shortest pause, also if a service asks for none.
const PAUSE_MIN: Duration = Duration::from_millis(100);
/// The words with which services say that they have too much to do.
const BUSY: [&str; 3] = ["busy", "overloaded", "slow down"];
/// The phrases with which services refuse a text that exceeds the model's context.
const TOO_LONG: [&str; 6] = [
    "too large",
    "too long",
    "context length",
    "context size",
    "maximum input length",
    "must have less than",
];

/// A whole response of a service.
#[derive(Clone, Debug, Default)]
pub struct ServiceResponse {
    /// The HTTP status code.
    pub status: u16,
    /// The header `Retry-After`.
    pub retry_after: Option<String>,
    /// The header `Retry-After-Ms`, which OpenAI sends too.
    pub retry_after_ms: Option<String>,
    /// The body.
    pub body: Vec<u8>,
}

/// The cause of a service's refusal, which decides whether the request is repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RefusalCause {
    /// The service is loading its model.
    Loading,
    /// A rate limit or a full queue.
    Busy,
    /// A 503 that gives no reason, as from a proxy whose service is down.
    Unavailable,
    /// An error that may pass, or come again for one text.
    Error,
    /// A text is too long for the model.
    TooLong,
    /// The service did not answer in time, which one text may cause.
    Hang,
    /// Something else in the request, such as a text that a filter refuses.
    Request,
    /// Something that no other text would change, such as a quota that is used up.
    Service,
}

/// The vector of one text, or why it is not usable.
pub(super) type ReadVector = Result<Vector, String>;

#[derive(Deserialize)]
struct ServiceReply {
    data: Vec<ServiceVector>,
}

#[derive(Deserialize)]
struct ServiceVector {
    #[serde(default)]
    index: usize,
    #[serde(default)]
    embedding: Value,
}

impl RefusalCause {
    pub(super) fn may_be_text(self) -> bool {
        matches!(
            self,
            Self::Error | Self::TooLong | Self::Hang | Self::Request
        )
    }
}

impl ServiceResponse {
    /// `None` for a success.
    pub(super) fn refusal_cause(&self) -> Option<RefusalCause> {
        let says = |words: &str| {
            String::from_utf8_lossy(&self.body)
                .to_lowercase()
                .contains(words)
        };
        Some(match self.status {
            200..300 => return None,
            429 if says("insufficient_quota") => RefusalCause::Service,
            503 if says("loading model") => RefusalCause::Loading,
            413 => RefusalCause::TooLong,
            // A request may exceed the limit of a whole minute, but a queue can be too long too.
            429 if says("too large") => RefusalCause::TooLong,
            400 | 422 | 500 if TOO_LONG.into_iter().any(says) => RefusalCause::TooLong,
            503 if self.asked_pause().is_none() && !BUSY.into_iter().any(says) => {
                RefusalCause::Unavailable
            }
            429 | 503 => RefusalCause::Busy,
            408 | 409 | 500.. => RefusalCause::Error,
            ..400 | 401 | 404 | 405 => RefusalCause::Service,
            _ => RefusalCause::Request,
        })
    }

    /// The pause for which the service asks, if it gives a number.
    pub(super) fn asked_pause(&self) -> Option<Duration> {
        let number = |text: &Option<String>| text.as_ref()?.trim().parse::<f64>().ok();
        let seconds = number(&self.retry_after_ms)
            .map(|ms| ms / 1000.0)
            .or(number(&self.retry_after))?;
        Some(Duration::try_from_secs_f64(seconds).ok()?.max(PAUSE_MIN))
    }

    /// Fails unless any vector is usable.
    pub(super) fn vectors(&self, count: usize) -> Result<Vec<ReadVector>, String> {
        let reply = serde_json::from_slice::<ServiceReply>(&self.body);
        let mut data = reply.map_err(|error| error.to_string())?.data;
        if data.len() != count {
            return Err(format!("it has {} vectors for {count} texts", data.len()));
        }
        data.sort_by_key(|vector| vector.index);
        let vector = |ServiceVector { embedding, .. }| {
            let embedding = Vec::<f32>::deserialize(embedding).map_err(|it| it.to_string())?;
            if !embedding.iter().any(|element| element.is_normal()) {
                return Err("a vector is empty, or has only zeros".to_owned());
            }
            let elements = Vec::from_iter(embedding.into_iter().map(f64::from));
            Vector::new(&elements).map_err(|refusal| refusal.to_string())
        };
        let vectors = Vec::from_iter(data.into_iter().map(vector));
        match vectors.first() {
            Some(Err(why)) if vectors.iter().all(Result::is_err) => Err(why.clone()),
            Some(_) | None => Ok(vectors),
        }
    }

    /// The message of an error, as one short line.
    pub(super) fn message(&self) -> String {
        let json: Value = serde_json::from_slice(&self.body).unwrap_or_default();
        let text = String::from_utf8_lossy(&self.body);
        let message = json.pointer("/error/message").and_then(Value::as_str);
        let letters = message.unwrap_or(&text).chars();
        letters
            .filter(|it| !it.is_control())
            .take(MESSAGE_CHARS_MAX)
            .collect()
    }
}
