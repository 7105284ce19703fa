//! Limits on the memory that table rows take.
//!
//! Rows can be far larger than their claims, because a value repeats in every period in which it
//! holds. So rows are built only until a budget is spent, if need be in the middle of a subject.

use api::database::ReadError;
use api_types::answer::{ResolvedCell, ResolvedRow};
use model::lens::ClaimValue;
use model::record::Subject;
use model::{InputRefusal, RefusalCode};

/// Maximum size of the claims on one subject.
pub(super) const SUBJECT_BYTES_MAX: u64 = 256 << 20;
/// Maximum memory for the winning values and sources in all periods of one subject.
pub(super) const TIMELINES_MEMORY_MAX: usize = 192 << 20;
/// A stretch ends with the row that takes its memory over this size.
pub(super) const STRETCH_MEMORY_FULL: usize = 32 << 20;
/// Approximate JSON overhead of a row, a cell or a list item.
const FRAMING_BYTES: usize = 16;
/// The capacity of a node of a `BTreeMap`. Nodes are at least half full.
const NODE_CELLS: usize = 11;

/// The memory budget of each of `cores` that build one stretch together. They get twice the budget
/// of a stretch in all, since the merge drops the rows beyond the earliest end.
pub(super) fn memory_per_core(cores: usize) -> usize {
    2 * STRETCH_MEMORY_FULL / cores.max(2)
}

/// Estimates the memory of a row whose JSON has `bytes`, including the buffer that it is encoded
/// into.
pub(super) fn row_memory(row: &ResolvedRow, bytes: usize) -> usize {
    3 * bytes + NODE_CELLS.max(2 * row.cells.len()) * size_of::<(String, ResolvedCell)>()
}

/// Estimates a row's size as JSON.
pub(crate) fn row_bytes(row: &ResolvedRow) -> usize {
    let cell = |(name, cell): (&String, &ResolvedCell)| {
        let values = cell.quantities().map(|it| match it.value {
            ClaimValue::Text(text) | ClaimValue::Reference(text) => text.len(),
            ClaimValue::Number(_) | ClaimValue::Boolean(_) => it.unit.len(),
        });
        let parts = values
            .chain(cell.sources.iter().map(String::len))
            .chain([name.len()]);
        parts.map(|bytes| bytes + FRAMING_BYTES).sum::<usize>()
    };
    let period = row
        .period
        .as_ref()
        .map_or(0, |it| it.label.len() + 6 * FRAMING_BYTES);
    2 * FRAMING_BYTES + row.subject.len() + period + row.cells.iter().map(cell).sum::<usize>()
}

/// Builds the error for a subject that does not fit in memory. `excess` is like "too many claims".
pub(super) fn too_large(subject: &Subject, excess: &str) -> ReadError {
    let expected = format!("fewer columns, or a `valid_at`: {subject} has {excess}");
    ReadError::TooBroad(InputRefusal::new(
        RefusalCode::TooLarge,
        "columns",
        expected,
    ))
}
