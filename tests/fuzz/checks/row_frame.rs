//! Invariants of a row with any payload and a valid CRC.
//!
//! Nothing panics. The row is refused whole, or gives a bounded number of bounded frames. Its
//! claims read back unchanged after a log has packed them again.

use model::Stamp;
use std::path::Path;
use std::sync::Arc;
use storage::disk::MemoryDisk;
use storage::log::{Frame, LogSettings, LogWriter, ROWS_SINCE, RecordFrame, frames_written};

const CELLS_MAX: usize = 32;
/// A template and a cell can each contribute the 16 KiB of a row.
const ARCHIVE_BYTES_MAX: usize = 32 << 10;

/// Panics if the row with this payload violates an invariant.
pub(crate) fn check(payload: &[u8]) {
    let mut cells = Vec::new();
    frames_written(&framed(payload), 0, &mut |frame| {
        if let Frame::Record(RecordFrame {
            home,
            stamp,
            kind,
            id,
            archive,
        }) = frame
        {
            assert!(archive.len() <= ARCHIVE_BYTES_MAX);
            let head = RecordFrame {
                home,
                stamp,
                kind,
                id,
                archive: &[],
            };
            cells.push((head, archive.to_vec()));
        }
    });
    assert!(cells.len() <= CELLS_MAX);
    let records = cells
        .iter()
        .map(|(head, archive)| RecordFrame { archive, ..*head });
    let frames = Vec::from_iter(records.map(Frame::Record));
    if !frames.is_empty() {
        check_packed_again(&frames).unwrap_or_else(|error| panic!("{error}"));
    }
}

/// Puts the header of a row before `payload`, as `docs/internals/formats.md` describes it.
fn framed(payload: &[u8]) -> Vec<u8> {
    let stamp = Stamp::ZERO.to_bits().to_le_bytes();
    let covered = [&[ROWS_SINCE, 13, 0, 0, 0, 0, 0, 0], &stamp, payload].concat();
    let length = u32::try_from(payload.len()).unwrap_or(u32::MAX);
    let head = [length, crc32c::crc32c(&covered)].map(u32::to_le_bytes);
    [head.as_flattened(), &covered].concat()
}

fn check_packed_again(frames: &[Frame<'_>]) -> Result<(), Box<dyn std::error::Error>> {
    let settings = LogSettings {
        segment_bytes_max: 40 << 10,
        ..LogSettings::default()
    };
    let disk = Arc::new(MemoryDisk::new());
    let (mut log, _) = LogWriter::open(disk, Path::new("/wal"), settings, [7; 16])?;
    log.raise(ROWS_SINCE.into())?;
    for (position, frame) in log.append(frames)?.into_iter().zip(frames) {
        let read = log.reader().read(position, frame.length().try_into()?)?;
        assert_eq!(read.frame(), *frame);
    }
    Ok(())
}
