//! An index folder that is damaged, deleted, torn or of another store always ends in a correct
//! index.

use super::super::shared::index_state_file::{IndexCondition, IndexNote};
use super::super::{IncomingRecord, RebuildReason, RecordSource};
use super::world::{ExpectedStore, TestStore, record, settle};
use crate::disk::DiskCrash;
use crate::index::conformance::copy_folder;
use crate::index::entry::IndexTable;
use crate::index::{IndexBatch, IndexEngine, IndexSettings, folder};
use model::{Stamp, StoreRole};
use std::fs;
use std::ops::ControlFlow;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

const ENGINES: [IndexEngine; 2] = [IndexEngine::Sled, IndexEngine::Fjall];
/// How many records are in the small store.
const FEW: usize = 12;
/// Number of hints in the killed store.
const HINTED: usize = 3;
/// Number of records in the store in which every index byte is flipped.
const FEWER: usize = 4;
/// A folder with more bytes would take too long to be tried byte by byte.
const FOLDER_BYTES_MAX: u64 = 8 << 10;

fn files(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path))
        } else {
            found.push(path)
        }
    }
    found.sort();
    found
}

/// A temporary folder on a RAM disk if there is one, because the engines sync at each rebuild.
fn in_memory_if_possible() -> tempfile::TempDir {
    tempfile::tempdir_in("/dev/shm")
        .or_else(|_| tempfile::tempdir())
        .unwrap()
}

/// Lists every byte in `dir` as a relative file path and an offset.
fn every_byte(dir: &Path) -> Vec<(PathBuf, u64)> {
    let of_one = |path: PathBuf| {
        let length = path.metadata().unwrap().len();
        let file = path.strip_prefix(dir).unwrap().to_path_buf();
        (0..length).map(move |at| (file.clone(), at))
    };
    files(dir).into_iter().flat_map(of_one).collect()
}

/// Flips bit `at % 8` of the byte at `at`. A second call undoes it.
fn flip(path: &Path, at: u64) {
    let file = fs::OpenOptions::new()
        .read(true)
        .write(true)
        .open(path)
        .unwrap();
    let mut byte = [0];
    file.read_exact_at(&mut byte, at).unwrap();
    file.write_all_at(&[byte[0] ^ (1 << (at % 8))], at).unwrap();
}

/// A store that was closed cleanly twice. fjall truncates its preallocated journal on reopening,
/// which makes the folder small enough to flip every byte.
fn closed_twice(engine: IndexEngine, dir: &Path) -> TestStore {
    let mut world = TestStore::on(engine, dir);
    world.settings.index.sled_segment_bytes = 2 << 10;
    // A sweep would write each entry once more, as a page of its own in so small a segment.
    world.settings.index.sled_memtable_entries = IndexSettings::default().sled_memtable_entries;
    let world = world.filled(0..FEWER).filled(0..0);
    let bytes = every_byte(dir).len() as u64;
    assert!(
        bytes < FOLDER_BYTES_MAX,
        "{engine}: {bytes} bytes are too many to flip each"
    );
    world
}

/// Number of evenly spread byte flips after which the store is opened. `STORE_FLIPS` overrides it,
/// up to one per byte.
const FLIPS: usize = 200;

fn flips() -> usize {
    std::env::var("STORE_FLIPS")
        .ok()
        .and_then(|flips| flips.parse().ok())
        .unwrap_or(FLIPS)
}

