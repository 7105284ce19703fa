//! Frames: the typed entries of the log.
//!
//! Encoding appends to a buffer and decoding borrows from one, so nothing here allocates. A frame
//! is decoded only after its CRC is verified. A decoding error therefore means that this release is
//! too old, never that the disk is damaged.

use super::bytes::{array, narrow, u16_at, u32_at, u64_at, wide};
use super::position::LogPosition;
use model::{AgentId, ErasedRecord, Home, RecordId, Stamp, Timestamp};
use std::cmp::Ordering;
use std::collections::BTreeMap;

/// The length of a frame's header in bytes.
pub const FRAME_HEADER: usize = 24;
/// Length of the record kind and id that precede the archive.
const RECORD_PREFIX: usize = 1 + RecordId::LENGTH;
/// Offset of the first byte that the CRC covers, after the length and the CRC itself.
const COVERED_AT: usize = 8;
/// The length of an `erased` payload: id, hash of the signatures, key, time.
const ERASED_PAYLOAD: usize = 32 + 32 + 32 + 8;
/// Length of one entry of an offset table: the original offset (`at`) and the new offset.
pub(super) const PAIR: usize = 8;
/// The type number of `Frame::Version`, which marks where a format version takes effect.
const VERSION: u8 = 12;
/// The format version that introduced `Frame::Version`.
pub(crate) const VERSION_SINCE: u8 = 3;
/// The type number of a [row](super::row), which readers see as one `Frame::Record` for each claim.
pub(super) const ROW: u8 = 13;
/// The format version from which the log stores claims in rows.
pub const ROWS_SINCE: u8 = 4;
/// The type number of a row of short tombstones, which readers see as `Frame::Erased`.
pub(super) const TOMBSTONES: u8 = 14;
/// The format version from which the log stores short tombstones in rows.
pub(super) const TOMBSTONES_SINCE: u8 = 5;
/// The length of a `lost` payload: segment, `at`, length, kind, id.
const LOST_PAYLOAD: usize = 4 + 4 + 4 + RECORD_PREFIX;
/// The frame types that belong to no partition: ceiling, seal, offsets and version. Their partition
/// field is 256.
const WITHOUT_HOME: [u8; 4] = [4, 9, 10, 12];

/// The format version that introduced a frame type, as written in the frame's header. `None` for an
/// unknown type.
fn version_of(number: u8) -> Option<u8> {
    match number {
        1..=11 => Some(1),
        VERSION => Some(VERSION_SINCE),
        ROW => Some(ROWS_SINCE),
        TOMBSTONES => Some(TOMBSTONES_SINCE),
        _ => None,
    }
}

/// Which layout the archive of a record frame has. The format fixes this list: a new
/// [`model::RecordKind`] is stored as [`ArchiveKind::Opaque`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ArchiveKind {
    /// A claim, which gives a value to a subject and a predicate.
    Assertion,
    /// An agent's rating of a claim.
    Vote,
    /// A record which says that two subjects name one thing.
    Alias,
    /// A record that withdraws another, such as a claim or a source.
    Retraction,
    /// A record for the document or data set that claims rest on.
    Source,
    /// A record that names a state of knowledge, to which claims can belong.
    Epoch,
    /// A curator's record of a known true value.
    GoldStandard,
    /// A curator's record of whether a claim agrees with a gold standard.
    Outcome,
    /// A [`model::record::StoredOpaque`]: a record whose kind had no archive layout in the release
    /// that wrote it.
    Opaque,
}

impl ArchiveKind {
    /// All archive kinds.
    pub const ALL: [Self; 9] = [
        Self::Assertion,
        Self::Vote,
        Self::Alias,
        Self::Retraction,
        Self::Source,
        Self::Epoch,
        Self::GoldStandard,
        Self::Outcome,
        Self::Opaque,
    ];

    /// The number that identifies this kind in frames and between nodes.
    pub fn number(self) -> u8 {
        match self {
            Self::Assertion => 1,
            Self::Vote => 2,
            Self::Alias => 3,
            Self::Retraction => 4,
            Self::Source => 5,
            Self::Epoch => 6,
            Self::GoldStandard => 7,
            Self::Outcome => 8,
            Self::Opaque => 255,
        }
    }

