//! The partitions' sets survive erasures, and are rebuilt after a change of set key or index
//! format.

use super::super::entries::summary::about;
use super::super::{IdLookup, IncomingRecord, ReadError, RebuildReason, RecordSource, StoreReader};
use super::erasure::log_holds;
use super::world::{
    ExpectedStore, RECORDS, TestStore, agent, check_sets, copy_of_index, record, records,
};
use crate::disk::DiskCrash;
use crate::index::entry::{FORMAT, IndexTable};
use crate::index::{IndexBatch, IndexEngine, IndexError};
use model::set::{SetKey, SetLeaf, SetSum};
use model::sketch::SketchItem;
use model::tree::TimeSpan;
use model::{ErasedRecord, Home, Stamp, StoreRole, Timestamp};
use std::ops::ControlFlow;
use std::time::Duration;

fn homes(reader: &StoreReader) -> Vec<(Home, SetSum)> {
    reader.homes().unwrap()
}

#[test]
fn reads_from_memory_do_not_wait_for_the_locks_that_a_hung_disk_holds() {
    let (_appender, reader, _) = TestStore::new().filled(0..RECORDS).open();
    let expected = homes(&reader);
    let copy = copy_of_index(&reader);
    let (reply, replied) = std::sync::mpsc::sync_channel(1);
    let read = || {
        reader.log_tail().unwrap();
        assert!(reader.going().is_empty() && reader.hints_by_home().is_empty());
        assert!(reader.may_hold_after(record(0).home(), Stamp::ZERO));
        reply.send(homes(&reader)).unwrap();
    };
    std::thread::scope(|threads| {
        let _writer = reader.shared.writer();
        let exchanged = reader.shared.exchange(|| {
            threads.spawn(read);
            assert_eq!(replied.recv_timeout(Duration::from_secs(30)), Ok(expected));
            Ok(copy)
        });
        exchanged.unwrap();
    });
}

#[test]
fn an_idle_partition_holds_nothing_after_a_cutoff_that_is_an_hour_old() {
    let (mut appender, reader, _) = TestStore::new().open();
    let idle = record(0).home();
    let later = (1..RECORDS)
        .map(record)
        .find(|it| it.home() != idle)
        .unwrap();
    let busy = later.home();
    appender.append(vec![record(0)], 10_000).unwrap();
    appender.append(vec![later], 3_620_000).unwrap();
    let holds_after =
        |ms| [idle, busy].map(|home| reader.may_hold_after(home, Stamp::end_of_ms(ms)));
    assert_eq!(holds_after(9_999), [true, true]);
    assert_eq!(holds_after(19_999), [false, true]);
    assert_eq!(holds_after(3_619_999), [false, true]);
    assert_eq!(holds_after(3_620_999), [false, false]);
}

#[test]
fn an_erasure_changes_no_root() {
    for engine in IndexEngine::ALL {
        let dir = tempfile::tempdir().unwrap();
        let world = TestStore::on(*engine, dir.path()).filled(0..RECORDS);
        let (mut appender, reader, _) = world.open();
        let before = homes(&reader);
        for n in 0..RECORDS / 2 {
            appender
                .erase(record(n).id(), agent(0), Timestamp::from_ms(1).unwrap())
                .unwrap();
            assert_eq!(homes(&reader), before, "{engine}");
        }
        while appender.maintenance().compact().unwrap().is_some() {}
        appender.seal().unwrap();
        drop(reader);
        for engine in [*engine, IndexEngine::Memory] {
            let (_appender, reader, _) = TestStore {
                engine,
                ..world.clone()
            }
            .open();
            assert_eq!(homes(&reader), before, "{engine}");
        }
    }
}

