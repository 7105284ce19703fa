//! Backups of a log in memory, in a real folder.

mod erasure;
mod keeping;
mod writing;

use super::erasure::ErasedFrames;
use super::repository::{pieces, snapshots};
use super::{BackupKeys, BackupRepository};
use model::{AgentId, Home, RecordId, Stamp, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;
use storage::disk::{Disk as _, MemoryDisk};
use storage::log::{
    ArchiveKind, Frame, LogPosition, LogSettings, LogWriter, RecordFrame, ScanItem,
};

const NODE: &str = "00000000000000aa";
const SECRET: &[u8] = b"has to go";

/// Whether the tests erase this record.
fn is_erased(id: &RecordId) -> bool {
    id.0[0].is_multiple_of(5)
}

/// Opens the repository in `folder`, with a test key for each number in `keys`.
pub(super) fn repository(folder: &Path, keys: &[u8]) -> BackupRepository {
    let text: String = keys
        .iter()
        .map(|key| BackupKeys::file_text(&[*key; 32]))
        .collect();
    let keys = BackupKeys::parse(&text).unwrap_or_default();
    BackupRepository::open(
        &node_world::World::machine(),
        folder.to_str().unwrap(),
        keys,
    )
    .unwrap()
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
    Arc::new(ErasedFrames {
        ordered: ids.map(|id| (id, frame(id))).collect(),
        store: None,
    })
}

/// Restores each snapshot. Returns its record ids, and whether each is erased.
async fn restored(folder: &Path) -> BTreeMap<String, BTreeMap<RecordId, bool>> {
    let repository = repository(folder, &[1, 2]);
    let mut all = BTreeMap::new();
    for name in repository.list(&snapshots(NODE)).await.unwrap() {
        let found = restored_one(&repository, &name).await;
        all.insert(name, found);
    }
    all
}

async fn restored_one(repository: &BackupRepository, name: &str) -> BTreeMap<RecordId, bool> {
    let disk = MemoryDisk::new();
    disk.make_dirs(Path::new("/wal")).unwrap();
    for file in repository.snapshot(NODE, name).await.unwrap().files {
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
    found
}

fn has_secret(bytes: &[u8]) -> bool {
    bytes.windows(SECRET.len()).any(|window| window == SECRET)
}

/// Returns the objects that may hold the secret: those that contain it once decrypted, and those
/// that no snapshot refers to.
async fn with_secret(folder: &Path) -> BTreeSet<String> {
    let repository = repository(folder, &[1, 2]);
    let files = fs::read_dir(folder.join(pieces(NODE))).unwrap();
    let names = files.map(|file| file.unwrap().file_name().into_string().unwrap());
    let mut found: BTreeSet<_> = names.collect();
    for name in repository.list(&snapshots(NODE)).await.unwrap() {
        for piece in repository.snapshot(NODE, &name).await.unwrap().objects() {
            if found.contains(&piece.name)
                && !has_secret(&repository.piece(NODE, piece).await.unwrap())
            {
                found.remove(&piece.name);
            }
        }
    }
    found
}