    /// The kind with this number; `None` if the number is unknown.
    pub fn from_number(number: u8) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.number() == number)
    }
}

/// A record as the log keeps it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordFrame<'a> {
    /// The record's partition.
    pub home: Home,
    /// The time at which a node accepted the record.
    pub stamp: Stamp,
    /// The kind of record in `archive`.
    pub kind: ArchiveKind,
    /// The record's id.
    pub id: RecordId,
    /// The rkyv archive of the signed body. The log does not validate it.
    pub archive: &'a [u8],
}

/// The metadata that is still known about a record or an erasure whose frame is damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LostRecord {
    /// The partition of the record whose frame is damaged.
    pub home: Home,
    /// The time at which a node accepted the lost record.
    pub stamp: Stamp,
    /// The position of the damaged frame.
    pub position: LogPosition,
    /// The length of the damaged frame in bytes, including its header.
    pub length: u32,
    /// The record's kind; `None` if the damaged frame was an erasure.
    pub kind: Option<ArchiveKind>,
    /// The id of the record whose frame is damaged.
    pub id: RecordId,
}

/// The kind byte of a `lost` frame that stands for an erasure.
const LOST_ERASURE: u8 = 0;

/// The reason why a seal frame was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SealReason {
    /// The segment is full; nothing follows in it.
    Full,
    /// The node shut down cleanly. The segment is continued after a restart.
    CleanStop,
}

/// One entry of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Frame<'a> {
    /// Stores a signed record, with its id, partition and stamp.
    Record(RecordFrame<'a>),
    /// Changes the stamp of a stored record.
    Stamp {
        /// The partition of the record whose stamp changes.
        home: Home,
        /// The acceptance time that replaces the record's previous stamp.
        stamp: Stamp,
        /// The id of the record whose stamp changes.
        id: RecordId,
    },
    /// Raises the closed time: records stamped at or below it are accepted only from other owners.
    Close {
        /// The partition to which the closed time applies.
        home: Home,
        /// The time at or below which only another owner can add an owned record.
        closed: Stamp,
    },
    /// Raises the clock's ceiling. The node issues no higher stamp until the next such frame.
    Ceiling {
        /// The highest stamp that may have been issued.
        ceiling: Stamp,
    },
    /// A partition moved to other nodes, so its records may be removed.
    HomeDropped {
        /// The partition whose records this store no longer keeps.
        home: Home,
        /// The time at which the partition was dropped.
        now: Stamp,
        /// The placement epoch in which the partition moved.
        epoch: u64,
    },
    /// A record's body was erased. Its id is never accepted again.
    Erased {
        /// The partition of the erased record.
        home: Home,
        /// The time at which a node accepted the record that is now erased.
        stamp: Stamp,
        /// The id of the erased record.
        id: RecordId,
        /// BLAKE3 of the record's signatures.
        signatures: [u8; 32],
        /// The agent that erased the record.
        eraser: AgentId,
        /// The time of the erasure.
        erased_at: Timestamp,
    },
    /// A record kept for an owner that was down.
    Hint(RecordFrame<'a>),
    /// Marks a hint as delivered.
    HintDone {
        /// The partition of the record whose hint was delivered.
        home: Home,
        /// The time at which this frame was written.
        now: Stamp,
        /// The id of the hinted record.
        id: RecordId,
    },
    /// Marks all earlier frames as completely written.
    Seal {
        /// The time at which the seal was written.
        now: Stamp,
        /// Why the seal was written: the segment is full, or the node stopped cleanly.
        reason: SealReason,
    },
    /// The offset table of a compacted segment, which maps original offsets to new ones.
    Offsets {
        /// The time of the compaction.
        now: Stamp,
        /// Each frame's offset before and after compaction, 4 bytes each, ascending.
        pairs: &'a [u8],
    },
    /// Records that a frame is damaged. Compaction writes it in place of that frame, and erasing an
    /// unreadable record writes it before the erasure.
    Lost(LostRecord),
    /// Marks the point from which the log may use a newer format version.
    Version {
        /// The time at which the version was raised.
        now: Stamp,
        /// The format version to which the log is raised.
        version: u16,
    },
}

/// Says which records are to be erased in a copy of a segment.
pub trait CopiedErasures {
    /// The `erased` frame for the record with this id, if it is to be erased.
    fn of_id(&self, id: &RecordId) -> Option<Frame<'static>>;

    /// The same for a record that can be read.
    fn of_record(&self, record: &RecordFrame<'_>) -> Option<Frame<'static>> {
        self.of_id(&record.id)
    }
}

impl CopiedErasures for BTreeMap<RecordId, Frame<'static>> {
    fn of_id(&self, id: &RecordId) -> Option<Frame<'static>> {
        self.get(id).copied()
    }
}

