//! Rows save space, and readers cannot tell them from separate frames.

use super::*;
use model::{AgentId, Timestamp};
use proptest::prelude::*;

const ROOMY: LogSettings = LogSettings {
    segment_bytes_max: 256 << 10,
    batch_bytes_max: 32 << 10,
    ..SMALL
};
const SUBJECT: &[u8] = b"person://ada-lovelace";

fn open_roomy(disk: &MemoryDisk, version: u16) -> LogWriter {
    let (log, _) = LogWriter::open(Arc::new(disk.clone()), Path::new(DIR), ROOMY, STORE).unwrap();
    log.raise(version).unwrap();
    log
}

/// Bytes that are laid out like a claim: author, subject, value, signature and fixed fields.
pub(super) fn claim(n: u64) -> Vec<u8> {
    let fields = [b"time and source".as_slice(), &[0; 100], &n.to_le_bytes()].concat();
    let value = value(n);
    let signature = [n, !n].map(|half| *blake3::hash(&half.to_le_bytes()).as_bytes());
    [&[9; 32], SUBJECT, &value, signature.as_flattened(), &fields].concat()
}

fn value(n: u64) -> Vec<u8> {
    let digits = blake3::hash(n.to_string().as_bytes()).to_hex();
    digits.as_bytes()[..8 + usize::try_from(n % 3 * 9).unwrap()].to_vec()
}

pub(super) fn records(archives: &[Vec<u8>]) -> Vec<Frame<'_>> {
    (0..).zip(archives).map(|(n, it)| record(n, it)).collect()
}

pub(super) fn erasure(n: u64) -> (RecordId, Frame<'static>) {
    let frame = Frame::Erased {
        home: Home::of_bytes(b"x"),
        stamp: Stamp::from_bits(n),
        id: id(n),
        signatures: [1; 32],
        eraser: AgentId([2; 32]),
        erased_at: Timestamp::from_ms(3).unwrap(),
    };
    (id(n), frame)
}

fn length_of(frame: &Frame<'_>) -> u32 {
    u32::try_from(frame.length()).unwrap()
}

/// Checks that every way of reading gives exactly these frames.
fn check(log: &LogWriter, expected: &[(LogPosition, Frame<'_>)]) {
    let reader = log.reader();
    for (at, frame) in expected {
        assert_eq!(reader.read(*at, length_of(frame)).unwrap().frame(), *frame);
        reader.read(*at, length_of(frame) + 1).unwrap_err();
    }
    let places = Vec::from_iter(expected.iter().map(|(at, frame)| (*at, length_of(frame))));
    let mut visited = 0;
    reader.read_each(&places, &mut |number, frame| {
        assert_eq!((number, frame), (visited, expected[visited].1));
        visited += 1;
    });
    assert_eq!(visited, expected.len());

    // The scan stops after each frame, and so resumes in the middle of rows.
    let mut from = LogPosition::START;
    for wanted in expected.iter().map(Some).chain([None]) {
        let mut is_found = false;
        let scanned = reader.scan(from, &mut |item| match item {
            ScanItem::Damage(damage) => panic!("{damage}"),
            ScanItem::Frame(_, Frame::Seal { .. } | Frame::Offsets { .. }) => {
                ControlFlow::Continue(())
            }
            ScanItem::Frame(at, frame) => {
                assert_eq!(Some(&(at, frame)), wanted);
                assert!(reader.vouches_for(at).unwrap());
                is_found = true;
                ControlFlow::Break(())
            }
        });
        from = scanned.unwrap();
        assert_eq!(is_found, wanted.is_some());
    }
}

fn stored<'a>(log: &mut LogWriter, frames: &[Frame<'a>]) -> Vec<(LogPosition, Frame<'a>)> {
    let positions = log.append(frames).unwrap();
    positions.into_iter().zip(frames.iter().copied()).collect()
}

fn compact(log: &LogWriter) -> SegmentCompaction {
    let keep_all = &mut |_, _: &Frame<'_>| true;
    log.compactor().compact(1, Stamp::ZERO, keep_all).unwrap()
}

fn first_file(generation: u32) -> std::path::PathBuf {
    Path::new(DIR).join(segment::file_name(1, generation))
}

