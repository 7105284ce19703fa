//! Erases records in a copy of a segment, such as one in a backup.
//!
//! Each record is overwritten with an `erased` frame, or in a row with an erased cell, and padded
//! with zeros. The copy keeps its length and all other frames keep their offsets, so it remains a
//! valid segment. In the live log, compaction removes erased records instead.

use super::batch::{BATCH_HEADER, BatchHeader, BatchOwner};
use super::bytes::wide;
use super::copy_reader::{CopiedBytes, CopyError};
use super::frame::{CheckedFrame, CopiedErasures, Frame};
use super::row::FrameContents;
use super::walk::{BatchPiece, pieces};
use model::RecordId;
use std::ops::Range;

/// The identity of a copied segment, and the records to erase in it.
struct CopiedSegment<'e> {
    owner: BatchOwner,
    compacted: bool,
    erased: &'e dyn CopiedErasures,
}

/// Erases records in `bytes`, a copy of a segment from its start to the end of a batch. Returns
/// whether anything was erased.
///
/// A damaged range that contains one of the ids is zeroed, since it may hold that record's body.
/// Scans all bytes once.
///
/// # Errors
///
/// Returns a [`CopyError`] if the segment's header is damaged or too new.
pub fn erase_in_copy(bytes: &mut [u8], erased: &dyn CopiedErasures) -> Result<bool, CopyError> {
    let copy = CopiedBytes::whole(bytes)?;
    let segment = CopiedSegment {
        owner: copy.owner,
        compacted: copy.compacted,
        erased,
    };
    let mut any = false;
    for stretch in copy.stretches() {
        if segment.erase(bytes, stretch.range.clone()) {
            any = true;
            // A damaged batch keeps its wrong CRC, so that the damage stays detectable.
            if let Some(header) = stretch.header.filter(|_| stretch.is_intact) {
                segment.update_crc(bytes, &stretch.range, header);
            }
        }
    }
    Ok(any)
}

impl CopiedSegment<'_> {
    /// Rewrites the header of the batch whose `frames` have changed.
    fn update_crc(&self, bytes: &mut [u8], frames: &Range<u32>, header: BatchHeader) {
        let header = BatchHeader {
            frames_crc: crc32c::crc32c(slice(bytes, frames)),
            ..header
        };
        put(
            bytes,
            frames.start - BATCH_HEADER,
            &header.encode(self.owner),
        );
    }

    /// Erases records among the frames in a stretch of `bytes`.
    fn erase(&self, bytes: &mut [u8], stretch: Range<u32>) -> bool {
        // The offsets to write at, each with its new bytes.
        let mut found = Vec::new();
        let base = stretch.start;
        pieces(
            slice(bytes, &stretch),
            base,
            self.compacted,
            &mut |piece| match piece {
                BatchPiece::Frame(offset, frame) => {
                    found.extend(self.replacement(frame).map(|new| (offset, new)));
                }
                BatchPiece::Bad(from, to) => {
                    if self.names_one(slice(bytes, &(from..to))) {
                        found.push((from, vec![0; wide(to - from)]));
                    }
                }
            },
        );
        for (offset, new) in &found {
            put(bytes, *offset, new);
        }
        !found.is_empty()
    }

    /// The bytes that replace a frame, as many as it has; `None` if it holds no record to erase.
    fn replacement(&self, checked: CheckedFrame<'_>) -> Option<Vec<u8>> {
        let record = match FrameContents::of(checked).ok()? {
            FrameContents::Row(row) => return row.erasing(self.erased),
            FrameContents::Plain {
                frame: Frame::Record(record) | Frame::Hint(record),
                ..
            } => record,
            FrameContents::Plain { .. } | FrameContents::Tombstones(_) => return None,
        };
        let erasure = self.erased.of_record(&record)?;
        let mut new = Vec::new();
        // A record includes a signature, so its frame is longer than its `erased` frame.
        if erasure.length() <= checked.bytes.len() {
            erasure.encode(checked.header.at, &mut new);
        }
        new.resize(checked.bytes.len(), 0);
        Some(new)
    }

    /// Whether `bytes` contain the id of a record to erase.
    fn names_one(&self, bytes: &[u8]) -> bool {
        let mut ids = bytes.array_windows::<{ RecordId::LENGTH }>();
        ids.any(|id| self.erased.of_id(&RecordId(*id)).is_some())
    }
}

