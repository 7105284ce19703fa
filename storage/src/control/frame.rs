//! The frames of the control log, as bytes. The byte diagram is in `docs/internals/formats.md`.
//!
//! This module does no I/O: it writes to a buffer and reads from a slice. No input makes it panic.

/// One change recorded in the control log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ControlFrame {
    /// This node's Raft vote, which replaces the previous one.
    Vote(Vec<u8>),
    /// The id of the last entry known to be committed.
    Committed(Vec<u8>),
    /// A Raft log entry: its index and its bytes.
    Entry(u64, Vec<u8>),
    /// Removes the entries from this index on.
    Truncate(u64),
    /// Removes the entries up to and including this index, which a snapshot covers. The bytes are
    /// the id of the last removed entry.
    Purge(u64, Vec<u8>),
}

/// The format version of the control log's frames.
pub(super) const VERSION: u8 = 1;
/// The length of a frame's header.
pub(super) const HEADER: usize = 32;
/// Size of the unit that a disk writes atomically, in bytes.
const SECTOR: usize = 512;
/// The padding byte that ends every frame, one to eight times. It is non-zero, so that a partly
/// written frame can be recognised.
const END: u8 = 0xa5;
const ALIGN: usize = 8;

/// A frame's place in the sequence of frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FramePlace {
    /// The generation of the frame's file, which increases with each rewrite.
    pub(super) generation: u64,
    /// The frame's number within its file, from 1.
    pub(super) number: u64,
    /// Number of the last frame that was durable when this frame was written.
    pub(super) durable: u64,
}

/// A frame header with a valid checksum.
#[derive(Clone, Copy, Debug)]
pub(super) struct ControlFrameHeader {
    length: usize,
    crc: u32,
    pub(super) version: u8,
    kind: u8,
    pub(super) place: FramePlace,
}

impl ControlFrameHeader {
    /// The frame's total length in bytes, including header and padding.
    pub(super) fn total(&self) -> usize {
        extent(self.length)
    }
}

impl ControlFrame {
    /// Appends the frame to `out`.
    pub(super) fn write(&self, place: FramePlace, out: &mut Vec<u8>) {
        let (kind, index, bytes): (u8, Option<u64>, &[u8]) = match self {
            Self::Vote(vote) => (1, None, vote),
            Self::Committed(id) => (2, None, id),
            Self::Entry(index, entry) => (3, Some(*index), entry),
            Self::Truncate(from) => (4, Some(*from), &[]),
            Self::Purge(upto, id) => (5, Some(*upto), id),
        };
        let mut payload: Vec<u8> = index.map(u64::to_le_bytes).into_iter().flatten().collect();
        payload.extend_from_slice(bytes);
        let begin = out.len();
        out.extend_from_slice(
            &u32::try_from(payload.len())
                .unwrap_or(u32::MAX)
                .to_le_bytes(),
        );
        out.extend_from_slice(&crc32c::crc32c(&payload).to_le_bytes());
        out.extend_from_slice(&[VERSION, kind, 0, 0]);
        out.extend_from_slice(&place.number.to_le_bytes());
        out.extend_from_slice(&place.durable.to_le_bytes());
        let header = out.get(begin..).unwrap_or_default();
        out.extend_from_slice(&header_crc(header, place.generation).to_le_bytes());
        out.extend_from_slice(&payload);
        out.resize(begin + extent(payload.len()), END);
    }

    /// Length of the caller's payload in bytes.
    pub(super) fn length(&self) -> usize {
        match self {
            Self::Vote(bytes)
            | Self::Committed(bytes)
            | Self::Entry(_, bytes)
            | Self::Purge(_, bytes) => bytes.len(),
            Self::Truncate(_) => 0,
        }
    }

