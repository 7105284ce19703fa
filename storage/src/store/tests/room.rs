//! An index on a full disk is not abandoned until there is space to rebuild it.

use super::super::entries::summary::about;
use super::super::{AppendError, IdLookup, ReadError, StoreState};
use super::world::{ExpectedStore, RECORDS, TestStore, question, record, records, settle};
use crate::disk::{Disk, DiskCrash, DiskFault};
use crate::index::{EntryVisitor, Index, IndexBatch, IndexEngine, IndexError, IndexSettings};
use crate::log::LogError;
use model::Stamp;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// An in-memory index that reports a full disk while `full` is set. With `sulks`, it rejects all
/// writes after the first such failure.
#[derive(Debug)]
struct FullDiskIndex {
    inner: Box<dyn Index>,
    full: Arc<AtomicBool>,
    sulks: bool,
    met: AtomicBool,
}

impl FullDiskIndex {
    fn write(&self) -> Result<(), IndexError> {
        if self.full.load(Ordering::SeqCst) || (self.sulks && self.met.load(Ordering::SeqCst)) {
            self.met.store(true, Ordering::SeqCst);
            let source = Box::new(io::Error::from(io::ErrorKind::StorageFull));
            return Err(IndexError::Broken {
                engine: IndexEngine::Memory,
                doing: "write",
                source,
            });
        }
        Ok(())
    }
}

impl Index for FullDiskIndex {
    fn apply(&self, batch: IndexBatch) -> Result<(), IndexError> {
        self.write()?;
        self.inner.apply(batch)
    }

    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError> {
        self.inner.get(key)
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: &[u8],
        visit: &mut EntryVisitor<'_>,
    ) -> Result<(), IndexError> {
        self.inner.scan(prefix, from, visit)
    }

    fn flush(&self) -> Result<(), IndexError> {
        self.write()?;
        self.inner.flush()
    }
}

#[test]
fn a_store_opens_on_a_full_disk_and_goes_on_when_there_is_room() {
    for engine in [IndexEngine::Sled, IndexEngine::Fjall] {
        for closed in [true, false] {
            let dir = tempfile::tempdir().unwrap();
            let world = TestStore::on(engine, dir.path());
            let (mut appender, reader, _) = world.open();
            appender.append(records(0..20), world.wall_ms).unwrap();
            drop(reader);
            if closed {
                appender.seal().unwrap()
            } else {
                drop(appender)
            }
            world.disk.crash(DiskCrash::KeepAll);
            world.disk.set_capacity(Some(world.disk.used()));
            let (mut appender, reader, _) = world.open();
            settle(&mut appender.maintenance());
            ExpectedStore::of(0..20, &reader).check(&reader);
            let refused = appender.append(records(20..40), world.wall_ms);
            assert!(
                matches!(refused, Err(AppendError::Log(LogError::DiskFull(_)))),
                "{refused:?}"
            );
            world.disk.set_capacity(None);
            appender.append(records(20..40), world.wall_ms).unwrap();
            drop((appender, reader));
            world.disk.crash(DiskCrash::KeepAll);
            let (_appender, reader, _) = world.open();
            ExpectedStore::of(0..40, &reader).check(&reader);
        }
    }
}

#[test]
fn a_kill_while_a_file_is_replaced_leaves_nothing_that_the_next_start_needs() {
    let calls = |world: &TestStore| world.disk.calls();
    let script = |world: &TestStore| {
        let Ok((mut appender, reader, _)) = world.try_open() else {
            return;
        };
        drop(reader);
        drop(appender.append(records(20..40), world.wall_ms));
        drop(appender.seal());
    };
    let filled = |dir: &Path| TestStore::on(IndexEngine::Sled, dir).filled(0..20);
    let all = {
        let dir = tempfile::tempdir().unwrap();
        let world = filled(dir.path());
        let before = calls(&world);
        script(&world);
        calls(&world) - before
    };
    for call in 1..=all {
        let dir = tempfile::tempdir().unwrap();
        let world = filled(dir.path());
        world.disk.fail_at(call, DiskFault::ForEver);
        script(&world);
        world.disk.crash(DiskCrash::KeepAll);
        std::fs::write(dir.path().join("room"), [1; 99]).unwrap();
        let (appender, reader, _) = world.open();
        settle(&mut appender.maintenance());
        for n in 0..20 {
            assert!(
                matches!(reader.get(&record(n).id()).unwrap(), IdLookup::Found(_)),
                "call {call}: {n} is lost"
            );
        }
        appender.seal().unwrap();
        let left = world.disk.list(Path::new("/wal")).unwrap();
        let known = |name: &String| {
            ["INDEX", "LOCK", "MANIFEST"].contains(&name.as_str()) || name.ends_with(".log")
        };
        assert!(left.iter().all(known), "call {call}: {left:?}");
        assert!(!dir.path().join("room").exists());
    }
}

#[test]
fn an_index_without_room_answers_by_id_and_catches_up_when_there_is_some() {
    for sulks in [false, true] {
        let mut world = TestStore::new();
        let (mut appender, reader, _) = world.open();
        let full = Arc::new(AtomicBool::new(false));
        let inner = IndexEngine::Memory
            .open(Path::new("unused"), &IndexSettings::default())
            .unwrap();
        let (key, value) = about(IndexEngine::Memory, reader.store_id(), &world.set_key);
        let mut batch = IndexBatch::default();
        batch.put(key, value);
        inner.apply(batch).unwrap();
        let met = AtomicBool::new(false);
        let shared = Arc::clone(&reader.shared);
        reader.shared.put(Box::new(FullDiskIndex {
            inner,
            full: Arc::clone(&full),
            sulks,
            met,
        }));
        let mut expected = ExpectedStore::default();
        expected.note(
            &[0, 1, 2],
            &appender.append(records(0..3), world.wall_ms).unwrap(),
        );
        full.store(true, Ordering::SeqCst);
        let before = reader.applied();
        world.wall_ms += 120_000;
        appender.keep_time(world.wall_ms).unwrap();
        assert!(reader.applied() > before, "a ceiling needs no room there");
        assert_eq!(reader.state(), StoreState::Ready);
        assert!(matches!(
            appender.append(records(3..6), world.wall_ms),
            Err(AppendError::Index(_))
        ));
        assert!(matches!(
            reader.state(),
            StoreState::Rebuilding {
                ids_known: true,
                ..
            }
        ));
        assert!(matches!(
            reader.get(&record(1).id()).unwrap(),
            IdLookup::Found(_)
        ));
        assert!(matches!(
            appender.append(records(6..7), world.wall_ms),
            Err(AppendError::Rebuilding(_))
        ));
        let asked = question(0);
        let waits = reader.claims(&asked.subject, &asked.predicate, Stamp::MAX, 99, u64::MAX);
        assert!(matches!(waits, Err(ReadError::Rebuilding(_))));
        assert!(shared.lacks_room());
        full.store(false, Ordering::SeqCst);
        settle(&mut appender.maintenance());
        assert_eq!(
            (reader.state(), shared.lacks_room()),
            (StoreState::Ready, false)
        );
        expected.check_at_least(&reader);
        assert!(reader.verify(&mut |_| {}).unwrap().is_sound());
        appender.append(records(3..RECORDS), world.wall_ms).unwrap();
        ExpectedStore::of(0..RECORDS, &reader).check(&reader);
    }
}
