//! Signed claims, printed before anything is measured: made ones in the shape of the advisories, or
//! those of a file.

use super::cores;
use api::json::envelope_json;
use ed25519_dalek::SigningKey;
use model::canonical::{canonical_bytes, signing_message};
use model::record::{
    Assertion, Authors, Brief, Confidence, Content, Lifecycle, Meta, Object, Predicate, Retraction,
    Source, SourceClass, Subject, Text, Validity, Vector, Weight,
};
use model::{AgentId, RecordBody, RecordId, Signature, Timestamp, Vote, acceptance};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::io::{BufRead, BufReader, Read};
use std::ops::Range;
use std::path::Path;

/// How many agents sign made claims.
const AGENTS: u64 = 64;
/// The length of the value of a made claim in bytes.
const VALUE_BYTES: usize = 250;
/// Claims come in blocks of so many, and every [`CROWDED`]th block is one question.
const BLOCK: u64 = 32;
const CROWDED: u64 = 16;
/// Claims about one subject, outside of crowded blocks, and the predicate of each.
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
/// When made claims were made.
const MADE_MS: u64 = 1_780_000_000_000;

/// One claim, ready to be sent and ready to be verified.
#[derive(Debug)]
pub struct SignedClaim {
    /// The envelope as a line of JSON, without the line end.
    pub line: Vec<u8>,
    /// Who signed.
    pub agent: AgentId,
    /// What was signed.
    pub message: [u8; 48],
    /// The signature.
    pub signature: Signature,
    /// The length of the canonical body in bytes.
    pub canonical_bytes: usize,
}

/// A subject and a predicate, for queries.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct LoadQuestion {
    /// What is asked about.
    pub subject: String,
    /// Which property.
    pub predicate: String,
}

/// The canonical bytes of all of them.
pub fn canonical_length(claims: &[SignedClaim]) -> usize {
    claims.iter().map(|claim| claim.canonical_bytes).sum()
}

/// The made claims of the given numbers, signed on all cores. The same numbers give the same
/// claims.
pub fn made(numbers: Range<u64>) -> Vec<SignedClaim> {
    made_of(numbers, VALUE_BYTES)
}

/// [`made`] with values of so many bytes.
pub fn made_of(numbers: Range<u64>, value_bytes: usize) -> Vec<SignedClaim> {
    let keys: Vec<_> = (0..AGENTS)
        .map(|agent| key(&format!("agent {agent}")))
        .collect();
    let numbers: Vec<_> = numbers.collect();
    in_parallel(&numbers, |number| {
        let agent = if crowded(*number) {
            number % AGENTS
        } else {
            number / 4 % AGENTS
        };
        let question = made_question(*number);
        let key = keys.get(usize::try_from(agent).unwrap()).unwrap();
        sign(
            key,
            assertion(&question, value(*number, value_bytes), MADE_MS + number),
        )
    })
}

/// Questions on which so many agents each state one of ten values, in different tiers and with
/// different confidence; and these claims.
pub fn contested(questions: u64, rivals: u64) -> (Vec<SignedClaim>, Vec<LoadQuestion>) {
    let keys: Vec<_> = (0..rivals)
        .map(|agent| key(&format!("agent {agent}")))
        .collect();
    let question = |number: u64| LoadQuestion {
        subject: format!("contested://{number}"),
        predicate: "is".to_owned(),
    };
    let numbers: Vec<_> = (0..questions * rivals).collect();
    let claims = in_parallel(&numbers, |number| {
        let asked = number / rivals;
        let rival = number % rivals;
        let mut claim = assertion(
            &question(asked),
            value(asked * 10 + rival % 10, VALUE_BYTES),
            MADE_MS + number,
        );
        claim.confidence = Confidence::new((1 + number * 7 % 100) as f64 / 100.0).unwrap();
        claim.source_class = *SourceClass::ALL
            .iter()
            .rev()
            .cycle()
            .nth(usize::try_from(rival % 3).unwrap())
            .unwrap();
        sign(keys.get(usize::try_from(rival).unwrap()).unwrap(), claim)
    });
    (claims, (0..questions).map(question).collect())
}

