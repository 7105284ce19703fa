//! Flips every byte of a log in turn. Each flip must be reported or harmless, and never served.

use super::*;

/// A small log with a compacted, a sealed and an open segment. `clean` selects a clean shutdown.
fn small(clean: bool) -> (MemoryDisk, BTreeMap<u64, LogPosition>) {
    let disk = MemoryDisk::new();
    let settings = LogSettings {
        segment_bytes_max: 1024,
        batch_bytes_max: 700,
        version_max: FIRST_VERSION,
    };
    let (mut log, _) =
        LogWriter::open(Arc::new(disk.clone()), Path::new(DIR), settings, STORE).unwrap();
    let mut expected = BTreeMap::new();
    let mut n = 0;
    while log.sealed_segments().len() < 2 || log.end().at < 500 {
        expected.extend((n..n + 2).zip(append(&mut log, n..n + 2).unwrap()));
        n += 2;
    }
    let mut dropped = BTreeMap::new();
    let mut keep = |at: LogPosition, frame: &Frame<'_>| {
        let drop = at == expected[&1];
        drop.then(|| dropped.insert(at, frame.length()));
        !drop
    };
    log.compactor().compact(1, Stamp::ZERO, &mut keep).unwrap();
    expected.remove(&1);
    if clean {
        log.seal(Stamp::ZERO).unwrap();
    }
    drop(log);
    disk.crash(DiskCrash::DropUnsynced);
    (disk, expected)
}

/// The damage reported by opening and verifying a log.
fn reported(log: &LogWriter, recovery: &LogRecovery) -> Vec<LogDamage> {
    let mut damages = recovery.damages.clone();
    log.reader()
        .verify(&mut |item| {
            if let ScanItem::Damage(damage) = item {
                damages.push(damage)
            }
        })
        .unwrap();
    damages
}

/// Flips each byte of each file in turn, and checks the log after opening it.
fn flip_every_byte(clean: bool) {
    let (original, expected) = small(clean);
    for name in original.list(Path::new(DIR)).unwrap() {
        let path = Path::new(DIR).join(&name);
        for offset in 0..usize::try_from(original.file_length(&path).unwrap()).unwrap() {
            let disk = original.fork();
            assert!(disk.flip(&path, offset, 1 << (offset % 8)));
            check_flipped(&disk, &expected, &name, offset);
        }
    }
}

fn check_flipped(
    disk: &MemoryDisk,
    expected: &BTreeMap<u64, LogPosition>,
    name: &str,
    offset: usize,
) {
    let place = format!("{name} at {offset}");
    let (log, recovery) = open(disk).unwrap_or_else(|error| panic!("{place}: {error}"));
    let damages = reported(&log, &recovery);
    let at = u32::try_from(offset).unwrap();
    let covers = |damage: &LogDamage| match damage.kind {
        DamageKind::Manifest => name == "MANIFEST",
        DamageKind::SegmentHeader => at < 64,
        DamageKind::BatchesMissing => true,
        DamageKind::SegmentMissing => false,
        DamageKind::Frames | DamageKind::Padding | DamageKind::Tail => {
            damage.from <= at && at < damage.to
        }
    };
    assert!(damages.iter().any(covers), "{place}: {damages:?}");
    // A scan serves no wrong record, and misses at most the one that the flip hit.
    let (found, _) = scan(&log);
    let missing: Vec<_> = expected.keys().filter(|n| !found.contains_key(n)).collect();
    assert!(missing.len() <= 1, "{place}: {missing:?} are missing");
    let reader = log.reader();
    let mut unread = 0;
    for (n, position) in expected {
        match reader.read(*position, length(*n)) {
            Ok(frame) => assert!(is_record(&frame.frame(), *n), "{place}: a wrong record {n}"),
            Err(FrameReadError::Damaged(_) | FrameReadError::Gone(_)) => unread += 1,
            Err(error) => panic!("{place}: {error}"),
        }
    }
    let cut = recovery.cut_bytes > 0;
    assert!(
        cut || unread <= 1 || name.starts_with("0000000001-0001"),
        "{place}: {unread} are not read"
    );
    drop(reader);
    drop(log);
    open(disk).unwrap();
}

#[test]
fn a_flipped_byte_after_a_crash_is_reported_and_never_served() {
    flip_every_byte(false);
}

#[test]
fn a_flipped_byte_after_a_clean_stop_is_reported_and_never_served() {
    flip_every_byte(true);
}

#[test]
fn a_flip_in_a_live_log_is_never_served() {
    let (original, expected) = small(false);
    for name in original
        .list(Path::new(DIR))
        .unwrap()
        .iter()
        .filter(|name| name.ends_with(".log"))
    {
        let path = Path::new(DIR).join(name);
        for offset in 64..usize::try_from(original.file_length(&path).unwrap()).unwrap() {
            let disk = original.fork();
            let (log, _) = open(&disk).unwrap();
            disk.flip(&path, offset, 0x10);
            let (found, _) = scan(&log);
            assert!(
                expected.keys().filter(|n| !found.contains_key(n)).count() <= 1,
                "{name} at {offset}"
            );
            let read = |(n, at): (&u64, &LogPosition)| match log.reader().read(*at, length(*n)) {
                Ok(frame) => assert!(is_record(&frame.frame(), *n)),
                Err(error) => assert!(
                    matches!(error, FrameReadError::Damaged(_) | FrameReadError::Gone(_)),
                    "{error}"
                ),
            };
            expected.iter().for_each(read);
        }
    }
}

