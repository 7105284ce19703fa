//! The contents of a control log, whether it is open or only inspected.

use super::contents::ControlContents;
use super::recovery::LOG;
use super::{ControlLogError, ControlSnapshot, file};
use crate::disk::Disk;
use std::ops::RangeBounds;
use std::path::Path;

/// This node's vote, its entries, and a snapshot.
#[derive(Debug, Default)]
pub struct HeldControl {
    pub(super) contents: ControlContents,
    pub(super) snapshot: Option<ControlSnapshot>,
}

/// What was found, and in which state.
#[derive(Debug, Default)]
pub(super) struct FoundControl {
    pub(super) held: HeldControl,
    /// How often the file was rewritten.
    pub(super) generation: u64,
    /// How many bytes of a torn write were left out.
    pub(super) torn_bytes: u64,
}

impl HeldControl {
    /// Reads the log in `dir`, if there is one, and changes nothing. Cost: reads all of it.
    ///
    /// # Errors
    ///
    /// [`ControlLogError::Damaged`], [`ControlLogError::Missing`] or [`ControlLogError::Version`],
    /// or what the disk says.
    pub fn read(disk: &dyn Disk, dir: &Path) -> Result<Option<Self>, ControlLogError> {
        Ok(find(disk, dir)?.map(|found| found.held))
    }

    /// The vote.
    pub fn vote(&self) -> Option<&[u8]> {
        self.contents.vote.as_deref()
    }

    /// How far entries are known to be committed.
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

    /// The newest snapshot.
    pub fn snapshot(&self) -> Option<&ControlSnapshot> {
        self.snapshot.as_ref()
    }

    /// The entries of a range, by index.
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

/// Reads what is in `dir`, if anything is, and checks that nothing is missing.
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
