//! The second copy of an erasure, for when the first is damaged.
//!
//! An erasure is written twice, in two batches, one after the other. The search for the other copy
//! is short: only a seal and a few of the log's own frames can lie in between.

use super::error::ReadError;
use super::read::IdLookup;
use super::shared::SharedStore;
use crate::index::entry::IdEntry;
use crate::log::{Frame, ScanItem};
use model::{ErasedRecord, RecordId};
use std::ops::ControlFlow;

/// Within how many frames and damages from the first copy the second is looked for.
const COPY_WITHIN: usize = 64;

impl SharedStore {
    /// What is known of an id whose frame, the one that `entry` names, is damaged.
    ///
    /// # Errors
    ///
    /// [`ReadError::Log`] if the disk refuses.
    pub(super) fn lookup_damaged(
        &self,
        id: &RecordId,
        entry: &IdEntry,
    ) -> Result<IdLookup, ReadError> {
        let mut found = IdLookup::Damaged(entry.position);
        if !entry.erased {
            return Ok(found);
        }
        let mut left = COPY_WITHIN;
        self.log.scan(entry.position, &mut |item| {
            left -= 1;
            if let ScanItem::Frame(
                _,
                Frame::Erased {
                    home,
                    stamp,
                    id: erased,
                    signatures,
                    eraser,
                    erased_at: at,
                },
            ) = item
                && erased == *id
            {
                found = IdLookup::Erased(ErasedRecord {
                    id: erased,
                    home,
                    stamp,
                    signatures,
                    eraser,
                    at,
                });
                left = 0;
            }
            if left == 0 {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        })?;
        Ok(found)
    }
}
