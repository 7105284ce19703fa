//! Little-endian integers in byte slices. Nothing here panics on a short slice.

/// Reads `N` bytes at offset `at`; `None` if the slice is too short.
pub(super) fn array<const N: usize>(bytes: &[u8], at: usize) -> Option<[u8; N]> {
    bytes.get(at..)?.first_chunk().copied()
}

/// Reads a little-endian `u16` at offset `at`; `None` if `bytes` is too short.
pub(super) fn u16_at(bytes: &[u8], at: usize) -> Option<u16> {
    array(bytes, at).map(u16::from_le_bytes)
}

/// Reads a little-endian `u32` at offset `at`; `None` if `bytes` is too short.
pub(super) fn u32_at(bytes: &[u8], at: usize) -> Option<u32> {
    array(bytes, at).map(u32::from_le_bytes)
}

/// Reads a little-endian `u64` at offset `at`; `None` if `bytes` is too short.
pub(super) fn u64_at(bytes: &[u8], at: usize) -> Option<u64> {
    array(bytes, at).map(u64::from_le_bytes)
}

/// Converts a length or an offset within a segment to `u32`. It fits, since a segment is at most
/// [`super::SEGMENT_BYTES_LIMIT`] long.
pub(super) fn narrow(length: usize) -> u32 {
    u32::try_from(length).unwrap_or(u32::MAX)
}

/// Converts a segment offset to a slice index.
pub(super) fn wide(offset: u32) -> usize {
    usize::try_from(offset).unwrap_or(usize::MAX)
}

/// Rounds `offset` up to a multiple of 8, the alignment of batches.
pub(super) fn align(offset: u32) -> u32 {
    offset.saturating_add(7) & !7
}

/// Whether all bytes are zero.
pub(super) fn is_zero(bytes: &[u8]) -> bool {
    const ZEROS: [u8; 4096] = [0; 4096];
    bytes
        .chunks(ZEROS.len())
        .all(|chunk| ZEROS.get(..chunk.len()) == Some(chunk))
}