/// A frame has a valid CRC but cannot be decoded, because a newer release wrote it. Use that
/// release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The frame has a format version that this node does not support.
    #[error("the frame has format version {0}: run a release that speaks version {0}")]
    Version(u8),
    /// The frame's type does not exist in its format version.
    #[error("frame type {0} is unknown to this release; upgrade the node")]
    Type(u8),
    /// The payload does not match the frame's type.
    #[error(
        "the payload of a frame of type {0} has a form unknown to this release; upgrade the node"
    )]
    Payload(u8),
}

impl Frame<'_> {
    /// The tombstone that this frame holds, if it is an `erased` frame.
    pub fn erasure(&self) -> Option<ErasedRecord> {
        let Self::Erased {
            home,
            stamp,
            id,
            signatures,
            eraser,
            erased_at: at,
        } = *self
        else {
            return None;
        };
        Some(ErasedRecord {
            id,
            home,
            stamp,
            signatures,
            eraser,
            at,
        })
    }

    /// The frame's encoded length in bytes, including the header, as [`super::LogReader::read`]
    /// expects it. A claim that is stored in a row takes less space.
    pub fn length(&self) -> usize {
        FRAME_HEADER + self.payload_length()
    }

    /// The stamp of the record that this frame concerns. `None` if the header holds a ceiling, a
    /// closed time or the time of writing.
    pub fn record_stamp(&self) -> Option<Stamp> {
        match self {
            Self::Record(record) | Self::Hint(record) => Some(record.stamp),
            Self::Stamp { stamp, .. }
            | Self::Erased { stamp, .. }
            | Self::Lost(LostRecord { stamp, .. }) => Some(*stamp),
            Self::Close { .. }
            | Self::Ceiling { .. }
            | Self::HomeDropped { .. }
            | Self::HintDone { .. }
            | Self::Seal { .. }
            | Self::Offsets { .. }
            | Self::Version { .. } => None,
        }
    }

    /// The record's id, if this is a type of frame that an `s` index entry can point to.
    pub fn record_id(&self) -> Option<RecordId> {
        match self {
            Self::Record(record) => Some(record.id),
            Self::Erased { id, .. } | Self::Lost(LostRecord { id, .. }) => Some(*id),
            Self::Hint(_)
            | Self::Stamp { .. }
            | Self::Close { .. }
            | Self::Ceiling { .. }
            | Self::HomeDropped { .. }
            | Self::HintDone { .. }
            | Self::Seal { .. }
            | Self::Offsets { .. }
            | Self::Version { .. } => None,
        }
    }

    /// Whether this is the `lost` frame that replaces a damaged frame at `position`.
    pub(super) fn marks_loss_at(&self, position: LogPosition) -> bool {
        matches!(self, Self::Lost(lost) if lost.position == position)
    }

    fn payload_length(&self) -> usize {
        match self {
            Self::Record(record) | Self::Hint(record) => RECORD_PREFIX + record.archive.len(),
            Self::Stamp { .. } | Self::HintDone { .. } => RecordId::LENGTH,
            Self::Close { .. } | Self::Ceiling { .. } => 0,
            Self::HomeDropped { .. } => 8,
            Self::Erased { .. } => ERASED_PAYLOAD,
            Self::Seal { .. } => 1,
            Self::Offsets { pairs, .. } => pairs.len(),
            Self::Lost(_) => LOST_PAYLOAD,
            Self::Version { .. } => 2,
        }
    }

    /// The type number, partition and stamp for the frame's header.
    fn header(&self) -> (u8, Home, Stamp) {
        match self {
            Self::Record(record) => (1, record.home, record.stamp),
            Self::Stamp { home, stamp, .. } => (2, *home, *stamp),
            Self::Close { home, closed } => (3, *home, *closed),
            Self::Ceiling { ceiling } => (4, Home::GLOBAL, *ceiling),
            Self::HomeDropped { home, now, .. } => (5, *home, *now),
            Self::Erased { home, stamp, .. } => (6, *home, *stamp),
            Self::Hint(record) => (7, record.home, record.stamp),
            Self::HintDone { home, now, .. } => (8, *home, *now),
            Self::Seal { now, .. } => (9, Home::GLOBAL, *now),
            Self::Offsets { now, .. } => (10, Home::GLOBAL, *now),
            Self::Lost(lost) => (11, lost.home, lost.stamp),
            Self::Version { now, .. } => (VERSION, Home::GLOBAL, *now),
        }
    }

    /// Appends the frame to `buffer`; `at` is its offset in generation 0 of its segment.
    ///
    /// Cost: one copy of the payload and one CRC, about 0.1 ns a byte each.
    pub fn encode(&self, at: u32, buffer: &mut Vec<u8>) {
        let (number, home, stamp) = self.header();
        let header = FrameHeader::new(number, home, at, stamp);
        header.encode(self.payload_length(), buffer, |it| self.encode_payload(it));
    }

    fn encode_payload(&self, buffer: &mut Vec<u8>) {
        match self {
            Self::Record(record) | Self::Hint(record) => {
                buffer.push(record.kind.number());
                buffer.extend_from_slice(record.id.as_ref());
                buffer.extend_from_slice(record.archive);
            }
            Self::Stamp { id, .. } | Self::HintDone { id, .. } => {
                buffer.extend_from_slice(id.as_ref())
            }
            Self::Close { .. } | Self::Ceiling { .. } => {}
            Self::HomeDropped { epoch, .. } => buffer.extend_from_slice(&epoch.to_le_bytes()),
            Self::Erased {
                id,
                signatures,
                eraser,
                erased_at,
                ..
            } => {
                buffer.extend_from_slice(id.as_ref());
                buffer.extend_from_slice(signatures);
                buffer.extend_from_slice(eraser.as_ref());
                buffer.extend_from_slice(&erased_at.ms().to_le_bytes());
            }
            Self::Seal { reason, .. } => buffer.push(match reason {
                SealReason::Full => 0,
                SealReason::CleanStop => 1,
            }),
            Self::Offsets { pairs, .. } => buffer.extend_from_slice(pairs),
            Self::Lost(LostRecord {
                position,
                length,
                kind,
                id,
                ..
            }) => {
                buffer.extend_from_slice(&position.segment.to_le_bytes());
                buffer.extend_from_slice(&position.at.to_le_bytes());
                buffer.extend_from_slice(&length.to_le_bytes());
                buffer.push(kind.map_or(LOST_ERASURE, ArchiveKind::number));
                buffer.extend_from_slice(id.as_ref());
            }
            Self::Version { version, .. } => buffer.extend_from_slice(&version.to_le_bytes()),
        }
    }
}

