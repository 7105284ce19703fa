//! Rows of short tombstones, in which each takes about 52 bytes instead of 128.
//!
//! ```text
//! count 1 | ids, 32 each | eraser 32 | time 8 | per tombstone: gap, stamp difference, leaf 16
//! ```
//!
//! The first tombstone has the position and the stamp of the frame's header, and no gap or
//! difference. Both are varints, as in a row of claims.

use super::CELLS_MAX;
use crate::log::bytes::wide;
use crate::log::frame::{CheckedFrame, FRAME_HEADER, Frame};
use model::set::SetLeaf;
use model::{AgentId, ErasedRecord, RecordId, Stamp, Timestamp, varint};

/// The short tombstones at the start of `frames` that can share a row of at most `bytes_max` bytes:
/// they have one partition, eraser and time.
pub(super) fn leading(frames: &[Frame<'_>], bytes_max: usize) -> Vec<ErasedRecord> {
    let origin = |it: &ErasedRecord| (it.home, it.eraser, it.at);
    let Some(first) = frames.first() else {
        return Vec::new();
    };
    let count_max = wide(CELLS_MAX).min(bytes_max / first.length());
    let shared = first.erasure().as_ref().map(origin);
    let tombstones = frames.iter().take(count_max).map_while(Frame::erasure);
    (tombstones.take_while(|it| it.is_short() && Some(origin(it)) == shared)).collect()
}

/// Encodes the payload of a row; `None` if there are no tombstones, or their positions do not
/// ascend.
pub(super) fn payload(tombstones: &[ErasedRecord], gap: &dyn Fn(usize) -> u32) -> Option<Vec<u8>> {
    let first = tombstones.first()?;
    let mut payload = vec![u8::try_from(tombstones.len()).ok()?];
    payload.extend(tombstones.iter().flat_map(|it| it.id.0));
    payload.extend(first.eraser.0);
    payload.extend(first.at.ms().to_le_bytes());
    let mut stamp = first.stamp.to_bits();
    for (number, tombstone) in tombstones.iter().enumerate() {
        if number > 0 {
            varint::push(&mut payload, gap(number).checked_sub(1)?.into());
            varint::push(&mut payload, tombstone.stamp.to_bits().wrapping_sub(stamp));
            stamp = tombstone.stamp.to_bits();
        }
        payload.extend(tombstone.leaf().0);
    }
    Some(payload)
}

/// Decodes a row into its `erased` frames, each with the `at` of its position.
pub(super) fn parse(checked: CheckedFrame<'_>) -> Option<Vec<(u32, Frame<'static>)>> {
    let CheckedFrame { header, bytes } = checked;
    let (&count, rest) = bytes.get(FRAME_HEADER..)?.split_first()?;
    let (ids, rest) = rest.split_at_checked(usize::from(count) * RecordId::LENGTH)?;
    let (eraser, rest) = rest.split_first_chunk()?;
    let (time, mut rest) = rest.split_first_chunk()?;
    let mut frames = Vec::with_capacity(count.into());
    let mut at = header.at;
    let mut stamp = header.stamp.to_bits();
    for id in ids.as_chunks().0 {
        if !frames.is_empty() {
            let skipped = u32::try_from(varint::take(&mut rest)?).ok()?;
            at = at.checked_add(skipped)?.checked_add(1)?;
            stamp = stamp.wrapping_add(varint::take(&mut rest)?);
        }
        let leaf = SetLeaf(rest.split_off(..SetLeaf::LENGTH)?.try_into().ok()?);
        let frame = Frame::Erased {
            home: header.home()?,
            stamp: Stamp::from_bits(stamp),
            id: RecordId(*id),
            signatures: leaf.as_digest(),
            eraser: AgentId(*eraser),
            erased_at: Timestamp::from_ms(u64::from_le_bytes(*time))?,
        };
        frames.push((at, frame));
    }
    (rest.is_empty() && (1..=CELLS_MAX).contains(&count.into())).then_some(frames)
}
