//! Claims that are signed and serialised before measuring starts. They are read from a file, or
//! generated to resemble the advisories example.

use api_types::json::envelope_json;
use commands::cluster::bench::{hex_noise, text_claim};
use ed25519_dalek::SigningKey;
use model::canonical::canonical_bytes;
use model::record::{
    Assertion, Authors, Brief, Confidence, Content, Meta, Retraction, RetractionScope, Source,
    SourceClass, Subject, Vector, Weight,
};
use model::{AgentId, RecordBody, RecordId, Timestamp, Vote, acceptance};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read};
use std::ops::Range;
use std::path::Path;

/// Number of agents that sign generated claims.
const AGENTS: u64 = 64;
/// Length of a generated claim's value, in bytes.
const VALUE_BYTES: usize = 250;
/// Number of claims per block. In every [`CROWDED`]th block, all claims are on one question.
const BLOCK: u64 = 32;
const CROWDED: u64 = 16;
/// Predicates of the eight claims that each subject has outside crowded blocks.
const PREDICATES: [&str; 8] = [
    "summary",
    "alias",
    "reference",
    "reference",
    "reference",
    "reference",
    "affects",
    "affects",
];
/// Base timestamp of generated claims, in Unix milliseconds.
const MADE_MS: u64 = 1_780_000_000_000;

/// One claim, ready to be sent.
#[derive(Debug)]
pub struct SignedClaim {
    /// The envelope as a line of JSON, without the line end.
    pub line: Vec<u8>,
    /// The record's id.
    pub id: RecordId,
    /// The length of the canonical body in bytes.
    pub canonical_bytes: usize,
}

/// A subject and a predicate, for queries.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct LoadQuestion {
    /// The subject to query.
    pub subject: String,
    /// The predicate to query.
    pub predicate: String,
}

impl LoadQuestion {
    /// The question about `predicate` of `subject`.
    pub fn new(subject: impl Into<String>, predicate: &str) -> Self {
        Self {
            subject: subject.into(),
            predicate: predicate.to_owned(),
        }
    }

    /// Appends this question's query parameters to `call`, such as `/v1/query?lens=authority`.
    pub fn path(&self, call: &str) -> String {
        let mut terms = url::form_urlencoded::Serializer::new(String::new());
        terms.append_pair("subject", &self.subject);
        terms.append_pair("predicate", &self.predicate);
        let join = if call.contains('?') { '&' } else { '?' };
        format!("{call}{join}{}", terms.finish().replace('+', "%20"))
    }
}

/// Returns the total length of the claims' canonical bodies, in bytes.
pub fn canonical_length(claims: &[SignedClaim]) -> usize {
    claims.iter().map(|claim| claim.canonical_bytes).sum()
}

/// Generates one claim per number, deterministically, and signs them on all cores.
pub fn made(numbers: Range<u64>) -> Vec<SignedClaim> {
    let keys: Vec<_> = (0..AGENTS)
        .map(|agent| key(&format!("agent {agent}")))
        .collect();
    in_parallel(numbers, |number| {
        let agent = if crowded(number) {
            number % AGENTS
        } else {
            number / 4 % AGENTS
        };
        let question = made_question(number);
        let key = keys.get(usize::try_from(agent).unwrap()).unwrap();
        let value = value(number, VALUE_BYTES);
        sign(key, assertion(key, &question, &value, number))
    })
}

/// Generates contested questions and their claims. On each question, `rivals` agents state one of
/// ten values, with varying tier and confidence.
pub fn contested(questions: u64, rivals: u64) -> (Vec<SignedClaim>, Vec<LoadQuestion>) {
    let keys: Vec<_> = (0..rivals)
        .map(|agent| key(&format!("agent {agent}")))
        .collect();
    let question = |number: u64| LoadQuestion::new(format!("contested://{number}"), "is");
    let claims = in_parallel(0..questions * rivals, |number| {
        let asked = number / rivals;
        let rival = number % rivals;
        let key = keys.get(usize::try_from(rival).unwrap()).unwrap();
        let value = value(asked * 10 + rival % 10, VALUE_BYTES);
        let mut claim = assertion(key, &question(asked), &value, number);
        claim.confidence = Confidence::new((1 + number * 7 % 100) as f64 / 100.0).unwrap();
        claim.source_class = *SourceClass::ALL
            .iter()
            .rev()
            .cycle()
            .nth(usize::try_from(rival % 3).unwrap())
            .unwrap();
        sign(key, claim)
    });
    (claims, (0..questions).map(question).collect())
}