/// Appends the frame of a row to `buffer`. Its header describes its `first` claim or tombstone.
pub(super) fn encode_row(first: &Frame<'_>, at: u32, payload: &[u8], buffer: &mut Vec<u8>) {
    let (_, home, stamp) = first.header();
    let number = first.erasure().map_or(ROW, |_| TOMBSTONES);
    let header = FrameHeader::new(number, home, at, stamp);
    header.encode(payload.len(), buffer, |it| it.extend_from_slice(payload));
}

/// Computes the CRC of an encoded frame, and writes it into the frame's header.
pub(super) fn write_crc(frame: &mut [u8]) {
    let crc = crc32c::crc32c(frame.get(COVERED_AT..).unwrap_or_default());
    if let Some(slot) = frame.get_mut(4..COVERED_AT) {
        slot.copy_from_slice(&crc.to_le_bytes());
    }
}

/// A frame's header, not yet validated.
#[derive(Clone, Copy, Debug)]
pub(super) struct FrameHeader {
    payload: u32,
    crc: u32,
    pub(super) version: u8,
    number: u8,
    home: u16,
    /// The frame's original offset in its segment, before any compaction.
    pub(super) at: u32,
    pub(super) stamp: Stamp,
}

impl FrameHeader {
    /// Starts a header, whose length and CRC [`FrameHeader::encode`] supplies.
    fn new(number: u8, home: Home, at: u32, stamp: Stamp) -> Self {
        Self {
            payload: 0,
            crc: 0,
            version: version_of(number).unwrap_or_default(),
            number,
            home: home.number(),
            at,
            stamp,
        }
    }

