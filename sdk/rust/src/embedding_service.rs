//! A client of an OpenAI-compatible embeddings service, such as Ollama or llama.cpp.
//!
//! It shares no connection, header or key with the client of a node, and follows no redirect.

use crate::error::Cause;
use crate::transport::{HttpTransport, unreached};
use crate::{ClientError, tls};
use model::claim_text::EMBEDDED_CHARS_MAX;
use model::record::{ModelName, Vector};
use reqwest::Url;
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, HeaderValue};
use serde::Deserialize;
use serde_json::{Value, json};
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::timeout;

/// The default timeout of a request. It grows by a millisecond for each byte of text.
const WAIT_DEFAULT: Duration = Duration::from_secs(5);
/// Maximum number of texts in one request.
const BATCH_TEXTS_MAX: usize = 32;
/// Maximum size of a response.
const REPLY_BYTES_MAX: usize = 8 << 20;
/// Every model takes a text of this length, so that a refusal must have another reason.
const SHORT_TEXT_BYTES: usize = 128;
/// A service that refuses this text refuses every text.
const PLAIN_TEXT: &str = "hello";
/// Maximum length of the service's own message in an error.
const MESSAGE_CHARS_MAX: usize = 200;

/// An embeddings service, and the model to ask it for.
#[derive(Clone, Debug)]
pub struct EmbeddingService {
    transport: HttpTransport,
    url: Url,
    model: ModelName,
    authorization: Option<HeaderValue>,
    wait: Duration,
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

impl EmbeddingError {
    /// Whether the service might accept another text.
    fn may_be_due_to_text(&self) -> bool {
        matches!(
            self,
            Self::Refused {
                status: 400 | 413 | 422 | 500,
                ..
            }
        )
    }
}

#[derive(Deserialize)]
struct ServiceReply {
    data: Vec<ServiceVector>,
}

#[derive(Deserialize)]
struct ServiceVector {
    #[serde(default)]
    index: usize,
    embedding: Vec<f32>,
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
            wait: WAIT_DEFAULT,
        })
    }

    /// Sets the timeout of a request, in place of 5 s. Each byte of text adds a millisecond.
    #[must_use]
    pub fn within(self, wait: Duration) -> Self {
        Self { wait, ..self }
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
        let vector = self.embed(&[PLAIN_TEXT])?.pop().unwrap_or_default();
        Ok(vector.as_slice().len())
    }

    /// Returns a vector for each text. Only the beginning of a long text is used.
    ///
    /// # Errors
    ///
    /// [`EmbeddingError`] if a request fails.
    pub fn embed(&self, texts: &[impl AsRef<str>]) -> Result<Vec<Vector>, EmbeddingError> {
        let texts = Vec::from_iter(texts.iter().map(|text| beginning(text.as_ref())));
        let mut vectors = Vec::new();
        for batch in texts.chunks(BATCH_TEXTS_MAX) {
            vectors.extend(shortened_to_fit(batch, &|texts| self.request(texts))?);
        }
        Ok(vectors)
    }

    /// Like [`Self::embed`], but returns `None` for each text that the service refuses.
    ///
    /// # Errors
    ///
    /// [`EmbeddingError`] if the service fails in another way, or refuses even a plain word.
    pub fn embed_or_skip(&self, texts: &[&str]) -> Result<Vec<Option<Vector>>, EmbeddingError> {
        let mut vectors = Vec::new();
        for batch in texts.chunks(BATCH_TEXTS_MAX) {
            vectors.extend(skipping_refused(batch, &|texts| self.embed(texts))?);
        }
        Ok(vectors)
    }

    fn request(&self, texts: &[&str]) -> Result<Vec<Vector>, EmbeddingError> {
        let body = json!({"model": self.model.as_str(), "input": texts}).to_string();
        let wait = self
            .wait
            .saturating_add(Duration::from_millis(body.len() as u64));
        let mut request = self.transport.http.post(self.url.clone()).body(body);
        request = request.header(CONTENT_TYPE, "application/json");
        if let Some(header) = &self.authorization {
            request = request.header(AUTHORIZATION, header.clone());
        }
        let exchange = async {
            let response = request.send().await.map_err(reqwest::Error::without_url)?;
            let status = response.status().as_u16();
            let body = HttpTransport::read_up_to(response, REPLY_BYTES_MAX).await?;
            Ok::<_, Cause>((status, body))
        };
        match self
            .transport
            .runtime
            .block_on(async { timeout(wait, exchange).await })
        {
            Ok(Ok((200, body))) => {
                vectors_in(&body, texts.len()).map_err(EmbeddingError::Malformed)
            }
            Ok(Ok((status, body))) => Err(EmbeddingError::Refused {
                status,
                message: message_in(&body),
            }),
            Ok(Err(cause)) => {
                // The rest of the URL may hold a password.
                let origin = self.url.origin().ascii_serialization();
                Err(EmbeddingError::Unreachable(unreached(&origin, cause)))
            }
            Err(_elapsed) => Err(EmbeddingError::TimedOut(wait)),
        }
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

fn beginning(text: &str) -> &str {
    let end = text.char_indices().nth(EMBEDDED_CHARS_MAX);
    end.map_or(text, |(end, _)| text.split_at(end).0)
}

/// Embeds a batch. Some services refuse a text that is too long for the model, so a refused batch
/// is halved, and then its text. Otherwise one claim would keep all others from getting vectors.
fn shortened_to_fit(
    texts: &[&str],
    request: &impl Fn(&[&str]) -> Result<Vec<Vector>, EmbeddingError>,
) -> Result<Vec<Vector>, EmbeddingError> {
    let has_long_text = texts.iter().any(|text| text.len() > SHORT_TEXT_BYTES);
    match request(texts) {
        Err(error) if error.may_be_due_to_text() && has_long_text => {}
        outcome => return outcome,
    }
    if let [text] = texts {
        let (half, _) = text.split_at(text.floor_char_boundary(text.len() / 2));
        return shortened_to_fit(&[half], request);
    }
    let (first, second) = texts.split_at(texts.len() / 2);
    let mut vectors = shortened_to_fit(first, request)?;
    vectors.extend(shortened_to_fit(second, request)?);
    Ok(vectors)
}

/// Embeds a batch, and halves it to find the texts that are refused.
fn skipping_refused(
    texts: &[&str],
    embed: &impl Fn(&[&str]) -> Result<Vec<Vector>, EmbeddingError>,
) -> Result<Vec<Option<Vector>>, EmbeddingError> {
    match embed(texts) {
        Err(error) if error.may_be_due_to_text() => {}
        outcome => return Ok(outcome?.into_iter().map(Some).collect()),
    }
    if texts.len() <= 1 {
        return embed(&[PLAIN_TEXT]).map(|_| vec![None]);
    }
    let (first, second) = texts.split_at(texts.len() / 2);
    let mut vectors = skipping_refused(first, embed)?;
    vectors.extend(skipping_refused(second, embed)?);
    Ok(vectors)
}

fn vectors_in(body: &[u8], count: usize) -> Result<Vec<Vector>, Cause> {
    let mut data = serde_json::from_slice::<ServiceReply>(body)?.data;
    if data.len() != count {
        return Err(format!("it has {} vectors for {count} texts", data.len()).into());
    }
    data.sort_by_key(|vector| vector.index);
    let mut vectors = Vec::new();
    for ServiceVector { embedding, .. } in data {
        if !embedding.iter().any(|element| element.is_normal()) {
            return Err("a vector is empty, or has only zeros".into());
        }
        vectors.push(Vector::new(&Vec::from_iter(
            embedding.into_iter().map(f64::from),
        ))?);
    }
    Ok(vectors)
}

/// Extracts the message of an error response, as one short line.
fn message_in(body: &[u8]) -> String {
    let json: Value = serde_json::from_slice(body).unwrap_or_default();
    let text = String::from_utf8_lossy(body);
    let message = json.pointer("/error/message").and_then(Value::as_str);
    let letters = message.unwrap_or(&text).chars();
    letters
        .filter(|it| !it.is_control())
        .take(MESSAGE_CHARS_MAX)
        .collect()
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
    fn a_reply_needs_one_usable_vector_for_each_text() {
        let reply = r#"{"data":[{"index":1,"embedding":[2]},{"index":0,"embedding":[0.1]}]}"#;
        assert_eq!(
            vectors_in(reply.as_bytes(), 2).unwrap()[0].as_slice(),
            [0.1_f32]
        );
        assert!(vectors_in(reply.as_bytes(), 3).is_err());
        for wrong in ["[]", "[0]", "[null]"] {
            assert!(vectors_in(reply.replace("[2]", wrong).as_bytes(), 2).is_err());
        }
    }

    #[test]
    fn only_the_text_that_is_too_long_is_shortened() {
        let embedded = |bytes_max: usize| {
            let vector = |text: &&str| match text.len() <= bytes_max {
                true => Ok(Vector::new(&[text.len() as f64]).unwrap()),
                false => Err(EmbeddingError::Refused {
                    status: 500,
                    message: String::new(),
                }),
            };
            let texts = ["a".repeat(400), "é".repeat(600)];
            let texts = texts.each_ref().map(String::as_str);
            let vectors =
                shortened_to_fit(&texts, &|texts| texts.iter().map(vector).collect()).ok()?;
            Some(Vec::from_iter(vectors.iter().map(|it| it.as_slice()[0])))
        };
        assert_eq!(embedded(500), Some(vec![400.0, 300.0]));
        assert_eq!(embedded(0), None);
    }

    #[test]
    fn a_refused_text_is_skipped_unless_every_text_is_refused() {
        let embedded = |refused: &str| {
            let vector = |text: &&str| match text.contains(refused) {
                true => Err(EmbeddingError::Refused {
                    status: 400,
                    message: String::new(),
                }),
                false => Ok(Vector::default()),
            };
            let vectors = skipping_refused(&["a", "b", "c"], &|texts| {
                texts.iter().map(vector).collect()
            });
            Some(Vec::from_iter(vectors.ok()?.iter().map(Option::is_some)))
        };
        assert_eq!(embedded("b"), Some(vec![true, false, true]));
        assert_eq!(embedded(""), None);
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
