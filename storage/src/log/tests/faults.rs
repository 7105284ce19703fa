//! A disk that fails at the n-th call, for every n of a scripted workload.

use super::*;
use crate::disk::DiskFault;

/// Runs a mixed workload, and adds every acknowledged record to `expected`.
fn work(disk: &MemoryDisk, expected: &mut BTreeMap<u64, LogPosition>) -> Result<(), LogError> {
    let (mut log, _) = open(disk)?;
    for n in 0..36 {
        expected.extend((2 * n..2 * n + 2).zip(append(&mut log, 2 * n..2 * n + 2)?));
        if n == 14 {
            if let Some(job) = log.wants_spare() {
                job.run()?;
            }
            let reader = log.reader();
            for (n, at) in expected.iter() {
                assert!(is_record(
                    &reader
                        .read(*at, length(*n))
                        .map_err(LogError::from)?
                        .frame(),
                    *n
                ));
            }
        }
        if n == 20 {
            log.compactor().compact(1, Stamp::ZERO, &mut |_, _| true)?;
        }
        if n == 26 {
            log.seal(Stamp::ZERO)?;
            drop(log);
            log = open(disk)?.0;
        }
    }
    // The same with rows, and with the conversion of a segment that has none.
    let old = log.end().segment + 1;
    for (step, n) in (ALIKE_FROM..).step_by(3).take(12).enumerate() {
        if step == 4 {
            log.raise(WITH_ROWS)?;
        }
        expected.extend((n..n + 3).zip(append(&mut log, n..n + 3)?));
    }
    for segment in [old, log.end().segment - 1] {
        log.compactor()
            .compact(segment, Stamp::ZERO, &mut |_, _| true)?;
    }
    log.reader().verify(&mut |_| ()).map_err(LogError::from)
}

/// Runs the work with `fault` at every call in turn, then cuts the power and checks what is left.
fn check_every_call(fault: DiskFault, crash: fn(u64) -> DiskCrash) {
    let calls = {
        let disk = MemoryDisk::new();
        work(&disk, &mut BTreeMap::new()).unwrap();
        disk.calls()
    };
    assert!(calls > 100);
    for call in 1..=calls {
        let disk = MemoryDisk::new();
        disk.fail_at(call, fault);
        let mut expected = BTreeMap::new();
        let done = work(&disk, &mut expected);
        if fault == DiskFault::ForEver {
            assert!(done.is_err(), "call {call}");
        }
        disk.crash(crash(call));
        let (mut log, recovery) = open(&disk).unwrap();
        check_all(&log, &expected);
        assert!(
            recovery
                .damages
                .iter()
                .all(|damage| damage.kind == DamageKind::Tail),
            "call {call}: {recovery}"
        );
        expected.extend((900..905).zip(append(&mut log, 900..905).unwrap()));
        check_all(&log, &expected);
    }
}

#[test]
fn a_call_that_fails_once_loses_nothing_acknowledged() {
    check_every_call(DiskFault::Once, DiskCrash::Torn);
}

#[test]
fn a_disk_that_dies_loses_nothing_acknowledged() {
    check_every_call(DiskFault::ForEver, |_| DiskCrash::DropUnsynced);
    check_every_call(DiskFault::ForEver, DiskCrash::Torn);
}

#[test]
fn a_process_that_dies_at_any_call_loses_nothing_acknowledged() {
    check_every_call(DiskFault::ForEver, |_| DiskCrash::KeepAll);
}

#[test]
fn a_bit_that_flips_on_the_way_never_becomes_a_wrong_record() {
    let calls = {
        let disk = MemoryDisk::new();
        work(&disk, &mut BTreeMap::new()).unwrap();
        disk.calls()
    };
    for call in 1..=calls {
        let disk = MemoryDisk::new();
        disk.fail_at(call, DiskFault::FlipRead);
        let mut expected = BTreeMap::new();
        // `work` panics on a wrong record. An unreadable frame is only an error, which is allowed.
        drop(work(&disk, &mut expected));
        disk.crash(DiskCrash::DropUnsynced);
        let (log, _) = open(&disk).unwrap();
        scan(&log);
    }
}

#[test]
fn after_a_failed_sync_nothing_is_appended_any_more() {
    let disk = MemoryDisk::new();
    let (mut log, _) = open(&disk).unwrap();
    let kept = append(&mut log, 0..1).unwrap();
    disk.fail_at(2, DiskFault::Once);
    assert!(matches!(
        append(&mut log, 1..2),
        Err(LogError::Stopped(Some(_)))
    ));
    assert!(log.is_stopped());
    for _ in 0..2 {
        assert!(matches!(
            append(&mut log, 2..3),
            Err(LogError::Stopped(None))
        ));
        assert!(matches!(
            log.seal(Stamp::ZERO),
            Err(LogError::Stopped(None))
        ));
    }
    check_all(&log, &BTreeMap::from([(0, kept[0])]));
    let (records, _) = scan(&log);
    assert_eq!(records.len(), 1, "what is not durable is not served");
}

#[test]
fn nothing_is_acknowledged_once_the_folder_is_deleted_moved_or_replaced() {
    let faults: [fn(&Path); 3] = [
        |dir| std::fs::remove_dir_all(dir).unwrap(),
        |dir| std::fs::rename(dir, dir.with_extension("moved")).unwrap(),
        |dir| {
            let segment = dir.join(segment::file_name(1, 0));
            std::fs::copy(&segment, dir.join("copy")).unwrap();
            std::fs::rename(dir.join("copy"), segment).unwrap();
        },
    ];
    for fault in faults {
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path().join("wal");
        let disk = Arc::new(crate::disk::StdDisk);
        let (mut log, _) = LogWriter::open(disk, &dir, SMALL, STORE).unwrap();
        append(&mut log, 0..1).unwrap();
        fault(&dir);
        let refused = append(&mut log, 1..2).unwrap_err();
        assert!(matches!(refused, LogError::Stopped(Some(_))), "{refused}");
        assert!(log.is_stopped());
    }
}
