//! Invariants of a log that is opened on files with any content.
//!
//! Nothing panics. A folder is refused only for a reason that an operator can act on. Every served
//! frame exists in a segment, including its CRC. Scans, resumed scans, verification and reads by
//! position agree. Served and appended frames survive an append, a compaction, a crash and a
//! restart.

mod folder;
mod forge;

use folder::{DIR, Plan, SETTINGS, STORE};
use model::{Home, RecordId, Stamp};
use std::collections::BTreeMap;
use std::io;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;
use storage::disk::{DiskCrash, MemoryDisk};
use storage::log::{
    ArchiveKind, Frame, FrameReadError, LogError, LogPosition, LogReader, LogRecovery, LogWriter,
    RecordFrame, ScanItem,
};

/// Maximum number of reads at positions chosen by the fuzzer.
const READS_MAX: usize = 32;
/// Maximum steps of a scan or a scrub. On a log this small, more would mean an endless loop.
const STEPS_MAX: usize = 10_000;
/// Number of frames after which a scan is interrupted and resumed.
const STOP_AFTER: usize = 3;
/// File name suffix of a segment that was never compacted.
const FIRST_GENERATION: &str = "-0000.log";

/// File contents by file name. A segment's name begins with its number.
type Files = BTreeMap<String, Vec<u8>>;
/// Encoded frames by position. A forged compacted segment may have several frames at one position.
type Served = BTreeMap<LogPosition, Vec<Vec<u8>>>;

/// Panics if the log that `bytes` describe violates an invariant.
pub(crate) fn check(bytes: &[u8]) {
    let plan = Plan::of(bytes);
    let disk = plan.disk();
    let (mut log, recovery) = match open(&disk) {
        Ok(opened) => opened,
        Err(error) => return check_refusal(&error),
    };
    drop(recovery.to_string());
    let served = served(&log, &disk);
    check_ways(&log.reader(), &disk, &served);
    check_reads(&log.reader(), &disk, plan.places());

    let record = record();
    let Ok(positions) = log.append(&[record]) else {
        panic!("a log that opened takes no record")
    };
    let [at] = positions[..] else {
        panic!("one record has one position")
    };
    assert!(!served.contains_key(&at), "{at} names two frames");
    if plan.compacts() && is_in_order(&log.reader()) {
        for number in log.sealed_segments() {
            log.compactor()
                .compact(number, Stamp::ZERO, &mut |_, _| true)
                .map_or_else(check_compaction, drop);
        }
        check_kept(&served, &self::served(&log, &disk));
    }
    drop(log);

    disk.crash(DiskCrash::DropUnsynced);
    let (log, _) = open(&disk)
        .unwrap_or_else(|error| panic!("a log that was open does not open again: {error}"));
    let length = u32::try_from(record.length()).unwrap_or(u32::MAX);
    let read = log
        .reader()
        .read(at, length)
        .unwrap_or_else(|error| panic!("the appended frame is lost: {error}"));
    assert_eq!(read.frame(), record);
    check_kept(&served, &self::served(&log, &disk));
}

fn open(disk: &MemoryDisk) -> Result<(LogWriter, LogRecovery), LogError> {
    LogWriter::open(Arc::new(disk.clone()), Path::new(DIR), SETTINGS, STORE)
}

/// Builds the frame that is appended to every log.
fn record() -> Frame<'static> {
    let home = Home::of_bytes(b"appended");
    let stamp = Stamp::from_bits(9);
    let id = RecordId([9; 32]);
    Frame::Record(RecordFrame {
        home,
        stamp,
        kind: ArchiveKind::Vote,
        id,
        archive: b"appended later",
    })
}

fn encoded(at: LogPosition, frame: &Frame<'_>) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(frame.length());
    frame.encode(at.at, &mut bytes);
    bytes
}

/// Asserts that the log failed to open for an allowed reason: it comes from a newer release or
/// another store, or has no recognisable segment.
fn check_refusal(error: &LogError) {
    let unreadable = matches!(error, LogError::Unnamed)
        || matches!(
            error,
            LogError::Io { source, .. } if source.kind() == io::ErrorKind::InvalidData
        );
    let later = matches!(
        error,
        LogError::Upgrade { .. } | LogError::Version { .. } | LogError::Later { .. }
    );
    let other = later || matches!(error, LogError::ForeignSegment { .. });
    assert!(unreadable || other, "refused: {error:?}");
}

/// Asserts that compaction failed for an allowed reason: a frame of a newer release, or a missing
/// segment.
fn check_compaction(error: LogError) {
    assert!(
        matches!(error, LogError::Upgrade { .. } | LogError::NotSealed(_)),
        "not compacted: {error:?}"
    );
}

/// Scans the log up to any frame of a newer release, checks each frame against the files, and
/// returns the frames.
fn served(log: &LogWriter, disk: &MemoryDisk) -> Served {
    let files = folder::read(disk);
    let mut served = Served::new();
    let scanned = log.reader().scan(LogPosition::START, &mut |item| {
        keep(&files, &item, &mut served);
        ControlFlow::Continue(())
    });
    assert!(
        scanned.is_ok() || matches!(scanned, Err(FrameReadError::Upgrade { .. })),
        "not scanned: {scanned:?}"
    );
    served
}

