//! A backup that was reported can be restored, whatever happened to the repository or the log.

use super::*;
use crate::backup::rescue::{HeldRecord, RecordHolder};
use crate::backup::writer::{BackupWriter, ClusterContents, NodeContents, WriterSetup};
use crate::backup::{ControlCopy, RepositoryError};
use crate::store::blocking_pool::BlockingPool;
use node_world::World;
use std::path::PathBuf;

/// Looks records up by a scan of a log.
#[derive(Debug)]
struct LogHolder(storage::log::LogReader);

impl RecordHolder for LogHolder {
    fn held(&self, id: &RecordId) -> HeldRecord {
        let mut held = HeldRecord::Absent;
        let scanned = self.0.scan(LogPosition::START, &mut |item| {
            match item {
                ScanItem::Frame(_, Frame::Record(it)) if it.id == *id => {
                    held = HeldRecord::Readable
                }
                ScanItem::Frame(_, Frame::Erased { id: it, .. }) if it == *id => {
                    held = HeldRecord::Erased;
                }
                ScanItem::Frame(..) | ScanItem::Damage(_) => {}
            }
            ControlFlow::Continue(())
        });
        scanned.unwrap();
        held
    }

    fn is_ready(&self) -> bool {
        true
    }
}

pub(super) async fn start(
    folder: &Path,
    keys: &[u8],
    log: &LogWriter,
) -> Result<BackupWriter, RepositoryError> {
    start_as(NODE, folder, keys, log).await
}

pub(super) async fn start_as(
    node: &str,
    folder: &Path,
    keys: &[u8],
    log: &LogWriter,
) -> Result<BackupWriter, RepositoryError> {
    let world = World::machine();
    let setup = WriterSetup {
        node: node.to_owned(),
        keep_days: 7,
        pool: BlockingPool::new(1, world.workers),
        clock: world.clock,
        holder: Arc::new(LogHolder(log.reader())),
    };
    BackupWriter::open(repository(folder, keys), setup, &log.reader().extents()).await
}

/// Builds backup contents with a fixed time, and with the secret in a control-plane entry.
pub(super) fn contents(log: &LogWriter) -> NodeContents {
    let control = ControlCopy {
        entries: [("key/1".to_owned(), SECRET.to_vec())].into(),
        ..ControlCopy::default()
    };
    NodeContents {
        extents: log.reader().extents(),
        cluster: Some(ClusterContents {
            id: Some("A".to_owned()),
            commands: 1,
            control,
            ..ClusterContents::default()
        }),
        ..NodeContents::default()
    }
}

pub(super) async fn back_up(writer: &mut BackupWriter, log: &LogWriter) -> u64 {
    writer
        .back_up(contents(log), false)
        .await
        .unwrap()
        .bytes_copied
}

/// How many records each snapshot restores.
pub(super) async fn counts(folder: &Path) -> Vec<usize> {
    restored(folder).await.values().map(BTreeMap::len).collect()
}

fn objects(folder: &Path) -> Vec<PathBuf> {
    let folders = [pieces(NODE), snapshots(NODE)].map(|it| fs::read_dir(folder.join(it)).unwrap());
    let mut files: Vec<_> = folders
        .into_iter()
        .flatten()
        .map(|it| it.unwrap().path())
        .collect();
    files.sort();
    files
}

