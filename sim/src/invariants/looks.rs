//! A cache of values that were read from the disks of a cluster. A disk is read again only if it
//! has changed since, so frequent checks of all disks cost no more than the changes.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// The last value that was read from each disk, by the number of its node.
#[derive(Debug)]
pub(crate) struct DiskLooks<T>(Mutex<BTreeMap<usize, (u64, T)>>);

impl<T> Default for DiskLooks<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T: Clone> DiskLooks<T> {
    /// Returns the cached value for node `number`, and calls `read` only if the disk's change
    /// counter `changes` differs from the cached one.
    ///
    /// # Errors
    ///
    /// The errors of `read`.
    pub(crate) fn look<E>(
        &self,
        number: usize,
        changes: u64,
        read: impl FnOnce() -> Result<T, E>,
    ) -> Result<T, E> {
        let mut looks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match looks.get(&number) {
            Some((then, value)) if *then == changes => Ok(value.clone()),
            Some(_) | None => {
                let value = read()?;
                looks.insert(number, (changes, value.clone()));
                Ok(value)
            }
        }
    }
}
