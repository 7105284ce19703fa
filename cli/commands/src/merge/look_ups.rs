//! Shows each row that others look up within those rows, as a customer within her orders. No I/O.

use std::collections::{BTreeMap, BTreeSet};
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
///
/// `links` are the columns by which rows are looked up. Their values differ only in spelling.
pub(super) fn fill(
    rows: &[Vec<RowCell>],
    looked_up: &BTreeMap<&str, BTreeSet<&str>>,
    columns: &[RowColumn],
    links: &BTreeSet<&str>,
) -> FilledRows {
    let targets = BTreeSet::from_iter(looked_up.values().flatten().copied());
    let (targets, own): (Vec<_>, Vec<_>) =
        rows.iter().partition(|it| targets.contains(subject_of(it)));
    let targets = BTreeMap::from_iter(targets.into_iter().map(|it| (subject_of(it), it)));
    let mut hidden = BTreeMap::new();
    let filled = own.into_iter().map(|row| {
        let mut filled = row.clone();
        let subjects = looked_up.get(subject_of(row)).into_iter().flatten();
        for target in subjects.filter_map(|it| targets.get(it)) {
            for ((cell, value), column) in filled.iter_mut().zip(*target).zip(columns).skip(1) {
                if *cell == RowCell::MISSING {
                    cell.clone_from(value);
                } else if *value != RowCell::MISSING
                    && cell != value
                    && !links.contains(&*column.name)
                {
                    *hidden.entry(column.name.clone()).or_default() += 1;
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
