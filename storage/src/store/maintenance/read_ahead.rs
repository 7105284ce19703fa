//! Warms the index cache after a start, so that writes and queries do not load its pages one by
//! one.
//!
//! Opening does not wait for it, so a restarted node is back half a second sooner. The reading
//! hardly slows other work.

use crate::store::error::ReadError;
use crate::store::shared::state::{SharedStore, StoreState};
use std::ops::ControlFlow;

/// Number of entries read per step. A step takes only half a millisecond, since another thread may
/// have to wait for it.
pub(crate) const STEP: usize = if cfg!(test) { 8 } else { 512 };
/// Maximum number of entries to read ahead: half a second of work. In a larger index, the first
/// entries are no more useful than the rest.
const ENTRIES_MAX: usize = 1 << 19;

/// The progress of warming the index cache.
#[derive(Debug, Default)]
pub(crate) struct IndexReadAhead {
    /// The index key at which warming the cache resumes.
    next: Vec<u8>,
    pub(crate) entries: usize,
}

impl SharedStore {
    /// Runs one step of warming the index cache. Returns the new progress, or `None` when done.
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
