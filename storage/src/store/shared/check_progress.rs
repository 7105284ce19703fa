//! The progress of checking the index against the log.
//!
//! It only holds the position and the counts; [`crate::store::maintenance::check`] compares.

use crate::log::LogPosition;
use crate::store::entries::summary::RecordCounts;
use std::collections::BTreeSet;

/// The phase and position of an index check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum CheckProgress {
    /// Phase 1: every frame before this position has its index entries.
    Log(LogPosition, FrameCounts),
    /// Phase 2: every index entry before this key matches the log.
    Index(Vec<u8>),
    /// Phase 3: the total and hourly sums of all lower-numbered partitions match their elements.
    Sums(u16),
}

/// The totals that an index check collects from the log's frames.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct FrameCounts {
    pub(crate) counts: RecordCounts,
    /// The segments with bodies of erased records.
    pub(crate) erased_in: BTreeSet<u32>,
    /// Whether some frames are damaged, so that the counts cannot be verified.
    pub(crate) is_damaged: bool,
    /// The count of index writes that made a record frame obsolete, when the check began. If it has
    /// since changed, the check's record counts may be stale.
    pub(crate) rewrites: u64,
    /// The count of index writes that removed a hint, when the check began. If it has since
    /// changed, the hint count is not verified, since hints change too often to restart the check.
    pub(crate) discharges: u64,
}