fn slice<'b>(bytes: &'b [u8], range: &Range<u32>) -> &'b [u8] {
    bytes
        .get(wide(range.start)..wide(range.end))
        .unwrap_or_default()
}

fn put(bytes: &mut [u8], at: u32, new: &[u8]) {
    let place = bytes.get_mut(wide(at)..).unwrap_or_default();
    place.iter_mut().zip(new).for_each(|(old, new)| *old = *new);
}

#[cfg(test)]
mod tests {
    use super::super::batch::BATCH_MAGIC;
    use super::super::bytes::{align, narrow};
    use super::super::{ArchiveKind, LogPosition, LogSettings, LogWriter, RecordFrame, ScanItem};
    use super::*;
    use crate::disk::{Disk, MemoryDisk};
    use model::{AgentId, Home, Stamp, Timestamp};
    use std::collections::BTreeMap;
    use std::ops::ControlFlow;
    use std::path::Path;
    use std::sync::Arc;

    const SECRET: &[u8] = b"has to go";
    const FILE: [&str; 2] = ["/wal/0000000001-0000.log", "/wal/0000000001-0001.log"];

    /// The body of record `n`. Every third record contains the secret.
    fn archive(n: u8) -> Vec<u8> {
        let text = if n.is_multiple_of(3) {
            SECRET
        } else {
            b"may stay!"
        };
        [text.to_vec(), vec![n; 120 + usize::from(n)]].concat()
    }

    fn erasure(n: u8) -> (RecordId, Frame<'static>) {
        let id = RecordId([n; 32]);
        let frame = Frame::Erased {
            home: Home::GLOBAL,
            stamp: Stamp::from_bits(u64::from(n)),
            id,
            signatures: [1; 32],
            eraser: AgentId([2; 32]),
            erased_at: Timestamp::from_ms(3).unwrap(),
        };
        (id, frame)
    }

    fn open(disk: &MemoryDisk) -> LogWriter {
        let settings = LogSettings {
            segment_bytes_max: 8 << 10,
            ..LogSettings::default()
        };
        let opened = LogWriter::open(Arc::new(disk.clone()), Path::new("/wal"), settings, [7; 16]);
        opened.unwrap().0
    }

