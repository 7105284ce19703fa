//! A backup never gets worse: what it had stays restorable, whatever happens to the log.

use super::writing::{back_up, contents, counts, start, start_as};
use super::*;
use crate::backup::BackupPin;
use crate::backup::choice::choose;
use crate::backup::coverage::BackupGap;
use crate::backup::fetch::find_all;
use crate::backup::note::SnapshotNote;
use crate::backup::reading::{FurtherBackups, SegmentSink, read_backups};
use crate::backup::retention::DAY_MS;
use crate::backup::writer::{BackupWriter, NodeContents, WrittenBackup};
use crate::store::tally::RecordTally;
use proto::HomeSet;
use storage::log::frames_in_copy;

const FIRST_SEGMENT: &str = "/wal/0000000001-0000.log";

/// Collects the first byte of the id of each record body.
#[derive(Default)]
struct Bodies(BTreeSet<u8>);

impl SegmentSink for Bodies {
    fn take(&mut self, bytes: &[u8], _: bool) -> std::io::Result<()> {
        let read = frames_in_copy(bytes, &mut |frame| {
            if let Frame::Record(record) = frame {
                self.0.insert(record.id.0[0]);
            }
        });
        read.map(drop).map_err(std::io::Error::other)
    }
}

/// The records that the newest snapshot restores without older ones, and its gaps.
async fn newest(folder: &Path) -> (BTreeSet<u8>, Vec<BackupGap>) {
    let repository = repository(folder, &[1, 2]);
    let chosen = choose(&find_all(&repository).await.unwrap(), None).unwrap();
    let further = FurtherBackups {
        may_use_older: false,
        ..FurtherBackups::of_newest()
    };
    let mut bodies = Bodies::default();
    let reading = read_backups(&repository, &chosen, &further, &mut bodies);
    let reading = reading.await.unwrap();
    assert!(reading.unreadable.is_empty() && reading.left_out.is_empty());
    (bodies.0, reading.gaps)
}

async fn has(folder: &Path) -> BTreeSet<u8> {
    newest(folder).await.0
}

/// Makes a backup on a day, as a node that holds these partitions and counts so many records.
async fn back_up_on(
    day: u64,
    writer: &mut BackupWriter,
    log: &LogWriter,
    held: HomeSet,
    records: u64,
) -> WrittenBackup {
    let mut contents = contents(log);
    contents.taken_at_ms = day * DAY_MS;
    contents.cluster.as_mut().unwrap().note = Some(SnapshotNote {
        restore_gaps: None,
        held,
        not_backed_up: HomeSet::NONE,
        tallies: vec![RecordTally {
            until: Stamp::MAX,
            counts: [(Home::GLOBAL, records)].into(),
        }],
        others: [].into(),
    });
    writer.insist();
    let written = writer.back_up(contents, true).await.unwrap();
    writer.tidy(day * DAY_MS).await.unwrap();
    written
}

/// Puts zeros over the second and third record of the first segment.
fn damage(disk: &MemoryDisk) {
    let segment = disk.open(Path::new(FIRST_SEGMENT)).unwrap();
    segment.write_all_at(&[0; 400], 700).unwrap();
}

