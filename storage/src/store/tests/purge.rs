//! After a purge, no file contains an erased record's subject, and the index has the same entries.

use super::super::{StoreReader, StoreWriter};
use super::erasure::log_holds;
use super::world::{ExpectedStore, TestStore, agent, record, records, settle};
use crate::disk::Disk;
use crate::index::IndexEngine;
use model::{ErasedRecord, Stamp, Timestamp};
use std::path::{Path, PathBuf};

/// The subject of the claims 3, 7, 11 and so on.
const SUBJECT: &[u8] = b"b/c/d";

fn files_with_subject(dir: &Path) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(dir).unwrap();
    let found = paths.flat_map(|entry| match entry.unwrap().path() {
        path if path.is_dir() => files_with_subject(&path),
        path => {
            let bytes = std::fs::read(&path).unwrap_or_default();
            let holds = bytes.windows(SUBJECT.len()).any(|found| found == SUBJECT);
            Vec::from_iter(holds.then_some(path))
        }
    });
    found.collect()
}

fn erase(appender: &mut StoreWriter, n: usize, expected: &mut ExpectedStore) {
    let erased = appender.erase(record(n).id(), agent(0), Timestamp::EPOCH);
    erased.unwrap();
    expected.erase(n);
}

fn purge(appender: &StoreWriter, reader: &StoreReader) {
    assert!(!reader.is_purged().unwrap());
    while appender.maintenance().compact().unwrap().is_some() {}
    assert!(appender.maintenance().purge(&mut || {}).unwrap());
    assert!(reader.is_purged().unwrap());
}

#[test]
fn a_purge_leaves_no_subject_and_misses_no_write_or_erasure_beside_it() {
    for (engine, other) in [
        (IndexEngine::Sled, IndexEngine::Fjall),
        (IndexEngine::Fjall, IndexEngine::Sled),
    ] {
        let dir = tempfile::tempdir().unwrap();
        // The index of the other engine is set aside.
        let earlier = TestStore::on(other, dir.path());
        let (mut appender, _, _) = earlier.open();
        let mut expected = ExpectedStore::default();
        let stored = appender.append(records(0..8), earlier.wall_ms).unwrap();
        expected.note(&(0..8).collect::<Vec<_>>(), &stored);
        appender.seal().unwrap();
        let world = TestStore { engine, ..earlier };
        let (mut appender, reader, _) = world.open();
        assert!(reader.is_purged().unwrap() && !files_with_subject(dir.path()).is_empty());
        let generation = reader.index_number();

        erase(&mut appender, 3, &mut expected);
        let mut later = (8..40).filter(|n| n % 4 != 3);
        let purged = appender.maintenance().purge(&mut || {
            if let Some(n) = later.next() {
                let stored = appender.append(vec![record(n)], world.wall_ms).unwrap();
                expected.note(&[n], &stored);
                if n == 16 {
                    erase(&mut appender, 7, &mut expected);
                }
            }
        });
        assert!(purged.unwrap() && expected.erased.contains(&7));
        expected.check(&reader);
        assert!(reader.verify(&mut |_| {}).unwrap().is_sound());

        purge(&appender, &reader);
        assert_eq!(reader.index_number(), generation, "no reader notices");
        appender.seal().unwrap();
        drop(reader);
        assert_eq!(files_with_subject(dir.path()), [""; 0].map(PathBuf::from));
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1);
        let (appender, reader, report) = world.open();
        assert!(report.rebuilt.is_none() && !appender.maintenance().purge(&mut || {}).unwrap());
        expected.check(&reader);
    }
}

#[test]
fn only_the_damaged_bytes_that_name_an_erased_record_go() {
    let world = TestStore::new().filled(0..2);
    let (mut appender, reader, _) = world.open();
    let cut_off = |n: usize| [b"cut off: ".as_slice(), &record(n).id().0].concat();
    for n in 0..2 {
        let path = format!("/wal/damaged/0000000077-0000-0000000064-{n}.bytes");
        let file = world.disk.create(Path::new(&path)).unwrap();
        file.write_all_at(&cut_off(n), 0).unwrap();
    }
    appender
        .erase(record(0).id(), agent(0), Timestamp::EPOCH)
        .unwrap();
    purge(&appender, &reader);
    assert!(!log_holds(&world.disk, &cut_off(0)) && log_holds(&world.disk, &cut_off(1)));
}

#[test]
fn a_former_owner_purges_though_it_knows_the_record_no_more() {
    let world = TestStore::new().filled(0..1);
    let (mut appender, reader, _) = world.open();
    let home = record(0).home();
    let held = reader.root(home, Stamp::MAX).unwrap();
    assert!(appender.drop_home(home, 7, held).unwrap());
    settle(&mut appender.maintenance());
    let order = ErasedRecord {
        id: record(4).id(),
        home,
        stamp: Stamp::from_bits(1),
        signatures: [0; 32],
        eraser: agent(0),
        at: Timestamp::EPOCH,
    };
    appender.carry_out_erasures(&[(order, false)]).unwrap();
    purge(&appender, &reader);
    assert_eq!(
        reader.get(&order.id).unwrap(),
        crate::store::IdLookup::Erased(order)
    );
}
