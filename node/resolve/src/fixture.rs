//! Signed records of every kind, and a store in memory, for tests.
#![allow(
    missing_docs,
    clippy::missing_panics_doc,
    clippy::unwrap_used,
    clippy::indexing_slicing
)]

use ed25519_dalek::SigningKey;
use model::record::{
    Authors, Brief, Confidence, Content, Epoch, EpochSuccession, Lifecycle, Meta, Object, Outcome,
    Predicate, Retraction, Source, SourceClass, Subject, Supersession, Text, Validity, Vector,
    Weight,
};
use model::set::SetKey;
use model::{AgentId, Assertion, Record, RecordBody, RecordId, Timestamp, Vote, acceptance};
use std::sync::Arc;
use storage::disk::MemoryDisk;
use storage::index::IndexEngine;
use storage::log;
use storage::store::{Store, StoreReader, StoreSettings, StoreSetup, StoreWriter};

pub const SUBJECTS: [&str; 2] = ["a://one", "a://two"];
pub const DAY_MS: i64 = 86_400_000;
/// The wall-clock time of all test writes.
pub const WALL_MS: u64 = 1_785_000_000_000;

/// A generated write. `back` selects a target by counting back from the newest claim.
#[derive(Clone, Copy, Debug)]
pub enum WrittenChange {
    Claim {
        author: u8,
        subject: usize,
        value: u8,
        rests: bool,
        of_epoch: bool,
        /// Whether this claim names the newest earlier claim as its parent.
        follows: bool,
    },
    Vote {
        author: u8,
        back: usize,
    },
    Retraction {
        author: u8,
        back: usize,
    },
    Source,
    Withdrawal {
        author: u8,
    },
    Epoch,
    Successor {
        author: u8,
    },
    Outcome {
        author: u8,
        agent: u8,
    },
    /// Erases a record instead of writing one.
    Erasure {
        back: usize,
    },
    /// Makes this agent the only curator, without writing a record.
    Curator(u8),
}

pub fn key(number: u8) -> SigningKey {
    SigningKey::from_bytes(&[number + 1; 32])
}

pub fn agent(number: u8) -> AgentId {
    AgentId(key(number).verifying_key().to_bytes())
}

/// The source that generated records refer to. Its body is fixed, and so is its id.
pub fn source() -> Source {
    let authors = Authors::new(vec![agent(0)]).unwrap();
    let timestamp = Timestamp::from_ms(1).unwrap();
    let brief = |text: &str| Brief::new(text).unwrap();
    let content = Content::new("").unwrap();
    let source_class = SourceClass::Expert;
    Source {
        authors,
        timestamp,
        title: brief("a study"),
        url: brief(""),
        content,
        source_class,
    }
}

pub fn epoch() -> Epoch {
    let authors = Authors::new(vec![agent(0)]).unwrap();
    let timestamp = Timestamp::from_ms(1).unwrap();
    Epoch {
        authors,
        timestamp,
        name: Brief::new("first").unwrap(),
        succession: None,
    }
}

pub fn id_of(body: impl Into<RecordBody>) -> RecordId {
    model::canonical::id_of(&model::canonical::canonical_bytes(&body.into()))
}

/// Returns the subject index of a claim or retraction, the two kinds that can be retracted.
pub fn subject_of(written: WrittenChange, claims: &[(RecordId, usize)]) -> Option<usize> {
    #[expect(clippy::wildcard_enum_match_arm, reason = "no other is a target")]
    match written {
        WrittenChange::Claim { subject, .. } => Some(subject),
        WrittenChange::Retraction { back, .. } => {
            claims.iter().rev().nth(back).map(|(_, subject)| *subject)
        }
        _ => None,
    }
}

