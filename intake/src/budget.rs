//! The memory that a document may take once it is parsed, which may be far more than its text.

use crate::table::TableError;

const PARSED_BYTES_MAX: usize = 2 << 30;

/// Counts the estimated memory of what is parsed, before it is allocated.
#[derive(Clone, Debug, Default)]
pub(crate) struct MemoryBudget {
    spent_bytes: usize,
}

impl MemoryBudget {
    /// What a value takes beside its text, with room for its list to grow.
    pub(crate) const VALUE_BYTES: usize = 64;
    pub(crate) const LIST_BYTES: usize = 192;
    pub(crate) const OBJECT_BYTES: usize = 640;

    pub(crate) fn spend(&mut self, bytes: usize) -> Result<(), TableError> {
        self.spent_bytes = self.spent_bytes.saturating_add(bytes);
        if self.spent_bytes > PARSED_BYTES_MAX {
            return Err(TableError::Malformed(format!(
                "its values would take more than {} GiB of memory: split it, or convert it to \
                 CSV, JSON Lines or N-Triples, which may have any length",
                PARSED_BYTES_MAX >> 30
            )));
        }
        Ok(())
    }
}
