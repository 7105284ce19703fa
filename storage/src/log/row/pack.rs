//! Groups frames into rows, and encodes these. The order of the frames never changes.

use super::{CELLS_MAX, ROW_BYTES_MAX, TOMBSTONE_BYTES, tombstones};
use crate::log::bytes::wide;
use crate::log::frame::{ArchiveKind, FRAME_HEADER, Frame, RecordFrame, encode_row};
use model::AgentId;
use model::row_template::{self, RowTemplate};
use model::varint;

/// One frame as it goes to disk: a row of claims, or any frame by itself.
#[derive(Debug)]
pub(in crate::log) struct PackedFrame<'a> {
    /// The frames that readers will see; at least one.
    pub(in crate::log) frames: &'a [Frame<'a>],
    /// The payload, if the frames form a row.
    row: Option<Vec<u8>>,
}

impl<'a> PackedFrame<'a> {
    fn plain(frame: &'a Frame<'a>) -> Self {
        let frames = std::slice::from_ref(frame);
        Self { frames, row: None }
    }

    pub(in crate::log) fn is_row(&self) -> bool {
        self.row.is_some()
    }

    /// The length on disk. It never exceeds that of the separate frames.
    pub(in crate::log) fn length(&self) -> usize {
        match &self.row {
            Some(payload) => FRAME_HEADER + payload.len(),
            None => separate_length(self.frames),
        }
    }

    /// Appends the frame to `buffer`; `at` is the position of the first of `frames`.
    pub(in crate::log) fn encode(&self, at: u32, buffer: &mut Vec<u8>) {
        match (&self.row, self.frames) {
            (Some(payload), [first, ..]) => encode_row(first, at, payload, buffer),
            (None, [frame]) => frame.encode(at, buffer),
            _ => unreachable!("a row is not empty, and other frames stand alone"),
        }
    }
}

/// Leaves each frame by itself, for a log whose format version has no rows.
pub(in crate::log) fn plain<'a>(frames: &'a [Frame<'a>]) -> Vec<PackedFrame<'a>> {
    frames.iter().map(PackedFrame::plain).collect()
}

/// Packs the claims among `frames` into rows of at most `bytes_max` bytes, wherever that is
/// shorter, and the short tombstones too if the log `takes_tombstones`. `gap(n)` is the distance
/// between the positions of the frames `n - 1` and `n`.
pub(in crate::log) fn pack<'a>(
    frames: &'a [Frame<'a>],
    bytes_max: usize,
    takes_tombstones: bool,
    gap: &dyn Fn(usize) -> u32,
) -> Vec<PackedFrame<'a>> {
    let mut packed = Vec::new();
    let mut rest = frames;
    while let Some(first) = rest.first() {
        let done = frames.len() - rest.len();
        let gap = |cell| gap(done + cell);
        let as_row = |claims: &[RecordFrame<'_>]| {
            let row = PackedFrame {
                frames: rest.get(..claims.len())?,
                row: Some(payload(claims, &gap)?),
            };
            (row.length() < separate_length(row.frames)).then_some(row)
        };
        let claims = leading_claims(rest, bytes_max.min(ROW_BYTES_MAX));
        let row = as_row(&claims).or_else(|| as_row(claims.get(..1)?));
        let row = row.or_else(|| {
            let erased = takes_tombstones.then(|| tombstones::leading(rest, bytes_max))?;
            let row = PackedFrame {
                frames: rest.get(..erased.len())?,
                row: Some(tombstones::payload(&erased, &gap)?),
            };
            Some(row)
        });
        let next = row.unwrap_or_else(|| PackedFrame::plain(first));
        rest = rest.split_at(next.frames.len()).1;
        packed.push(next);
    }
    packed
}

fn separate_length(frames: &[Frame<'_>]) -> usize {
    frames.iter().map(Frame::length).sum()
}

/// The claims at the start of `frames` that can share a row: they have one partition, and their
/// archives begin with the same author.
fn leading_claims<'a>(frames: &[Frame<'a>], bytes_max: usize) -> Vec<RecordFrame<'a>> {
    let author = |claim: &RecordFrame<'a>| claim.archive.get(..AgentId::LENGTH);
    let mut claims = Vec::new();
    let mut bytes = 0;
    for frame in frames.iter().take(wide(CELLS_MAX)) {
        let Frame::Record(claim) = frame else { break };
        let first = claims.first().unwrap_or(claim);
        let is_alike = claim.home == first.home && author(claim) == author(first);
        bytes += frame.length();
        if claim.kind != ArchiveKind::Assertion || !is_alike || bytes > bytes_max {
            break;
        }
        claims.push(*claim);
    }
    claims
}

/// Encodes the payload of a row; `None` if there are no claims, or their positions do not ascend.
fn payload(claims: &[RecordFrame<'_>], gap: &dyn Fn(usize) -> u32) -> Option<Vec<u8>> {
    let first = claims.first()?;
    let archives = Vec::from_iter(claims.iter().map(|claim| claim.archive));
    let runs = row_template::encode(&archives);
    let template = RowTemplate::parse(&runs)?;
    let mut payload = Vec::with_capacity(claims.len() * first.archive.len());
    payload.extend([first.kind.number(), u8::try_from(claims.len()).ok()?]);
    payload.extend(claims.iter().flat_map(|claim| claim.id.0));
    varint::push_length(&mut payload, runs.len());
    payload.extend_from_slice(&runs);

    let mut stamp = first.stamp.to_bits();
    let mut restored = Vec::new();
    for (number, claim) in claims.iter().enumerate() {
        if number > 0 {
            varint::push(&mut payload, gap(number).checked_sub(1)?.into());
            varint::push(&mut payload, claim.stamp.to_bits().wrapping_sub(stamp));
            stamp = claim.stamp.to_bits();
        }
        let length = template.cell_bytes(claim.archive);
        varint::push_length(&mut payload, length << 1);
        let start = payload.len();
        template.strip(claim.archive, &mut payload);
        // The row will be the only copy, and its CRC cannot reveal a mistake that is made here.
        template.fill(payload.get(start..)?, &mut restored);
        assert!(restored == claim.archive, "a cell restores its archive");
        payload.resize(start + length.max(TOMBSTONE_BYTES), 0);
    }
    Some(payload)
}
