//! Searches by meaning, and adds vectors to the claims that lack one.

use crate::{ClientError, EmbeddingError, EmbeddingService, NodeClient, NodeReply, sign};
use api_types::answer::{UnembeddedClaim, UnembeddedClaims};
use ed25519_dalek::SigningKey;
use model::record::{Authors, Embedding, ModelName, OpaqueKind as _, Subject, Vector};
use model::{AgentId, InputRefusal, RecordId, RefusalCode, Timestamp};
use serde_json::{Map, Value, json};

/// The least cosine of a claim without the search words. With 0, nearly all claims would match.
const SIMILARITY: &str = "0.3";

/// The vector of a search's words, with the name of its model.
#[derive(Clone, Debug)]
pub struct MeaningSearch {
    /// The model that made the vector.
    pub model: ModelName,
    /// The vector of the words.
    pub vector: Vector,
}

/// What became of some claims that lacked a vector.
#[derive(Debug)]
pub struct EmbeddedClaims<'a> {
    /// The number of vectors that were stored.
    pub added: usize,
    /// The claims whose texts the service refuses, with its reasons.
    pub skipped: Vec<(&'a UnembeddedClaim, EmbeddingError)>,
    /// The failure of the service that left the other claims without a vector.
    pub failure: Option<EmbeddingError>,
    /// The claims of which one may have made the service crash or hang.
    pub suspects: Vec<&'a UnembeddedClaim>,
}

impl NodeClient {
    /// Has `service` embed these claims, and stores every vector that it gives, also if it then
    /// fails. A vector whose length is not `dimensions` is skipped, since no search could use it.
    ///
    /// # Errors
    ///
    /// Fails like [`NodeClient::add_vectors`].
    pub fn embed_claims<'a>(
        &self,
        service: &EmbeddingService,
        dimensions: usize,
        claims: &'a [UnembeddedClaim],
        key: &SigningKey,
        now: Timestamp,
    ) -> Result<EmbeddedClaims<'a>, ClientError> {
        let texts = Vec::from_iter(claims.iter().map(|it| it.text.as_str()));
        let done = service.embed_each(&texts);
        let suspects = claims.iter().skip(done.vectors.len()).take(done.suspects);
        let (mut vectors, mut skipped) = (Vec::new(), Vec::new());
        for (claim, vector) in claims.iter().zip(done.vectors) {
            match vector {
                Ok(vector) if vector.as_slice().len() == dimensions => {
                    vectors.push((claim, vector));
                }
                Ok(_) => {
                    let why = format!("the vector does not have {dimensions} elements");
                    skipped.push((claim, EmbeddingError::Malformed(why.into())));
                }
                Err(why) => skipped.push((claim, why)),
            }
        }
        let added = vectors.len();
        self.add_vectors(service.model(), vectors, key, now)?;
        Ok(EmbeddedClaims {
            added,
            skipped,
            failure: done.failure,
            suspects: suspects.collect(),
        })
    }

    /// Fetches one page of `/v1/search`, ranked by `meaning` and by the words in `q`, if any.
    ///
    /// # Errors
    ///
    /// Returns a [`ClientError`] if the node rejects the request or does not respond.
    pub fn search_by_meaning(
        &self,
        meaning: &MeaningSearch,
        parameters: &[(&str, String)],
    ) -> Result<NodeReply, ClientError> {
        let mut terms = Map::new();
        terms.insert("model".into(), json!(meaning.model.as_str()));
        terms.insert("vector".into(), json!(meaning.vector.as_slice()));
        terms.insert("similarity".into(), json!(SIMILARITY));
        terms.insert("names".into(), json!("true"));
        for (name, value) in parameters {
            terms.insert((*name).to_owned(), json!(value));
        }
        let body = Value::Object(terms).to_string();
        let reply =
            self.in_turn(|| self.post("/v1/search", &[], "application/json", body.as_bytes()))?;
        reply.accepted()?;
        Ok(reply)
    }

    /// Whether a search with these parameters covers subjects on which some claim has no vector
    /// that can be compared with `meaning`.
    ///
    /// # Errors
    ///
    /// Returns a [`ClientError`] if the node rejects the request or does not respond.
    pub fn lacks_vectors(
        &self,
        meaning: &MeaningSearch,
        parameters: &[(&str, String)],
    ) -> Result<bool, ClientError> {
        let mut terms = parameters.to_vec();
        terms.retain(|(name, _)| matches!(*name, "subject" | "prefix" | "wait"));
        terms.push(("limit", "1".to_owned()));
        let page = self.unembedded(&meaning.model, meaning.vector.as_slice().len(), &terms)?;
        Ok(!page.claims.is_empty() || page.cursor.is_some())
    }

    /// Fetches one page of `GET /v1/unembedded`: the claims that have no vector of `model` with
    /// this many dimensions.
    ///
    /// # Errors
    ///
    /// Returns a [`ClientError`] if the node rejects the request or does not respond.
    pub fn unembedded(
        &self,
        model: &ModelName,
        dimensions: usize,
        parameters: &[(&str, String)],
    ) -> Result<UnembeddedClaims, ClientError> {
        let mut terms = parameters.to_vec();
        terms.push(("model", model.to_string()));
        terms.push(("dimensions", dimensions.to_string()));
        self.get_in_turn("/v1/unembedded", &terms)?.parsed()
    }

    /// Signs and stores a vector of `model` for each of these claims, except those that were
    /// erased meanwhile. No answer changes.
    ///
    /// # Errors
    ///
    /// Returns a [`ClientError`] if a vector has only zeros, or the node does not store them all.
    pub fn add_vectors<'a>(
        &self,
        model: &ModelName,
        vectors: impl IntoIterator<Item = (&'a UnembeddedClaim, Vector)>,
        key: &SigningKey,
        now: Timestamp,
    ) -> Result<(), ClientError> {
        let mut records = Vec::new();
        for (claim, vector) in vectors {
            let no_id = || InputRefusal::new(RefusalCode::BadHex, "id", "the id of a claim");
            let embedding = Embedding {
                authors: Authors::new(vec![AgentId(key.verifying_key().to_bytes())])?,
                timestamp: now,
                subject: Subject::new(claim.subject.as_str())?,
                target: RecordId::from_hex(&claim.id).ok_or_else(no_id)?,
                model: model.clone(),
                vector: in_whole_numbers(&vector)?,
            };
            records.push(sign(embedding.into_opaque(), key)?);
        }
        self.submit_all(&records, &["erased"])
    }
}

/// Scales a vector to whole numbers up to 127, as a node's index does. An embedding is stored as
/// JSON, in which more digits would only take space.
fn in_whole_numbers(vector: &Vector) -> Result<Vector, InputRefusal> {
    let largest = vector.elements().map(f32::abs).fold(0.0, f32::max);
    let scaled = vector
        .elements()
        .map(|it| f64::from((it / largest * 127.0).round()));
    Vector::new(&Vec::from_iter(scaled))
}

#[test]
fn a_vector_keeps_its_direction_in_whole_numbers() {
    let scaled = |elements: &[f64]| in_whole_numbers(&Vector::new(elements).unwrap()).ok();
    assert_eq!(scaled(&[0.125, -0.5]), Vector::new(&[32.0, -127.0]).ok());
    assert_eq!(scaled(&[0.0]), None);
}
