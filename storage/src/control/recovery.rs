//! Recovers the control log when it is opened, after a clean stop or a crash.
//!
//! A torn write at the end is cut off, since none of it was acknowledged. Any other damage is an
//! error: an acknowledged vote or entry may be lost, and a node that forgot a vote can help to
//! elect a second leader. So recovery fails when in doubt.

use super::ControlLogError;
use super::contents::ControlContents;
use super::frame::{self, ControlFrame, HEADER, is_torn, is_zero, length_without_zeros};

/// The name of the log's file.
pub(super) const LOG: &str = "LOG";
const MAGIC: &[u8; 8] = b"STEMECTL";
const FILE_VERSION: u16 = 1;

/// The header of a control log file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LogFileHead {
    /// Starts at 1 and increases each time the file is rewritten.
    pub(super) generation: u64,
    /// Number of frames in the file when it was renamed into place. All of them are durable.
    pub(super) settled: u64,
}

impl LogFileHead {
    /// Encodes the header of the control log's file, with its CRC.
    pub(super) fn write(self) -> Vec<u8> {
        let mut bytes = MAGIC.to_vec();
        bytes.extend_from_slice(&FILE_VERSION.to_le_bytes());
        bytes.extend_from_slice(&[0; 2]);
        bytes.extend_from_slice(&self.generation.to_le_bytes());
        bytes.extend_from_slice(&self.settled.to_le_bytes());
        let crc = crc32c::crc32c(&bytes);
        bytes.extend_from_slice(&crc.to_le_bytes());
        bytes
    }

    fn read(bytes: &[u8]) -> Result<Self, ControlLogError> {
        let damaged = || ControlLogError::Damaged { file: LOG, at: 0 };
        let (fields, crc) = bytes
            .first_chunk::<HEADER>()
            .and_then(|head| head.split_last_chunk())
            .ok_or_else(damaged)?;
        let (magic, rest) = fields.split_first_chunk::<8>().ok_or_else(damaged)?;
        if crc32c::crc32c(fields).to_le_bytes() != *crc || magic != MAGIC {
            return Err(damaged());
        }
        let (version, rest) = rest.split_first_chunk().ok_or_else(damaged)?;
        let version = u16::from_le_bytes(*version);
        if version != FILE_VERSION {
            return Err(ControlLogError::Version { file: LOG, version });
        }
        let number = |at: usize| {
            rest.get(at..)
                .and_then(|rest| rest.first_chunk())
                .copied()
                .map(u64::from_le_bytes)
        };
        let (generation, settled) = number(2).zip(number(10)).ok_or_else(damaged)?;
        Ok(Self {
            generation,
            settled,
        })
    }
}

/// The decoded contents of a control log file.
#[derive(Debug)]
pub(super) struct ReadLogFile {
    pub(super) head: LogFileHead,
    pub(super) contents: ControlContents,
    /// Number of bytes of a torn write that were discarded.
    pub(super) torn_bytes: u64,
}

/// Decodes a control log file, and replays its frames to recover the Raft state.
///
/// # Errors
///
/// Returns [`ControlLogError::Damaged`] for any damage other than a torn tail, and
/// [`ControlLogError::Version`] for an unknown format version.
pub(super) fn read(bytes: &[u8]) -> Result<ReadLogFile, ControlLogError> {
    let head = LogFileHead::read(bytes)?;
    let mut contents = ControlContents::default();
    let mut at = HEADER;
    let mut number = 1;
    while let Some(rest) = bytes.get(at..).filter(|rest| !is_zero(rest)) {
        let Some((frame, length)) = read_frame(rest, head.generation, number)? else {
            break;
        };
        contents.apply(frame).map_err(|_senseless| damaged(at))?;
        at += length;
        number += 1;
    }
    let rest = bytes.get(at..).unwrap_or_default();
    let torn_bytes = length_without_zeros(rest);
    let rest = rest.get(..torn_bytes).unwrap_or_default();
    let acknowledged = number <= head.settled || is_proven_durable(rest, head.generation, number);
    if acknowledged || (torn_bytes > 0 && !is_torn(bytes, at, head.generation)) {
        return Err(damaged(at));
    }
    Ok(ReadLogFile {
        head,
        contents,
        torn_bytes: to_u64(torn_bytes),
    })
}

/// Decodes frame `number` at the start of `rest`, and returns it with its length. Returns `None` if
/// the frame is missing or damaged.
fn read_frame(
    rest: &[u8],
    generation: u64,
    number: u64,
) -> Result<Option<(ControlFrame, usize)>, ControlLogError> {
    let header =
        frame::read_header(rest, generation).filter(|header| header.place.number == number);
    let Some(header) = header else {
        return Ok(None);
    };
    if header.version != frame::VERSION {
        return Err(ControlLogError::Version {
            file: LOG,
            version: u16::from(header.version),
        });
    }
    Ok(ControlFrame::read(&header, rest).map(|frame| (frame, header.total())))
}

/// Whether the header of a later frame proves that frame `number` was already durable.
fn is_proven_durable(rest: &[u8], generation: u64, number: u64) -> bool {
    let later = (0..rest.len())
        .step_by(8)
        .filter_map(|at| frame::read_header(rest.get(at..)?, generation));
    later
        .map(|header| header.place.durable)
        .any(|durable| durable >= number)
}

fn damaged(at: usize) -> ControlLogError {
    ControlLogError::Damaged {
        file: LOG,
        at: to_u64(at),
    }
}

fn to_u64(length: usize) -> u64 {
    u64::try_from(length).unwrap_or(u64::MAX)
}