/// Flips bytes in place. Each rebuild sets the folder aside unopened, and the test moves it back.
fn every_byte_flipped_after_a_clean_stop_is_found_and_ends_in_a_rebuild(engine: IndexEngine) {
    let dir = in_memory_if_possible();
    let world = closed_twice(engine, dir.path());
    let index = folder::folder(dir.path(), 1);
    let aside = dir.path().join("set-aside-1");
    let noted = folder::contents(&index).unwrap();
    let bytes = every_byte(&index);
    let opened_every = bytes.len().div_ceil(flips());
    for (number, (file, at)) in bytes.into_iter().enumerate() {
        flip(&index.join(&file), at);
        assert_ne!(
            folder::contents(&index).unwrap(),
            noted,
            "{engine}: {} at {at} is not found",
            file.display()
        );
        if number % opened_every > 0 {
            flip(&index.join(&file), at);
            continue;
        }
        let damaged = TestStore {
            disk: world.disk.fork(),
            ..world.clone()
        };
        let (appender, reader, report) = damaged.open();
        let changed = matches!(report.rebuilt, Some(RebuildReason::Changed));
        assert!(
            changed,
            "{engine}: {} at {at}: {:?}",
            file.display(),
            report.rebuilt
        );
        ExpectedStore::of(0..FEWER, &reader).check(&reader);
        drop((appender, reader));
        fs::remove_dir_all(folder::folder(dir.path(), 2)).unwrap();
        fs::rename(&aside, &index).unwrap();
        flip(&index.join(&file), at);
    }
    let (_appender, _reader, report) = world.open();
    assert!(
        report.rebuilt.is_none(),
        "{engine}: what was flipped back is not as it was: {:?}",
        report.rebuilt
    );
}

#[test]
fn every_byte_of_sled_flipped_after_a_clean_stop_is_found_and_ends_in_a_rebuild() {
    every_byte_flipped_after_a_clean_stop_is_found_and_ends_in_a_rebuild(IndexEngine::Sled);
}

#[test]
fn every_byte_of_fjall_flipped_after_a_clean_stop_is_found_and_ends_in_a_rebuild() {
    every_byte_flipped_after_a_clean_stop_is_found_and_ends_in_a_rebuild(IndexEngine::Fjall);
}

fn any_byte_flipped_after_an_unclean_stop_ends_in_a_correct_index(engine: IndexEngine) {
    let dir = in_memory_if_possible();
    let world = killed(engine, &dir.path().join("killed"));
    let copy = dir.path().join("copy");
    let bytes = every_byte(&world.db_dir);
    for (file, at) in bytes.iter().step_by(bytes.len().div_ceil(flips())) {
        copy_folder(&world.db_dir, &copy);
        flip(&copy.join(file), *at);
        let damaged = TestStore {
            db_dir: copy.clone(),
            disk: world.disk.fork(),
            ..world.clone()
        };
        if engine == IndexEngine::Fjall && !survives_opening(&damaged.db_dir) {
            note_that_it_ended_the_process(&damaged);
        }
        let (mut appender, reader, report) = damaged.open();
        assert!(!report.checking);
        let expected = ExpectedStore::of(0..FEW, &reader);
        assert_eq!(expected.hints.len(), HINTED);
        expected.check(&reader);
        assert!(reader.verify(&mut |_| {}).unwrap().is_sound());
        appender.append(vec![record(FEW)], damaged.wall_ms).unwrap();
        ExpectedStore::of(0..FEW + 1, &reader).check(&reader);
        drop((appender, reader));
        fs::remove_dir_all(&copy).unwrap();
    }
}

/// Names the folder of the index that [`an_index_opened_for_another_test`] opens.
const OPENED: &str = "STORE_OPENED_INDEX";

/// Whether a child process survives opening the index. A corrupt length may cause a huge
/// allocation, which aborts the process.
fn survives_opening(db_dir: &Path) -> bool {
    let name = concat!(module_path!(), "::an_index_opened_for_another_test");
    let name = name.split_once("::").map_or(name, |(_crate, test)| test);
    let probe = db_dir.with_extension("probe");
    copy_folder(db_dir, &probe);
    let ended = std::process::Command::new(std::env::current_exe().unwrap())
        .args(["--exact", name, "--ignored", "--quiet"])
        .env(OPENED, folder::folder(&probe, 1))
        .output()
        .unwrap();
    fs::remove_dir_all(&probe).unwrap();
    ended.status.code().is_some()
}

#[test]
#[ignore = "another test runs it, in a process of its own"]
fn an_index_opened_for_another_test() {
    let folder = std::env::var_os(OPENED).unwrap();
    drop(IndexEngine::Fjall.open(Path::new(&folder), &IndexSettings::default()));
}

/// Sets the state file to `trying`, as if a process had died while opening the index.
fn note_that_it_ended_the_process(world: &TestStore) {
    let left = IndexNote::read(&world.disk, Path::new("/wal"))
        .unwrap()
        .unwrap();
    IndexNote {
        condition: IndexCondition::Trying,
        ..left
    }
    .write(&world.disk, Path::new("/wal"))
    .unwrap();
}

