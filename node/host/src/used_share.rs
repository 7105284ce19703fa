//! The used share of a limit, which requests measure and `/metrics` reports.

use std::sync::atomic::{AtomicU64, Ordering};

/// A share that is not negative. The bits of such numbers sort like the numbers.
#[derive(Debug, Default)]
pub struct UsedShare(AtomicU64);

impl UsedShare {
    /// The share that was last set or raised.
    pub fn get(&self) -> f64 {
        f64::from_bits(self.0.load(Ordering::Relaxed))
    }

    /// Replaces the share.
    pub fn set(&self, share: f64) {
        self.0.store(share.to_bits(), Ordering::Relaxed);
    }

    /// Keeps the larger of `share` and the present share.
    pub fn raise(&self, share: f64) {
        // Most calls change nothing, and then need not write to memory that all cores share.
        if share > self.get() {
            self.0.fetch_max(share.to_bits(), Ordering::Relaxed);
        }
    }
}
