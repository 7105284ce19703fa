//! Generated claims, signed before the clock starts.
//!
//! The same seed gives the same claims. Every agent, subject and value is made from it, so that two
//! runs never meet.

use crate::failure::CommandFailure;
use crate::signing::refused;
use api::json::envelope_json;
use axum::body::Bytes;
use ed25519_dalek::SigningKey;
use model::record::{
    Assertion, Authors, Confidence, Lifecycle, Meta, Object, Predicate, SourceClass, Subject, Text,
    Validity, Vector,
};
use model::{AgentId, InputRefusal, RecordBody, RecordId, Timestamp, acceptance};
use std::ops::Range;

/// How many agents sign.
const AGENTS: u64 = 64;
/// What every subject begins with.
pub(super) const SCHEME: &str = "bench://";
/// The predicate of every claim.
pub(super) const PREDICATE: &str = "states";

/// When every claim says that it was made, in milliseconds since the Unix epoch: the start of 2026.
/// A time that depends on the clock would make others of the same seed.
const MADE_MS: u64 = 1_767_225_600_000;

/// What made claims look like.
#[derive(Clone, Copy, Debug)]
pub(super) struct ClaimShape {
    /// Another seed, other claims.
    pub(super) seed: u64,
    /// How many claims contradict each other on one question, at least 1.
    pub(super) rivals: u32,
    /// The length of a value in bytes.
    pub(super) value_bytes: u32,
}

/// A claim, ready to be sent.
#[derive(Clone, Debug)]
pub(super) struct SignedClaim {
    pub(super) id: RecordId,
    /// The envelope as a line of JSON, without its end.
    pub(super) line: Bytes,
}

impl ClaimShape {
    /// The subject of the question that a claim answers.
    pub(super) fn subject(&self, claim: u64) -> String {
        format!(
            "{SCHEME}{:016x}/{}",
            self.seed,
            claim / u64::from(self.rivals.max(1))
        )
    }

    /// The claims of these numbers, signed on all cores. Cost: some 20 us of a core each.
    pub(super) fn sign(&self, numbers: Range<u64>) -> Result<Vec<SignedClaim>, CommandFailure> {
        let agent = |agent: u64| SigningKey::from_bytes(self.drawn("agent", agent).as_bytes());
        let keys: Vec<_> = (0..AGENTS).map(agent).collect();
        let cores =
            u64::try_from(std::thread::available_parallelism().map_or(1, usize::from)).unwrap_or(1);
        let part = usize::try_from((numbers.end - numbers.start).div_ceil(cores).max(1))
            .unwrap_or(usize::MAX);
        let parts = std::thread::scope(|scope| {
            let keys = &keys;
            let shape = self;
            let parts = numbers.clone().step_by(part).map(|begin| {
                let end = begin
                    .saturating_add(u64::try_from(part).unwrap_or(u64::MAX))
                    .min(numbers.end);
                scope.spawn(move || {
                    let keys = keys
                        .iter()
                        .cycle()
                        .skip(usize::try_from(begin % AGENTS).unwrap_or(0));
                    (begin..end)
                        .zip(keys)
                        .map(|(number, key)| shape.signed(number, key))
                        .collect()
                })
            });
            let parts: Vec<_> = parts.collect();
            parts
                .into_iter()
                .map(std::thread::ScopedJoinHandle::join)
                .collect::<Result<Vec<Result<Vec<_>, _>>, _>>()
        });
        let parts =
            parts.map_err(|_panic| CommandFailure::Failed("signing broke off".to_owned()))?;
        let parts = parts
            .into_iter()
            .collect::<Result<Vec<_>, InputRefusal>>()
            .map_err(|refusal| refused(&refusal))?;
        Ok(parts.into_iter().flatten().collect())
    }

    fn signed(&self, number: u64, key: &SigningKey) -> Result<SignedClaim, InputRefusal> {
        let assertion = Assertion {
            authors: Authors::new(vec![AgentId(key.verifying_key().to_bytes())])?,
            timestamp: Timestamp::from_ms(MADE_MS)
                .unwrap_or_else(|| unreachable!("2^53 ms are far")),
            subject: Subject::new(self.subject(number))?,
            predicate: Predicate::new(PREDICATE)?,
            object: Object::Text(Text::new(self.value(number))?),
            confidence: Confidence::new(0.9)?,
            source_class: SourceClass::Expert,
            lifecycle: Lifecycle::Proposed,
            source_hash: None,
            parent_hash: None,
            epoch: None,
            visual_hash: None,
            vector: Vector::default(),
            validity: Validity::default(),
            meta: Meta::default(),
        };
        let record = acceptance::sign(
            RecordBody::Assertion(Box::new(assertion)),
            std::slice::from_ref(key),
        )?;
        Ok(SignedClaim {
            id: record.id(),
            line: envelope_json(record.envelope()).into(),
        })
    }

    /// Hex digits that do not compress below half of their length.
    fn value(&self, number: u64) -> String {
        let length = usize::try_from(self.value_bytes).unwrap_or(usize::MAX);
        let mut noise = vec![0; length.div_ceil(2)];
        blake3::Hasher::new_keyed(self.drawn("value", number).as_bytes())
            .finalize_xof()
            .fill(&mut noise);
        let mut digits = Vec::with_capacity(length + 1);
        model::hex::push(&noise, &mut digits);
        digits.truncate(length);
        String::from_utf8(digits).unwrap_or_default()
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
    let envelope = api::json::parse_envelope(&line, None).unwrap();
    assert_eq!(
        envelope.body().assertion().unwrap().object,
        Object::Text(Text::new(shape(1).value(4)).unwrap())
    );
}
