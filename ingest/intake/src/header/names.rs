//! The names of columns, from a header of one line or several.

use super::units::as_unit;
use super::{CellLine, SheetFacts, cell_in, has_merged_groups};
use crate::template::plain;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Builds unique, non-empty column names from a header. `Area` above `2020` becomes `Area 2020`.
pub(super) fn of_header(header: &[CellLine], facts: &SheetFacts) -> Vec<Arc<str>> {
    let width = header.iter().map(|(_, cells)| cells.len()).max();
    let is_merged = |line| has_merged_groups(&facts.merged, line);
    let merged: Vec<_> = header.iter().map(is_merged).collect();
    // Each header line's part of the previous column's name.
    let mut parts = vec![None; header.len()];
    let mut known = BTreeSet::new();
    let named = (0..width.unwrap_or(0)).map(|column| {
        let lowest = header
            .iter()
            .rposition(|one| cell_in(one, column).is_some());
        let mut is_new_group = false;
        for (level, (line, part)) in header.iter().zip(&mut parts).enumerate() {
            let own = cell_in(line, column);
            // Without merged cells, a name extends over the empty cells to its right.
            let spreads = Some(level) < lowest && !is_new_group && merged.get(level) != Some(&true);
            let next = own.or(part.filter(|_| spreads));
            is_new_group |= next != *part;
            *part = next;
        }
        let mut name = joined(parts.iter().flatten().map(|part| plain(part)).collect());
        let number = facts.column_numbers.get(column).copied();
        let number = number.unwrap_or(column + 1);
        if name.is_empty() {
            name = format!("column {number}");
        }
        while !known.insert(name.clone()) {
            name = format!("{name} {number}");
        }
        Arc::from(name)
    });
    named.collect()
}

/// Joins the parts of a multi-line column name. A final unit is put in parentheses.
fn joined(mut parts: Vec<String>) -> String {
    parts.dedup();
    if let [_, .., last] = parts.as_mut_slice()
        && let Some(unit) = as_unit(last)
    {
        *last = format!("({unit})");
    }
    let words = parts.iter().flat_map(|part| part.split_whitespace());
    words.collect::<Vec<_>>().join(" ")
}