    /// Appends a frame to `buffer`: this header, and the `length` bytes that `payload` writes.
    fn encode(&self, length: usize, buffer: &mut Vec<u8>, payload: impl FnOnce(&mut Vec<u8>)) {
        let start = buffer.len();
        buffer.extend_from_slice(&narrow(length).to_le_bytes());
        buffer.extend_from_slice(&[0; 4]);
        buffer.extend_from_slice(&[self.version, self.number]);
        buffer.extend_from_slice(&self.home.to_le_bytes());
        buffer.extend_from_slice(&self.at.to_le_bytes());
        buffer.extend_from_slice(&self.stamp.to_bits().to_le_bytes());
        payload(buffer);
        write_crc(buffer.get_mut(start..).unwrap_or_default());
    }

    /// Whether the frame is a row of claims or of tombstones.
    pub(super) fn is_row(&self) -> bool {
        (self.version, self.number) == (ROWS_SINCE, ROW) || self.has_tombstones()
    }

    pub(super) fn has_tombstones(&self) -> bool {
        (self.version, self.number) == (TOMBSTONES_SINCE, TOMBSTONES)
    }

    /// The frame's partition; `None` if there is none of that number.
    pub(super) fn home(&self) -> Option<Home> {
        Home::from_number(self.home)
    }

    /// Reads the header at the start of `bytes`; `None` if the slice is too short.
    pub(super) fn read(bytes: &[u8]) -> Option<Self> {
        let [version, number] = array(bytes, 8)?;
        Some(Self {
            payload: u32_at(bytes, 0)?,
            crc: u32_at(bytes, 4)?,
            version,
            number,
            home: u16_at(bytes, 10)?,
            at: u32_at(bytes, 12)?,
            stamp: Stamp::from_bits(u64_at(bytes, 16)?),
        })
    }

    /// The length of the whole frame, according to this header.
    pub(super) fn length(&self) -> usize {
        FRAME_HEADER.saturating_add(wide(self.payload))
    }

    /// Whether this release could have written the header. The payload is not checked.
    pub(super) fn is_plausible(&self) -> bool {
        version_of(self.number) == Some(self.version) && self.home().is_some()
    }
}

/// An undecoded frame with a valid CRC.
#[derive(Clone, Copy, Debug)]
pub(super) struct CheckedFrame<'a> {
    pub(super) header: FrameHeader,
    /// The whole encoded frame, including its header.
    pub(super) bytes: &'a [u8],
}

impl<'a> CheckedFrame<'a> {
    /// Reads the frame at the start of `bytes`, ignoring trailing bytes. Returns `None` if it is
    /// truncated or its CRC is wrong.
    pub(super) fn read(bytes: &'a [u8]) -> Option<Self> {
        let header = FrameHeader::read(bytes)?;
        let bytes = bytes.get(..header.length())?;
        (crc32c::crc32c(bytes.get(COVERED_AT..)?) == header.crc).then_some(Self { header, bytes })
    }

    /// Wraps a frame whose CRC was already verified. Returns `None` if `bytes` is shorter than a
    /// header.
    pub(super) fn trust(bytes: &'a [u8]) -> Option<Self> {
        FrameHeader::read(bytes).map(|header| Self { header, bytes })
    }