#[test]
fn any_byte_of_sled_flipped_after_an_unclean_stop_ends_in_a_correct_index() {
    any_byte_flipped_after_an_unclean_stop_ends_in_a_correct_index(IndexEngine::Sled);
}

#[test]
#[ignore = "a slow variant"]
fn any_byte_of_fjall_flipped_after_an_unclean_stop_ends_in_a_correct_index() {
    any_byte_flipped_after_an_unclean_stop_ends_in_a_correct_index(IndexEngine::Fjall);
}

#[test]
fn a_panic_of_fjall_while_it_opens_is_a_rebuild_and_does_not_end_the_process() {
    let dir = tempfile::tempdir().unwrap();
    let world = killed(IndexEngine::Fjall, &dir.path().join("killed"));
    // Corrupt the level count of fjall's internal keyspace. fjall then panics while holding a lock,
    // so its destructor would panic too.
    flip(&folder::folder(&world.db_dir, 1).join("keyspaces/0/v2"), 10);
    let (_appender, reader, report) = world.open();
    assert!(
        matches!(report.rebuilt, Some(RebuildReason::Failed(_))),
        "{:?}",
        report.rebuilt
    );
    ExpectedStore::of(0..FEW, &reader).check(&reader);
}

/// Corrupt bytes can make an engine abort on a huge allocation. So the state file says `trying`
/// while an index is opened after a crash, and the next process does not retry.
#[test]
fn an_index_that_ended_the_process_while_it_was_opened_is_not_opened_again() {
    for engine in ENGINES {
        let dir = tempfile::tempdir().unwrap();
        let world = killed(engine, &dir.path().join("killed"));
        let left = IndexNote::read(&world.disk, Path::new("/wal"))
            .unwrap()
            .unwrap();
        assert_eq!(left.condition, IndexCondition::Open);
        note_that_it_ended_the_process(&world);
        let (appender, reader, report) = world.open();
        assert!(
            matches!(report.rebuilt, Some(RebuildReason::EndedTheProcess)),
            "{:?}",
            report.rebuilt
        );
        ExpectedStore::of(0..FEW, &reader).check(&reader);
        drop((appender, reader));
        let noted = IndexNote::read(&world.disk, Path::new("/wal"))
            .unwrap()
            .unwrap();
        assert_eq!(
            noted.condition,
            IndexCondition::Open,
            "the next kill is no reason to rebuild"
        );
    }
}

/// A killed store whose index has entries from an earlier run, flushed entries and unflushed
/// entries.
fn killed(engine: IndexEngine, copy: &Path) -> TestStore {
    let dir = tempfile::tempdir().unwrap();
    let world = TestStore::on(engine, dir.path()).filled(0..FEW / 3);
    let (mut appender, reader, _) = world.open();
    for n in FEW / 3..FEW {
        appender.append(vec![record(n)], world.wall_ms).unwrap();
        if n == FEW / 3 * 2 {
            reader
                .shared
                .with_index(|index| Ok(index.flush()?))
                .unwrap();
        }
    }
    let hint = |n: usize| IncomingRecord {
        record: record(n),
        archive: None,
        stamp: Stamp::from_bits(1 + n as u64),
        role: StoreRole::Hint,
        source: RecordSource::Other,
    };
    appender
        .merge((0..HINTED + 1).map(hint).collect(), world.wall_ms)
        .unwrap();
    appender
        .discharge(vec![(record(0).home(), record(0).id())])
        .unwrap();
    copy_folder(dir.path(), copy);
    let disk = world.disk.fork();
    disk.crash(DiskCrash::KeepAll);
    TestStore {
        disk,
        db_dir: copy.to_path_buf(),
        ..world
    }
}

#[test]
fn a_killed_store_opens_with_the_index_it_has() {
    for engine in ENGINES {
        let dir = tempfile::tempdir().unwrap();
        let world = killed(engine, &dir.path().join("killed"));
        let (_appender, reader, report) = world.open();
        assert!(report.rebuilt.is_none(), "{engine}: {:?}", report.rebuilt);
        assert!(!report.recovery.clean && !report.checking);
        let expected = ExpectedStore::of(0..FEW, &reader);
        assert_eq!(expected.hints.len(), HINTED);
        expected.check(&reader);
    }
}

