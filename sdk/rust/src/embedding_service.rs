//! A client of an OpenAI-compatible embeddings service, such as Ollama or llama.cpp.
//!
//! It shares no connection, header or key with the client of a node, and follows no redirect.
//! [`api_types::embedding`] has the rules for retries and limits.

use crate::error::Cause;
use crate::transport::{HttpTransport, unreached};
use crate::{ClientError, tls};
use api_types::embedding::{
    EmbeddedTexts, PATIENCE_OF_CALLS, PATIENCE_OF_JOBS, PLAIN_TEXT, RECOVERY_OF_JOBS,
    REPLY_BYTES_MAX, ServiceCaller, ServiceFailure, ServiceLink, ServiceResponse, TIMEOUT_DEFAULT,
};
use model::record::{ModelName, Vector};
use reqwest::Url;
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, HeaderValue};
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// An embeddings service, and the model to ask it for.
#[derive(Clone, Debug)]
pub struct EmbeddingService {
    transport: HttpTransport,
    url: Url,
    model: ModelName,
    authorization: Option<HeaderValue>,
    wait: Duration,
    patience: Duration,
    recovery: Duration,
    /// Is told of each pause.
    on_pause: fn(Duration),
}

/// Why an embeddings service gave no vectors.
#[derive(Debug, thiserror::Error)]
pub enum EmbeddingError {
    /// The address, the model's name or the API key is malformed. Correct it.
    #[error("the embeddings service needs {0}")]
    Invalid(&'static str),
    /// No complete response arrived. Retry.
    #[error("cannot reach the embeddings service")]
    Unreachable(#[source] ClientError),
    /// The service hangs or is slow. Retry after a pause.
    #[error("the embeddings service did not answer within {} s", .0.as_secs())]
    TimedOut(Duration),
    /// The service responded with an error.
    #[error("the embeddings service answered with status {status}: {message}")]
    Refused {
        /// The HTTP status code.
        status: u16,
        /// The beginning of the service's message.
        message: String,
    },
    /// The response does not have one usable vector for each text. Check the address.
    #[error("cannot use the answer of the embeddings service")]
    Malformed(#[source] Cause),
}

impl From<ServiceFailure<Self>> for EmbeddingError {
    fn from(failure: ServiceFailure<Self>) -> Self {
        match failure {
            ServiceFailure::Link(error) => error,
            ServiceFailure::Refused { status, message } => Self::Refused { status, message },
            ServiceFailure::Malformed(why) => Self::Malformed(why.into()),
        }
    }
}

impl EmbeddingService {
    /// A client of the service at `url`, like `http://127.0.0.1:11434/v1`. Nothing is sent yet.
    ///
    /// # Errors
    ///
    /// [`EmbeddingError`] if an argument is malformed, or TLS cannot be set up.
    pub fn new(url: &str, model: &str, api_key: Option<&str>) -> Result<Self, EmbeddingError> {
        let invalid = EmbeddingError::Invalid;
        let url = endpoint(url).ok_or(invalid("a URL like http://127.0.0.1:11434/v1"))?;
        let model = ModelName::new(model).or(Err(invalid("a model name of 1 to 256 bytes")))?;
        let header = api_key.map(|key| HeaderValue::try_from(format!("Bearer {key}")));
        let mut authorization = header
            .transpose()
            .or(Err(invalid("an API key of one line")))?;
        if let Some(header) = &mut authorization {
            header.set_sensitive(true);
        }
        let tls = match url.scheme() {
            "https" => tls::trusting(None),
            _ => tls::trusting_nobody(),
        };
        let transport = tls.and_then(|tls| match is_loopback(&url) {
            true => HttpTransport::new(tls),
            false => HttpTransport::with_proxies(tls),
        });
        let transport = transport.map_err(EmbeddingError::Unreachable)?;
        Ok(Self {
            transport,
            url,
            model,
            authorization,
            wait: TIMEOUT_DEFAULT,
            patience: PATIENCE_OF_CALLS,
            recovery: Duration::ZERO,
            on_pause: |_| {},
        })
    }

    /// Sets the timeout of a request, in place of 30 s. Each further text adds a second, and each
    /// byte a millisecond.
    #[must_use]
    pub fn within(self, wait: Duration) -> Self {
        Self { wait, ..self }
    }

    /// Waits for minutes, and not for seconds, while the service is busy. `on_pause` is told of
    /// each pause.
    #[must_use]
    pub fn patient(self, on_pause: fn(Duration)) -> Self {
        Self {
            patience: PATIENCE_OF_JOBS,
            recovery: RECOVERY_OF_JOBS,
            on_pause,
            ..self
        }
    }

    /// The name under which the service's vectors are stored.
    pub fn model(&self) -> &ModelName {
        &self.model
    }

    /// Returns the present length of the model's vectors, by embedding one word.
    ///
    /// # Errors
    ///
    /// [`EmbeddingError`] if the request fails.
    pub fn dimensions(&self) -> Result<usize, EmbeddingError> {
        Ok(self.caller().embed(PLAIN_TEXT)?.as_slice().len())
    }

    /// Returns a vector for each text. Only the beginning of a long text is used.
    ///
    /// # Errors
    ///
    /// [`EmbeddingError`] if a request fails.
    pub fn embed(&self, texts: &[impl AsRef<str>]) -> Result<Vec<Vector>, EmbeddingError> {
        if let [text] = texts {
            return Ok(vec![self.caller().embed(text.as_ref())?]);
        }
        let done = self.embed_each(&Vec::from_iter(texts.iter().map(AsRef::as_ref)));
        done.failure
            .map_or_else(|| done.vectors.into_iter().collect(), Err)
    }

    /// Like [`Self::embed`], but returns `None` for each text that the service refuses.
    ///
    /// # Errors
    ///
    /// [`EmbeddingError`] if the service fails in another way, or refuses even a plain word.
    pub fn embed_or_skip(&self, texts: &[&str]) -> Result<Vec<Option<Vector>>, EmbeddingError> {
        let done = self.embed_each(texts);
        let vectors = done.vectors.into_iter().map(Result::ok);
        done.failure.map_or_else(|| Ok(vectors.collect()), Err)
    }

    /// Embeds as many of the texts as it can, and keeps their vectors if the service then fails.
    pub fn embed_each(&self, texts: &[&str]) -> EmbeddedTexts<EmbeddingError> {
        let done = self.caller().embed_each(texts);
        EmbeddedTexts {
            vectors: done.vectors.into_iter().map(|it| Ok(it?)).collect(),
            failure: done.failure.map(Into::into),
            suspects: done.suspects,
        }
    }

    fn caller(&self) -> ServiceCaller<'_, Self> {
        ServiceCaller {
            link: self,
            model: self.model.as_str(),
            timeout: self.wait,
            patience: self.patience,
            recovery: self.recovery,
        }
    }
}

impl ServiceLink for EmbeddingService {
    type Fault = EmbeddingError;

    fn post(&self, body: &str, wait: Duration) -> Result<ServiceResponse, EmbeddingError> {
        let mut request = self
            .transport
            .http
            .post(self.url.clone())
            .body(body.to_owned());
        request = request.header(CONTENT_TYPE, "application/json");
        if let Some(header) = &self.authorization {
            request = request.header(AUTHORIZATION, header.clone());
        }
        let exchange = async {
            let response = request.send().await.map_err(reqwest::Error::without_url)?;
            let header = |name| Some(response.headers().get(name)?.to_str().ok()?.to_owned());
            Ok::<_, Cause>(ServiceResponse {
                status: response.status().as_u16(),
                retry_after: header("retry-after"),
                retry_after_ms: header("retry-after-ms"),
                body: HttpTransport::read_up_to(response, REPLY_BYTES_MAX).await?,
            })
        };
        let answered = (self.transport.runtime).block_on(async { timeout(wait, exchange).await });
        // The rest of the URL may hold a password.
        let origin = self.url.origin().ascii_serialization();
        let answered = answered.map_err(|_elapsed| EmbeddingError::TimedOut(wait))?;
        answered.map_err(|cause| EmbeddingError::Unreachable(unreached(&origin, cause)))
    }

    fn is_final(&self, fault: &EmbeddingError) -> bool {
        matches!(fault, EmbeddingError::TimedOut(_))
    }

    fn pause(&self, time: Duration) {
        (self.on_pause)(time);
        self.transport.runtime.block_on(async { sleep(time).await });
    }
}

/// Completes the address of a server, or the base of its API, to that of its embeddings.
fn endpoint(address: &str) -> Option<Url> {
    let mut url = Url::parse(address).ok()?;
    let path = match url.path().trim_end_matches('/') {
        "" => "/v1/embeddings".to_owned(),
        path => format!("{}/embeddings", path.trim_end_matches("/embeddings")),
    };
    url.set_path(&path);
    matches!(url.scheme(), "http" | "https").then_some(url)
}

fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|it| it.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_may_name_the_server_its_api_or_the_endpoint() {
        for address in ["http://h", "http://h/v1/", "http://h/v1/embeddings"] {
            assert_eq!(
                endpoint(address).unwrap().as_str(),
                "http://h/v1/embeddings"
            );
        }
        assert_eq!(endpoint("localhost:11434"), None);
    }

    #[test]
    fn a_silent_service_times_out() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let service = EmbeddingService::new(&url, "m", Some("secret")).unwrap();
        assert!(!format!("{service:?}").contains("secret"));
        let outcome = service.within(Duration::ZERO).embed(&["a"]);
        assert!(matches!(outcome, Err(EmbeddingError::TimedOut(_))));
    }
}