    /// Decodes the frame's type and payload. A row needs [`super::row::FrameContents`].
    pub(super) fn decode(self) -> Result<Frame<'a>, FrameError> {
        let FrameHeader {
            version,
            number,
            stamp,
            ..
        } = self.header;
        match version.cmp(&version_of(number).unwrap_or(1)) {
            Ordering::Greater => return Err(FrameError::Version(version)),
            Ordering::Equal if version_of(number).is_some() => {}
            Ordering::Equal | Ordering::Less => return Err(FrameError::Type(number)),
        }
        let home = self.header.home().ok_or(FrameError::Payload(number))?;
        let payload = self.bytes.get(FRAME_HEADER..).unwrap_or_default();
        decode_payload(number, home, stamp, payload).ok_or(FrameError::Payload(number))
    }
}

fn decode_payload(number: u8, home: Home, stamp: Stamp, payload: &[u8]) -> Option<Frame<'_>> {
    let id = || array(payload, 0).map(RecordId);
    let is = |length: usize| (payload.len() == length).then_some(());
    if WITHOUT_HOME.contains(&number) && home != Home::GLOBAL {
        return None;
    }
    Some(match number {
        1 => Frame::Record(decode_record(home, stamp, payload)?),
        2 => is(RecordId::LENGTH).and_then(|()| {
            Some(Frame::Stamp {
                home,
                stamp,
                id: id()?,
            })
        })?,
        3 => is(0).map(|()| Frame::Close {
            home,
            closed: stamp,
        })?,
        4 => is(0).map(|()| Frame::Ceiling { ceiling: stamp })?,
        5 => is(8).and_then(|()| {
            Some(Frame::HomeDropped {
                home,
                now: stamp,
                epoch: u64_at(payload, 0)?,
            })
        })?,
        6 => is(ERASED_PAYLOAD).and_then(|()| {
            Some(Frame::Erased {
                home,
                stamp,
                id: id()?,
                signatures: array(payload, 32)?,
                eraser: AgentId(array(payload, 64)?),
                erased_at: Timestamp::from_ms(u64_at(payload, 96)?)?,
            })
        })?,
        7 => Frame::Hint(decode_record(home, stamp, payload)?),
        8 => is(RecordId::LENGTH).and_then(|()| {
            Some(Frame::HintDone {
                home,
                now: stamp,
                id: id()?,
            })
        })?,
        9 => Frame::Seal {
            now: stamp,
            reason: match payload {
                [0] => SealReason::Full,
                [1] => SealReason::CleanStop,
                _ => return None,
            },
        },
        10 => payload
            .len()
            .is_multiple_of(PAIR)
            .then_some(Frame::Offsets {
                now: stamp,
                pairs: payload,
            })?,
        11 => is(LOST_PAYLOAD).and_then(|()| {
            let position = LogPosition {
                segment: u32_at(payload, 0)?,
                at: u32_at(payload, 4)?,
            };
            let [kind] = array(payload, 12)?;
            let id = RecordId(array(payload, 13)?);
            let kind = if kind == LOST_ERASURE {
                None
            } else {
                Some(ArchiveKind::from_number(kind)?)
            };
            Some(Frame::Lost(LostRecord {
                home,
                stamp,
                position,
                length: u32_at(payload, 8)?,
                kind,
                id,
            }))
        })?,
        VERSION => is(2).and_then(|()| {
            Some(Frame::Version {
                now: stamp,
                version: u16_at(payload, 0)?,
            })
        })?,
        _ => return None,
    })
}