/// Generates one more claim on a contested question, signed by the agent numbered `agent`.
pub fn contested_by(question: &LoadQuestion, agent: u64) -> SignedClaim {
    let value = value(agent % 10, VALUE_BYTES);
    let key = key(&format!("agent {agent}"));
    sign(&key, assertion(&key, question, &value, agent))
}

/// Generates successive claims by one agent on `question`, each with a value of `bytes` bytes.
pub fn said_again(question: &LoadQuestion, numbers: Range<u64>, bytes: usize) -> Vec<SignedClaim> {
    in_parallel(numbers, |number| {
        let key = key("talker");
        sign(
            &key,
            assertion(&key, question, &value(number, bytes), number),
        )
    })
}

/// Generates retractions of the claim `of`, signed by an agent that is not its author.
pub fn retractions(
    question: &LoadQuestion,
    of: &SignedClaim,
    numbers: Range<u64>,
) -> Vec<SignedClaim> {
    let key = key("stranger");
    in_parallel(numbers, |number| {
        let retraction = Retraction {
            authors: Authors::new(vec![AgentId(key.verifying_key().to_bytes())]).unwrap(),
            timestamp: Timestamp::from_ms(MADE_MS + number).unwrap(),
            target: of.id,
            scope: RetractionScope::Subject(Subject::new(question.subject.as_str()).unwrap()),
            reason: Brief::new("").unwrap(),
        };
        signed(&key, retraction.into())
    })
}

/// Generates claims with vectors of `elements` dimensions.
pub fn with_vectors(numbers: Range<u64>, elements: usize) -> Vec<SignedClaim> {
    in_parallel(numbers, |number| {
        let question = LoadQuestion::new(format!("vector://{number}"), "is");
        let key = key("vectors");
        let mut claim = assertion(&key, &question, "alike", number);
        claim.vector = Vector::new(&direction(number, elements)).unwrap();
        sign(&key, claim)
    })
}

/// Generates a pseudo-random vector with components from -1 to 1, seeded by `number`.
pub fn direction(number: u64, elements: usize) -> Vec<f64> {
    let mut noise = vec![0; elements];
    blake3::Hasher::new()
        .update(&number.to_le_bytes())
        .finalize_xof()
        .fill(&mut noise);
    let element = |byte: &u8| (f64::from(*byte) - 128.0) / 128.0;
    noise.iter().map(element).collect()
}

/// Generates a source record with `bytes` bytes of content.
pub fn source(number: u64, bytes: usize) -> SignedClaim {
    let key = key("sources");
    let source = Source {
        authors: Authors::new(vec![AgentId(key.verifying_key().to_bytes())]).unwrap(),
        timestamp: Timestamp::from_ms(MADE_MS + number).unwrap(),
        title: Brief::new(format!("source {number}")).unwrap(),
        url: Brief::new("").unwrap(),
        content: Content::new(value(number, bytes)).unwrap(),
        source_class: SourceClass::Community,
    };
    signed(&key, source.into())
}

/// Generates one vote per agent on the claim `target`. The voters have authored no claims.
pub fn votes(question: &LoadQuestion, target: RecordId, agents: Range<u64>) -> Vec<SignedClaim> {
    in_parallel(agents, |agent| {
        let key = key(&format!("voter {agent}"));
        let vote = Vote {
            authors: Authors::new(vec![AgentId(key.verifying_key().to_bytes())]).unwrap(),
            timestamp: Timestamp::from_ms(MADE_MS + agent).unwrap(),
            subject: Subject::new(question.subject.as_str()).unwrap(),
            target,
            weight: Weight::new(0.5).unwrap(),
        };
        signed(&key, vote.into())
    })
}