/// One more claim on such a question, by an agent of its own.
pub fn contested_by(question: &LoadQuestion, agent: u64) -> SignedClaim {
    let value = value(agent % 10, VALUE_BYTES);
    sign(
        &key(&format!("agent {agent}")),
        assertion(question, value, MADE_MS + agent),
    )
}

/// Claims of so many bytes that one agent makes on a question, one after the other.
pub fn said_again(question: &LoadQuestion, numbers: Range<u64>, bytes: usize) -> Vec<SignedClaim> {
    let numbers: Vec<_> = numbers.collect();
    in_parallel(&numbers, |number| {
        let claim = assertion(question, value(*number, bytes), MADE_MS + number);
        sign(&key("talker"), claim)
    })
}

/// Retractions of a claim on `question` by somebody who is not its author.
pub fn retractions(
    question: &LoadQuestion,
    of: &SignedClaim,
    numbers: Range<u64>,
) -> Vec<SignedClaim> {
    let key = key("stranger");
    let numbers = Vec::from_iter(numbers);
    let target = RecordId(*of.message.last_chunk().unwrap());
    in_parallel(&numbers, |number| {
        let retraction = Retraction {
            authors: Authors::new(vec![AgentId(key.verifying_key().to_bytes())]).unwrap(),
            timestamp: Timestamp::from_ms(MADE_MS + number).unwrap(),
            target,
            subject: Some(Subject::new(question.subject.as_str()).unwrap()),
            reason: Brief::new("").unwrap(),
        };
        signed(&key, retraction.into())
    })
}

/// Claims with vectors of so many numbers.
pub fn with_vectors(numbers: Range<u64>, elements: usize) -> Vec<SignedClaim> {
    let numbers: Vec<_> = numbers.collect();
    in_parallel(&numbers, |number| {
        let question = LoadQuestion {
            subject: format!("vector://{number}"),
            predicate: "is".to_owned(),
        };
        let mut claim = assertion(&question, "alike".to_owned(), MADE_MS + number);
        claim.vector = Vector::new(&direction(*number, elements)).unwrap();
        sign(&key("vectors"), claim)
    })
}

/// A vector of so many numbers from -1 to 1: another one for each number.
pub fn direction(number: u64, elements: usize) -> Vec<f64> {
    let mut noise = vec![0; elements];
    blake3::Hasher::new()
        .update(&number.to_le_bytes())
        .finalize_xof()
        .fill(&mut noise);
    let element = |byte: &u8| (f64::from(*byte) - 128.0) / 128.0;
    noise.iter().map(element).collect()
}

/// A source with so many bytes of text.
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