#[test]
fn a_check_that_is_not_finished_before_the_stop_is_done_at_the_next_start() {
    let dir = tempfile::tempdir().unwrap();
    let mut world = killed(IndexEngine::Sled, &dir.path().join("killed"));
    world.settings.open_frames_max = 1;
    for _ in 0..2 {
        let (appender, _, report) = world.open();
        assert!(report.checking && report.rebuilt.is_none());
        appender.seal().unwrap();
    }
}

#[test]
fn the_next_check_restores_any_entry_lost_while_a_store_runs() {
    let world = TestStore::new().filled(0..FEWER);
    let (appender, reader, _) = world.open();
    let mut maintenance = appender.maintenance();
    settle(&mut maintenance);
    let keys = reader.shared.with_index(|index| {
        let mut keys = Vec::new();
        index.scan(&[], &[], &mut |key, _| {
            keys.extend((IndexTable::of(key) != Some(IndexTable::Meta)).then(|| key.to_vec()));
            ControlFlow::Continue(())
        })?;
        Ok(keys)
    });
    let keys = keys.unwrap();
    assert!(keys.len() > FEWER * 4);
    for key in keys {
        let mut batch = IndexBatch::default();
        batch.delete(key.clone());
        reader
            .shared
            .with_index(|index| Ok(index.apply(batch)?))
            .unwrap();
        let number = reader.index_number();
        maintenance.check_again();
        settle(&mut maintenance);
        assert_ne!(
            reader.index_number(),
            number,
            "{} is not missed",
            key.escape_ascii()
        );
        ExpectedStore::of(0..FEWER, &reader).check(&reader);
    }
    let number = reader.index_number();
    let checks = maintenance.checks();
    maintenance.check_again();
    assert!(!reader.checking(), "it answers as before meanwhile");
    settle(&mut maintenance);
    assert_eq!(
        (reader.index_number(), maintenance.checks()),
        (number, checks + 1)
    );
}

#[test]
fn a_deleted_folder_or_file_is_a_rebuild() {
    for engine in ENGINES {
        let dir = tempfile::tempdir().unwrap();
        let world = TestStore::on(engine, &dir.path().join("clean")).filled(0..FEW);
        for file in files(&world.db_dir).into_iter().map(Some).chain([None]) {
            let copy = dir.path().join("copy");
            copy_folder(&world.db_dir, &copy);
            match &file {
                Some(file) => {
                    fs::remove_file(copy.join(file.strip_prefix(&world.db_dir).unwrap())).unwrap()
                }
                None => fs::remove_dir_all(&copy).unwrap(),
            }
            let damaged = TestStore {
                db_dir: copy.clone(),
                disk: world.disk.fork(),
                ..world.clone()
            };
            let (appender, reader, report) = damaged.open();
            assert!(report.rebuilt.is_some(), "{engine}: {file:?}");
            ExpectedStore::of(0..FEW, &reader).check(&reader);
            drop((appender, reader));
            fs::remove_dir_all(copy).unwrap();
        }
    }
}

#[test]
fn an_index_that_reflects_more_than_the_log_holds_is_a_rebuild() {
    let dir = tempfile::tempdir().unwrap();
    let world = TestStore::on(IndexEngine::Sled, dir.path());
    let (mut appender, reader, _) = world.open();
    appender.append(vec![record(0)], world.wall_ms).unwrap();
    let earlier = world.disk.fork();
    earlier.crash(DiskCrash::KeepAll);
    appender.append(vec![record(1)], world.wall_ms).unwrap();
    reader
        .shared
        .with_index(|index| Ok(index.flush()?))
        .unwrap();
    drop((appender, reader));
    let (_appender, reader, report) = TestStore {
        disk: earlier,
        ..world
    }
    .open();
    assert!(
        matches!(report.rebuilt, Some(RebuildReason::AheadOfLog)),
        "{:?}",
        report.rebuilt
    );
    ExpectedStore::of(0..1, &reader).check(&reader);
}