/// Checks that resumed scans, scrubs and reads by position return the same frames as a full scan.
fn check_ways(reader: &LogReader, disk: &MemoryDisk, served: &Served) {
    let files = folder::read(disk);
    if let Some(stopping) = stop_by_stop(reader, &files) {
        assert_eq!(stopping, *served);
        for bytes_max in [u64::MAX, 1] {
            assert_eq!(scrubbed(reader, &files, bytes_max), *served);
        }
    }
    for (at, frames) in served {
        for frame in frames {
            match reader.read(*at, u32::try_from(frame.len()).unwrap_or(u32::MAX)) {
                Ok(read) => assert!(
                    frames.contains(&encoded(*at, &read.frame())),
                    "{at} is read as another frame"
                ),
                // A forged offset table with a valid CRC may hide a frame, but can never yield a
                // wrong one.
                Err(error) => assert!(
                    is_compacted(&files, *at),
                    "{at} was scanned and cannot be read: {error}"
                ),
            }
        }
    }
}

/// Whether frame positions ascend. In a forged compacted segment they may not, and compacting it
/// again then hides frames.
fn is_in_order(reader: &LogReader) -> bool {
    let mut last = LogPosition::START;
    let mut ascend = true;
    let scanned = reader.scan(LogPosition::START, &mut |item| {
        if let ScanItem::Frame(at, frame) = item
            && !matches!(frame, Frame::Seal { .. } | Frame::Offsets { .. })
        {
            ascend &= last < at;
            last = at;
        }
        ControlFlow::Continue(())
    });
    scanned.is_ok() && ascend
}

/// Scans the log, stopping and resuming every `STOP_AFTER` frames; `None` if a frame is from a
/// newer release.
fn stop_by_stop(reader: &LogReader, files: &Files) -> Option<Served> {
    let mut served = Served::new();
    let mut from = LogPosition::START;
    for _ in 0..STEPS_MAX {
        let mut frames = 0;
        let mut stopped = false;
        let scanned = reader.scan(from, &mut |item| {
            keep(files, &item, &mut served);
            frames += usize::from(matches!(item, ScanItem::Frame(..)));
            // Never stop in a compacted segment: a forged one may use a position twice, and
            // resuming would skip the second frame.
            stopped = frames >= STOP_AFTER
                && matches!(item, ScanItem::Frame(at, _) if !is_compacted(files, at));
            if stopped {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        });
        match scanned {
            Ok(next) if stopped => from = next,
            Ok(_) => return Some(served),
            Err(_) => return None,
        }
    }
    panic!("a scan does not come to an end");
}

/// Verifies the log in steps of `bytes_max`.
fn scrubbed(reader: &LogReader, files: &Files, bytes_max: u64) -> Served {
    let mut served = Served::new();
    let mut scrubber = reader.scrubber();
    for _ in 0..STEPS_MAX {
        match scrubber.step(bytes_max, &mut |item| keep(files, &item, &mut served)) {
            Ok(progress) if progress.complete => return served,
            Ok(_) => {}
            Err(error) => panic!("scanned, but not verified: {error}"),
        }
    }
    panic!("a scrub does not come to an end");
}

/// Checks a scanned frame against the files, and adds it to `served`. Seals and offset tables are
/// not added, since they may share a position with another frame.
fn keep(files: &Files, item: &ScanItem<'_>, served: &mut Served) {
    let ScanItem::Frame(at, frame) = item else {
        return;
    };
    let bytes = encoded(*at, frame);
    check_stands(files, *at, &bytes);
    if !matches!(frame, Frame::Seal { .. } | Frame::Offsets { .. }) {
        served.entry(*at).or_default().push(bytes);
    }
}

/// Asserts that the encoded `frame`, including its CRC, occurs in its segment's file.
fn check_stands(files: &Files, at: LogPosition, frame: &[u8]) {
    let Some((name, file)) = file_of(files, at) else {
        panic!("{at} is in no file")
    };
    let stands = if name.ends_with(FIRST_GENERATION) {
        let from = usize::try_from(at.at).unwrap_or(usize::MAX);
        file.get(from..).is_some_and(|rest| rest.starts_with(frame))
    } else {
        // Compare the first eight bytes as one number first, because slice comparisons are slow
        // under a sanitizer.
        let head = frame.first_chunk::<8>();
        file.windows(frame.len())
            .any(|window| window.first_chunk() == head && window == frame)
    };
    assert!(stands, "the frame served at {at} does not stand there");
}

/// Returns the name and content of the first file for the segment of `at`; `None` if there is none.
fn file_of(files: &Files, at: LogPosition) -> Option<(&String, &Vec<u8>)> {
    let number = format!("{:010}-", at.segment);
    files
        .range(number.clone()..)
        .next()
        .filter(|(name, _)| name.starts_with(&number))
}

fn is_compacted(files: &Files, at: LogPosition) -> bool {
    file_of(files, at).is_some_and(|(name, _)| !name.ends_with(FIRST_GENERATION))
}

/// Reads at positions chosen by the fuzzer, and checks every returned frame against the files.
fn check_reads(
    reader: &LogReader,
    disk: &MemoryDisk,
    places: impl Iterator<Item = (LogPosition, u32)>,
) {
    let files = folder::read(disk);
    for (at, length) in places.take(READS_MAX) {
        if let Ok(read) = reader.read(at, length) {
            let bytes = encoded(at, &read.frame());
            assert_eq!(
                (read.position(), bytes.len()),
                (at, usize::try_from(length).unwrap_or(usize::MAX))
            );
            check_stands(&files, at, &bytes);
        }
    }
}

/// Checks that everything in `earlier` is in `later`.
fn check_kept(earlier: &Served, later: &Served) {
    for (at, frames) in earlier {
        assert_eq!(
            later.get(at),
            Some(frames),
            "what was served at {at} before"
        );
    }
}
