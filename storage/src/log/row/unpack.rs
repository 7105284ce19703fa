//! Decodes a frame on disk into the frames that readers see, and erases the cells of a row.

use super::{CELLS_MAX, ERASED, ROW_BYTES_MAX, TOMBSTONE_BYTES, tombstones};
use crate::log::bytes::{array, u64_at};
use crate::log::frame::CopiedErasures;
use crate::log::frame::{
    ArchiveKind, CheckedFrame, FRAME_HEADER, Frame, FrameError, ROW, RecordFrame, TOMBSTONES,
    write_crc,
};
use model::row_template::RowTemplate;
use model::varint;
use model::{AgentId, Home, RecordId, Stamp, Timestamp};
use std::ops::Range;

/// The frames that one intact frame on disk stands for, each with the `at` of its position.
#[derive(Debug)]
pub(in crate::log) enum FrameContents<'a> {
    Plain { at: u32, frame: Frame<'a> },
    Row(StoredRow<'a>),
    Tombstones(Vec<(u32, Frame<'static>)>),
}

/// A well-formed row.
#[derive(Debug)]
pub(in crate::log) struct StoredRow<'a> {
    /// The whole frame, to which all offsets refer.
    bytes: &'a [u8],
    home: Home,
    kind: ArchiveKind,
    template: RowTemplate<'a>,
    template_range: Range<usize>,
    cells: Vec<StoredCell>,
}

#[derive(Debug)]
struct StoredCell {
    at: u32,
    id: RecordId,
    stamp: Stamp,
    is_erased: bool,
    /// The offset of the byte that has the [`ERASED`] bit.
    flag_offset: usize,
    /// The range of the cell's own bytes, without padding.
    range: Range<usize>,
}

impl<'a> FrameContents<'a> {
    /// Decodes `checked`. The archives of a row are restored only when they are asked for.
    pub(in crate::log) fn of(checked: CheckedFrame<'a>) -> Result<Self, FrameError> {
        if checked.header.has_tombstones() {
            let frames = tombstones::parse(checked);
            return (frames.map(Self::Tombstones)).ok_or(FrameError::Payload(TOMBSTONES));
        }
        if checked.header.is_row() {
            let row = StoredRow::parse(checked);
            return row.map(Self::Row).ok_or(FrameError::Payload(ROW));
        }
        let at = checked.header.at;
        checked.decode().map(|frame| Self::Plain { at, frame })
    }

    /// The frame at `wanted`, if there is one. A cell's archive is restored into `archive`.
    pub(in crate::log) fn get<'s>(
        &'s self,
        wanted: u32,
        archive: &'s mut Vec<u8>,
    ) -> Option<Frame<'s>> {
        match self {
            Self::Plain { at, frame } => (*at == wanted).then_some(*frame),
            Self::Row(row) => row.frame(row.cells.iter().find(|cell| cell.at == wanted)?, archive),
            Self::Tombstones(frames) => frames.iter().find(|(at, _)| *at == wanted).map(|it| it.1),
        }
    }

    /// Passes the frames to `visit`, in the order of their positions.
    pub(in crate::log) fn each(&self, mut visit: impl FnMut(u32, Frame<'_>)) {
        match self {
            Self::Plain { at, frame } => visit(*at, *frame),
            Self::Tombstones(frames) => frames.iter().for_each(|(at, frame)| visit(*at, *frame)),
            Self::Row(row) => {
                let mut archive = Vec::new();
                for cell in &row.cells {
                    if let Some(frame) = row.frame(cell, &mut archive) {
                        visit(cell.at, frame);
                    }
                }
            }
        }
    }
}

impl<'a> StoredRow<'a> {
    fn parse(CheckedFrame { header, bytes }: CheckedFrame<'a>) -> Option<Self> {
        let offset = |rest: &[u8]| bytes.len() - rest.len();
        let (&[kind, count], mut rest) = bytes.get(FRAME_HEADER..)?.split_first_chunk()?;
        let ids = rest.split_off(..usize::from(count) * RecordId::LENGTH)?;
        let template_bytes = varint::take_length(&mut rest)?;
        let mut row = Self {
            bytes,
            home: header.home()?,
            kind: ArchiveKind::from_number(kind)?,
            template: RowTemplate::parse(rest.split_off(..template_bytes)?)?,
            template_range: offset(rest) - template_bytes..offset(rest),
            cells: Vec::with_capacity(count.into()),
        };
        let mut at = header.at;
        let mut stamp = header.stamp.to_bits();
        for id in ids.as_chunks().0 {
            if !row.cells.is_empty() {
                let skipped = u32::try_from(varint::take(&mut rest)?).ok()?;
                at = at.checked_add(skipped)?.checked_add(1)?;
                stamp = stamp.wrapping_add(varint::take(&mut rest)?);
            }
            let flag_offset = offset(rest);
            let field = varint::take_length(&mut rest)?;
            let length = field >> 1;
            let start = offset(rest);
            rest.split_off(..length.max(TOMBSTONE_BYTES))?;
            row.cells.push(StoredCell {
                at,
                id: RecordId(*id),
                stamp: Stamp::from_bits(stamp),
                is_erased: field & usize::from(ERASED) != 0,
                flag_offset,
                range: start..start + length,
            });
        }
        let is_within_limits = (1..=CELLS_MAX).contains(&u32::from(count))
            && bytes.len().max(row.template.archive_bytes_min) <= ROW_BYTES_MAX;
        let is_readable = |cell: &StoredCell| match cell.is_erased {
            true => row.tombstone(cell).is_some(),
            false => cell.range.len() >= row.template.hole_bytes,
        };
        (rest.is_empty() && is_within_limits && row.cells.iter().all(is_readable)).then_some(row)
    }

    fn frame<'s>(&self, cell: &StoredCell, archive: &'s mut Vec<u8>) -> Option<Frame<'s>> {
        if cell.is_erased {
            return self.tombstone(cell);
        }
        (self.template).fill(self.bytes.get(cell.range.clone())?, archive);
        Some(Frame::Record(RecordFrame {
            home: self.home,
            stamp: cell.stamp,
            kind: self.kind,
            id: cell.id,
            archive,
        }))
    }

    fn tombstone(&self, cell: &StoredCell) -> Option<Frame<'static>> {
        let bytes = self.bytes.get(cell.range.start..)?;
        Some(Frame::Erased {
            home: self.home,
            id: cell.id,
            stamp: Stamp::from_bits(u64_at(bytes, 0)?),
            signatures: array(bytes, 8)?,
            eraser: AgentId(array(bytes, 40)?),
            erased_at: Timestamp::from_ms(u64_at(bytes, 72)?)?,
        })
    }

    /// Returns a frame of the same length, in which the claims that `erased` lists are tombstones.
    /// The template goes with the last claim. Returns `None` if the row has no such claim.
    pub(in crate::log) fn erasing(&self, erased: &dyn CopiedErasures) -> Option<Vec<u8>> {
        let mut archive = Vec::new();
        let mut copy = None;
        let mut has_claims = false;
        for cell in self.cells.iter().filter(|cell| !cell.is_erased) {
            let Frame::Record(claim) = self.frame(cell, &mut archive)? else {
                continue;
            };
            let erasure = erased.of_record(&claim);
            let Some(mut tombstone) = erasure.as_ref().and_then(encode_tombstone) else {
                has_claims = true;
                continue;
            };
            let bytes = copy.get_or_insert_with(|| self.bytes.to_vec());
            tombstone.resize(cell.range.len().max(TOMBSTONE_BYTES), 0);
            let place = cell.range.start..cell.range.start + tombstone.len();
            bytes.get_mut(place)?.copy_from_slice(&tombstone);
            *bytes.get_mut(cell.flag_offset)? |= ERASED;
        }
        let mut bytes = copy?;
        if !has_claims {
            // A zero byte is an empty run, so the template stays well-formed.
            bytes.get_mut(self.template_range.clone())?.fill(0);
        }
        write_crc(&mut bytes);
        Some(bytes)
    }
}

/// The bytes of an erased cell; `None` if `erasure` is another type of frame.
fn encode_tombstone(erasure: &Frame<'_>) -> Option<Vec<u8>> {
    let Frame::Erased {
        stamp,
        signatures,
        eraser,
        erased_at,
        ..
    } = erasure
    else {
        return None;
    };
    let fields: [&[u8]; 4] = [
        &stamp.to_bits().to_le_bytes(),
        signatures,
        &eraser.0,
        &erased_at.ms().to_le_bytes(),
    ];
    Some(fields.concat())
}
