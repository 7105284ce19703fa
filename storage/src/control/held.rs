//! The contents of a control log, whether it is open or only inspected.

use super::contents::ControlContents;
use super::recovery::LOG;
use super::{ControlLogError, ControlSnapshot, file};
use crate::disk::Disk;
use std::ops::RangeBounds;
use std::path::Path;

/// The contents of a control log: this node's Raft vote, the entries and the snapshot.
#[derive(Debug, Default)]
pub struct HeldControl {
    pub(super) contents: ControlContents,
    pub(super) snapshot: Option<ControlSnapshot>,
}

/// A control log as read from disk, with the details of its recovery.
#[derive(Debug, Default)]
pub(super) struct FoundControl {
    pub(super) held: HeldControl,
    /// How often the file was rewritten.
    pub(super) generation: u64,
    /// Number of bytes of a torn write that were discarded.
    pub(super) torn_bytes: u64,
}

impl HeldControl {
    /// Reads the whole control log in `dir` without changing it. Returns `None` if there is none.
    ///
    /// # Errors
    ///
    /// Fails if a file is damaged ([`ControlLogError::Damaged`]), missing
    /// ([`ControlLogError::Missing`]) or too new ([`ControlLogError::Version`]), or on an I/O
    /// error.
    pub fn read(disk: &dyn Disk, dir: &Path) -> Result<Option<Self>, ControlLogError> {
        Ok(find(disk, dir)?.map(|found| found.held))
    }

    /// This node's last saved Raft vote, if any.
    pub fn vote(&self) -> Option<&[u8]> {
        self.contents.vote.as_deref()
    }

    /// The id of the last entry known to be committed, if one was saved.
    pub fn committed(&self) -> Option<&[u8]> {
        self.contents.committed.as_deref()
    }

    /// The last entry that was purged: its index and its id.
    pub fn purged(&self) -> Option<(u64, &[u8])> {
        self.contents
            .purged
            .as_ref()
            .map(|(upto, id)| (*upto, id.as_slice()))
    }

    /// The newest Raft snapshot, or `None` if none has been saved.
    pub fn snapshot(&self) -> Option<&ControlSnapshot> {
        self.snapshot.as_ref()
    }

    /// Iterates over the entries whose index is in `range`, in order.
    pub fn entries(
        &self,
        range: impl RangeBounds<u64>,
    ) -> impl DoubleEndedIterator<Item = (u64, &[u8])> {
        self.contents
            .entries
            .range(range)
            .map(|(index, entry)| (*index, entry.as_slice()))
    }
}

/// Reads the log file and the snapshot in `dir`, and checks that no required file is missing.
/// Returns `None` if neither exists.
pub(super) fn find(disk: &dyn Disk, dir: &Path) -> Result<Option<FoundControl>, ControlLogError> {
    let snapshot = ControlSnapshot::read(disk, dir)?;
    let Some(found) = file::read(disk, dir)? else {
        return if snapshot.is_some() {
            Err(ControlLogError::Missing(LOG))
        } else {
            Ok(None)
        };
    };
    let index = snapshot.as_ref().map(|snapshot| snapshot.index);
    if found
        .contents
        .purged
        .as_ref()
        .is_some_and(|(upto, _)| index.is_none_or(|index| index < *upto))
    {
        return Err(ControlLogError::Missing("SNAPSHOT"));
    }
    let held = HeldControl {
        contents: found.contents,
        snapshot,
    };
    Ok(Some(FoundControl {
        held,
        generation: found.head.generation,
        torn_bytes: found.torn_bytes,
    }))
}