/// Returns the question of the generated claim `number`. There is about one question per two
/// claims, and some have 32 competing claims.
pub fn made_question(number: u64) -> LoadQuestion {
    if crowded(number) {
        return LoadQuestion::new(format!("cve://CVE-{}-CROWD", number / BLOCK), "affects");
    }
    let predicate = PREDICATES
        .iter()
        .cycle()
        .nth(usize::try_from(number % 8).unwrap())
        .unwrap();
    LoadQuestion::new(format!("cve://CVE-2026-{:07}", number / 8), predicate)
}

fn crowded(number: u64) -> bool {
    (number / BLOCK).is_multiple_of(CROWDED)
}

/// Generates `bytes` bytes of pseudo-random text, seeded by `number`.
fn value(number: u64, bytes: usize) -> String {
    hex_noise(blake3::Hasher::new().update(&number.to_le_bytes()), bytes)
}

/// A line of a file of claims, as `stemedb import` reads it.
#[derive(Deserialize)]
struct ImportLine {
    subject: String,
    predicate: String,
    object: TextObject,
    source: String,
    #[serde(default)]
    evidence: String,
}

#[derive(Deserialize)]
struct TextObject {
    value: String,
}

/// Reads claims with text values from an NDJSON file, plain or `.gz`, and signs them with one key
/// per source. Also returns their questions. Timestamps are unique, so that identical lines become
/// distinct claims.
pub fn of_file(path: &Path) -> (Vec<SignedClaim>, Vec<LoadQuestion>) {
    let file = std::fs::File::open(path).unwrap();
    let reader: Box<dyn Read> = if path.extension().is_some_and(|end| end == "gz") {
        Box::new(flate2::read::GzDecoder::new(file))
    } else {
        Box::new(file)
    };
    let lines: Vec<ImportLine> = BufReader::new(reader)
        .lines()
        .map(|line| serde_json::from_str(&line.unwrap()).unwrap())
        .collect();
    let keys: BTreeMap<&str, SigningKey> = lines
        .iter()
        .map(|line| (line.source.as_str(), key(&line.source)))
        .collect();
    let question = |line: &ImportLine| LoadQuestion::new(&line.subject, &line.predicate);
    let claims = in_parallel(0..lines.len() as u64, |number| {
        let line = lines.get(usize::try_from(number).unwrap()).unwrap();
        let key = keys.get(line.source.as_str()).unwrap();
        let mut assertion = assertion(key, &question(line), &line.object.value, number);
        if !line.evidence.is_empty() {
            assertion.meta =
                Meta::new(vec![("evidence".to_owned(), line.evidence.clone())]).unwrap();
        }
        sign(key, assertion)
    });
    (claims, distinct(lines.iter().map(question)))
}

/// Sorts the questions and removes duplicates.
pub fn distinct(questions: impl Iterator<Item = LoadQuestion>) -> Vec<LoadQuestion> {
    questions
        .collect::<std::collections::BTreeSet<_>>()
        .into_iter()
        .collect()
}

/// A claim whose time is `number` milliseconds after [`MADE_MS`].
fn assertion(key: &SigningKey, question: &LoadQuestion, value: &str, number: u64) -> Assertion {
    let made = Timestamp::from_ms(MADE_MS + number).unwrap();
    text_claim(key, &question.subject, &question.predicate, value, made).unwrap()
}

fn sign(key: &SigningKey, assertion: Assertion) -> SignedClaim {
    signed(key, RecordBody::Assertion(Box::new(assertion)))
}

fn signed(key: &SigningKey, body: RecordBody) -> SignedClaim {
    let record = acceptance::sign(body, std::slice::from_ref(key)).unwrap();
    SignedClaim {
        line: envelope_json(record.envelope()),
        id: record.id(),
        canonical_bytes: canonical_bytes(record.body()).len(),
    }
}

fn key(name: &str) -> SigningKey {
    SigningKey::from_bytes(blake3::hash(name.as_bytes()).as_bytes())
}

fn in_parallel(numbers: Range<u64>, make: impl Fn(u64) -> SignedClaim + Sync) -> Vec<SignedClaim> {
    commands::cluster::bench::in_parallel(numbers, make).unwrap()
}
