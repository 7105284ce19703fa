//! Shows each row that others look up within those rows, as a customer within her orders. No I/O.

use merging::LookedUpRows;
use std::collections::BTreeMap;
use tabular::{RowCell, RowColumn};

/// The rows of a table, after they have taken in the rows that they look up.
pub(super) struct FilledRows {
    pub(super) rows: Vec<Vec<RowCell>>,
    /// For each column, the number of looked-up values that gave way to another value.
    pub(super) hidden: BTreeMap<String, u64>,
}

/// The subject of a row, which is its first cell.
pub(super) fn subject_of(row: &[RowCell]) -> &str {
    match row.first() {
        Some(RowCell::Text(subject)) => subject,
        Some(_) | None => "",
    }
}

/// Fills the empty cells of each row from the rows that it looks up, and leaves those out.
pub(super) fn fill(
    rows: &[Vec<RowCell>],
    looked_up: &LookedUpRows<'_>,
    columns: &[RowColumn],
) -> FilledRows {
    let ids = looked_up.targets();
    let targets = rows.iter().filter(|it| ids.contains(subject_of(it)));
    let targets = BTreeMap::from_iter(targets.map(|it| (subject_of(it), it)));
    let is_shown = |id: &str| !ids.contains(id) || looked_up.is_own_host(id);
    let mut hidden = BTreeMap::new();
    let own = rows.iter().filter(|it| is_shown(subject_of(it)));
    let filled = own.map(|row| {
        let mut filled = row.clone();
        for (id, takes) in looked_up.of(subject_of(row)) {
            let values = targets.get(id).into_iter().copied().flatten();
            for ((cell, value), column) in filled.iter_mut().zip(values).zip(columns) {
                let is_news = *value != RowCell::MISSING && cell != value;
                if !is_news || !column.predicate.as_deref().is_some_and(&takes) {
                    continue;
                }
                match *cell == RowCell::MISSING {
                    true => cell.clone_from(value),
                    false => *hidden.entry(column.name.clone()).or_default() += 1,
                }
            }
        }
        filled
    });
    FilledRows {
        rows: filled.collect(),
        hidden,
    }
}