#[test]
fn an_ordered_erasure_leaves_the_same_state_on_every_owner() {
    let mut left = Vec::new();
    let mut ordered = None;
    for (appended_at, is_owned) in [
        (Some(2_000), true),
        (Some(3_000), true),
        (None, true),
        (None, false),
    ] {
        let world = TestStore::new();
        let (mut appender, reader, _) = world.open();
        if let Some(wall_ms) = appended_at {
            appender.append(vec![record(0)], wall_ms).unwrap();
        }
        let erasure = *ordered.get_or_insert_with(|| {
            let IdLookup::Found(held) = reader.get(&record(0).id()).unwrap() else {
                panic!("the first store has it")
            };
            ErasedRecord {
                id: held.id(),
                home: held.home(),
                stamp: held.stamp(),
                signatures: held.signatures_digest(),
                eraser: agent(1),
                at: Timestamp::from_ms(1).unwrap(),
            }
        });
        for _ in 0..2 {
            appender.carry_out_erasures(&[(erasure, is_owned)]).unwrap();
        }
        let expected = if is_owned {
            IdLookup::Erased(erasure)
        } else {
            IdLookup::Absent
        };
        assert_eq!(reader.get(&record(0).id()).unwrap(), expected);
        while appender.maintenance().compact().unwrap().is_some() {}
        let signature = record(0).envelope().signatures()[0].0;
        assert!(!log_holds(&world.disk, &signature));
        left.push(homes(&reader));
    }
    assert!(left[0] == left[1] && left[1] == left[2] && left[2] != left[3]);
}

#[test]
fn sums_made_under_another_key_are_made_anew() {
    let dir = tempfile::tempdir().unwrap();
    let world = TestStore::on(IndexEngine::Sled, dir.path()).filled(0..RECORDS);
    let other = TestStore {
        set_key: SetKey::new([4; 32]),
        ..world.clone()
    };
    let before = {
        let (appender, reader, report) = world.open();
        assert!(report.rebuilt.is_none());
        let before = homes(&reader);
        appender.seal().unwrap();
        before
    };
    let (appender, reader, report) = other.open();
    assert!(
        matches!(report.rebuilt, Some(RebuildReason::OtherSetKey)),
        "{:?}",
        report.rebuilt
    );
    let counts = |homes: &[(Home, SetSum)]| {
        homes
            .iter()
            .map(|(home, sum)| (*home, sum.count))
            .collect::<Vec<_>>()
    };
    assert_ne!(homes(&reader), before);
    assert_eq!(counts(&homes(&reader)), counts(&before));
    appender.seal().unwrap();
    drop(reader);
    let (_appender, reader, report) = world.open();
    assert!(report.rebuilt.is_some());
    assert_eq!(homes(&reader), before);
}

#[test]
fn an_index_of_another_release_is_made_anew() {
    let dir = tempfile::tempdir().unwrap();
    let world = TestStore::on(IndexEngine::Sled, dir.path()).filled(0..RECORDS);
    let (appender, reader, _) = world.open();
    let (key, mut value) = about(IndexEngine::Sled, reader.store_id(), &world.set_key);
    value[..2].copy_from_slice(&(FORMAT - 1).to_le_bytes());
    let mut batch = IndexBatch::default();
    batch.put(key, value);
    reader
        .shared
        .with_index(|index| Ok(index.apply(batch)?))
        .unwrap();
    appender.seal().unwrap();
    drop(reader);
    let (_appender, reader, report) = world.open();
    assert!(
        matches!(report.rebuilt, Some(RebuildReason::OtherFormat)),
        "{:?}",
        report.rebuilt
    );
    ExpectedStore::of(0..RECORDS, &reader).check(&reader);
}

#[test]
fn roots_at_old_and_recent_cutoffs_are_those_of_the_elements_also_after_a_restart() {
    let mut world = TestStore::new();
    let mut expected = ExpectedStore::default();
    let (mut appender, mut reader, _) = world.open();
    for n in 0..RECORDS {
        world.wall_ms += [7, 900, 40_000, 0][n % 4];
        expected.note(
            &[n],
            &appender.append(records(n..n + 1), world.wall_ms).unwrap(),
        );
        if n % 10 == 9 {
            check_sets(&reader, &expected.elements(&reader));
        }
        if n == RECORDS / 2 {
            drop((appender, reader));
            world.disk.crash(DiskCrash::DropUnsynced);
            (appender, reader, _) = world.open();
        }
    }
    let elements = expected.elements(&reader);
    for (home, element) in &elements {
        let below = elements
            .iter()
            .filter(|(at, other)| at == home && other.stamp < element.stamp)
            .count() as u64;
        let just_before = Stamp::from_bits(element.stamp.to_bits() - 1);
        assert_eq!(reader.root(*home, just_before).unwrap().count, below);
    }
    drop(appender);
}