/// Signs a generated write. `None` if it is not a record, or its target is not among `claims`.
pub fn record(
    written: WrittenChange,
    number: usize,
    claims: &[(RecordId, usize)],
) -> Option<Record> {
    let timestamp = Timestamp::from_ms(number as u64).unwrap();
    let authors = |author| Authors::new(vec![agent(author)]).unwrap();
    let target = |back: usize| claims.iter().rev().nth(back).copied();
    let subject = |number: usize| Subject::new(SUBJECTS[number]).unwrap();
    let reason = match number % 3 {
        0 => Brief::new("quarantine: odd").unwrap(),
        _ => Brief::new("").unwrap(),
    };
    let (author, body): (u8, RecordBody) = match written {
        WrittenChange::Claim {
            author,
            subject: about,
            value,
            rests,
            of_epoch,
            follows,
        } => {
            let assertion = Assertion {
                authors: authors(author),
                timestamp,
                subject: subject(about),
                predicate: Predicate::new("is").unwrap(),
                object: Object::Text(Text::new(value.to_string()).unwrap()),
                confidence: Confidence::new(0.5).unwrap(),
                source_class: SourceClass::ALL[usize::from(value)],
                lifecycle: Lifecycle::Proposed,
                source_hash: rests.then(|| id_of(source())),
                parent_hash: target(0).filter(|_| follows).map(|(parent, _)| parent),
                epoch: of_epoch.then(|| id_of(epoch())),
                visual_hash: None,
                vector: Vector::default(),
                validity: Validity::default(),
                meta: Meta::default(),
            };
            (author, assertion.into())
        }
        WrittenChange::Vote { author, back } => {
            let (target, about) = target(back)?;
            let subject = subject(about);
            let weight = Weight::new(0.5).unwrap();
            (
                author,
                Vote {
                    authors: authors(author),
                    timestamp,
                    subject,
                    target,
                    weight,
                }
                .into(),
            )
        }
        WrittenChange::Retraction { author, back } => {
            let (target, about) = target(back)?;
            let subject = Some(subject(about));
            (
                author,
                Retraction {
                    authors: authors(author),
                    timestamp,
                    target,
                    scope: subject.into(),
                    reason,
                }
                .into(),
            )
        }
        WrittenChange::Erasure { .. } | WrittenChange::Curator(_) => return None,
        WrittenChange::Source => (0, source().into()),
        WrittenChange::Withdrawal { author } => {
            let target = id_of(source());
            let subject = None;
            (
                author,
                Retraction {
                    authors: authors(author),
                    timestamp,
                    target,
                    scope: subject.into(),
                    reason,
                }
                .into(),
            )
        }
        WrittenChange::Epoch => (0, epoch().into()),
        WrittenChange::Successor { author } => {
            let succession =
                EpochSuccession::new(vec![id_of(epoch())], Supersession::Replaces).ok();
            let name = Brief::new("second").unwrap();
            (
                author,
                Epoch {
                    authors: authors(author),
                    timestamp,
                    name,
                    succession,
                }
                .into(),
            )
        }
        WrittenChange::Outcome {
            author,
            agent: about,
        } => {
            let agent = agent(about);
            let claim = RecordId([1; 32]);
            let gold = RecordId([2; 32]);
            (
                author,
                Outcome {
                    authors: authors(author),
                    timestamp,
                    agent,
                    correct: false,
                    claim,
                    gold,
                }
                .into(),
            )
        }
    };
    Some(acceptance::sign(body, &[key(author)]).unwrap())
}

pub fn open() -> (StoreWriter, StoreReader) {
    let setup = StoreSetup {
        disk: Arc::new(MemoryDisk::new()),
        wal_dir: "/wal".into(),
        db_dir: "/db".into(),
        engine: IndexEngine::Memory,
        settings: StoreSettings::with_log(log::LogSettings {
            segment_bytes_max: 64 << 10,
            batch_bytes_max: 16 << 10,
            version_max: log::FIRST_VERSION,
        }),
        store_id_seed: [7; 16],
        had_log: false,
        set_key: SetKey::new([0; 32]),
        wall_ms: WALL_MS,
    };
    let (appender, reader, _) = Store::open(setup).unwrap();
    (appender, reader)
}
