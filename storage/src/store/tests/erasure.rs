//! An erased body is gone, everywhere and for ever; its id and stamp remain.

use super::super::{AppendOutcome, EraseError, IdLookup};
use super::world::{ExpectedStore, RECORDS, TestStore, agent, record, records};
use crate::disk::{DiskCrash, MemoryDisk};
use crate::index::IndexEngine;
use model::{Stamp, Timestamp};

/// Whether any file of the log, or any copy of damaged bytes, holds these bytes.
pub(super) fn log_holds(disk: &MemoryDisk, bytes: &[u8]) -> bool {
    !disk.files_with(bytes).is_empty()
}

#[test]
fn an_erased_body_is_gone_and_does_not_come_back() {
    for engine in IndexEngine::ALL {
        let dir = tempfile::tempdir().unwrap();
        let world = TestStore::on(*engine, dir.path());
        let (mut appender, reader, _) = world.open();
        let mut expected = ExpectedStore::default();
        for n in 0..20 {
            expected.note(
                &[n],
                &appender.append(vec![record(n)], world.wall_ms).unwrap(),
            );
        }
        let early = 2;
        let late = 19;
        let at = Timestamp::from_ms(9).unwrap();
        for n in [early, late] {
            let stamp = expected.kept.remove(&n).unwrap();
            let signature = record(n).envelope().signatures()[0].0;
            assert!(log_holds(&world.disk, &signature));
            let erasure = appender.erase(record(n).id(), agent(5), at).unwrap();
            assert_eq!(
                (erasure.stamp, erasure.eraser, erasure.at, erasure.home),
                (stamp, agent(5), at, record(n).home())
            );
            expected.erased.insert(n);
            expected.check(&reader);
            let again = appender
                .erase(record(n).id(), agent(6), Timestamp::from_ms(10).unwrap())
                .unwrap();
            assert_eq!(again, erasure);
            assert!(reader.has_erased_bodies().unwrap());
            while appender.maintenance().compact().unwrap().is_some() {}
            assert!(!reader.has_erased_bodies().unwrap());
            assert!(
                !log_holds(&world.disk, &signature),
                "{engine}: {n} is still in the log"
            );
            assert_eq!(
                reader.get(&record(n).id()).unwrap(),
                IdLookup::Erased(erasure)
            );
        }
        expected.note(
            &(0..20).collect::<Vec<_>>(),
            &appender.append(records(0..20), world.wall_ms).unwrap(),
        );
        expected.check(&reader);
        assert!(reader.verify(&mut |_| {}).unwrap().is_sound());
        appender.seal().unwrap();
        drop(reader);
        for other in IndexEngine::ALL {
            let (mut appender, reader, _) = TestStore {
                engine: *other,
                ..world.clone()
            }
            .open();
            expected.check(&reader);
            let answers = appender
                .append(vec![record(early), record(late)], world.wall_ms)
                .unwrap();
            assert_eq!(answers, [AppendOutcome::Erased, AppendOutcome::Erased]);
            expected.check(&reader);
            appender.seal().unwrap();
        }
    }
}

#[test]
fn an_id_that_is_not_known_cannot_be_erased() {
    let world = TestStore::new();
    let (mut appender, _, _) = world.open();
    let refused = appender.erase(record(0).id(), agent(0), Timestamp::from_ms(1).unwrap());
    assert!(matches!(refused, Err(EraseError::NotFound)));
    let answers = appender.append(records(0..1), world.wall_ms).unwrap();
    assert!(matches!(answers[..], [AppendOutcome::Created { .. }]));
}

#[test]
fn erasing_everything_leaves_no_question_and_no_vote() {
    let world = TestStore::new();
    let (mut appender, reader, _) = world.open();
    let mut expected = ExpectedStore::default();
    expected.note(
        &(0..RECORDS).collect::<Vec<_>>(),
        &appender.append(records(0..RECORDS), world.wall_ms).unwrap(),
    );
    for n in (0..RECORDS).rev() {
        appender
            .erase(record(n).id(), agent(0), Timestamp::from_ms(1).unwrap())
            .unwrap();
        expected.kept.remove(&n);
        expected.erased.insert(n);
        expected.check(&reader);
    }
    assert_eq!(
        reader
            .verify(&mut |_| {})
            .unwrap()
            .index
            .map(|error| error.to_string()),
        None
    );
    drop((appender, reader));
    world.disk.crash(DiskCrash::DropUnsynced);
    let (appender, reader, _) = world.open();
    expected.check(&reader);
    while appender.maintenance().compact().unwrap().is_some() {}
    expected.check(&reader);
    let counted = reader.claims(
        &super::world::question(0).subject,
        &super::world::question(0).predicate,
        Stamp::MAX,
        9,
        u64::MAX,
    );
    assert!(counted.unwrap().records.is_empty());
}
