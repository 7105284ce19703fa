//! Erasing records in backups loses no other record, at whichever step it is interrupted.

use super::archive::sweep;
use super::erasure::{BackupErasure, ErasedFrames};
use super::repository::{pieces, snapshots};
use super::snapshot::FORMAT;
use super::{BackupRepository, BackupSnapshot, RepositoryError, SnapshotFile, SnapshotPiece};
use crate::store::blocking_pool::BlockingPool;
use crate::world::World;
use model::{AgentId, Home, RecordId, Stamp, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;
use storage::disk::{Disk as _, MemoryDisk, StdDisk};
use storage::log::{
    ArchiveKind, Frame, LogPosition, LogReader, LogSettings, LogWriter, RecordFrame, ScanItem,
};

const NODE: &str = "00000000000000aa";
const SECRET: &[u8] = b"has to go";
/// So short that frames lie across two pieces.
const PIECE: u32 = 500;
/// Records `n` for which this holds are erased.
fn is_erased(id: &RecordId) -> bool {
    id.0[0].is_multiple_of(5)
}

fn open(disk: &MemoryDisk) -> LogWriter {
    let settings = LogSettings {
        segment_bytes_max: 4 << 10,
        ..LogSettings::default()
    };
    let opened = LogWriter::open(Arc::new(disk.clone()), Path::new("/wal"), settings, [7; 16]);
    opened.unwrap().0
}

fn append(log: &mut LogWriter, numbers: std::ops::Range<u8>) {
    for n in numbers {
        let text = if is_erased(&RecordId([n; 32])) {
            SECRET
        } else {
            b"may stay!"
        };
        let archive = [text, &[n; 300]].concat();
        let record = RecordFrame {
            home: Home::GLOBAL,
            stamp: Stamp::from_bits(u64::from(n)),
            kind: ArchiveKind::Assertion,
            id: RecordId([n; 32]),
            archive: &archive,
        };
        log.append(&[Frame::Record(record)]).unwrap();
    }
}

/// Makes a backup as a node does, after an earlier one.
async fn back_up(
    repository: &BackupRepository,
    log: &LogReader,
    earlier: Option<&BackupSnapshot>,
    taken_at_ms: u64,
) -> BackupSnapshot {
    let mut files = Vec::new();
    for extent in log.extents() {
        let name = extent.file_name();
        let earlier = earlier.and_then(|earlier| earlier.file(&name));
        let mut file = SnapshotFile::kept(earlier, &name, extent.bytes(), extent.is_sealed());
        while file.bytes() < extent.bytes() {
            let bytes = extent.read(file.bytes(), PIECE).unwrap();
            let piece = SnapshotPiece::of(&name, file.bytes(), &bytes);
            repository.put_piece(NODE, &piece, bytes).await.unwrap();
            file.pieces.push(piece);
        }
        files.push(file);
    }
    let mut snapshot = BackupSnapshot {
        format: FORMAT,
        node: NODE.to_owned(),
        taken_at_ms,
        records: 0,
        root: String::new(),
        files,
        rulings: Vec::new(),
    };
    snapshot.root = snapshot.computed_root();
    let name = format!("{}/{taken_at_ms:015}.json", snapshots(NODE));
    repository.put(&name, snapshot.written()).await.unwrap();
    snapshot
}

/// Three backups: two of a log that grows, and one after it was compacted without the secret.
async fn backups(folder: &Path) -> BackupSnapshot {
    let repository = BackupRepository::open(folder.to_str().unwrap()).unwrap();
    let mut log = open(&MemoryDisk::new());
    append(&mut log, 1..16);
    let first = back_up(&repository, &log.reader(), None, 1).await;
    append(&mut log, 16..31);
    let second = back_up(&repository, &log.reader(), Some(&first), 2).await;
    // As an erasure does, this ends the segment.
    append(&mut log, 31..35);
    append(&mut log, 36..40);
    append(&mut log, 41..45);
    for segment in log.sealed_segments() {
        let mut keep = |_, frame: &Frame<'_>| !frame.record_id().is_some_and(|id| is_erased(&id));
        let compacted = log.compactor().compact(segment, Stamp::ZERO, &mut keep);
        compacted.unwrap();
    }
    back_up(&repository, &log.reader(), Some(&second), 3).await
}

fn erased() -> Arc<ErasedFrames> {
    let ids = (0..50).map(|n| RecordId([n; 32])).filter(is_erased);
    let frame = |id| Frame::Erased {
        home: Home::GLOBAL,
        stamp: Stamp::from_bits(1),
        id,
        signatures: [1; 32],
        eraser: AgentId([2; 32]),
        erased_at: Timestamp::from_ms(3).unwrap(),
    };
    Arc::new(ids.map(|id| (id, frame(id))).collect())
}

async fn erase(
    folder: &Path,
    newest: &BackupSnapshot,
    changes: usize,
) -> Result<(), RepositoryError> {
    let mut repository = BackupRepository::open(folder.to_str().unwrap())?;
    repository.changes_left = changes.into();
    let pool = BlockingPool::new(1, World::machine().workers);
    let names = repository.list(&snapshots(NODE)).await?;
    let mut erasure = BackupErasure::new((&repository, NODE), erased(), &newest.files, &pool);
    erasure.rewrite(&names).await?;
    sweep(&repository, NODE, &names).await
}

/// What a restore of each snapshot finds: records, and whether they are erased there.
async fn restored(folder: &Path) -> BTreeMap<String, BTreeMap<RecordId, bool>> {
    let repository = BackupRepository::open(folder.to_str().unwrap()).unwrap();
    let mut all = BTreeMap::new();
    for name in repository.list(&snapshots(NODE)).await.unwrap() {
        let disk = MemoryDisk::new();
        disk.make_dirs(Path::new("/wal")).unwrap();
        for file in repository.snapshot(NODE, &name).await.unwrap().files {
            let copy = disk.create(&Path::new("/wal").join(&file.name)).unwrap();
            let mut from = 0;
            for piece in &file.pieces {
                let bytes = repository.piece(NODE, piece).await.unwrap();
                copy.write_all_at(&bytes, from).unwrap();
                from += u64::from(piece.bytes);
            }
        }
        let mut found = BTreeMap::new();
        let scanned = open(&disk).reader().scan(LogPosition::START, &mut |item| {
            match item {
                ScanItem::Damage(damage) => panic!("{name}: {damage}"),
                ScanItem::Frame(_, Frame::Record(record)) => drop(found.insert(record.id, false)),
                ScanItem::Frame(_, Frame::Erased { id, .. }) => drop(found.insert(id, true)),
                ScanItem::Frame(..) => {}
            }
            ControlFlow::Continue(())
        });
        scanned.unwrap();
        all.insert(name, found);
    }
    all
}

/// The objects in which the secret stands.
fn with_secret(folder: &Path) -> BTreeSet<String> {
    let names = fs::read_dir(folder.join(pieces(NODE))).unwrap();
    let names = names.map(|entry| entry.unwrap().path());
    let has_it = |path: &std::path::PathBuf| {
        let bytes = fs::read(path).unwrap();
        bytes.windows(SECRET.len()).any(|window| window == SECRET)
    };
    names
        .filter(has_it)
        .map(|path| path.display().to_string())
        .collect()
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
async fn an_erasure_that_breaks_off_anywhere_leaves_every_backup_whole_and_is_ended_later() {
    let folder = tempfile::tempdir().unwrap();
    let newest = backups(folder.path()).await;
    let before = restored(folder.path()).await;
    let counts: Vec<_> = before.values().map(BTreeMap::len).collect();
    assert_eq!(counts, [15, 30, 36], "the last one has no erased body");
    assert!(!with_secret(folder.path()).is_empty());
    // In the place of each body there is an erasure then.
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
        assert_eq!(with_secret(copied.path()), BTreeSet::new());
    }
}

#[tokio::test]
async fn a_damaged_backup_is_named_and_nothing_is_removed() {
    let folder = tempfile::tempdir().unwrap();
    let newest = backups(folder.path()).await;
    let piece = with_secret(folder.path()).pop_first().unwrap();
    fs::write(&piece, SECRET).unwrap();
    let refused = erase(folder.path(), &newest, usize::MAX).await.unwrap_err();
    let name = Path::new(&piece).file_name().unwrap().to_str().unwrap();
    assert!(refused.to_string().contains(name), "{refused}");
    assert!(Path::new(&piece).exists());
}
