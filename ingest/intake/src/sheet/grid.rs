//! The filled cells of a sheet. Empty rows and columns between them cost nothing.

use crate::ReadBudget;
use crate::header::{MergedArea, SheetFacts, headed_sheet};
use crate::percent::note_on_fractions;
use crate::table::{COLUMNS_MAX, Table, TableError, TableLayout, cell_bytes, is_empty};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum product of non-empty rows and non-empty columns.
const AREA_CELLS_MAX: u64 = 200_000_000;
/// 2^53: below it, `f64` represents every integer exactly.
const EXACT_BELOW: f64 = 9_007_199_254_740_992.0;

/// A row and a column, from 0.
pub(super) type CellPosition = (u32, u32);

#[derive(Default)]
pub(super) struct SheetGrid {
    /// The filled cells by row index, each with its column index and sorted by it.
    rows: BTreeMap<u32, Vec<(u32, Value)>>,
    columns: BTreeSet<u32>,
    /// The first and the last cell of each merged area.
    merged: Vec<(CellPosition, CellPosition)>,
    /// The first formula without a saved result, and how many there are.
    uncalculated: Option<(CellPosition, u64)>,
    /// For each column, the rows in which a number is shown as a percentage.
    percents: BTreeMap<u32, BTreeSet<u32>>,
    /// Whether the reader cannot tell which numbers are shown as percentages.
    pub(super) lacks_formats: bool,
    budget: ReadBudget,
}

impl SheetGrid {
    pub(super) fn new(budget: ReadBudget) -> Self {
        Self {
            budget,
            ..Self::default()
        }
    }

    /// Fills a cell, unless it is filled already.
    pub(super) fn set(
        &mut self,
        (row, column): CellPosition,
        cell: Value,
    ) -> Result<(), TableError> {
        if is_empty(&cell) {
            return Ok(());
        }
        self.budget.spend(held_bytes(&cell))?;
        if self.columns.insert(column) && self.columns.len() > COLUMNS_MAX {
            return Err(TableError::TooWide);
        }
        let cells = self.rows.entry(row).or_default();
        if let Err(place) = cells.binary_search_by_key(&column, |(column, _)| *column) {
            cells.insert(place, (column, cell));
        }
        Ok(())
    }

    /// Notes that a cell is shown as a percentage, if it is filled.
    pub(super) fn show_as_percent(&mut self, (row, column): CellPosition) {
        let cells = self.rows.get(&row).map(Vec::as_slice).unwrap_or_default();
        if cells.binary_search_by_key(&column, |(at, _)| *at).is_ok() {
            self.percents.entry(column).or_default().insert(row);
        }
    }

    /// Fails if `count` more copies of `cell` would exceed the budget.
    pub(super) fn check_room(&self, count: u64, cell: &Value) -> Result<(), TableError> {
        let count = usize::try_from(count).unwrap_or(usize::MAX);
        self.budget.check(count.saturating_mul(held_bytes(cell)))
    }

    pub(super) fn merge(
        &mut self,
        first: CellPosition,
        last: CellPosition,
    ) -> Result<(), TableError> {
        self.budget.spend(held_bytes(&Value::Null))?;
        if first != last && first.0 <= last.0 && first.1 <= last.1 {
            self.merged.push((first, last));
        }
        Ok(())
    }

    /// Notes `count` formulas without a saved result, of which the first is at `position`.
    pub(super) fn lacks_results(&mut self, position: CellPosition, count: u64) {
        let (_, all) = self.uncalculated.get_or_insert((position, 0));
        *all = all.saturating_add(count);
    }

