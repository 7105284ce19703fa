//! Rows: one frame on disk for consecutive claims, which stores their common bytes once.
//!
//! A row is only an encoding. Outside the log, each of its cells is a [`super::Frame::Record`] with
//! its own position, id and stamp, and with the very archive and length that it was appended with.
//! So no answer and no limit depends on how a node's claims happened to be grouped.

mod pack;
mod tombstones;
mod unpack;

pub(super) use pack::{PackedFrame, pack, plain};
pub(super) use unpack::FrameContents;

/// The distance between the positions of a new row's cells, which is the length of an id. A row
/// begins with its ids, so a reader that steps back from a cell to the row's header passes only
/// hashes, in which no client can forge a header.
pub const CELL_STRIDE: u32 = 32;
/// The maximum number of cells in a row. One damaged byte makes all of them unreadable.
pub(super) const CELLS_MAX: u32 = 32;
/// The maximum length of a row's claims as separate frames. Reading one claim reads its whole row.
pub(super) const ROW_BYTES_MAX: usize = 16 << 10;
/// The length of an erased cell: stamp, digest of the signatures, eraser and time. Shorter cells
/// are padded to it, so that any claim in a backup can be erased in place.
const TOMBSTONE_BYTES: usize = 8 + 32 + 32 + 8;
/// The bit of a cell's length field that marks it as erased.
const ERASED: u8 = 1;
