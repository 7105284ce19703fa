//! Shows each row that others look up within those rows, as a customer within her orders. No I/O.

use merging::LookedUpRows;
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
    looked_up: &LookedUpRows<'_>,
    columns: &[RowColumn],
    links: &BTreeSet<&str>,
) -> FilledRows {
    let ids = BTreeSet::from_iter(looked_up.by_host.values().flatten().copied());
    let targets = rows.iter().filter(|it| ids.contains(subject_of(it)));
    let targets = BTreeMap::from_iter(targets.map(|it| (subject_of(it), it)));
    let is_shown = |id: &str| !ids.contains(id) || looked_up.own_columns.contains_key(id);
    let mut hidden = BTreeMap::new();
    let own = rows.iter().filter(|it| is_shown(subject_of(it)));
    let filled = own.map(|row| {
        let mut filled = row.clone();
        let subjects = looked_up.by_host.get(subject_of(row)).into_iter().flatten();
        for (id, target) in subjects.filter_map(|it| targets.get_key_value(it)) {
            let withheld = looked_up.own_columns.get(id);
            for ((cell, value), column) in filled.iter_mut().zip(*target).zip(columns).skip(1) {
                if withheld.is_some_and(|it| it.contains(&column.name)) {
                    continue;
                }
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