fn count(bytes: &[u8], text: &[u8]) -> usize {
    bytes.windows(text.len()).filter(|it| *it == text).count()
}

#[test]
fn a_row_stores_its_common_bytes_once_but_only_from_its_format_version_on() {
    let archives = Vec::from_iter((0..40).map(claim));
    for (version, copies) in [(WITH_ROWS - 1, 40), (WITH_ROWS, 2)] {
        let disk = MemoryDisk::new();
        let mut log = open_roomy(&disk, version);
        let expected = stored(&mut log, &records(&archives));
        check(&log, &expected);
        let bytes = disk.read_small(&first_file(0), u64::MAX).unwrap();
        assert_eq!(count(&bytes, SUBJECT), copies);
        assert_eq!(count(&bytes, b"time and source"), copies);
    }
}

#[test]
fn compaction_converts_an_old_segment_once_and_keeps_its_positions() {
    let archives = Vec::from_iter((0..700).map(claim));
    let disk = MemoryDisk::new();
    let mut log = open_roomy(&disk, FIRST_VERSION);
    let expected = stored(&mut log, &records(&archives));
    log.roll_early().unwrap();
    assert_eq!(log.compactor().to_convert(), [0; 0]);
    log.raise(WITH_ROWS).unwrap();
    assert_eq!(log.compactor().to_convert().first(), Some(&1));
    let converted = compact(&log);
    assert!(
        converted.bytes_after * 2 < converted.bytes_before,
        "{converted:?}"
    );
    assert_eq!(log.compactor().to_convert(), [0; 0]);
    check(&log, &expected);

    // A scan that resumes near the end reads no earlier batch, and so misses the damage there.
    let file = disk.open(&first_file(1)).unwrap();
    file.write_all_at(b"damage", 200).unwrap();
    for (from, finds_damage) in [(0, true), (699, false)] {
        let scanned = log.reader().scan(expected[from].0, &mut |item| {
            assert_eq!(matches!(item, ScanItem::Damage(_)), finds_damage);
            ControlFlow::Break(())
        });
        scanned.unwrap();
    }
}

#[test]
fn the_claims_that_a_cut_takes_from_a_compacted_segment_are_damaged_and_not_gone() {
    let archives = Vec::from_iter((0..90).map(claim));
    let disk = MemoryDisk::new();
    let mut log = open_roomy(&disk, WITH_ROWS);
    let all = stored(&mut log, &records(&archives));
    log.roll_early().unwrap();
    let half = compact(&log).bytes_after / 2;
    let read = |log: &LogWriter, n: usize| log.reader().read(all[n].0, length_of(&all[n].1));
    read(&log, 89).unwrap();
    disk.open(&first_file(1)).unwrap().set_length(half).unwrap();
    assert!(matches!(read(&log, 89), Err(FrameReadError::Damaged(_))));
    drop(log);
    let log = open_roomy(&disk, WITH_ROWS);
    assert!(matches!(read(&log, 89), Err(FrameReadError::Damaged(_))));
    assert_eq!(read(&log, 5).unwrap().frame(), all[5].1);
}

#[test]
fn a_flipped_byte_damages_its_row_and_no_other() {
    let archives = Vec::from_iter((0..9).map(claim));
    let disk = MemoryDisk::new();
    let mut log = open_roomy(&disk, WITH_ROWS);
    let frames = records(&archives);
    let before = stored(&mut log, &frames[..3]);
    let hit = stored(&mut log, &frames[3..6]);
    let row = hit[0].0.at..log.end().at;
    let after = stored(&mut log, &frames[6..]);
    let file = disk.open(&first_file(0)).unwrap();
    let reader = log.reader();
    for offset in row.map(u64::from) {
        let mut byte = [0];
        file.read_exact_at(&mut byte, offset).unwrap();
        file.write_all_at(&[byte[0] ^ 1 << (offset % 8)], offset)
            .unwrap();
        for (at, frame) in &hit {
            let read = reader.read(*at, length_of(frame));
            assert!(matches!(read, Err(FrameReadError::Damaged(_))), "{offset}");
        }
        for (at, frame) in before.iter().chain(&after) {
            assert_eq!(reader.read(*at, length_of(frame)).unwrap().frame(), *frame);
        }
        let mut items = Vec::new();
        let is_frame = &mut |item: ScanItem<'_>| items.push(matches!(item, ScanItem::Frame(..)));
        reader.verify(is_frame).unwrap();
        assert_eq!(items, [true, true, true, false, true, true, true]);
        file.write_all_at(&byte, offset).unwrap();
    }
}