fn compact(log: &LogWriter, keep: &mut dyn FnMut(LogPosition, &Frame<'_>) -> bool) {
    log.compactor().compact(1, Stamp::ZERO, keep).unwrap();
}

#[tokio::test(start_paused = true)]
async fn damage_costs_no_record_when_pieces_are_merged_or_encrypted_anew() {
    let folder = tempfile::tempdir().unwrap();
    let disk = MemoryDisk::new();
    let mut log = open(&disk);
    let mut writer = start(folder.path(), &[1], &log).await.unwrap();
    back_up(&mut writer, &log).await;
    for number in 1..13 {
        append(&mut log, number..number + 1);
        if number == 5 {
            damage(&disk);
        }
        back_up(&mut writer, &log).await;
    }
    let repository = repository(folder.path(), &[1]);
    let last = repository.list(&snapshots(NODE)).await.unwrap().pop();
    let last = repository.snapshot(NODE, &last.unwrap()).await.unwrap();
    assert_eq!(last.files[0].pieces.len(), 1, "the pieces were merged");
    assert_eq!(counts(folder.path()).await.last(), Some(&12));

    let mut writer = start(folder.path(), &[2, 1], &log).await.unwrap();
    back_up(&mut writer, &log).await;
    assert_eq!(has(folder.path()).await, (1..13).collect());
}

#[tokio::test(start_paused = true)]
async fn a_record_that_compaction_could_not_read_stays_until_it_is_back_or_given_up() {
    let folder = tempfile::tempdir().unwrap();
    let disk = MemoryDisk::new();
    let mut log = open(&disk);
    append(&mut log, 1..13);
    let mut writer = start(folder.path(), &[1], &log).await.unwrap();
    back_up_on(0, &mut writer, &log, HomeSet::all(), 12).await;
    damage(&disk);
    compact(&log, &mut |_, _| true);
    for day in [1, 9, 30] {
        writer = start(folder.path(), &[1], &log).await.unwrap();
        back_up_on(day, &mut writer, &log, HomeSet::all(), 12).await;
        assert_eq!(newest(folder.path()).await, ((1..13).collect(), vec![]));
    }
    assert_eq!(restored_branches(folder.path()).await, [2]);
    append(&mut log, 2..3);
    back_up_on(40, &mut writer, &log, HomeSet::all(), 12).await;
    assert_eq!(restored_branches(folder.path()).await, [1]);
    let accepted = NodeContents {
        taken_at_ms: 50 * DAY_MS,
        given_up_until: Some(Stamp::from_bits(3)),
        ..contents(&log)
    };
    writer.back_up(accepted, false).await.unwrap();
    assert_eq!(restored_branches(folder.path()).await, [] as [usize; 0]);
}

#[tokio::test(start_paused = true)]
async fn lost_records_outlast_the_move_of_their_partition_and_the_removal_of_their_node() {
    const REMOVED: &str = "00000000000000bb";
    let folder = tempfile::tempdir().unwrap();
    let disk = MemoryDisk::new();
    let mut log = open(&disk);
    append(&mut log, 1..13);
    let mut writer = start_as(REMOVED, folder.path(), &[1], &log).await.unwrap();
    back_up_on(0, &mut writer, &log, HomeSet::all(), 12).await;
    damage(&disk);
    compact(&log, &mut |_, _| true);
    back_up_on(1, &mut writer, &log, HomeSet::all(), 12).await;
    writer.check().await.unwrap();
    assert!(!writer.is_shared(), "its branch is its own");
    back_up_on(9, &mut writer, &log, HomeSet::NONE, 0).await;
    assert_eq!(has(folder.path()).await, (1..13).collect());

    let log = open(&MemoryDisk::new());
    let mut heir = start(folder.path(), &[1], &log).await.unwrap();
    for day in [20, 21, 40] {
        back_up_on(day, &mut heir, &log, HomeSet::NONE, 0).await;
        heir.forget(REMOVED, day * DAY_MS).await.unwrap();
    }
    let left = heir.repository.list(&pieces(REMOVED)).await.unwrap();
    assert_eq!((left.len(), has(folder.path()).await), (0, [2, 3].into()));
}

#[tokio::test(start_paused = true)]
async fn kept_records_are_encrypted_anew_so_that_the_old_key_can_go() {
    let folder = tempfile::tempdir().unwrap();
    let disk = MemoryDisk::new();
    let mut log = open(&disk);
    append(&mut log, 1..13);
    let mut writer = start(folder.path(), &[2], &log).await.unwrap();
    back_up_on(0, &mut writer, &log, HomeSet::all(), 12).await;
    damage(&disk);
    compact(&log, &mut |_, _| true);
    back_up_on(1, &mut writer, &log, HomeSet::all(), 12).await;
    let mut writer = start(folder.path(), &[1, 2], &log).await.unwrap();
    back_up_on(1, &mut writer, &log, HomeSet::all(), 12).await;
    assert_eq!(restored_branches(folder.path()).await, [2]);
}

/// The number of records in each branch, when it is opened as a log, as earlier releases do.
async fn restored_branches(folder: &Path) -> Vec<usize> {
    let repository = repository(folder, &[1]);
    let branches = find_all(&repository).await.unwrap().remove(0).head.branches;
    let mut counts = Vec::new();
    for branch in branches {
        counts.push(restored_one(&repository, &branch.snapshot).await.len());
    }
    counts
}

#[tokio::test(start_paused = true)]
async fn records_that_moved_away_stay_for_the_retention_and_erased_ones_not_at_all() {
    let folder = tempfile::tempdir().unwrap();
    let mut log = open(&MemoryDisk::new());
    append(&mut log, 1..13);
    let mut writer = start(folder.path(), &[], &log).await.unwrap();
    back_up_on(0, &mut writer, &log, HomeSet::all(), 12).await;
    log.append(&[erased().ordered[&RecordId([5; 32])]]).unwrap();
    compact(&log, &mut |_, frame| {
        frame.record_id().is_none_or(|id| id.0[0] > 6)
    });
    for day in [1, 7] {
        back_up_on(day, &mut writer, &log, HomeSet::NONE, 0).await;
        assert_eq!(has(folder.path()).await, (1..5).chain(6..13).collect());
    }
    back_up_on(8, &mut writer, &log, HomeSet::NONE, 0).await;
    assert_eq!(has(folder.path()).await, (7..13).collect());
}

#[tokio::test(start_paused = true)]
async fn damage_before_the_first_copy_is_reported_by_the_writer_and_by_a_restore() {
    let folder = tempfile::tempdir().unwrap();
    let disk = MemoryDisk::new();
    let mut log = open(&disk);
    append(&mut log, 1..13);
    damage(&disk);
    let mut writer = start(folder.path(), &[], &log).await.unwrap();
    let written = back_up_on(0, &mut writer, &log, HomeSet::all(), 12).await;
    assert!(!written.damages.is_empty() && written.damages.iter().all(|it| it.segment == 1));
    let intact = (1..2).chain(4..13).collect();
    let gaps = vec![BackupGap::Records(2)];
    assert_eq!(newest(folder.path()).await, (intact, gaps));

    append(&mut log, 2..4);
    let written = back_up_on(1, &mut writer, &log, HomeSet::all(), 12).await;
    assert_eq!(written.damages, []);
    assert_eq!(newest(folder.path()).await, ((1..13).collect(), vec![]));
}

#[tokio::test(start_paused = true)]
async fn a_pin_keeps_the_snapshots_on_both_sides_of_its_time_in_its_own_cluster() {
    let folder = tempfile::tempdir().unwrap();
    let mut log = open(&MemoryDisk::new());
    let repository = repository(folder.path(), &[]);
    let pin = |cluster: &str, day: u64| BackupPin {
        cluster: cluster.to_owned(),
        at_ms: day * DAY_MS + 1,
        name: "kept".to_owned(),
    };
    for pin in [pin("A", 1), pin("A", 2), pin("B", 4)] {
        repository.put_pin(&pin).await.unwrap();
    }
    let mut writer = start(folder.path(), &[], &log).await.unwrap();
    for day in 1..6 {
        append(&mut log, day..day + 1);
        back_up_on(day.into(), &mut writer, &log, HomeSet::all(), 0).await;
    }
    assert!(writer.tidy(100 * DAY_MS).await.unwrap());
    assert_eq!(counts(folder.path()).await, [2, 3, 5]);
    repository.remove_pin(&pin("A", 2)).await.unwrap();
    assert!(!writer.tidy(100 * DAY_MS).await.unwrap());
    assert_eq!(counts(folder.path()).await, [5]);
}
