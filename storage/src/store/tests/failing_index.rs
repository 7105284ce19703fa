//! If the index fails at any entry that a query reads, the query returns an error or the whole
//! answer.

use super::super::{PostingsEnd, ReadError, StoreReader};
use super::merges::incoming;
use super::world::{RECORDS, TestStore, agent, copy_of_index, question, record, records};
use crate::index::{EntryVisitor, Index, IndexBatch, IndexEngine, IndexError};
use crate::log::LogPosition;
use crate::reference::{ReferenceAnchor, ReferenceKind};
use model::{QuestionSelector, Stamp};
use std::fmt::Debug;
use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// An index that fails after `left` more entries are read, or never if `left` is 0.
#[derive(Debug)]
struct FailingIndex {
    inner: Box<dyn Index>,
    left: Arc<AtomicU64>,
}

impl FailingIndex {
    fn read_one(&self) -> Result<(), IndexError> {
        let before = self
            .left
            .fetch_update(Ordering::SeqCst, Ordering::SeqCst, |left| {
                left.checked_sub(1)
            });
        if before != Ok(1) {
            return Ok(());
        }
        let source = Box::new(io::Error::from_raw_os_error(5));
        Err(IndexError::Broken {
            engine: IndexEngine::Memory,
            doing: "read",
            source,
        })
    }
}

impl Index for FailingIndex {
    fn apply(&self, batch: IndexBatch) -> Result<(), IndexError> {
        self.inner.apply(batch)
    }

    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError> {
        self.read_one()?;
        self.inner.get(key)
    }

    /// The entries before the failure have been visited, as with every engine.
    fn scan(
        &self,
        prefix: &[u8],
        from: &[u8],
        visit: &mut EntryVisitor<'_>,
    ) -> Result<(), IndexError> {
        let mut failed = Ok(());
        self.inner.scan(prefix, from, &mut |key, value| {
            failed = self.read_one();
            if failed.is_ok() {
                visit(key, value)
            } else {
                ControlFlow::Break(())
            }
        })?;
        failed
    }

    fn flush(&self) -> Result<(), IndexError> {
        self.inner.flush()
    }
}

/// Replaces the store's index with a `FailingIndex` copy, and returns its countdown.
fn replace_index(reader: &StoreReader) -> Arc<AtomicU64> {
    let left = Arc::new(AtomicU64::new(0));
    let inner = copy_of_index(reader);
    reader.shared.put(Box::new(FailingIndex {
        inner,
        left: Arc::clone(&left),
    }));
    left
}

/// A read of the store that returns its whole result as text.
type StoreQuestion = Box<dyn Fn(&StoreReader) -> Result<String, ReadError>>;

fn ask<T: Debug>(ask: impl Fn(&StoreReader) -> Result<T, ReadError> + 'static) -> StoreQuestion {
    Box::new(move |reader| ask(reader).map(|answer| format!("{answer:?}")))
}

/// One of each kind of read that client responses are built from.
fn questions() -> Vec<(&'static str, StoreQuestion)> {
    let asked = question(0);
    let claimed = record(0);
    let on = asked.clone();
    let of = asked;
    let claim = ReferenceAnchor::from(&claimed.id());
    let home = claimed.home();
    let id = claimed.id();
    let limits = (99, 1 << 20);
    let select =
        |selector: QuestionSelector| ask(move |reader| reader.questions(&selector, None, 99));
    vec![
        ("get", ask(move |reader| reader.get(&id))),
        (
            "claims",
            ask(move |reader| {
                reader.claims(&on.subject, &on.predicate, Stamp::MAX, limits.0, limits.1)
            }),
        ),
        (
            "referring",
            ask(move |reader| {
                reader.referring(claim, ReferenceKind::Vote, Stamp::MAX, limits.0, limits.1)
            }),
        ),
        (
            "some_referring",
            ask(move |reader| {
                reader.some_referring(
                    claim,
                    ReferenceKind::Vote,
                    PostingsEnd::Newest,
                    Stamp::MAX,
                    2,
                )
            }),
        ),
        (
            "visit_referring",
            ask(move |reader| {
                let mut found = Vec::new();
                let visited = reader.visit_referring(
                    claim,
                    ReferenceKind::Vote,
                    LogPosition::START,
                    Stamp::MAX,
                    &mut |record| {
                        found.push(record.id());
                    },
                )?;
                Ok((visited, found))
            }),
        ),
        (
            "hints",
            ask(|reader| {
                reader
                    .hints(None, 99)
                    .map(|page| (page.hints.len(), page.damaged, page.next))
            }),
        ),
        (
            "hint_places",
            ask(|reader| reader.hint_places(None, 99, &[].into())),
        ),
        (
            "elements",
            ask(move |reader| reader.elements(home, None, Stamp::MAX, 99)),
        ),
        (
            "root",
            ask(move |reader| reader.root(home, Stamp::new(1, 0).unwrap())),
        ),
        ("all partitions", ask(|reader| reader.homes())),
        ("questions", select(QuestionSelector::All)),
        (
            "questions by prefix",
            select(QuestionSelector::Prefix {
                prefix: "a".to_owned(),
                predicate: Some(of.predicate.clone()),
            }),
        ),
        (
            "questions about a subject",
            select(QuestionSelector::Subject {
                subject: of.subject.clone(),
                predicate: None,
            }),
        ),
        (
            "questions with a predicate",
            select(QuestionSelector::Predicate(of.predicate)),
        ),
        (
            "questions of an agent",
            select(QuestionSelector::Origin(agent(0).0)),
        ),
        (
            "export",
            ask(|reader| {
                let mut found = Vec::new();
                let exported = reader.export(LogPosition::START, &mut |record| {
                    found.push(record.id());
                    ControlFlow::Continue(())
                })?;
                Ok((exported, found))
            }),
        ),
    ]
}

#[test]
fn an_index_that_fails_at_any_entry_never_makes_an_answer_shorter() {
    let world = TestStore::new();
    let (mut appender, _, _) = world.open();
    appender.append(records(0..RECORDS), world.wall_ms).unwrap();
    let hints = [20, 24, 28].map(|n| {
        (
            n,
            1,
            Stamp::new(world.wall_ms, 5).unwrap(),
            model::StoreRole::Hint,
        )
    });
    appender.merge(incoming(&hints), world.wall_ms).unwrap();
    let mut failures = 0;
    for (name, ask) in questions() {
        let reader = appender.reader();
        let whole = { ask(&reader).unwrap() };
        for entry in 1.. {
            // A failed index is abandoned, so each round needs a new one.
            let left = replace_index(&reader);
            left.store(entry, Ordering::SeqCst);
            match ask(&reader) {
                Ok(answer) => assert_eq!(answer, whole, "{name}, at entry {entry}"),
                Err(ReadError::Index(_) | ReadError::Rebuilding(_)) => failures += 1,
                Err(error) => panic!("{name}, at entry {entry}: {error}"),
            }
            let was_reached = left.swap(0, Ordering::SeqCst) == 0;
            while appender.maintenance().step().unwrap() {}
            if !was_reached {
                break;
            }
        }
    }
    assert!(failures > 50, "{failures}");
}