    pub(super) fn into_table(mut self, layout: &TableLayout) -> Result<Table, TableError> {
        if self.rows.len() as u64 * self.columns.len() as u64 > AREA_CELLS_MAX {
            return Err(TableError::TooManyCells(AREA_CELLS_MAX));
        }
        let columns: Vec<_> = self.columns.iter().copied().collect();
        let merged = self.fill_merged(&columns)?;
        let left = columns.first().copied().unwrap_or(0);
        let numbers = columns.iter().map(|column| (column - left) as usize + 1);
        let facts = SheetFacts {
            column_numbers: numbers.collect(),
            merged,
        };
        let formulas = self.uncalculated.map(|(position, count)| {
            let first = address(position);
            let which = match count {
                1 => format!("the formula in {first} has no saved result, and is left out"),
                _ => format!(
                    "{count} formulas from {first} on have no saved result, and are left out"
                ),
            };
            which + "; recalculate and save the workbook in a spreadsheet program"
        });
        let percents = columns.iter().map(|column| self.percents.remove(column));
        let percents: Vec<_> = percents.collect();
        let lines = self.rows.into_iter().map(move |(row, cells)| {
            let mut cells = cells.into_iter().peekable();
            let mut cell = |column: &u32| cells.next_if(|(filled, _)| filled == column);
            let line = columns
                .iter()
                .map(|column| cell(column).unwrap_or_default().1);
            Ok((u64::from(row) + 1, line.collect()))
        });
        match (headed_sheet(lines, layout, &facts), formulas) {
            (Err(TableError::Empty | TableError::NoRows(_)), Some(why)) => {
                Err(TableError::Malformed(why))
            }
            (table, formulas) => table.map(|mut table| {
                table.left_out.extend(formulas);
                if self.lacks_formats {
                    table.left_out.extend(note_on_fractions(&table));
                }
                let named = table
                    .columns
                    .iter()
                    .zip(percents)
                    .filter_map(|(name, rows)| {
                        let places = rows?.into_iter().map(|row| u64::from(row) + 1);
                        Some((Arc::clone(name), places.collect()))
                    });
                table.percent_cells = Arc::new(named.collect());
                table
            }),
        }
    }

    /// Gives the value of each merged area to all its cells in rows and columns that are in use.
    fn fill_merged(&mut self, columns: &[u32]) -> Result<Vec<MergedArea>, TableError> {
        let mut merged = std::mem::take(&mut self.merged);
        // Fill single-column areas first: a row that they reach into is not a title.
        merged.sort_by_key(|(first, last)| first.1 != last.1);
        let mut filled = Vec::new();
        for ((top, left), (bottom, right)) in merged {
            let cells = self.rows.get(&top).map(Vec::as_slice).unwrap_or_default();
            let first = cells.binary_search_by_key(&left, |(column, _)| *column);
            let Some((_, value)) = first.ok().and_then(|place| cells.get(place)) else {
                continue;
            };
            let is_title = left != right && cells.len() == 1;
            if is_title {
                continue;
            }
            let value = value.clone();
            let inside = columns.partition_point(|column| *column < left)
                ..columns.partition_point(|column| *column <= right);
            let inside = columns.get(inside).unwrap_or_default();
            let rows: Vec<_> = self.rows.range(top..=bottom).map(|(row, _)| *row).collect();
            self.check_room(rows.len() as u64 * inside.len() as u64, &value)?;
            let is_percent = self.percents.get(&left).is_some_and(|it| it.contains(&top));
            for row in rows {
                for column in inside {
                    self.set((row, *column), value.clone())?;
                    if is_percent {
                        self.show_as_percent((row, *column));
                    }
                }
            }
            filled.push(MergedArea {
                lines: u64::from(top) + 1..=u64::from(bottom) + 1,
                is_wide: inside.len() > 1,
            });
        }
        Ok(filled)
    }
}

/// Estimates a cell's memory, including spare capacity in its row.
fn held_bytes(cell: &Value) -> usize {
    2 * cell_bytes(cell)
}

/// Converts a sheet's float to a cell, as an integer if it is whole.
pub(super) fn number(number: f64) -> Value {
    #[expect(clippy::cast_possible_truncation, reason = "it is whole, and in range")]
    match number.fract() == 0.0 && number.abs() < EXACT_BELOW {
        true => (number as i64).into(),
        false if number.is_finite() => number.into(),
        false => number.to_string().into(),
    }
}

/// Formats a cell position as an address, like `B7`.
fn address((row, column): CellPosition) -> String {
    let places = std::iter::successors(Some(column), |place| (place / 26).checked_sub(1));
    let mut letters: Vec<_> = places.map(|place| b'A' + (place % 26) as u8).collect();
    letters.reverse();
    format!(
        "{}{}",
        String::from_utf8_lossy(&letters),
        u64::from(row) + 1
    )
}

#[test]
fn a_cell_has_the_address_that_spreadsheets_show() {
    let addresses = [(0, 0), (6, 25), (0, 26), (9, 16_383)].map(address);
    assert_eq!(addresses, ["A1", "Z7", "AA1", "XFD10"]);
}
