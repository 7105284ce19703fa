//! How far the comparison of the index with the log is.
//!
//! It only holds the position and the counts; [`crate::store::maintenance::check`] compares.

use crate::log::LogPosition;
use crate::store::entries::summary::RecordCounts;
use std::collections::BTreeSet;

/// How far the comparison is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum CheckProgress {
    /// Every frame before it has its entries.
    Log(LogPosition, FrameCounts),
    /// And every entry before this key points to what it says.
    Index(Vec<u8>),
    /// And the sums of all homes before the one with this number, and of their hours, are those of
    /// their elements.
    Sums(u16),
}

/// What the frames seen so far come to.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct FrameCounts {
    pub(crate) counts: RecordCounts,
    /// The segments with bodies of erased records.
    pub(crate) erased_in: BTreeSet<u32>,
    /// Some frames cannot be read, so that the counts cannot be told.
    pub(crate) is_damaged: bool,
    /// `IndexWriter::rewrites` at the beginning: frames seen before such a change may have been
    /// counted otherwise.
    pub(crate) rewrites: u64,
    /// `IndexWriter::discharges` at the beginning; hints come and go too often to begin again for
    /// each.
    pub(crate) discharges: u64,
}