#[test]
fn claims_are_erased_one_by_one_in_a_copy_of_their_row() {
    for (cells, generation) in [(1, 0), (5, 0), (5, 1)] {
        let archives = Vec::from_iter((0..cells).map(claim));
        let disk = MemoryDisk::new();
        let mut log = open_roomy(&disk, WITH_ROWS);
        let mut expected = stored(&mut log, &records(&archives));
        log.roll_early().unwrap();
        if generation > 0 {
            compact(&log);
        }
        let path = first_file(generation);
        let mut bytes = disk.read_small(&path, u64::MAX).unwrap();
        for (place, n) in (0..cells).enumerate() {
            assert_eq!((count(&bytes, &value(n)), count(&bytes, SUBJECT)), (1, 1));
            let erased = BTreeMap::from([erasure(n)]);
            assert_eq!(erase_in_copy(&mut bytes, &erased), Ok(true));
            assert_eq!(erase_in_copy(&mut bytes, &erased), Ok(false));
            assert_eq!(count(&bytes, &value(n)), 0);
            disk.open(&path).unwrap().write_all_at(&bytes, 0).unwrap();
            expected[place].1 = erasure(n).1;
            check(&log, &expected);
        }
        assert_eq!(count(&bytes, SUBJECT), 0, "it goes with the last claim");
        compact(&log);
        check(&log, &expected);
    }
}

#[test]
fn an_earlier_release_refuses_rows_even_without_a_manifest() {
    let disk = MemoryDisk::new();
    stored(&mut open_roomy(&disk, WITH_ROWS), &records(&[claim(0)]));
    disk.remove(&Path::new(DIR).join("MANIFEST")).unwrap();
    let earlier = LogSettings {
        version_max: WITH_ROWS - 1,
        ..ROOMY
    };
    let refused = LogWriter::open(Arc::new(disk.clone()), Path::new(DIR), earlier, STORE);
    assert!(matches!(refused, Err(LogError::Upgrade { .. })));
    assert_eq!(open_roomy(&disk, FIRST_VERSION).version(), WITH_ROWS);
}

/// Archives with much in common, much that is nearly so, and any length.
fn archives() -> impl Strategy<Value = Vec<Vec<u8>>> {
    let bytes = |most| prop::collection::vec(prop::sample::select(vec![0, 0, 0, 1, 255]), 0..most);
    let middles = prop::collection::vec(prop_oneof![9 => bytes(90), 1 => bytes(9_000)], 1..40);
    (bytes(200), middles, bytes(200)).prop_map(|(head, middles, tail)| {
        let archive = |middle: &Vec<u8>| [&head[..], middle, &tail].concat();
        middles.iter().map(archive).collect()
    })
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_archives_and_stamps_read_back_also_after_some_were_dropped(
        archives in archives(),
        stamps in prop::collection::vec(any::<u64>(), 40),
        dropped in any::<u64>(),
    ) {
        let mut frames = records(&archives);
        for (frame, stamp) in frames.iter_mut().zip(stamps) {
            if let Frame::Record(record) = frame {
                record.stamp = Stamp::from_bits(stamp);
            }
        }
        let mut log = open_roomy(&MemoryDisk::new(), WITH_ROWS);
        let all = stored(&mut log, &frames);
        check(&log, &all);
        log.roll_early().unwrap();
        let stays = |frame: &Frame<'_>| dropped >> frame.record_id().unwrap().0[0] & 1 == 0;
        log.compactor().compact(1, Stamp::ZERO, &mut |_, frame| stays(frame)).unwrap();
        let (kept, gone): (Vec<_>, Vec<_>) = all.into_iter().partition(|(_, it)| stays(it));
        check(&log, &kept);
        for (at, frame) in gone {
            let read = log.reader().read(at, length_of(&frame));
            prop_assert!(matches!(read, Err(FrameReadError::Gone(_))));
        }
    }
}
