//! Maintenance checks for disk space first, and gives back the space of dropped partitions.

use super::super::{CompactionScope, StoreError, StoreReader, StoreState, StoreWriter};
use super::rows::{check_served, row};
use super::world::{ExpectedStore, RECORDS, TestStore, agent, record, settle};
use crate::disk::Disk;
use crate::index::{IndexEngine, folder};
use crate::log::{FIRST_VERSION, ROWS_SINCE};
use crate::space::{DiskWork, SpaceShortage};
use model::{Record, Stamp, Timestamp};
use std::fmt::Debug;

const RESERVE_BYTES: u64 = 1 << 20;

fn with_reserve(mut world: TestStore) -> TestStore {
    world.settings.reserve_bytes = RESERVE_BYTES;
    // The engines write to the real disk, but free space is looked up on this one.
    world.disk.make_dirs(&world.db_dir).ok();
    world
}

fn leave_free(world: &TestStore, bytes: u64) {
    world.disk.set_capacity(Some(world.disk.used() + bytes));
}

fn shortage<T: Debug>(outcome: Result<T, StoreError>) -> SpaceShortage {
    match outcome {
        Err(StoreError::Space(shortage)) => shortage,
        other => panic!("no space was lacking: {other:?}"),
    }
}

/// Stores `count` rows, and drops the partition of every tenth. Returns the claims that stay.
fn drop_a_tenth(writer: &mut StoreWriter, reader: &StoreReader, count: usize) -> Vec<Record> {
    let rows = Vec::from_iter((0..count).map(|n| row(&format!("item://{n}"))));
    let dropped = Vec::from_iter(rows.iter().step_by(10).map(|row| row[0].home()));
    let mut claims = rows.concat();
    (writer.append(claims.clone(), super::world::START_MS)).unwrap();
    for home in &dropped {
        let held = reader.root(*home, Stamp::MAX).unwrap();
        assert!(writer.drop_home(*home, 7, held).unwrap());
    }
    settle(&mut writer.maintenance());
    claims.retain(|claim| !dropped.contains(&claim.home()));
    claims
}

/// Seals and compacts all that is due in `scope`, and returns the number of segments.
fn compact_in(writer: &mut StoreWriter, scope: CompactionScope) -> usize {
    writer.roll(scope).unwrap();
    let mut maintenance = writer.maintenance();
    std::iter::from_fn(|| maintenance.compact_gently(scope, &mut || {}).unwrap()).count()
}

#[test]
fn a_start_on_a_full_disk_leaves_the_index_for_the_next_one() {
    let dir = tempfile::tempdir().unwrap();
    let world = with_reserve(TestStore::on(IndexEngine::Sled, dir.path()).filled(0..RECORDS));
    world.disk.make_dirs(&folder::folder(dir.path(), 1)).ok();
    leave_free(&world, 0);
    let refused = world.try_open().map(drop).unwrap_err();
    assert!(crate::disk::is_full(&refused), "{refused}");
    leave_free(&world, RESERVE_BYTES / 2);
    let (_, _, report) = world.open();
    assert!(report.rebuilt.is_none(), "{report:?}");
}

#[test]
fn a_rebuild_removes_the_old_index_waits_for_space_and_then_goes_on() {
    let dir = tempfile::tempdir().unwrap();
    let earlier = TestStore::on(IndexEngine::Fjall, dir.path()).filled(0..RECORDS);
    let engine = IndexEngine::Sled;
    let mut world = with_reserve(TestStore { engine, ..earlier });
    leave_free(&world, RESERVE_BYTES + 100);
    let lacking = shortage(world.try_open());
    assert_eq!(lacking.work, DiskWork::IndexRebuild);
    assert!(!folder::is_used(dir.path()), "the old index is gone");

    world.settings.open_frames_max = 1;
    let (writer, reader, _) = world.open();
    let mut maintenance = writer.maintenance();
    assert_eq!(shortage(maintenance.step()), lacking);
    assert!(matches!(reader.state(), StoreState::Rebuilding { .. }));
    leave_free(&world, RESERVE_BYTES + lacking.needed_bytes + 1_000);
    settle(&mut maintenance);
    ExpectedStore::of(0..RECORDS, &reader).check(&reader);
}

#[test]
fn a_rebuild_stops_at_the_reserve_if_the_disk_fills_up_meanwhile_also_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let earlier = TestStore::new().filled(0..RECORDS);
    let mut world = with_reserve(TestStore {
        disk: earlier.disk,
        ..TestStore::on(IndexEngine::Sled, dir.path())
    });
    world.settings.open_frames_max = 1;
    let (writer, reader, _) = world.open();
    leave_free(&world, RESERVE_BYTES);
    shortage(writer.maintenance().step());
    writer.seal().unwrap();
    drop(reader);

    let (writer, reader, report) = world.open();
    assert!(report.rebuilt.is_none());
    shortage(writer.maintenance().step());
    world.disk.set_capacity(None);
    settle(&mut writer.maintenance());
    ExpectedStore::of(0..RECORDS, &reader).check(&reader);
}

