//! Records of every kind for the scenarios, by a few agents, each with several valid envelopes.

use curve25519_dalek::edwards::EdwardsPoint;
use curve25519_dalek::scalar::Scalar;
use ed25519_dalek::SigningKey;
use model::record::{
    Authors, Brief, Confidence, Content, Epoch, EpochSuccession, FiniteNumber, GoldStandard,
    Lifecycle, Meta, Object, Outcome, Predicate, Retraction, RetractionScope, Source, SourceClass,
    Subject, SubjectPair, Supersession, Validity, Vector, Weight,
};
use model::{
    AgentId, Alias, Assertion, Envelope, Question, Record, RecordBody, RecordId, Signature,
    Timestamp, Vote, acceptance, canonical,
};
use sha2::{Digest, Sha512};
use std::sync::LazyLock;

/// Number of test claims that [`claim`] provides. Votes have the following record numbers.
pub(super) const CLAIMS: usize = 40;
/// The record number after the last vote. One or two records of each other kind follow.
pub(super) const VOTES_END: usize = 48;
/// Number of test records that [`record`] provides.
pub(super) const RECORDS: usize = 56;
/// The source that every seventh test claim cites.
pub(super) const SOURCE: RecordId = RecordId([7; 32]);

pub(super) fn key(n: u8) -> SigningKey {
    SigningKey::from_bytes(&[n + 1; 32])
}

pub(super) fn agent(n: u8) -> AgentId {
    AgentId(key(n).verifying_key().to_bytes())
}

pub(super) fn question(n: usize) -> Question {
    let subject = ["a", "a/b", "b", "b/c/d"][n % 4];
    let predicate = ["size", "colour"][n / 4 % 2];
    Question {
        subject: Subject::new(subject).unwrap(),
        predicate: Predicate::new(predicate).unwrap(),
    }
}

fn signed(body: RecordBody, keys: &[SigningKey]) -> Record {
    acceptance::sign(body, keys).unwrap()
}

fn authors(keys: &[SigningKey]) -> Authors {
    let mut agents: Vec<_> = keys
        .iter()
        .map(|key| AgentId(key.verifying_key().to_bytes()))
        .collect();
    agents.sort();
    Authors::new(agents).unwrap()
}

fn claim(n: usize) -> Record {
    let number = u8::try_from(n % 3).unwrap();
    let keys = if n.is_multiple_of(5) {
        vec![key(number), key(9)]
    } else {
        vec![key(number)]
    };
    let Question { subject, predicate } = question(n);
    let assertion = Assertion {
        authors: authors(&keys),
        timestamp: Timestamp::from_ms(n as u64).unwrap(),
        subject,
        predicate,
        object: Object::Number(FiniteNumber::new(n as f64).unwrap()),
        confidence: Confidence::new(0.5).unwrap(),
        source_class: SourceClass::Expert,
        lifecycle: Lifecycle::Proposed,
        source_hash: (n % 7 == 3).then_some(SOURCE),
        parent_hash: None,
        epoch: None,
        visual_hash: None,
        vector: Vector::default(),
        validity: Validity::default(),
        meta: Meta::default(),
    };
    signed(RecordBody::Assertion(Box::new(assertion)), &keys)
}

fn vote(n: usize) -> Record {
    let target = record(n % 3).id();
    let keys = [key(u8::try_from(n % 4).unwrap())];
    let vote = Vote {
        authors: authors(&keys),
        timestamp: Timestamp::from_ms(n as u64).unwrap(),
        subject: question(n % 3).subject,
        target,
        weight: Weight::new(1.0).unwrap(),
    };
    signed(RecordBody::Vote(Box::new(vote)), &keys)
}