#[tokio::test(start_paused = true)]
async fn every_object_that_is_deleted_or_changed_is_noticed_and_copied_again() {
    let folder = tempfile::tempdir().unwrap();
    let mut log = open(&MemoryDisk::new());
    append(&mut log, 1..16);
    let mut writer = start(folder.path(), &[1], &log).await.unwrap();
    back_up(&mut writer, &log).await;
    let mut pieces = objects(folder.path());
    pieces.pop(); // the snapshot
    for (number, object) in pieces.iter().enumerate() {
        let mut changed = fs::read(object).unwrap();
        changed[10] ^= 1;
        fs::remove_file(object).unwrap();
        match number % 3 {
            0 => fs::write(object, changed).unwrap(),
            1 => {}
            _ => writer = start(folder.path(), &[1], &log).await.unwrap(),
        }
        writer.check().await.unwrap();
        assert_eq!(writer.lost(), 1, "{object:?}");
        back_up(&mut writer, &log).await;
        writer.check().await.unwrap();
        assert_eq!(writer.lost(), 0, "{object:?}");
    }
    fs::remove_file(objects(folder.path()).pop().unwrap()).unwrap();
    writer.check().await.unwrap();
    assert_eq!(writer.lost(), 1, "the newest snapshot");
    back_up(&mut writer, &log).await;
    assert!(counts(folder.path()).await.iter().all(|count| *count == 15));
    fs::remove_dir_all(folder.path()).unwrap();
    writer.check().await.unwrap();
    assert!(writer.lost() > 3);
    back_up(&mut writer, &log).await;
    assert_eq!(counts(folder.path()).await, [15]);
    assert_eq!(back_up(&mut writer, &log).await, 0);
}

#[tokio::test(start_paused = true)]
async fn an_encrypted_backup_shows_nothing_and_never_turns_into_a_plain_or_an_open_one() {
    let folder = tempfile::tempdir().unwrap();
    let mut log = open(&MemoryDisk::new());
    append(&mut log, 1..16);
    let mut writer = start(folder.path(), &[1], &log).await.unwrap();
    let bytes = back_up(&mut writer, &log).await;
    for object in objects(folder.path()) {
        let bytes = fs::read(object).unwrap();
        assert!(!has_secret(&bytes) && !String::from_utf8_lossy(&bytes).contains("key/1"));
    }
    let refused = start(folder.path(), &[], &log).await.unwrap_err();
    assert!(refused.to_string().contains("backup.key_file"), "{refused}");

    // Back up again with a new key, and without a control state.
    let mut writer = start(folder.path(), &[2, 1], &log).await.unwrap();
    let unknowing = NodeContents {
        cluster: None,
        ..contents(&log)
    };
    let written = writer.back_up(unknowing, false).await.unwrap();
    assert_eq!(written.bytes_copied, bytes);
    assert_eq!(counts(folder.path()).await, [15, 15]);
    let only_new = repository(folder.path(), &[2]);
    let newest = only_new
        .snapshot(NODE, "000000000000001.json")
        .await
        .unwrap();
    assert_eq!(newest.control.entries["key/1"], SECRET);
    assert_eq!(newest.head.cluster.as_deref(), Some("A"));
    let older = only_new.snapshot(NODE, "000000000000000.json").await;
    assert!(matches!(older, Err(RepositoryError::Encrypted { .. })));
}

#[tokio::test(start_paused = true)]
async fn a_log_that_went_back_is_copied_anew_and_the_records_that_it_lost_stay() {
    let folder = tempfile::tempdir().unwrap();
    let mut log = open(&MemoryDisk::new());
    append(&mut log, 1..5);
    let mut writer = start(folder.path(), &[], &log).await.unwrap();
    back_up(&mut writer, &log).await;
    // Simulate a log that was rolled back to an older disk copy and has since outgrown the backup.
    let mut other = open(&MemoryDisk::new());
    append(&mut other, 1..3);
    append(&mut other, 11..15);
    let mut twin = start(folder.path(), &[], &other).await.unwrap();
    for _ in 0..12 {
        twin.insist();
        back_up(&mut twin, &other).await;
    }
    twin.tidy(20).await.unwrap();
    assert_eq!(counts(folder.path()).await, [vec![2], vec![6; 10]].concat());

    twin.check().await.unwrap();
    assert!(!twin.is_shared());
    writer.check().await.unwrap();
    back_up(&mut writer, &log).await;
    twin.check().await.unwrap();
    assert!(writer.is_shared() && twin.is_shared(), "both run");
}