/// A vote on the claim `target`, made on `question`, by each of these agents, which are the authors
/// of no claim.
pub fn votes(question: &LoadQuestion, target: RecordId, agents: Range<u64>) -> Vec<SignedClaim> {
    let agents: Vec<_> = agents.collect();
    in_parallel(&agents, |agent| {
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

/// The question that a made claim answers: about half as many as there are claims, some with 32
/// rivals.
pub fn made_question(number: u64) -> LoadQuestion {
    if crowded(number) {
        return LoadQuestion {
            subject: format!("cve://CVE-{}-CROWD", number / BLOCK),
            predicate: "affects".to_owned(),
        };
    }
    let predicate = PREDICATES
        .iter()
        .cycle()
        .nth(usize::try_from(number % 8).unwrap())
        .unwrap();
    LoadQuestion {
        subject: format!("cve://CVE-2026-{:07}", number / 8),
        predicate: (*predicate).to_owned(),
    }
}

fn crowded(number: u64) -> bool {
    (number / BLOCK).is_multiple_of(CROWDED)
}

/// So many bytes of text that does not compress.
fn value(number: u64, bytes: usize) -> String {
    let mut noise = vec![0; bytes / 2];
    blake3::Hasher::new()
        .update(&number.to_le_bytes())
        .finalize_xof()
        .fill(&mut noise);
    noise
        .iter()
        .fold(String::with_capacity(bytes), |mut text, byte| {
            write!(text, "{byte:02x}").unwrap();
            text
        })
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

/// The claims of a file of lines with text objects, plain or `.gz`, signed by one key a source, and
/// their questions. Each has a time of its own, so that lines that say the same are claims of their
/// own.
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
    let numbered: Vec<_> = (0..).zip(&lines).collect();
    let claims = in_parallel(&numbered, |(number, line)| {
        let question = LoadQuestion {
            subject: line.subject.clone(),
            predicate: line.predicate.clone(),
        };
        let mut assertion = assertion(&question, line.object.value.clone(), MADE_MS + number);
        if !line.evidence.is_empty() {
            assertion.meta =
                Meta::new(vec![("evidence".to_owned(), line.evidence.clone())]).unwrap();
        }
        sign(keys.get(line.source.as_str()).unwrap(), assertion)
    });
    (
        claims,
        distinct(lines.into_iter().map(
            |ImportLine {
                 subject, predicate, ..
             }| LoadQuestion { subject, predicate },
        )),
    )
}

/// Each question once, in order.
pub fn distinct(questions: impl Iterator<Item = LoadQuestion>) -> Vec<LoadQuestion> {
    questions
        .collect::<std::collections::BTreeSet<_>>()
        .into_iter()
        .collect()
}

fn assertion(question: &LoadQuestion, value: String, timestamp_ms: u64) -> Assertion {
    Assertion {
        authors: Authors::new(vec![AgentId([0; 32])]).unwrap(),
        timestamp: Timestamp::from_ms(timestamp_ms).unwrap(),
        subject: Subject::new(question.subject.as_str()).unwrap(),
        predicate: Predicate::new(question.predicate.as_str()).unwrap(),
        object: Object::Text(Text::new(value).unwrap()),
        confidence: Confidence::new(0.9).unwrap(),
        source_class: SourceClass::Expert,
        lifecycle: Lifecycle::Proposed,
        source_hash: None,
        parent_hash: None,
        epoch: None,
        visual_hash: None,
        vector: Vector::default(),
        validity: Validity::default(),
        meta: Meta::default(),
    }
}

fn sign(key: &SigningKey, mut assertion: Assertion) -> SignedClaim {
    let agent = AgentId(key.verifying_key().to_bytes());
    assertion.authors = Authors::new(vec![agent]).unwrap();
    signed(key, RecordBody::Assertion(Box::new(assertion)))
}

fn signed(key: &SigningKey, body: RecordBody) -> SignedClaim {
    let record = acceptance::sign(body, std::slice::from_ref(key)).unwrap();
    SignedClaim {
        line: envelope_json(record.envelope()),
        agent: AgentId(key.verifying_key().to_bytes()),
        message: signing_message(record.id()),
        signature: *record.envelope().signatures().first().unwrap(),
        canonical_bytes: canonical_bytes(record.body()).len(),
    }
}

fn key(name: &str) -> SigningKey {
    SigningKey::from_bytes(blake3::hash(name.as_bytes()).as_bytes())
}

/// `make` of each, in order, on all cores.
fn in_parallel<T: Sync, R: Send>(all: &[T], make: impl Fn(&T) -> R + Sync) -> Vec<R> {
    std::thread::scope(|scope| {
        let make = &make;
        let parts = all.chunks(all.len().div_ceil(cores()).max(1));
        let parts: Vec<_> = parts
            .map(|part| scope.spawn(move || part.iter().map(make).collect::<Vec<_>>()))
            .collect();
        parts
            .into_iter()
            .flat_map(|part| part.join().unwrap())
            .collect()
    })
}
