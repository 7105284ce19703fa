//! What reading one file may cost. A few bytes can stand for any amount of data or of work, so the
//! budget grows with the size of the file.

use crate::table::TableError;
use std::time::Duration;

/// The most memory that the values of any file may take.
pub(crate) const MEMORY_BYTES_MAX: usize = 2 << 30;
/// What even the smallest file may expand to,
const BASE_BYTES: usize = 128 << 20;
/// and how much more for each of its bytes. `{},` in JSON is the densest ordinary text, at 235.
const BYTES_PER_BYTE: usize = 256;
/// How long a file may take to compute its rows,
const BASE_TIME: Duration = Duration::from_secs(20);
/// and for how many of its bytes it gets another second.
const BYTES_PER_SECOND: usize = 1 << 20;

/// Counts the estimated size of a file's values, before they are allocated.
#[derive(Clone, Debug)]
pub(crate) struct ReadBudget {
    spent_bytes: usize,
    bytes_max: usize,
}

impl Default for ReadBudget {
    /// The largest budget, for a format in which nothing stands for more than itself.
    fn default() -> Self {
        Self::of_file(usize::MAX)
    }
}

impl ReadBudget {
    /// What a value takes beside its text, with room for its list to grow.
    pub(crate) const VALUE_BYTES: usize = 64;
    pub(crate) const LIST_BYTES: usize = 192;
    pub(crate) const OBJECT_BYTES: usize = 640;

    /// For a file of this size whose values are all held in memory.
    pub(crate) fn of_file(file_bytes: usize) -> Self {
        let mut budget = Self::of_streamed_file(file_bytes);
        budget.bytes_max = budget.bytes_max.min(MEMORY_BYTES_MAX);
        budget
    }

    /// For a file of this size whose rows are passed on one by one.
    pub(crate) fn of_streamed_file(file_bytes: usize) -> Self {
        let grown = file_bytes.saturating_mul(BYTES_PER_BYTE);
        Self {
            spent_bytes: 0,
            bytes_max: grown.saturating_add(BASE_BYTES),
        }
    }

    /// How long a file of this size may compute. All formats but SQLite only take time to produce
    /// values, so the bytes limit their time.
    pub(crate) fn time(file_bytes: usize) -> Duration {
        BASE_TIME + Duration::from_secs((file_bytes / BYTES_PER_SECOND) as u64)
    }

    pub(crate) fn spend(&mut self, bytes: usize) -> Result<(), TableError> {
        self.check(bytes)?;
        self.spent_bytes += bytes;
        Ok(())
    }

    /// Fails if so many more bytes are too many.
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
