//! Following the log yields each frame once and in order, whatever happens to the log meanwhile.

use super::*;

/// Reads up to `until`. Returns the record numbers and the count of damaged ranges.
fn read_on(tail: &mut LogTail, until: LogPosition) -> (Vec<u64>, usize) {
    let mut seen = Vec::new();
    let mut damages = 0;
    let mut visit = |item: ScanItem<'_>| match item {
        ScanItem::Frame(_, Frame::Record(record)) => {
            seen.push(u64::from_le_bytes(record.id.0[..8].try_into().unwrap()));
        }
        ScanItem::Frame(..) => {}
        ScanItem::Damage(_) => damages += 1,
    };
    while tail.next(until, &mut visit).unwrap() {}
    (seen, damages)
}

#[test]
fn each_frame_comes_once_through_new_segments_compactions_and_restarts() {
    for stride in [1, 3, 7, 20] {
        let disk = MemoryDisk::new();
        let (mut log, _) = open(&disk).unwrap();
        append(&mut log, 0..5).unwrap();
        let mut tail = log.reader().tail(log.end());
        let mut seen = Vec::new();
        for n in 5..120_u64 {
            append(&mut log, n..n + 1).unwrap();
            if n % 17 == 0 {
                for segment in log.sealed_segments() {
                    log.compactor()
                        .compact(segment, Stamp::ZERO, &mut |_, _| true)
                        .unwrap();
                }
            }
            if n % 41 == 0 {
                let position = tail.position();
                log.seal(Stamp::ZERO).unwrap();
                drop((log, tail));
                (log, _) = open(&disk).unwrap();
                tail = log.reader().tail(position);
            }
            if n % stride == 0 {
                seen.extend(read_on(&mut tail, log.end()).0);
                assert_eq!(tail.position(), log.end());
                let calls = disk.calls();
                assert_eq!(read_on(&mut tail, log.end()), (vec![], 0));
                assert_eq!(disk.calls(), calls, "nothing new costs nothing");
            }
        }
        seen.extend(read_on(&mut tail, log.end()).0);
        assert_eq!(seen, (5..120).collect::<Vec<_>>(), "every {stride}");
    }
}

#[test]
fn nothing_after_the_end_that_was_given_is_read() {
    let disk = MemoryDisk::new();
    let (mut log, _) = open(&disk).unwrap();
    let mut tail = log.reader().tail(log.end());
    append(&mut log, 0..2).unwrap();
    let until = log.end();
    append(&mut log, 2..60).unwrap();
    assert_eq!(read_on(&mut tail, until).0, [0, 1]);
    assert_eq!(read_on(&mut tail, log.end()).0, (2..60).collect::<Vec<_>>());
}
