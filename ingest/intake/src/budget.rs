//! Limits the memory and time for reading one file. A few bytes can expand to any amount of data or
//! work, so the budget depends on the file's size.

use crate::table::TableError;
use std::time::Duration;

/// Maximum memory for the values of one file, whatever its size.
pub(crate) const MEMORY_BYTES_MAX: usize = 2 << 30;
/// The byte budget that every file gets, however small.
const BASE_BYTES: usize = 128 << 20;
/// Bytes of memory allowed per byte of the file, on top of the base budget. The most expensive
/// ordinary input, `{},` in JSON, needs 235.
const BYTES_PER_BYTE: usize = 256;
/// The time that every file gets for computing its rows.
const BASE_TIME: Duration = Duration::from_secs(20);
/// The time limit for reading a file grows by one second for this many bytes of its size.
const BYTES_PER_SECOND: usize = 1 << 20;

/// Counts the estimated size of a file's values, before they are allocated.
#[derive(Clone, Debug)]
pub(crate) struct ReadBudget {
    spent_bytes: usize,
    bytes_max: usize,
}

impl Default for ReadBudget {
    /// The largest budget, for formats that have no compression or references to expand.
    fn default() -> Self {
        Self::of_file(usize::MAX)
    }
}

impl ReadBudget {
    /// Estimated memory per value, excluding its text and including spare list capacity.
    pub(crate) const VALUE_BYTES: usize = 64;
    pub(crate) const LIST_BYTES: usize = 192;
    pub(crate) const OBJECT_BYTES: usize = 640;

    /// Creates the budget for a file whose values are all held in memory.
    pub(crate) fn of_file(file_bytes: usize) -> Self {
        let mut budget = Self::of_streamed_file(file_bytes);
        budget.bytes_max = budget.bytes_max.min(MEMORY_BYTES_MAX);
        budget
    }

    /// Creates the budget for a file whose rows are streamed, so the memory cap does not apply.
    pub(crate) fn of_streamed_file(file_bytes: usize) -> Self {
        let grown = file_bytes.saturating_mul(BYTES_PER_BYTE);
        Self {
            spent_bytes: 0,
            bytes_max: grown.saturating_add(BASE_BYTES),
        }
    }

    /// Returns the time limit for a file of this size. Only SQLite needs one: in other formats all
    /// work produces values, so the byte budget bounds the time.
    pub(crate) fn time(file_bytes: usize) -> Duration {
        BASE_TIME + Duration::from_secs((file_bytes / BYTES_PER_SECOND) as u64)
    }

    pub(crate) fn spend(&mut self, bytes: usize) -> Result<(), TableError> {
        self.check(bytes)?;
        self.spent_bytes += bytes;
        Ok(())
    }

    /// Fails if spending `bytes` more would exceed the budget.
    pub(crate) fn check(&self, bytes: usize) -> Result<(), TableError> {
        if bytes <= self.bytes_max - self.spent_bytes {
            return Ok(());
        }
        let limit = match self.bytes_max {
            MEMORY_BYTES_MAX => format!("{} GiB of memory", MEMORY_BYTES_MAX >> 30),
            less => format!("{} MiB, the limit for a file of its size", less >> 20),
        };
        Err(TableError::OverBudget(format!(
            "its values would take more than {limit}"
        )))
    }
}