#[test]
fn a_conversion_leaves_the_reserve_alone_and_counts_what_is_left() {
    let world = with_reserve(TestStore::new());
    let (mut writer, reader, _) = world.open();
    let claims = Vec::from_iter((0..8).flat_map(|n| row(&format!("item://{n}"))));
    writer.append(claims.clone(), world.wall_ms).unwrap();
    writer.raise_version(ROWS_SINCE.into()).unwrap();
    let mut maintenance = writer.maintenance();
    leave_free(&world, RESERVE_BYTES + 100);
    let lacking = shortage(maintenance.compact());
    assert_eq!(lacking.work, DiskWork::Conversion);
    leave_free(&world, RESERVE_BYTES + lacking.needed_bytes);
    for left in (1..=writer.sealed_segments().len()).rev() {
        assert_eq!(maintenance.backlog().unwrap().unconverted_segments, left);
        maintenance.compact().unwrap().unwrap();
    }
    assert_eq!(maintenance.backlog().unwrap().unconverted_segments, 0);
    check_served(&reader, &claims);
}

#[test]
fn an_erasure_completes_within_the_reserve_or_names_what_it_lacks() {
    let dir = tempfile::tempdir().unwrap();
    let world = with_reserve(TestStore::on(IndexEngine::Sled, dir.path()).filled(0..RECORDS));
    let (mut writer, reader, _) = world.open();
    (writer.erase(record(0).id(), agent(0), Timestamp::EPOCH)).unwrap();
    let mut maintenance = writer.maintenance();
    leave_free(&world, 100);
    assert_eq!(shortage(maintenance.compact()).work, DiskWork::Compaction);

    // The size of the index is looked up on the disk in memory, too.
    let index = folder::folder(dir.path(), 1);
    world.disk.set_capacity(None);
    world.disk.make_dirs(&index).unwrap();
    let file = world.disk.create(&index.join("db")).unwrap();
    file.write_all_at(&[1; 20_000], 0).unwrap();
    leave_free(&world, 10_000);
    maintenance.compact().unwrap().unwrap();
    let lacking = shortage(maintenance.purge(&mut || {}));
    assert_eq!(
        (lacking.work, lacking.needed_bytes),
        (DiskWork::Purge, 40_000)
    );
    leave_free(&world, lacking.needed_bytes);
    assert!(maintenance.purge(&mut || {}).unwrap());
    assert!(reader.is_purged().unwrap() && reader.is_short_of_space());
}

#[test]
fn a_compaction_that_uses_the_reserve_stops_no_write() {
    let mut world = with_reserve(TestStore::new());
    world.settings.log.segment_bytes_max = 1 << 20;
    world.settings.log.batch_bytes_max = 8 << 10;
    let (mut writer, reader, _) = world.open();
    drop_a_tenth(&mut writer, &reader, 30);
    let scope = CompactionScope::DroppedPartitions;
    writer.roll(scope).unwrap();
    leave_free(&world, RESERVE_BYTES + 100);
    let mut free_bytes_min = u64::MAX;
    let compacted = writer.maintenance().compact_gently(scope, &mut || {
        let room = world.disk.room("/wal".as_ref()).unwrap();
        free_bytes_min = free_bytes_min.min(room.free_bytes);
        assert!(!reader.is_short_of_space());
    });
    assert!(compacted.unwrap().is_some() && free_bytes_min < RESERVE_BYTES);
}

#[test]
fn a_tenth_that_moved_away_is_estimated_and_reclaimed_once_even_from_the_open_segment() {
    for version in [FIRST_VERSION, ROWS_SINCE.into()] {
        let mut world = TestStore::new();
        world.settings.log.segment_bytes_max = 1 << 20;
        let (mut writer, reader, _) = world.open();
        writer.raise_version(version).unwrap();
        let kept = drop_a_tenth(&mut writer, &reader, 30);
        assert_eq!((kept.len(), writer.sealed_segments()), (270, vec![]));
        let before = reader.log_bytes();
        let reclaimable = writer.maintenance().backlog().unwrap().reclaimable_bytes;
        assert!(
            (9..=10).contains(&(reclaimable * 100 / before)),
            "{reclaimable} of {before}"
        );

        assert_eq!(compact_in(&mut writer, CompactionScope::Routine), 0);
        assert_eq!(
            compact_in(&mut writer, CompactionScope::DroppedPartitions),
            1
        );
        assert_eq!(compact_in(&mut writer, CompactionScope::AllGarbage), 0);
        assert!(reader.log_bytes() < before - reclaimable / 4);
        assert_eq!(writer.maintenance().backlog().unwrap().reclaimable_bytes, 0);
        check_served(&reader, &kept);
    }
}

#[test]
fn a_full_disk_is_compacted_during_a_move_unless_compaction_is_off() {
    for (garbage_percent_max, is_automatic) in [(50, true), (100, false)] {
        let mut world = with_reserve(TestStore::new());
        world.settings.garbage_percent_max = garbage_percent_max;
        let (mut writer, reader, _) = world.open();
        let kept = drop_a_tenth(&mut writer, &reader, 20);
        leave_free(&world, 10_000);
        let compacted = compact_in(&mut writer, CompactionScope::Routine);
        assert_eq!(compacted > 0, is_automatic);
        world.disk.set_capacity(None);
        assert_eq!(
            compact_in(&mut writer, CompactionScope::DroppedPartitions),
            0
        );
        let ordered = compact_in(&mut writer, CompactionScope::AllGarbage);
        assert_eq!(ordered > 0, !is_automatic);
        check_served(&reader, &kept);
    }
}