/// Only one entry in this many is corrupted, to keep the test quick.
const STRIDE: usize = 4;

/// An index that fails a check is abandoned, so each corrupted entry needs its own store.
#[test]
fn a_check_finds_every_wrong_entry_of_a_set_or_a_hint() {
    let world = TestStore::new().filled(0..RECORDS / 2);
    let (mut appender, reader, _) = world.open();
    let incoming = |n: usize, role| IncomingRecord {
        record: record(n),
        archive: None,
        stamp: Stamp::new(n as u64 * 1_000_000, 0).unwrap(),
        role,
        source: RecordSource::Owner { settled: None },
    };
    let hints = (0..20).map(|n| incoming(n, StoreRole::Hint));
    let of_other_hours = (RECORDS / 2..RECORDS).map(|n| incoming(n, StoreRole::Owned));
    appender
        .merge(hints.chain(of_other_hours).collect(), world.wall_ms)
        .unwrap();
    appender
        .discharge(vec![(record(7).home(), record(7).id())])
        .unwrap();
    drop((appender, reader));
    let entries = |reader: &StoreReader| {
        let mut entries = Vec::new();
        for table in [
            IndexTable::Id,
            IndexTable::Element,
            IndexTable::Sum,
            IndexTable::Hour,
            IndexTable::Hint,
            IndexTable::HintHome,
        ] {
            let scanned = reader.shared.with_index(|index| {
                index.scan(&table.prefix(), &[], &mut |key, value| {
                    entries.push((key.to_vec(), value.to_vec()));
                    ControlFlow::Continue(())
                })?;
                Ok(())
            });
            scanned.unwrap();
        }
        entries
    };
    let finds = |changes: &[(&[u8], Option<&[u8]>)]| {
        let (_appender, reader, _) = TestStore {
            disk: world.disk.fork(),
            ..world.clone()
        }
        .open();
        let mut batch = IndexBatch::default();
        for (key, value) in changes {
            match value {
                Some(value) => batch.put(key.to_vec(), value.to_vec()),
                None => batch.delete(key.to_vec()),
            }
        }
        reader
            .shared
            .with_index(|index| Ok(index.apply(batch)?))
            .unwrap();
        matches!(
            reader.shared.check_all(&mut |_| {}),
            Err(ReadError::Index(IndexError::Disagrees(_)))
        )
    };
    let (_appender, reader, _) = TestStore {
        disk: world.disk.fork(),
        ..world.clone()
    }
    .open();
    let entries = entries(&reader);
    let count = |table| {
        entries
            .iter()
            .filter(|(key, _)| IndexTable::of(key) == Some(table))
            .count()
    };
    assert!(
        entries.len() > RECORDS + 4 + 3 * 19 && count(IndexTable::Hour) > 4 * STRIDE && !finds(&[])
    );
    for (key, value) in entries.iter().step_by(STRIDE) {
        let flipped = |bytes: &[u8], at: usize| {
            let mut bytes = bytes.to_vec();
            bytes[at] ^= 1;
            bytes
        };
        assert!(finds(&[(key, None)]), "{} is missing", key.escape_ascii());
        let places = [0, value.len() / 2, value.len().saturating_sub(1)];
        for at in places.into_iter().filter(|at| *at < value.len()) {
            assert!(
                finds(&[(key, Some(&flipped(value, at)))]),
                "byte {at} of {}",
                key.escape_ascii()
            );
        }
        let elsewhere = flipped(key, key.len() - 1);
        assert!(
            finds(&[(&elsewhere, Some(value))]),
            "{} is there twice",
            key.escape_ascii()
        );
        assert!(
            finds(&[(key, None), (&elsewhere, Some(value))]),
            "{} is elsewhere",
            key.escape_ascii()
        );
    }
}