    /// A log with 60 records, three per batch, in a sealed segment and its successor.
    fn filled() -> MemoryDisk {
        let disk = MemoryDisk::new();
        let mut log = open(&disk);
        for first in (0..60).step_by(3) {
            let archives: Vec<_> = (first..first + 3).map(|n| (n, archive(n))).collect();
            let frame = |(n, archive): &'static (u8, Vec<u8>)| {
                let record = RecordFrame {
                    home: Home::GLOBAL,
                    stamp: Stamp::from_bits(u64::from(*n)),
                    kind: ArchiveKind::Assertion,
                    id: RecordId([*n; 32]),
                    archive,
                };
                if n.is_multiple_of(2) {
                    Frame::Record(record)
                } else {
                    Frame::Hint(record)
                }
            };
            let frames: Vec<_> = archives.leak().iter().map(frame).collect();
            log.append(&frames).unwrap();
        }
        assert!(log.sealed_segments().contains(&1));
        disk
    }

    fn read(disk: &MemoryDisk, path: &str) -> Vec<u8> {
        disk.read_small(Path::new(path), u64::MAX).unwrap()
    }

    fn holds(bytes: &[u8], text: &[u8]) -> bool {
        bytes.windows(text.len()).any(|window| window == text)
    }

    /// Scans the first segment. Returns the ids by position (`true` if erased), and the number of
    /// damaged ranges.
    fn scanned(disk: &MemoryDisk) -> (BTreeMap<LogPosition, (RecordId, bool)>, usize) {
        let mut found = BTreeMap::new();
        let mut damaged = 0;
        let scan = open(disk).reader().scan(LogPosition::START, &mut |item| {
            match item {
                ScanItem::Damage(_) => damaged += 1,
                ScanItem::Frame(at, _) if at.segment > 1 => return ControlFlow::Break(()),
                ScanItem::Frame(at, Frame::Record(record) | Frame::Hint(record)) => {
                    found.insert(at, (record.id, false));
                }
                ScanItem::Frame(at, Frame::Erased { id, .. }) => {
                    found.insert(at, (id, true));
                }
                ScanItem::Frame(..) => {}
            }
            ControlFlow::Continue(())
        });
        scan.unwrap();
        (found, damaged)
    }

    #[test]
    fn a_copy_has_an_erasure_in_the_place_of_each_body_and_all_else_as_it_was() {
        let erased: BTreeMap<_, _> = (0..60).step_by(3).map(erasure).collect();
        for compacted in [false, true] {
            let disk = filled();
            if compacted {
                let compactor = open(&disk).compactor();
                compactor.compact(1, Stamp::ZERO, &mut |_, _| true).unwrap();
            }
            let file = FILE[usize::from(compacted)];
            let (before, _) = scanned(&disk);
            let mut bytes = read(&disk, file);
            let length = bytes.len();
            assert!(holds(&bytes, SECRET));
            assert_eq!(erase_in_copy(&mut bytes, &erased), Ok(true));
            assert!(!holds(&bytes, SECRET) && bytes.len() == length);
            assert_eq!(
                erase_in_copy(&mut bytes, &erased),
                Ok(false),
                "once is enough"
            );
            disk.open(Path::new(file))
                .unwrap()
                .write_all_at(&bytes, 0)
                .unwrap();
            let expected = before
                .into_iter()
                .map(|(at, (id, _))| (at, (id, erased.contains_key(&id))));
            assert_eq!(
                scanned(&disk),
                (expected.collect(), 0),
                "compacted: {compacted}"
            );
        }
    }

    #[test]
    fn a_misplaced_batch_header_saves_no_part_of_a_body() {
        let whole = read(&filled(), FILE[0]);
        let place = |text: &[u8]| whole.windows(text.len()).position(|bytes| bytes == text);
        // The header of an earlier batch of records, with that of its first frame.
        let earlier = &whole[..place(&[SECRET, &[3; 20]].concat()).unwrap()];
        let header_at = earlier.windows(4).rposition(|bytes| bytes == BATCH_MAGIC);
        let copy = &whole[header_at.unwrap()..][..56];
        let erased = BTreeMap::from([erasure(15)]);
        let body_at = narrow(place(&[SECRET, &[15; 20]].concat()).unwrap());
        // Try each offset before the frame: the stray header may describe a batch that ends inside
        // the body.
        for at in (align(body_at - 800)..body_at - 120).step_by(8) {
            let mut bytes = whole.clone();
            // The same bad block also overwrites the real batch header.
            put(&mut bytes, at - 640, &[0; 640]);
            put(&mut bytes, at, copy);
            assert_eq!(erase_in_copy(&mut bytes, &erased), Ok(true), "{at}");
            assert!(!holds(&bytes, &[SECRET, &[15]].concat()), "{at}");
            let mut runs = bytes.split(|byte| *byte != 15).map(<[u8]>::len);
            assert!(runs.all(|run| run < 8 || run == RecordId::LENGTH), "{at}");
        }
    }

    #[test]
    fn a_damaged_body_goes_too_and_the_damage_around_it_stays_known() {
        let disk = filled();
        let whole = read(&disk, FILE[0]);
        let erased = BTreeMap::from([erasure(9)]);
        let body = [SECRET, &[9; 20]].concat();
        let at = whole
            .windows(body.len())
            .position(|window| window == body)
            .unwrap();
        // In the body itself, in its frame's header, and in the frame behind it.
        for damaged in [at + 40, at - 50, at + 200] {
            let mut bytes = whole.clone();
            bytes[damaged] ^= 1;
            assert_eq!(erase_in_copy(&mut bytes, &erased), Ok(true), "{damaged}");
            assert!(!holds(&bytes, &body), "{damaged}");
            assert!(holds(&bytes, &[SECRET, &[6; 20]].concat()), "others stay");
            disk.open(Path::new(FILE[0]))
                .unwrap()
                .write_all_at(&bytes, 0)
                .unwrap();
            assert!(scanned(&disk).1 > 0, "{damaged}");
        }
        let mut bytes = whole;
        bytes[20] ^= 1;
        assert_eq!(erase_in_copy(&mut bytes, &erased), Err(CopyError::Header));
    }
}
