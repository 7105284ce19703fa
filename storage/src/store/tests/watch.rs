//! Watched reads: a watch is stale exactly if the data that was read has changed.

use super::super::{ReadWatch, StoreReader};
use super::world::{RECORDS, TestStore, agent, question, record};
use crate::reference::{RecordReference, ReferenceAnchor, ReferenceKind};
use model::{Question, RecordId, Stamp, Timestamp};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A read that the test watches.
#[derive(Clone, Debug)]
enum WatchedRead {
    Claims(Question),
    Referring(RecordReference),
    Record(RecordId),
}

impl WatchedRead {
    /// Performs the read, and returns its result as comparable text.
    fn read(&self, reader: &StoreReader) -> String {
        match self {
            Self::Claims(question) => {
                let claims = reader
                    .claims(
                        &question.subject,
                        &question.predicate,
                        Stamp::MAX,
                        99,
                        u64::MAX,
                    )
                    .unwrap();
                format!("{claims:?}")
            }
            Self::Referring(RecordReference { to, relation }) => {
                format!(
                    "{:?}",
                    reader
                        .referring(*to, *relation, Stamp::MAX, 99, u64::MAX)
                        .unwrap()
                )
            }
            Self::Record(id) => format!("{:?}", reader.get(id).unwrap()),
        }
    }
}

fn watched(reader: &StoreReader, asked: &WatchedRead) -> (String, Arc<ReadWatch>) {
    let (reader, watch) = reader.watched();
    (asked.read(&reader), watch)
}

#[test]
fn a_watch_is_stale_exactly_if_the_data_read_has_changed() {
    let world = TestStore::new();
    let (mut appender, reader, _) = world.open();
    let ids = (0..RECORDS).map(|n| record(n).id());
    let targets: BTreeSet<ReferenceAnchor> = ids
        .clone()
        .map(|id| ReferenceAnchor::from(&id))
        .chain([(&agent(2)).into()])
        .collect();
    let references = targets
        .into_iter()
        .flat_map(|to| ReferenceKind::ALL.map(|relation| RecordReference { to, relation }));
    let questions = (0..8).map(|n| WatchedRead::Claims(question(n)));
    let all: Vec<WatchedRead> = questions
        .chain(references.map(WatchedRead::Referring))
        .chain(ids.map(WatchedRead::Record))
        .collect();
    let mut read: Vec<_> = all.iter().map(|asked| watched(&reader, asked)).collect();
    let mut check = |what: String, is_new: bool| {
        for (asked, (found, watch)) in all.iter().zip(&mut read) {
            let now = asked.read(&reader);
            assert_eq!(watch.is_current(), now == *found, "{asked:?} after {what}");
            // The arrival of a record that was looked up by id counts as a change, not as growth.
            let has_grown = is_new && !matches!(asked, WatchedRead::Record(_));
            assert_eq!(
                watch.has_only_grown(),
                now == *found || has_grown,
                "{asked:?} after {what}"
            );
            if now != *found {
                (*found, *watch) = watched(&reader, asked);
            }
        }
    };
    for n in 0..RECORDS {
        appender.append(vec![record(n)], world.wall_ms).unwrap();
        check(format!("record {n}"), true);
    }
    for n in (0..RECORDS).step_by(5) {
        appender
            .erase(record(n).id(), agent(1), Timestamp::from_ms(1).unwrap())
            .unwrap();
        check(format!("the erasure of {n}"), false);
    }
}