/// Two aliases, a retraction of a claim, and one of each other kind.
fn other(n: usize) -> Record {
    let keys = [key(1)];
    let authors = authors(&keys);
    let timestamp = Timestamp::from_ms(n as u64).unwrap();
    let brief = |text: &str| Brief::new(text).unwrap();
    let Question { subject, predicate } = question(0);
    let body = match n - VOTES_END {
        place @ (0 | 1) => {
            let name = Subject::new(format!("alias {place}")).unwrap();
            Alias {
                authors,
                timestamp,
                pair: SubjectPair::new(name, subject).unwrap(),
            }
            .into()
        }
        2 => {
            let target = record(1).id();
            let subject = Some(question(1).subject);
            Retraction {
                authors,
                timestamp,
                target,
                scope: subject.into(),
                reason: brief("wrong"),
            }
            .into()
        }
        3 => Retraction {
            authors,
            timestamp,
            target: SOURCE,
            scope: RetractionScope::Global,
            reason: brief(""),
        }
        .into(),
        4 => Source {
            authors,
            timestamp,
            title: brief("a study"),
            url: brief(""),
            content: Content::new("what it says").unwrap(),
            source_class: SourceClass::Clinical,
        }
        .into(),
        5 => {
            let succession =
                EpochSuccession::new(vec![SOURCE, RecordId([8; 32])], Supersession::Replaces).ok();
            Epoch {
                authors,
                timestamp,
                name: brief("second edition"),
                succession,
            }
            .into()
        }
        6 => GoldStandard {
            authors,
            timestamp,
            subject,
            predicate,
            object: Object::Boolean(true),
        }
        .into(),
        _ => Outcome {
            authors,
            timestamp,
            agent: agent(2),
            correct: true,
            claim: SOURCE,
            gold: SOURCE,
        }
        .into(),
    };
    signed(body, &keys)
}

/// The record number `n`, below [`RECORDS`]: claims on eight questions by three agents, then votes,
/// then the others.
pub(super) fn record(n: usize) -> Record {
    static CLAIMED: LazyLock<Vec<Record>> = LazyLock::new(|| (0..CLAIMS).map(claim).collect());
    static OTHERS: LazyLock<Vec<Record>> = LazyLock::new(|| {
        (CLAIMS..VOTES_END)
            .map(vote)
            .chain((VOTES_END..RECORDS).map(other))
            .collect()
    });
    CLAIMED
        .get(n)
        .or_else(|| OTHERS.get(n - CLAIMS))
        .unwrap()
        .clone()
}

/// Number of valid envelopes that [`variant`] provides for each record.
pub(super) const VARIANTS: usize = 3;

/// One of the envelopes of the record number `n`: 0 is [`record`], the others bear other valid
/// signatures.
pub(super) fn variant(n: usize, variant: usize) -> Record {
    static SIGNED: LazyLock<Vec<Vec<Record>>> = LazyLock::new(|| {
        (0..RECORDS)
            .map(|n| {
                (1..VARIANTS)
                    .map(|nonce| signed_otherwise(&record(n), nonce))
                    .collect()
            })
            .collect()
    });
    variant
        .checked_sub(1)
        .map_or_else(|| record(n), |place| SIGNED[n][place].clone())
}

/// Returns whichever of variants `a` and `b` of record `n` has the smaller signatures.
pub(super) fn smaller(n: usize, a: usize, b: usize) -> usize {
    let signatures = |v| variant(n, v).envelope().signatures().to_vec();
    if signatures(b) < signatures(a) { b } else { a }
}

/// Re-signs a record for all its authors with a chosen nonce, giving different valid signatures.
pub(super) fn signed_otherwise(record: &Record, nonce: usize) -> Record {
    let secrets: Vec<(AgentId, Scalar)> = (0..10).map(|n| (agent(n), key(n).to_scalar())).collect();
    let message = canonical::signing_message(record.id());
    let body = record.envelope().body().clone();
    let signatures = body.authors().as_slice().iter().map(|author| {
        let secret = secrets.iter().find(|(agent, _)| agent == author).unwrap().1;
        let nonce = Scalar::from(nonce as u64);
        let commitment = EdwardsPoint::mul_base(&nonce).compress().0;
        let hash = Sha512::new()
            .chain_update(commitment)
            .chain_update(author.0)
            .chain_update(message)
            .finalize();
        let challenge = Scalar::from_bytes_mod_order_wide(&hash.into());
        let mut bytes = [0; 64];
        bytes[..32].copy_from_slice(&commitment);
        bytes[32..].copy_from_slice(&(nonce + challenge * secret).to_bytes());
        Signature(bytes)
    });
    let signatures = signatures.collect();
    acceptance::accept(Envelope::new(body, signatures).unwrap()).unwrap()
}

pub(super) fn records(range: std::ops::Range<usize>) -> Vec<Record> {
    range.map(record).collect()
}
