//! Locking that ignores panics of earlier holders: the guarded values are consistent after each
//! statement.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks, even if the last holder panicked.
pub fn lock<T>(held: &Mutex<T>) -> MutexGuard<'_, T> {
    held.lock().unwrap_or_else(PoisonError::into_inner)
}
