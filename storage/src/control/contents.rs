//! The state that results from the frames of a control log. This module does not use the disk.

use super::ControlLogError;
use super::frame::ControlFrame;
use std::collections::BTreeMap;

/// The state that results from applying the frames of a control log in order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ControlContents {
    pub(super) vote: Option<Vec<u8>>,
    pub(super) committed: Option<Vec<u8>>,
    pub(super) purged: Option<(u64, Vec<u8>)>,
    pub(super) entries: BTreeMap<u64, Vec<u8>>,
}

impl ControlContents {
    /// Applies one frame to the state.
    ///
    /// # Errors
    ///
    /// [`ControlLogError::Gap`] if an entry does not follow the last one.
    pub(super) fn apply(&mut self, frame: ControlFrame) -> Result<(), ControlLogError> {
        match frame {
            ControlFrame::Vote(vote) => self.vote = Some(vote),
            ControlFrame::Committed(id) => self.committed = Some(id),
            ControlFrame::Entry(index, entry) => {
                self.check_follows(self.last_index(), index)?;
                self.entries.insert(index, entry);
            }
            ControlFrame::Truncate(from) => drop(self.entries.split_off(&from)),
            ControlFrame::Purge(upto, id) => {
                self.entries = upto
                    .checked_add(1)
                    .map_or_else(BTreeMap::new, |next| self.entries.split_off(&next));
                self.purged = Some((upto, id));
            }
        }
        Ok(())
    }

    /// Checks that entry index `found` directly follows `last`. Any index is valid if `last` is
    /// `None`.
    pub(super) fn check_follows(
        &self,
        last: Option<u64>,
        found: u64,
    ) -> Result<(), ControlLogError> {
        match last.map(|last| last.saturating_add(1)) {
            Some(expected) if expected != found => Err(ControlLogError::Gap { expected, found }),
            Some(_) | None => Ok(()),
        }
    }

    /// The index of the last entry, or of the last purged entry if no entries remain.
    pub(super) fn last_index(&self) -> Option<u64> {
        let last = self.entries.last_key_value().map(|(index, _)| *index);
        last.or_else(|| self.purged.as_ref().map(|(upto, _)| *upto))
    }

    /// The frames that recreate this state in an empty log.
    pub(super) fn frames(&self) -> impl Iterator<Item = ControlFrame> + '_ {
        let purge = self
            .purged
            .iter()
            .map(|(upto, id)| ControlFrame::Purge(*upto, id.clone()));
        let entries = self
            .entries
            .iter()
            .map(|(index, entry)| ControlFrame::Entry(*index, entry.clone()));
        let vote = self.vote.iter().cloned().map(ControlFrame::Vote);
        vote.chain(purge)
            .chain(entries)
            .chain(self.committed.iter().cloned().map(ControlFrame::Committed))
    }
}