    /// Decodes the frame that has this `header` and starts at the beginning of `bytes`. Returns
    /// `None` if the frame is damaged or incomplete.
    pub(super) fn read(header: &ControlFrameHeader, bytes: &[u8]) -> Option<Self> {
        let payload = bytes.get(HEADER..HEADER.checked_add(header.length)?)?;
        let end = bytes.get(HEADER + header.length..header.total())?;
        if crc32c::crc32c(payload) != header.crc || end.iter().any(|byte| *byte != END) {
            return None;
        }
        let indexed = || {
            payload
                .split_first_chunk()
                .map(|(index, rest)| (u64::from_le_bytes(*index), rest.to_vec()))
        };
        match header.kind {
            1 => Some(Self::Vote(payload.to_vec())),
            2 => Some(Self::Committed(payload.to_vec())),
            3 => indexed().map(|(index, entry)| Self::Entry(index, entry)),
            4 => indexed()
                .filter(|(_, rest)| rest.is_empty())
                .map(|(from, _)| Self::Truncate(from)),
            5 => indexed().map(|(upto, id)| Self::Purge(upto, id)),
            _ => None,
        }
    }
}

/// Decodes the header at the start of `bytes`. Returns `None` if there is no valid header.
pub(super) fn read_header(bytes: &[u8], generation: u64) -> Option<ControlFrameHeader> {
    let (fields, crc) = bytes.first_chunk::<HEADER>()?.split_last_chunk()?;
    if header_crc(fields, generation) != u32::from_le_bytes(*crc) {
        return None;
    }
    let (length, rest) = fields.split_first_chunk()?;
    let (crc, rest) = rest.split_first_chunk()?;
    let ([version, kind, 0, 0], rest) = rest.split_first_chunk()? else {
        return None;
    };
    let (number, durable) = rest.split_first_chunk()?;
    Some(ControlFrameHeader {
        length: usize::try_from(u32::from_le_bytes(*length)).ok()?,
        crc: u32::from_le_bytes(*crc),
        version: *version,
        kind: *kind,
        place: FramePlace {
            generation,
            number: u64::from_le_bytes(*number),
            durable: u64::from_le_bytes(*durable.first_chunk()?),
        },
    })
}

/// Whether the invalid frame at `at` looks like a torn write: its end or one of its sectors is
/// still zero. Anything else means that bytes changed after they were written.
pub(super) fn is_torn(bytes: &[u8], at: usize, generation: u64) -> bool {
    let rest = bytes.get(at..).unwrap_or_default();
    let header = read_header(rest, generation);
    let Some(written) = rest.get(..header.map_or(HEADER, |header| header.total())) else {
        return true;
    };
    let end_is_missing = match header {
        Some(_) => written.last() == Some(&0),
        None => written.ends_with(&[0; 4]),
    };
    let first = SECTOR - at % SECTOR;
    let (first, others) = written.split_at(first.min(written.len()));
    end_is_missing
        || std::iter::once(first)
            .chain(others.chunks(SECTOR))
            .any(is_zero)
}

/// Whether all bytes are zero.
pub(super) fn is_zero(bytes: &[u8]) -> bool {
    const ZEROS: [u8; SECTOR] = [0; SECTOR];
    bytes
        .chunks(SECTOR)
        .all(|chunk| ZEROS.get(..chunk.len()) == Some(chunk))
}

/// The length of `bytes` without trailing zeros.
pub(super) fn length_without_zeros(bytes: &[u8]) -> usize {
    let zero_sectors = bytes
        .rchunks(SECTOR)
        .take_while(|sector| is_zero(sector))
        .map(<[u8]>::len)
        .sum();
    let rest = bytes.len().saturating_sub(zero_sectors);
    bytes
        .iter()
        .take(rest)
        .rposition(|byte| *byte != 0)
        .map_or(0, |last| last + 1)
}

fn extent(payload: usize) -> usize {
    (HEADER + payload + 1).next_multiple_of(ALIGN)
}

fn header_crc(fields: &[u8], generation: u64) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(fields), &generation.to_le_bytes())
}
