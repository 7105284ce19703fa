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
    /// Closes what lies at or below `until`, as far as the durable ceiling allows. Returns up to
    /// where it is closed now.
    ///
    /// Waits for an append or a merge that is under way, so their records at or below it are there:
    /// a sum or a list that is read from now on has them. Cost: nothing else;
    /// [`crate::store::StoreWriter::raise_ceiling`] is what writes.
    pub fn close(&self, until: Stamp) -> Stamp {
        let shared = &self.shared;
        let _writer = shared.writer();
        let before = shared.closed();
        let mut clock = shared.clock();
        // The contents of a stopped log show at the next start only: until then nothing more can be
        // said of it.
        if shared.moment().is_poisoned() {
            return before;
        }
        let closed = until.min(clock.ceiling()).max(before);
        clock.raise(closed);
        shared.closed.store(closed.to_bits(), Ordering::Release);
        closed
    }

    /// Up to where it is closed. Cost: none.
    pub fn closed(&self) -> Stamp {
        self.shared.closed()
    }
}

impl SharedStore {
    /// The log lost something, perhaps the last ceilings: this store may have closed more than it
    /// finds. It closes everything up to the time of the first write, which is later than that.
    pub(crate) fn forget_what_was_closed(&self) {
        self.closed_is_lost.store(true, Ordering::Relaxed);
    }

    /// Sees to that before something is written at `wall_ms`; the writer is held. While the clock
    /// is in doubt, the next call reads it again.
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

    /// Up to where it is closed.
    pub(crate) fn closed(&self) -> Stamp {
        Stamp::from_bits(self.closed.load(Ordering::Acquire))
    }
}
