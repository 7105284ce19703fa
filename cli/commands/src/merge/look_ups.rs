//! Shows each row that others look up within those rows, as a customer within her orders. No I/O.

use merging::{MatchedRows, ResolvedRow};
use std::collections::BTreeMap;
use tabular::{RowCell, RowColumn};

/// The rows of a table, after they have taken in the rows that they look up.
pub(super) struct FilledRows {
    pub(super) rows: Vec<Vec<RowCell>>,
    /// For each column, the number of looked-up values that gave way to another value.
    pub(super) hidden: BTreeMap<String, u64>,
}

/// The cells of a row, with the columns of its table.
struct TableRow<'t> {
    cells: &'t [RowCell],
    columns: &'t [RowColumn],
}

impl ResolvedRow for TableRow<'_> {
    fn subject(&self) -> &str {
        subject_of(self.cells)
    }

    fn period(&self) -> &str {
        match self.columns.get(1).zip(self.cells.get(1)) {
            Some((column, RowCell::Text(period))) if column.predicate.is_none() => period,
            Some(_) | None => "",
        }
    }

    fn text(&self, predicate: &str) -> Option<String> {
        let mut cells = self.columns.iter().zip(self.cells);
        let (_, cell) = cells.find(|(column, cell)| {
            column.predicate.as_deref() == Some(predicate) && **cell != RowCell::MISSING
        })?;
        Some(cell.text())
    }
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
    columns: &[RowColumn],
    matched: &mut MatchedRows,
) -> FilledRows {
    let resolved = rows.iter().map(|cells| TableRow { cells, columns });
    let looked_up = matched.look_up_in(&Vec::from_iter(resolved));
    let mut hidden = BTreeMap::new();
    let hosts = rows.iter().zip(&looked_up.by_host);
    let filled = hosts.filter_map(|(row, taken)| {
        let taken = taken.as_ref()?;
        let mut filled = row.clone();
        for target in taken {
            let values = rows.get(target.index).into_iter().flatten();
            for ((cell, value), column) in filled.iter_mut().zip(values).zip(columns) {
                let is_news = *value != RowCell::MISSING && cell != value;
                let predicate = column.predicate.as_deref().filter(|_| is_news);
                if !predicate.is_some_and(|it| looked_up.passes(target, it)) {
                    continue;
                }
                match *cell == RowCell::MISSING {
                    true => cell.clone_from(value),
                    false => *hidden.entry(column.name.clone()).or_default() += 1,
                }
            }
        }
        Some(filled)
    });
    FilledRows {
        rows: filled.collect(),
        hidden,
    }
}
