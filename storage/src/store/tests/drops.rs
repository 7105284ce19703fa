//! Dropped partitions leave the index and the log in steps, despite interruptions, and no other
//! data is removed.

use super::super::CompactionScope;
use super::super::entries::dropped_home::STEP;
use super::super::{
    AppendOutcome, IdLookup, IncomingRecord, MergeOutcome, RecordSource, StoreError, StoreReader,
    StoreWriter,
};
use super::crashes::{every_call_fails, go_on};
use super::erasure::log_holds;
use super::merges::drop_home;
use super::world::{
    CLAIMS, ExpectedStore, RECORDS, START_MS, TestStore, agent, record, records, settle,
};
use crate::disk::{DiskCrash, DiskFault};
use crate::index::IndexEngine;
use crate::index::entry::{IndexTable, RecordEntry};
use model::set::SetSum;
use model::{Home, Stamp, StoreRole, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

/// The numbers of the records in the same partition as record 0.
fn of_first_home() -> Vec<usize> {
    (0..RECORDS)
        .filter(|n| record(*n).home() == record(0).home())
        .collect()
}

/// All index entries except metadata. An erased id has only its leaf, since a rebuilt index may not
/// know its kind.
fn entries(reader: &StoreReader) -> BTreeMap<Vec<u8>, Vec<u8>> {
    let mut entries = BTreeMap::new();
    let scanned = reader.shared.with_index(|index| {
        index.scan(&[], &[], &mut |key, value| {
            if let Some(erased) = RecordEntry::decode(key, value).filter(|it| it.entry.erased) {
                entries.insert(key.to_vec(), erased.leaf.unwrap().0.to_vec());
            } else if IndexTable::of(key) != Some(IndexTable::Meta) {
                entries.insert(key.to_vec(), value.to_vec());
            }
            ControlFlow::Continue(())
        })?;
        Ok(())
    });
    scanned.unwrap();
    entries
}

fn held(world: &TestStore, n: usize) -> bool {
    log_holds(&world.disk, &record(n).envelope().signatures()[0].0)
}

fn compact_all(appender: &mut StoreWriter) {
    while appender.maintenance().compact().unwrap().is_some() {}
}

#[test]
fn a_dropped_home_leaves_the_index_and_the_log_and_a_rebuild_agrees() {
    for engine in IndexEngine::ALL {
        let dir = tempfile::tempdir().unwrap();
        let mut world = TestStore::on(*engine, dir.path());
        world.settings.garbage_percent_max = 0;
        let (mut appender, reader, _) = world.open();
        let mut expected = ExpectedStore::default();
        for n in 0..RECORDS {
            expected.note(
                &[n],
                &appender.append(vec![record(n)], world.wall_ms).unwrap(),
            );
        }
        let home = record(0).home();
        let hint = IncomingRecord {
            record: record(4),
            archive: None,
            stamp: Stamp::ZERO,
            role: StoreRole::Hint,
            source: RecordSource::Other,
        };
        appender.merge(vec![hint], world.wall_ms).unwrap();
        expected.hints.insert(4, (Stamp::ZERO, 0));
        appender
            .erase(record(8).id(), agent(0), Timestamp::from_ms(1).unwrap())
            .unwrap();
        expected.erase(8);
        drop_home(&mut appender, &reader, 0, &mut expected);
        expected.check(&reader);
        settle(&mut appender.maintenance());
        expected.check(&reader);
        assert!(!reader.holds_records(home).unwrap());
        appender.roll(CompactionScope::AllGarbage).unwrap();
        compact_all(&mut appender);
        expected.check(&reader);
        for n in (0..RECORDS).filter(|n| !expected.erased.contains(n)) {
            assert_eq!(
                held(&world, n),
                expected.kept.contains_key(&n) || n == 4,
                "{engine}: {n}"
            );
        }
        let before = entries(&reader);
        appender.seal().unwrap();
        drop(reader);
        for engine in [*engine, IndexEngine::Memory] {
            let (appender, reader, _) = TestStore {
                engine,
                ..world.clone()
            }
            .open();
            settle(&mut appender.maintenance());
            expected.check(&reader);
            assert!(entries(&reader) == before, "{engine}");
            assert!(reader.verify(&mut |_| {}).unwrap().is_sound());
        }
    }
}

#[test]
fn a_drop_goes_on_after_a_crash_between_any_two_steps() {
    let crashes = [
        DiskCrash::KeepAll,
        DiskCrash::DropUnsynced,
        DiskCrash::Torn(5),
    ];
    for (steps, engine) in (0..of_first_home().len().div_ceil(STEP) + 2)
        .flat_map(|n| IndexEngine::ALL.iter().map(move |e| (n, *e)))
    {
        let dir = tempfile::tempdir().unwrap();
        let mut world = TestStore::on(engine, dir.path());
        let mut expected = ExpectedStore::default();
        {
            let (mut appender, reader, _) = world.open();
            for n in 0..RECORDS {
                expected.note(
                    &[n],
                    &appender.append(vec![record(n)], world.wall_ms).unwrap(),
                );
            }
            drop_home(&mut appender, &reader, 0, &mut expected);
            for step in 0..steps {
                let more = appender.maintenance().step().unwrap();
                assert_eq!(
                    more,
                    step * STEP <= of_first_home().len(),
                    "{step}: a step goes over so many and no more"
                );
            }
            expected.check(&reader);
        }
        world.disk.crash(crashes[steps % 3]);
        // In every other round, leave almost all startup work to maintenance.
        world.settings.open_frames_max = if steps % 2 == 0 { u64::MAX } else { 1 };
        let (appender, reader, _) = world.open();
        settle(&mut appender.maintenance());
        expected.check(&reader);
        reader.shared.check_all(&mut |_| {}).unwrap();
    }
}

#[test]
fn a_record_that_returns_while_its_home_is_being_dropped_is_new_and_stays() {
    for steps in 0..of_first_home().len().div_ceil(STEP) + 1 {
        let world = TestStore::new().filled(0..RECORDS);
        let (mut appender, reader, _) = world.open();
        let mut expected = ExpectedStore::of(0..RECORDS, &reader);
        drop_home(&mut appender, &reader, 0, &mut expected);
        (0..steps).for_each(|_| assert!(appender.maintenance().step().is_ok()));
        let back = of_first_home();
        let later = Stamp::new(START_MS + 5, 0).unwrap();
        let incoming = |n: &usize| IncomingRecord {
            record: record(*n),
            archive: None,
            stamp: later,
            role: StoreRole::Owned,
            source: RecordSource::Owner { settled: None },
        };
        let merged = appender
            .merge(
                back.iter().step_by(2).map(incoming).collect(),
                world.wall_ms + 9,
            )
            .unwrap();
        assert!(
            merged
                .iter()
                .all(|merged| *merged == MergeOutcome::Created { stamp: later }),
            "after {steps} steps: {merged:?}"
        );
        for n in back.iter().step_by(2) {
            expected.kept.insert(*n, later);
            expected.gone.remove(n);
        }
        expected.check(&reader);
        reader.shared.check_all(&mut |_| {}).unwrap();
        settle(&mut appender.maintenance());
        expected.check(&reader);
        drop((appender, reader));
        world.disk.crash(DiskCrash::DropUnsynced);
        let (_appender, reader, _) = world.open();
        expected.check(&reader);
    }
}

#[test]
fn a_home_with_newer_records_and_the_global_home_are_not_dropped() {
    let world = TestStore::new().filled(0..RECORDS - 1);
    let (mut appender, reader, _) = world.open();
    let expected = ExpectedStore::found(&reader);
    let end = reader.applied();
    let home = record(0).home();
    assert!(!appender.drop_home(home, 1, SetSum::ZERO).unwrap());
    assert!(
        !appender
            .drop_home(
                Home::GLOBAL,
                1,
                reader.root(Home::GLOBAL, Stamp::MAX).unwrap()
            )
            .unwrap()
    );
    let nothing = Home::of_bytes(b"nothing is here");
    assert!(appender.drop_home(nothing, 1, SetSum::ZERO).unwrap());
    assert_eq!(reader.applied(), end, "nothing was written");
    expected.check(&reader);
}

#[test]
fn an_erasure_reaches_the_body_of_a_dropped_record() {
    for steps in 0..4 {
        let world = TestStore::new().filled(0..RECORDS);
        let (mut appender, reader, _) = world.open();
        let mut expected = ExpectedStore::of(0..RECORDS, &reader);
        drop_home(&mut appender, &reader, 0, &mut expected);
        (0..steps).for_each(|_| assert!(appender.maintenance().step().is_ok()));
        let digest = model::canonical::signatures_digest(record(0).envelope().signatures());
        let erasure = appender
            .erase(record(0).id(), agent(0), Timestamp::from_ms(1).unwrap())
            .unwrap();
        assert_eq!(
            (erasure.home, erasure.signatures),
            (record(0).home(), digest)
        );
        expected.erase(0);
        settle(&mut appender.maintenance());
        compact_all(&mut appender);
        expected.check(&reader);
        assert!(!held(&world, 0));
        assert_eq!(
            appender.append(records(0..1), world.wall_ms).unwrap(),
            [AppendOutcome::Erased]
        );
        drop((appender, reader));
        world.disk.crash(DiskCrash::DropUnsynced);
        let (_appender, reader, _) = world.open();
        expected.check(&reader);
        assert!(matches!(
            reader.get(&record(0).id()).unwrap(),
            IdLookup::Erased(_)
        ));
    }
}

#[test]
fn the_frame_of_an_earlier_drop_leaves_the_log_and_the_last_stays() {
    let mut world = TestStore::new();
    world.settings.garbage_percent_max = 0;
    let (mut appender, reader, _) = world.open();
    let mut expected = ExpectedStore::default();
    for round in 0..4 {
        for n in of_first_home() {
            expected.note(
                &[n],
                &appender.append(vec![record(n)], world.wall_ms).unwrap(),
            );
        }
        drop_home(&mut appender, &reader, 0, &mut expected);
        settle(&mut appender.maintenance());
        appender.roll(CompactionScope::AllGarbage).unwrap();
        compact_all(&mut appender);
        expected.check(&reader);
        assert!(!held(&world, 0), "round {round}");
    }
    let mut drops = 0;
    reader
        .shared
        .log
        .scan(crate::log::LogPosition::START, &mut |item| {
            drops += usize::from(matches!(
                item,
                crate::log::ScanItem::Frame(_, crate::log::Frame::HomeDropped { .. })
            ));
            ControlFlow::Continue(())
        })
        .unwrap();
    assert_eq!(drops, 1);
    drop((appender, reader));
    let (_appender, reader, _) = world.open();
    expected.check(&reader);
}

/// Failed calls are skipped, acknowledged ones are recorded; a drop that failed may have happened.
fn run_script(world: &TestStore, acknowledged: &mut ExpectedStore) -> Result<(), StoreError> {
    let (mut appender, reader, _) = world.try_open()?;
    let mut maintenance = appender.maintenance();
    for round in 0..6 {
        let numbers: Vec<usize> = (round * 3..CLAIMS).step_by(3).take(10).collect();
        // Even a failed append may restore these records.
        acknowledged.gone.retain(|n| !numbers.contains(n));
        let answers = appender
            .append(numbers.iter().map(|n| record(*n)).collect(), world.wall_ms)
            .unwrap_or_default();
        for (n, answer) in numbers.iter().zip(answers) {
            let (AppendOutcome::Created { stamp } | AppendOutcome::Exists { stamp }) = answer
            else {
                panic!("{n}: {answer:?}")
            };
            acknowledged.kept.insert(*n, stamp);
        }
        go_on(&mut maintenance);
        let home = record(round % 4).home();
        let mut after = acknowledged.clone();
        after.drop_home(home);
        if let Ok(held) = reader.root(home, Stamp::MAX) {
            match appender.drop_home(home, round as u64, held) {
                Ok(true) => *acknowledged = after,
                Ok(false) => {}
                Err(_) => {
                    *acknowledged = ExpectedStore {
                        gone: acknowledged.gone.clone(),
                        ..after
                    }
                }
            }
        }
        go_on(&mut maintenance);
    }
    appender.seal()
}

#[test]
fn a_disk_that_fails_once_at_any_call_of_a_drop_loses_nothing_and_brings_nothing_back() {
    every_call_fails(run_script, DiskFault::Once, |_| DiskCrash::DropUnsynced);
}

#[test]
fn a_disk_that_fails_for_ever_from_any_call_of_a_drop_loses_nothing_and_brings_nothing_back() {
    every_call_fails(run_script, DiskFault::ForEver, DiskCrash::Torn);
}

/// An unreadable `HomeDropped` frame undoes the drop: the records return, and are handed over
/// again.
#[test]
fn a_disk_that_returns_a_wrong_bit_at_any_read_of_a_drop_loses_nothing() {
    let script = |world: &TestStore, acknowledged: &mut ExpectedStore| {
        let ran = run_script(world, acknowledged);
        acknowledged.gone = BTreeSet::new();
        ran
    };
    every_call_fails(script, DiskFault::FlipRead, |_| DiskCrash::KeepAll);
}
