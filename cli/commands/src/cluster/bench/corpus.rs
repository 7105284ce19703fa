//! Generated claims, signed before the clock starts.
//!
//! The same seed gives the same claims. Every agent, subject and value is derived from the seed, so
//! runs with different seeds never overlap.

use api_types::json::envelope_json;
use axum::body::Bytes;
use ed25519_dalek::SigningKey;
use model::record::{Assertion, Confidence, Object, SourceClass, Text};
use model::{InputRefusal, RecordBody, RecordId, Timestamp, acceptance};
use signing::refused;
use std::ops::Range;
use terminal::failure::CommandFailure;

/// Number of agents that sign the generated claims.
const AGENTS: u64 = 64;
/// The prefix of every generated subject.
pub(crate) const SCHEME: &str = "bench://";
/// The predicate of every claim that the benchmark generates.
pub(crate) const PREDICATE: &str = "states";

/// The timestamp of every generated claim, in Unix milliseconds: the start of 2026. It is fixed so
/// that a seed always gives the same claims.
const MADE_MS: u64 = 1_767_225_600_000;

/// Parameters of the claim generator.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClaimShape {
    /// The seed from which all agents, subjects and values are derived.
    pub(crate) seed: u64,
    /// Number of contradicting claims on each question, at least 1.
    pub(crate) rivals: u32,
    /// The length of a value in bytes.
    pub(crate) value_bytes: u32,
}

/// A generated benchmark claim, signed and ready to be sent.
#[derive(Clone, Debug)]
pub(crate) struct SignedClaim {
    pub(crate) id: RecordId,
    /// The envelope as one line of JSON, without the newline.
    pub(crate) line: Bytes,
}

impl ClaimShape {
    /// Returns the subject of the claim with this number. Rival claims share a subject.
    pub(crate) fn subject(&self, claim: u64) -> String {
        format!(
            "{SCHEME}{:016x}/{}",
            self.seed,
            claim / u64::from(self.rivals.max(1))
        )
    }

    /// Generates and signs the claims with these numbers, on all cores. Each takes about 20 us of
    /// CPU time.
    pub(crate) fn sign(&self, numbers: Range<u64>) -> Result<Vec<SignedClaim>, CommandFailure> {
        let agent = |agent: u64| SigningKey::from_bytes(self.drawn("agent", agent).as_bytes());
        let keys: Vec<_> = (0..AGENTS).map(agent).collect();
        let signed = in_parallel(numbers, |number| {
            let key = keys.get(usize::try_from(number % AGENTS).unwrap_or(0));
            self.signed(
                number,
                key.unwrap_or_else(|| unreachable!("each agent has a key")),
            )
        })?;
        let signed: Result<_, _> = signed.into_iter().collect();
        signed.map_err(|refusal| refused(&refusal))
    }

    fn signed(&self, number: u64, key: &SigningKey) -> Result<SignedClaim, InputRefusal> {
        let made = Timestamp::from_ms(MADE_MS).unwrap_or_else(|| unreachable!("2^53 ms are far"));
        let subject = self.subject(number);
        let claim = text_claim(key, &subject, PREDICATE, &self.value(number), made)?;
        let body = RecordBody::Assertion(Box::new(claim));
        let record = acceptance::sign(body, std::slice::from_ref(key))?;
        Ok(SignedClaim {
            id: record.id(),
            line: envelope_json(record.envelope()).into(),
        })
    }

    fn value(&self, number: u64) -> String {
        let source = blake3::Hasher::new_keyed(self.drawn("value", number).as_bytes());
        let length = usize::try_from(self.value_bytes).unwrap_or(usize::MAX);
        hex_noise(&source, length)
    }

    fn drawn(&self, what: &str, number: u64) -> blake3::Hash {
        let mut hasher = blake3::Hasher::new();
        hasher
            .update(&self.seed.to_le_bytes())
            .update(&number.to_le_bytes())
            .update(what.as_bytes());
        hasher.finalize()
    }
}

/// An unsigned claim by the holder of `key`, with a text as its value.
///
/// # Errors
///
/// [`InputRefusal`] if the subject, the predicate or the value is not valid.
pub fn text_claim(
    key: &SigningKey,
    subject: &str,
    predicate: &str,
    value: &str,
    timestamp: Timestamp,
) -> Result<Assertion, InputRefusal> {
    let object = Object::Text(Text::new(value)?);
    Ok(Assertion {
        confidence: Confidence::new(0.9)?,
        source_class: SourceClass::Expert,
        ..stemedb_client::claim(key, subject, predicate, object, timestamp)?
    })
}

/// Generates `length` pseudo-random hex digits, which compress to half their size at best.
pub fn hex_noise(source: &blake3::Hasher, length: usize) -> String {
    let mut noise = vec![0; length.div_ceil(2)];
    source.finalize_xof().fill(&mut noise);
    let mut digits = Vec::with_capacity(length + 1);
    model::hex::push(&noise, &mut digits);
    digits.truncate(length);
    String::from_utf8(digits).unwrap_or_default()
}

/// Calls `make` with each number, on all cores, and returns the results in order.
///
/// # Errors
///
/// [`CommandFailure::Failed`] if `make` panics.
pub fn in_parallel<T: Send>(
    numbers: Range<u64>,
    make: impl Fn(u64) -> T + Sync,
) -> Result<Vec<T>, CommandFailure> {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let numbers = Vec::from_iter(numbers);
    let make_all = |part: &[u64]| part.iter().copied().map(&make).collect::<Vec<_>>();
    let parts: Result<Vec<_>, _> = std::thread::scope(|scope| {
        let parts = numbers.chunks(numbers.len().div_ceil(cores).max(1));
        let parts = Vec::from_iter(parts.map(|part| scope.spawn(move || make_all(part))));
        parts.into_iter().map(|part| part.join()).collect()
    });
    let parts =
        parts.map_err(|_panic| CommandFailure::Failed("signing was interrupted".to_owned()))?;
    Ok(parts.into_iter().flatten().collect())
}

#[test]
fn the_same_seed_gives_the_same_claims_however_they_are_parted() {
    let shape = |seed| ClaimShape {
        seed,
        rivals: 3,
        value_bytes: 7,
    };
    let ids = |seed, numbers| {
        shape(seed)
            .sign(numbers)
            .unwrap()
            .into_iter()
            .map(|claim| claim.id)
            .collect::<Vec<_>>()
    };
    let all = ids(1, 0..7);
    assert_eq!([ids(1, 0..3), ids(1, 3..7)].concat(), all);
    assert!(ids(2, 0..7).iter().all(|id| !all.contains(id)));
    assert_eq!(
        (shape(1).subject(2), shape(1).subject(3)),
        (
            format!("bench://{:016x}/0", 1),
            format!("bench://{:016x}/1", 1)
        )
    );
    let line = shape(1).sign(4..5).unwrap().remove(0).line;
    let envelope = api_types::json::parse_envelope(&line, None).unwrap();
    assert_eq!(
        envelope.body().assertion().unwrap().object,
        Object::Text(Text::new(shape(1).value(4)).unwrap())
    );
}