#[test]
fn a_damaged_last_batch_is_copied_aside_and_its_whole_frames_are_kept() {
    let disk = MemoryDisk::new();
    let (mut log, _) = open(&disk).unwrap();
    append(&mut log, 0..2).unwrap();
    let last = append(&mut log, 2..5).unwrap();
    let end = log.end();
    drop(log);
    let path = Path::new(DIR).join("0000000001-0000.log");
    disk.flip(&path, usize::try_from(last[1].at).unwrap() + 30, 4);
    let (log, recovery) = open(&disk).unwrap();
    let [damage] = recovery.damages.as_slice() else {
        panic!("{recovery}")
    };
    assert_eq!(
        (damage.kind, damage.from, damage.to),
        (DamageKind::Tail, last[0].at - 32, end.at)
    );
    assert_eq!(
        (recovery.salvaged, recovery.cut_bytes),
        (2, u64::from(damage.to - damage.from))
    );
    let (found, damages) = scan(&log);
    assert_eq!(found.keys().copied().collect::<Vec<_>>(), [0, 1, 2, 4]);
    assert_eq!(damages, []);
    assert!(found[&4][0] > end, "a position is not used twice");
    for (n, at) in (2..5).zip(&last) {
        assert!(log.reader().read(*at, length(n)).is_err());
    }
}

#[test]
fn a_missing_manifest_is_made_anew_and_nothing_is_lost() {
    let (disk, expected) = small(true);
    disk.remove(&Path::new(DIR).join("MANIFEST")).unwrap();
    let (log, recovery) = open(&disk).unwrap();
    assert_eq!(recovery.store, STORE);
    assert!(
        matches!(
            recovery.damages.as_slice(),
            [LogDamage {
                kind: DamageKind::Manifest,
                ..
            }]
        ),
        "{recovery}"
    );
    check_all(&log, &expected);
    drop(log);
    assert_eq!(open(&disk).unwrap().1.damages, []);
}

#[test]
fn a_missing_segment_is_reported_and_the_others_are_served() {
    let (disk, expected) = small(true);
    disk.remove(&Path::new(DIR).join("0000000002-0000.log"))
        .unwrap();
    let (log, recovery) = open(&disk).unwrap();
    let kinds: Vec<_> = recovery
        .damages
        .iter()
        .map(|damage| (damage.kind, damage.segment))
        .collect();
    assert_eq!(kinds, [(DamageKind::SegmentMissing, 2)]);
    check_all(
        &log,
        &expected
            .into_iter()
            .filter(|(_, at)| at.segment != 2)
            .collect(),
    );
}

#[test]
fn a_segment_of_another_store_is_refused() {
    let (disk, _) = small(true);
    let other = MemoryDisk::new();
    let (mut log, _) =
        LogWriter::open(Arc::new(other.clone()), Path::new(DIR), SMALL, [9; 16]).unwrap();
    append(&mut log, 0..1).unwrap();
    drop(log);
    let name = Path::new(DIR).join("0000000001-0000.log");
    let mut bytes = vec![0; usize::try_from(other.file_length(&name).unwrap()).unwrap()];
    other
        .open(&name)
        .unwrap()
        .read_exact_at(&mut bytes, 0)
        .unwrap();
    disk.create(&Path::new(DIR).join("0000000009-0000.log"))
        .unwrap()
        .write_all_at(&bytes, 0)
        .unwrap();
    assert!(matches!(open(&disk), Err(LogError::ForeignSegment { .. })));
}

/// A log in which a torn batch was cut once, and whose last batch is torn again. Returns what was
/// acknowledged, and where the torn batch begins.
fn torn_twice(path: &Path) -> (MemoryDisk, BTreeMap<u64, LogPosition>, u32) {
    let disk = MemoryDisk::new();
    let mut expected = BTreeMap::new();
    let mut torn_at = 0;
    for n in [1, 6] {
        let (mut log, _) = open(&disk).unwrap();
        expected.extend((n..n + 2).zip(append(&mut log, n..n + 2).unwrap()));
        torn_at = log.end().at;
        let torn = append(&mut log, n + 10..n + 11).unwrap();
        drop(log);
        disk.flip(path, usize::try_from(torn[0].at).unwrap() + 30, 4);
    }
    (disk, expected, torn_at)
}

#[test]
fn a_flipped_byte_before_a_torn_batch_costs_no_record_but_its_own() {
    let path = Path::new(DIR).join("0000000001-0000.log");
    for at in 64..torn_twice(&path).2 {
        let (disk, mut expected, _) = torn_twice(&path);
        disk.flip(&path, usize::try_from(at).unwrap(), 4);
        expected.retain(|n, place| !(place.at..place.at + length(*n)).contains(&at));
        let (mut log, _) = open(&disk).unwrap();
        expected.extend((20..21).zip(append(&mut log, 20..21).unwrap()));
        drop(log);
        check_all(&open(&disk).unwrap().0, &expected);
    }
}

#[test]
fn a_damaged_header_of_the_last_batch_costs_no_record_that_ends_in_zeros() {
    let path = Path::new(DIR).join("0000000001-0000.log");
    for archive in [vec![], vec![7, 0, 0, 0], vec![0; 300]] {
        let disk = MemoryDisk::new();
        let (mut log, _) = open(&disk).unwrap();
        append(&mut log, 1..3).unwrap();
        let last = record(3, &archive);
        let at = log.append(&[last]).unwrap()[0].at;
        drop(log);
        disk.flip(&path, usize::try_from(at).unwrap() - 10, 4);
        let (log, _) = open(&disk).unwrap();
        let mut is_kept = false;
        let scan = log.reader().scan(LogPosition::START, &mut |item| {
            is_kept |= matches!(item, ScanItem::Frame(_, frame) if frame == last);
            ControlFlow::Continue(())
        });
        scan.unwrap();
        assert!(is_kept, "{} bytes", archive.len());
    }
}
