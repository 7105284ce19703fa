//! The closed time: at or below it, only another owner can add an owned record.
//!
//! Closing costs no write. The closed time never exceeds the durable ceiling of the clock, and
//! opening a store closes everything up to that ceiling. So a restarted store has closed every time
//! that it ever reported, and a little more. The only cost is that a record in flight gets a new
//! stamp. The closed time does not say that other nodes hold the same records.
//!
//! Invariants: the closed time only rises, also across a crash; once [`StoreReader::close`] has
//! returned F, the elements at or below F change only by records that
//! [`crate::store::StoreWriter::merge`] takes from owners; nothing is stamped at or below it.

use crate::store::read::reader::StoreReader;
use crate::store::shared::state::SharedStore;
use model::Stamp;
use std::sync::atomic::Ordering;

impl StoreReader {
    /// Advances the closed time to `until`, but not beyond the durable ceiling. Returns the new
    /// closed time.
    ///
    /// Waits for any append or merge in progress, so that later reads include its records. Writes
    /// nothing; only [`crate::store::StoreWriter::raise_ceiling`] does.
    pub fn close(&self, until: Stamp) -> Stamp {
        let shared = &self.shared;
        let _writer = shared.writer();
        let before = shared.closed();
        let mut clock = shared.clock();
        // The contents of a stopped log are unknown until the next start, so the closed time cannot
        // advance.
        if shared.moment().is_poisoned() {
            return before;
        }
        let closed = until.min(clock.ceiling()).max(before);
        clock.raise(closed);
        shared.closed.store(closed.to_bits(), Ordering::Release);
        closed
    }

    /// The current closed time. Does no I/O.
    pub fn closed(&self) -> Stamp {
        self.shared.closed()
    }
}

impl SharedStore {
    /// Marks the closed time (up to which only other owners may add records) as possibly too early,
    /// because the log lost data that may include its last clock ceilings. The first write then
    /// advances the closed time to the present.
    pub(crate) fn forget_what_was_closed(&self) {
        self.closed_is_lost.store(true, Ordering::Relaxed);
    }

    /// Advances the closed time to `wall_ms`, if data loss in the log left its earlier value
    /// unknown. Called before a write, with the writer lock held. While the wall clock is suspect,
    /// the next call repeats this.
    pub(crate) fn close_what_was(&self, wall_ms: u64) {
        if !self.closed_is_lost.load(Ordering::Relaxed) {
            return;
        }
        let mut clock = self.clock();
        let undoubted_ms = clock.undoubted(wall_ms);
        let until = Stamp::new(undoubted_ms, 0).unwrap_or(Stamp::ZERO);
        clock.raise(until);
        self.closed.fetch_max(until.to_bits(), Ordering::Release);
        self.closed_is_lost
            .store(undoubted_ms < wall_ms, Ordering::Relaxed);
    }

    /// The time at or below which only another owner can add an owned record.
    pub(crate) fn closed(&self) -> Stamp {
        Stamp::from_bits(self.closed.load(Ordering::Acquire))
    }
}
