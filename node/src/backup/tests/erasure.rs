//! Erasing records in backups loses no other record, at whichever step it is interrupted.

use super::*;
use crate::backup::erasure::BackupErasure;
use crate::backup::retention::sweep;
use crate::backup::{BackupSnapshot, RepositoryError, SnapshotFile, SnapshotPiece};
use crate::store::blocking_pool::BlockingPool;
use node_world::World;
use storage::disk::StdDisk;
use storage::log::LogReader;

/// A piece size so small that frames span two pieces.
const PIECE: u32 = 1_500;

/// Makes a backup as a node does, after an earlier one. The first is of format 1.
async fn back_up(
    repository: &BackupRepository,
    log: &LogReader,
    earlier: Option<&BackupSnapshot>,
    number: u64,
) -> BackupSnapshot {
    let key = repository.current_key();
    let mut snapshot = BackupSnapshot {
        name: format!("{number:015}.json"),
        is_format_1: number == 1,
        ..BackupSnapshot::default()
    };
    snapshot.head.key = key.map(|key| key.id.clone());
    for extent in log.extents() {
        let name = extent.file_name();
        let mut earlier = earlier.iter().flat_map(|earlier| &earlier.files);
        let earlier = earlier.find(|file| file.name == name);
        let mut file = earlier.map_or_else(|| SnapshotFile::empty(name.clone()), Clone::clone);
        while file.bytes() < extent.bytes() {
            let bytes = extent.read(file.bytes(), PIECE).unwrap();
            let piece = SnapshotPiece::of(&name, file.bytes(), &bytes, key);
            repository.put_piece(NODE, &piece, bytes).await.unwrap();
            file.pieces.push(piece);
        }
        snapshot.files.push(file);
    }
    let stored = &mut BTreeSet::new();
    repository
        .put_snapshot(NODE, &mut snapshot, stored)
        .await
        .unwrap();
    snapshot
}

/// Four backups: two of a log that grows, an encrypted one, and one after the log was compacted
/// without the secret.
async fn backups(folder: &Path) -> BackupSnapshot {
    let plain = repository(folder, &[]);
    let encrypting = repository(folder, &[2]);
    let mut log = open(&MemoryDisk::new());
    append(&mut log, 1..16);
    let first = back_up(&plain, &log.reader(), None, 1).await;
    append(&mut log, 16..31);
    back_up(&plain, &log.reader(), Some(&first), 2).await;
    let third = back_up(&encrypting, &log.reader(), None, 3).await;
    // Seal the segment, as an erasure does.
    append(&mut log, 31..35);
    append(&mut log, 36..40);
    append(&mut log, 41..45);
    for segment in log.sealed_segments() {
        let mut keep = |_, frame: &Frame<'_>| !frame.record_id().is_some_and(|id| is_erased(&id));
        let compacted = log.compactor().compact(segment, Stamp::ZERO, &mut keep);
        compacted.unwrap();
    }
    let newest = back_up(&encrypting, &log.reader(), Some(&third), 4).await;
    // Simulate a file left by a crash during a write.
    fs::write(folder.join(pieces(NODE)).join("unfinished#1"), SECRET).unwrap();
    newest
}

async fn erase(
    folder: &Path,
    newest: &BackupSnapshot,
    changes: usize,
) -> Result<(), RepositoryError> {
    let mut repository = repository(folder, &[1, 2]);
    repository.changes_left = changes.into();
    let pool = BlockingPool::new(1, World::machine().workers);
    let names = repository.list(&snapshots(NODE)).await?;
    let mut erasure = BackupErasure::new((&repository, NODE), erased(), &newest.files, &pool);
    erasure.rewrite(&names).await?;
    sweep(&repository, NODE, &names).await
}

fn copy(from: &Path, to: &Path) {
    for part in [pieces(NODE), snapshots(NODE)] {
        StdDisk.make_dirs(&to.join(&part)).unwrap();
        for entry in fs::read_dir(from.join(&part)).unwrap() {
            let entry = entry.unwrap();
            fs::copy(entry.path(), to.join(&part).join(entry.file_name())).unwrap();
        }
    }
}

#[tokio::test]
#[ignore = "a slow variant"]
async fn an_erasure_that_breaks_off_anywhere_leaves_every_backup_whole_and_is_ended_later() {
    let folder = tempfile::tempdir().unwrap();
    let newest = backups(folder.path()).await;
    let before = restored(folder.path()).await;
    let counts: Vec<_> = before.values().map(BTreeMap::len).collect();
    assert_eq!(counts, [15, 30, 30, 36], "the last one has no erased body");
    assert!(!with_secret(folder.path()).await.is_empty());
    // Afterwards, a tombstone replaces each erased body.
    let mut expected = before.clone();
    for (id, found) in expected.values_mut().flatten() {
        *found = is_erased(id);
    }
    for changes in 0.. {
        let copied = tempfile::tempdir().unwrap();
        copy(folder.path(), copied.path());
        let erased = erase(copied.path(), &newest, changes).await;
        for (name, found) in restored(copied.path()).await {
            assert!(
                [&before[&name], &expected[&name]].contains(&&found),
                "{name}"
            );
        }
        if erased.is_ok() {
            assert!(changes > 10, "{changes}");
            break;
        }
        erase(copied.path(), &newest, usize::MAX).await.unwrap();
        assert_eq!(
            restored(copied.path()).await,
            expected,
            "after {changes} changes"
        );
        assert_eq!(with_secret(copied.path()).await, BTreeSet::new());
    }
}

#[tokio::test]
async fn a_damaged_backup_is_named_and_kept_and_an_incomplete_one_is_removed() {
    let folder = tempfile::tempdir().unwrap();
    let newest = backups(folder.path()).await;
    let name = with_secret(folder.path()).await.pop_first().unwrap();
    let piece = folder.path().join(pieces(NODE)).join(&name);
    fs::write(&piece, SECRET).unwrap();
    let refused = erase(folder.path(), &newest, usize::MAX).await.unwrap_err();
    assert!(refused.to_string().contains(&name), "{refused}");
    assert!(piece.exists());
    // A backup that has lost a piece can only be removed.
    fs::remove_file(piece).unwrap();
    erase(folder.path(), &newest, usize::MAX).await.unwrap();
    assert!(restored(folder.path()).await.contains_key(&newest.name));
    assert_eq!(with_secret(folder.path()).await, BTreeSet::new());
}
