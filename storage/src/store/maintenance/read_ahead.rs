//! Reading the index ahead after a start, so that writes and questions do not wait for its pages
//! one by one.
//!
//! Opening does not wait for it, so a restarted node is back half a second sooner. The reading
//! hardly slows other work.

use crate::store::error::ReadError;
use crate::store::shared::state::{SharedStore, StoreState};
use std::ops::ControlFlow;

/// How many entries are read in one step: half a millisecond, since a thread that wakes up
/// meanwhile may wait for it.
pub(crate) const STEP: usize = if cfg!(test) { 8 } else { 512 };
/// How many entries are read ahead at most: half a second of work. Of a larger index the first are
/// none better than any others.
const ENTRIES_MAX: usize = 1 << 19;

/// How far an index was read ahead.
#[derive(Debug, Default)]
pub(crate) struct IndexReadAhead {
    /// The key to go on from.
    next: Vec<u8>,
    pub(crate) entries: usize,
}

impl SharedStore {
    /// Reads on. Returns how far that is; `None` once there is no more to be read ahead.
    pub(crate) fn read_ahead(
        &self,
        ahead: IndexReadAhead,
    ) -> Result<Option<IndexReadAhead>, ReadError> {
        let mut next = Vec::new();
        let mut read = 0;
        self.with_index(|index| {
            index.scan(&[], &ahead.next, &mut |key, _| {
                read += 1;
                if read < STEP {
                    return ControlFlow::Continue(());
                }
                next = [key, &[0]].concat();
                ControlFlow::Break(())
            })?;
            Ok(())
        })?;
        let entries = ahead.entries + read;
        Ok((read == STEP && entries < ENTRIES_MAX).then_some(IndexReadAhead { next, entries }))
    }

    /// Whether reading ahead is the next thing to do: no more urgent work is pending, and the index
    /// keeps its pages on a disk.
    pub(super) fn may_read_ahead(&self) -> bool {
        self.place.engine.has_folder()
            && self.state() == StoreState::Ready
            && self.sums().unmade().is_none()
    }
}
