//! Issues stamps from the store's clock to other threads, and maintains the clock's ceiling.
//!
//! A [`Stamper`] never writes or waits for a sync. It only issues stamps at or below a durable
//! ceiling, which the writer logs ahead of time. A restart continues above the ceiling, so stamps
//! strictly increase even across a crash.

use super::append::StoreWriter;
use crate::log::Frame;
use crate::store::error::AppendError;
use model::Stamp;
use model::clock::{ClockError, HybridClock};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

/// Issues stamps from a store's clock. Cheap to clone, and usable from any number of threads.
#[derive(Debug, Clone)]
pub struct Stamper {
    clock: Arc<Mutex<HybridClock>>,
}

/// An error from requesting a stamp.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum StampError {
    /// The next stamp would exceed the durable ceiling. Call [`StoreWriter::reserve`], and retry.
    #[error("the next stamp exceeds the durable ceiling; reserve a higher ceiling and retry")]
    NeedsCeiling,
    /// The clock cannot issue a stamp. Correct the system clock.
    #[error("the clock cannot issue a stamp")]
    Clock(#[from] ClockError),
}

impl Stamper {
    /// Issues a stamp above all stamps that this node has issued or merged, and above all read
    /// timestamps from [`crate::store::StoreReader::now`]. `wall_ms` is milliseconds since the Unix
    /// epoch. Takes only a very short lock.
    ///
    /// # Errors
    ///
    /// Returns a [`StampError`] if the ceiling is reached or the clock is wrong.
    pub fn stamp(&self, wall_ms: u64) -> Result<Stamp, StampError> {
        let given = self
            .clock
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .below_ceiling(wall_ms)?;
        given.ok_or(StampError::NeedsCeiling)
    }

    /// The greatest stamp that this node has issued or merged.
    pub fn last(&self) -> Stamp {
        self.clock
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .last()
    }

    /// Whether the clock is close to its ceiling, so that the writer should call
    /// [`StoreWriter::reserve`].
    pub fn is_low(&self, wall_ms: u64) -> bool {
        self.clock
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .due_ceiling(wall_ms)
            .is_some()
    }
}

impl StoreWriter {
    /// Returns a handle with which other threads can get stamps from this store's clock.
    pub fn stamper(&self) -> Stamper {
        Stamper {
            clock: Arc::clone(&self.shared().clock),
        }
    }

    /// Logs a higher ceiling if the clock is close to the current one, so that a [`Stamper`] need
    /// not wait. [`StoreWriter::merge`] also does this. Costs one sync if a ceiling is written.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreWriter::append`]. The ceiling is then unchanged.
    pub fn reserve(&mut self, wall_ms: u64) -> Result<(), AppendError> {
        let is_due = self.clock().due_ceiling(wall_ms).is_some();
        if is_due {
            self.log_ceiling(|clock| clock.next_ceiling(wall_ms), wall_ms)
        } else {
            Ok(())
        }
    }

    /// Keeps the read timestamp advancing on an idle node, by logging a new ceiling if the last one
    /// is over a minute behind `wall_ms`. Call this periodically. Costs one sync if a ceiling is
    /// written.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreWriter::append`]. The read timestamp then stays behind.
    pub fn keep_time(&mut self, wall_ms: u64) -> Result<(), AppendError> {
        let is_behind = self.shared().moment().is_behind(wall_ms);
        if is_behind {
            self.log_ceiling(|clock| clock.next_ceiling(wall_ms), wall_ms)
        } else {
            Ok(())
        }
    }

    /// Raises the durable ceiling to `until`, so that [`crate::store::StoreReader::close`] can
    /// advance that far. Does nothing if `until` is already covered or is ahead of the wall clock.
    /// Costs one sync otherwise.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreWriter::append`]. The ceiling is then unchanged.
    pub fn raise_ceiling(&mut self, until: Stamp, wall_ms: u64) -> Result<(), AppendError> {
        self.log_ceiling(
            |clock| Some(until).filter(|_| clock.ceiling() < until && until.ms() <= wall_ms),
            wall_ms,
        )
    }

    fn log_ceiling(
        &mut self,
        choose: impl FnOnce(&HybridClock) -> Option<Stamp>,
        wall_ms: u64,
    ) -> Result<(), AppendError> {
        let shared = Arc::clone(self.shared());
        let mut writer = shared.writer();
        shared.must_be_ready()?;
        let Some(ceiling) = self.begin_ceiling(choose, wall_ms) else {
            return Ok(());
        };
        self.write(&mut writer, &[Frame::Ceiling { ceiling }], &BTreeSet::new())?;
        shared.clock().reserved(ceiling);
        Ok(())
    }

    /// Asks `choose` for a new clock ceiling (the upper limit for stamps), and tells the read
    /// timestamp tracker that it is about to be logged. Returns the ceiling, or `None` if none is
    /// needed.
    fn begin_ceiling(
        &self,
        choose: impl FnOnce(&HybridClock) -> Option<Stamp>,
        wall_ms: u64,
    ) -> Option<Stamp> {
        let shared = self.shared();
        let mut clock = shared.clock();
        let ceiling = choose(&clock)?;
        let mut moment = shared.moment();
        let floor = moment.begin(clock.last(), wall_ms);
        clock.raise(floor);
        moment.stamped(Stamp::ZERO, ceiling);
        Some(ceiling)
    }
}