fn decode_record(home: Home, stamp: Stamp, payload: &[u8]) -> Option<RecordFrame<'_>> {
    let (&kind, rest) = payload.split_first()?;
    let (id, archive) = rest.split_first_chunk()?;
    Some(RecordFrame {
        home,
        stamp,
        kind: ArchiveKind::from_number(kind)?,
        id: RecordId(*id),
        archive,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One frame of each type.
    fn all() -> Vec<Frame<'static>> {
        let home = Home::of_bytes(b"Tesla_Inc");
        let stamp = Stamp::new(1_785_000_000_000, 7).unwrap();
        let id = RecordId([7; 32]);
        let record = RecordFrame {
            home,
            stamp,
            kind: ArchiveKind::Assertion,
            id,
            archive: b"archive",
        };
        vec![
            Frame::Record(record),
            Frame::Record(RecordFrame {
                kind: ArchiveKind::Opaque,
                archive: b"",
                ..record
            }),
            Frame::Record(RecordFrame {
                kind: ArchiveKind::Alias,
                ..record
            }),
            Frame::Stamp { home, stamp, id },
            Frame::Close {
                home,
                closed: stamp,
            },
            Frame::Ceiling { ceiling: stamp },
            Frame::HomeDropped {
                home,
                now: stamp,
                epoch: 3,
            },
            Frame::Erased {
                home,
                stamp,
                id,
                signatures: [1; 32],
                eraser: AgentId([2; 32]),
                erased_at: Timestamp::from_ms(5).unwrap(),
            },
            Frame::Hint(RecordFrame {
                kind: ArchiveKind::Vote,
                ..record
            }),
            Frame::HintDone {
                home,
                now: stamp,
                id,
            },
            Frame::Seal {
                now: stamp,
                reason: SealReason::Full,
            },
            Frame::Seal {
                now: stamp,
                reason: SealReason::CleanStop,
            },
            Frame::Offsets {
                now: stamp,
                pairs: &[1; 16],
            },
            Frame::Lost(LostRecord {
                home,
                stamp,
                position: LogPosition { segment: 3, at: 96 },
                length: 400,
                kind: Some(ArchiveKind::Vote),
                id,
            }),
            Frame::Lost(LostRecord {
                home,
                stamp,
                position: LogPosition::START,
                length: 128,
                kind: None,
                id,
            }),
            Frame::Version {
                now: stamp,
                version: 2,
            },
        ]
    }

    #[test]
    fn a_frame_of_every_type_reads_back() {
        for frame in all() {
            let mut bytes = Vec::new();
            frame.encode(96, &mut bytes);
            assert_eq!(bytes.len(), frame.length());
            bytes.extend_from_slice(b"what follows");
            let read = CheckedFrame::read(&bytes).unwrap();
            assert_eq!((read.header.at, read.decode()), (96, Ok(frame)));
        }
    }

    #[test]
    fn no_flipped_bit_and_no_cut_goes_unnoticed() {
        for frame in all() {
            let mut bytes = Vec::new();
            frame.encode(96, &mut bytes);
            for cut in 0..bytes.len() {
                assert!(CheckedFrame::read(&bytes[..cut]).is_none());
            }
            for bit in 0..bytes.len() * 8 {
                bytes[bit / 8] ^= 1 << (bit % 8);
                assert!(CheckedFrame::read(&bytes).is_none(), "{frame:?} bit {bit}");
                bytes[bit / 8] ^= 1 << (bit % 8);
            }
        }
    }

    #[test]
    fn a_type_without_a_home_that_states_one_asks_for_an_upgrade() {
        for frame in all() {
            let mut bytes = Vec::new();
            frame.encode(96, &mut bytes);
            bytes[10..12].copy_from_slice(&7_u16.to_le_bytes());
            let crc = crc32c::crc32c(&bytes[8..]);
            bytes[4..8].copy_from_slice(&crc.to_le_bytes());
            let number = bytes[9];
            let home = frame.header().1;
            let refused = CheckedFrame::read(&bytes).unwrap().decode().is_err();
            assert_eq!(refused, home == Home::GLOBAL, "type {number}");
        }
    }

    #[test]
    fn a_frame_of_a_newer_release_asks_for_an_upgrade() {
        let changed = |at: usize, value: u8| {
            let mut bytes = Vec::new();
            Frame::HomeDropped {
                home: Home::GLOBAL,
                now: Stamp::ZERO,
                epoch: 3,
            }
            .encode(96, &mut bytes);
            bytes[at] = value;
            let crc = crc32c::crc32c(&bytes[8..]);
            bytes[4..8].copy_from_slice(&crc.to_le_bytes());
            CheckedFrame::read(&bytes).unwrap().decode().map(|_| ())
        };
        assert_eq!(changed(8, 2), Err(FrameError::Version(2)));
        assert_eq!(changed(8, 0), Err(FrameError::Type(5)));
        assert_eq!(changed(9, 12), Err(FrameError::Type(12)));
        assert_eq!(changed(9, 0), Err(FrameError::Type(0)));
        assert_eq!(changed(9, 1), Err(FrameError::Payload(1)));
        assert_eq!(changed(11, 2), Err(FrameError::Payload(5)));
    }
}
