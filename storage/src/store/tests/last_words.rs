//! Compares each author's latest statement with a read of the whole question.

use super::super::{Coverage, LastWords, ReadError, StoreReader};
use super::records::{RECORDS, question};
use super::world::TestStore;
use crate::stored::StoredRecord;
use model::{AgentId, RecordId, Stamp, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

fn ids(records: &[StoredRecord]) -> BTreeSet<RecordId> {
    records.iter().map(StoredRecord::id).collect()
}

fn read_last_words(reader: &StoreReader, n: usize, as_of: Stamp, cover: Coverage) -> LastWords {
    reader
        .last_words(&question(n), as_of, (99, u64::MAX), |_| {
            Ok::<_, ReadError>(cover)
        })
        .unwrap()
}

#[test]
fn older_statements_of_an_author_are_read_only_if_the_newest_does_not_stand() {
    let world = TestStore::new().filled(0..RECORDS);
    let (_appender, reader, _) = world.open();
    let mut replaced = 0;
    for n in 0..8 {
        let asked = question(n);
        for as_of in [reader.last_stamp(), Stamp::MAX] {
            let claims = reader
                .claims(&asked.subject, &asked.predicate, as_of, 99, u64::MAX)
                .unwrap();
            let mut newest = BTreeMap::<AgentId, Timestamp>::new();
            let said =
                |claim: &StoredRecord| Timestamp::from(&claim.assertion().unwrap().body.timestamp);
            for claim in &claims.records {
                for author in claim.agents() {
                    let last = newest.entry(author).or_insert(said(claim));
                    *last = said(claim).max(*last);
                }
            }
            let is_last = |claim: &&StoredRecord| {
                claim
                    .agents()
                    .iter()
                    .any(|author| newest.get(author) == Some(&said(claim)))
            };
            let last: Vec<_> = claims.records.iter().filter(is_last).cloned().collect();
            replaced += claims.records.len() - last.len();
            let words = read_last_words(&reader, n, as_of, Coverage::ALL);
            assert_eq!(
                (ids(&words.claims.records), words.is_cut),
                (ids(&last), false)
            );
            let all = read_last_words(&reader, n, as_of, Coverage::of(true, false));
            assert_eq!(ids(&all.claims.records), ids(&claims.records));
        }
    }
    assert!(replaced > 0);
}

#[test]
fn a_read_that_reaches_its_limit_is_marked_as_cut() {
    let world = TestStore::new().filled(0..RECORDS);
    let (_appender, reader, _) = world.open();
    let cover = |_: &[StoredRecord]| Ok::<_, ReadError>(Coverage::NONE);
    let cut = reader.last_words(&question(0), Stamp::MAX, (2, u64::MAX), cover);
    assert!(cut.unwrap().is_cut);
}
