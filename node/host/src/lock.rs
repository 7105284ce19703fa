//! Locking that ignores poisoning, for guarded values that are consistent after every statement.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks the mutex, even if its last holder panicked.
pub fn lock<T>(held: &Mutex<T>) -> MutexGuard<'_, T> {
    held.lock().unwrap_or_else(PoisonError::into_inner)
}