#[test]
fn only_present_elements_are_found_and_a_stretch_has_those_stamped_in_it() {
    let mut world = TestStore::new();
    let (mut appender, reader, _) = world.open();
    for n in 0..RECORDS {
        world.wall_ms += 1_000;
        appender.append(records(n..n + 1), world.wall_ms).unwrap();
    }
    let elements = ExpectedStore::of(0..RECORDS, &reader).elements(&reader);
    let (home, there) = elements.first().copied().unwrap();
    let item =
        |home: Home, stamp: Stamp, leaf| SketchItem::of(&reader.sketch_key(), home, stamp, leaf);
    let later = Stamp::new(there.stamp.ms() + 1, 0).unwrap();
    let absent = [
        item(home, there.stamp, SetLeaf([7; 16])),
        item(home, later, there.leaf),
    ];
    let sought = [
        absent[0],
        item(home, there.stamp, there.leaf),
        absent[1],
        item(home, there.stamp, there.leaf),
    ];
    assert_eq!(
        reader.find(&sought).unwrap(),
        [None, Some(there), None, Some(there)]
    );
    for depth in 0..=TimeSpan::DEPTH_MAX {
        let span = TimeSpan::of(there.stamp, depth);
        let of_home = elements
            .iter()
            .filter(|(at, _)| *at == home)
            .map(|(_, element)| *element);
        let mut within: Vec<_> = of_home
            .filter(|element| TimeSpan::of(element.stamp, depth) == span)
            .collect();
        within.sort_by_key(|element| (element.stamp, element.id));
        let mut found = Vec::new();
        let mut after = None;
        while let [element] = reader
            .elements_in(home, span, after, Stamp::MAX, 1)
            .unwrap()
            .as_slice()
        {
            found.push(*element);
            after = Some((element.stamp, element.id));
        }
        assert_eq!(found, within, "{span:?}");
        let just_before = Stamp::from_bits(there.stamp.to_bits() - 1);
        let below = within
            .iter()
            .filter(|element| element.stamp <= just_before)
            .count();
        assert_eq!(
            reader
                .elements_in(home, span, None, just_before, usize::MAX)
                .unwrap()
                .len(),
            below
        );
    }
}

#[test]
fn after_a_start_sketches_are_made_in_pieces_while_writes_go_on() {
    let dir = tempfile::tempdir().unwrap();
    let mut world = TestStore::on(IndexEngine::Sled, dir.path()).filled(0..RECORDS / 2);
    let (mut appender, reader, _) = world.open();
    let mut expected = ExpectedStore::found(&reader);
    let homes = homes(&reader).into_iter().map(|(home, _)| home).collect();
    let start = expected.kept[&0];
    let mut maintenance = appender.maintenance();
    for n in RECORDS / 2..RECORDS - 4 {
        world.wall_ms += 1_000;
        assert_eq!(reader.sketch(&homes, Stamp::MAX).unwrap(), None, "{n}");
        expected.note(
            &[n],
            &appender.append(records(n..n + 1), world.wall_ms).unwrap(),
        );
        if n % 4 == 0 {
            appender
                .erase(record(n / 2).id(), agent(0), Timestamp::from_ms(1).unwrap())
                .unwrap();
            expected.erase(n / 2);
            assert!(maintenance.step().unwrap());
        }
    }
    while maintenance.step().unwrap() {}
    expected.check(&reader);
    let second_before = |seconds: u64| Stamp::end_of_ms(world.wall_ms - seconds * 1_000);
    for cutoff in (0..10).map(second_before).chain([Stamp::MAX]) {
        assert!(reader.sketch(&homes, cutoff).unwrap().is_some());
    }
    assert_eq!(
        reader
            .sketch(&homes, Stamp::from_bits(start.to_bits() - 1))
            .unwrap(),
        None,
        "before the start"
    );
}
