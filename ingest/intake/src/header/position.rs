//! Finds the lines that name the columns, below titles and above the rows.

use super::{CellLine, MergedArea, cell_in, filled, has_merged_groups};
use crate::template::plain;
use serde_json::Value;
use std::collections::BTreeSet;
use std::ops::Range;

/// Maximum lines in a header.
const HEADER_LINES_MAX: usize = 5;

/// Searches the first non-empty lines of a file for its header.
pub(super) struct HeaderSearch<'a> {
    lines: &'a [CellLine],
    merged: &'a [MergedArea],
    /// Indexes of the columns in use, ignoring those with only stray cells.
    used: Vec<usize>,
}

impl<'a> HeaderSearch<'a> {
    pub(super) fn new(lines: &'a [CellLine], merged: &'a [MergedArea]) -> Self {
        let width = lines.iter().map(|(_, cells)| cells.len()).max();
        let least = (lines.len() / 10).max(2);
        let count = |column| lines.iter().filter_map(|one| cell_in(one, column)).count();
        let used = (0..width.unwrap_or(0)).filter(|column| count(*column) >= least);
        Self {
            lines,
            merged,
            used: used.collect(),
        }
    }

    /// Returns the index range of the first lines that together name most of the columns in use.
    pub(super) fn find(&self) -> Range<usize> {
        let mut headers = (0..self.lines.len()).map(|top| top..self.end(top));
        match headers.find(|header| self.has_names(self.at(header.clone()))) {
            Some(row) if self.is_first_row(row.start) => row.start - 1..row.start,
            Some(header) if self.last_line_suffices(self.at(header.clone())) => {
                header.end - 1..header.end
            }
            Some(header) => header,
            None => 0..1,
        }
    }

    /// Returns the range of a header known to start on the first line. Only merged cells extend it.
    pub(super) fn at_first_line(&self) -> Range<usize> {
        let top = self.lines.first().map_or(0, |(place, _)| *place);
        match self.merged.iter().any(|area| area.lines.contains(&top)) {
            true => 0..self.end(0),
            false => 0..1,
        }
    }

    fn at(&self, places: Range<usize>) -> &[CellLine] {
        self.lines.get(places).unwrap_or_default()
    }

    /// Returns the end index of the header whose first line is at index `top`.
    fn end(&self, top: usize) -> usize {
        // A line of one cell is a title.
        let is_title = self.lines.get(top).is_none_or(|line| filled(&line.1) < 2);
        let below = top + 1..top + HEADER_LINES_MAX;
        let more = below.take_while(|next| !is_title && self.goes_on(top, *next));
        top + 1 + more.count()
    }

    /// Whether the line at `next` belongs to the header that begins at `top`.
    fn goes_on(&self, top: usize, next: usize) -> bool {
        let rest = self.at(next - 1..self.lines.len());
        let ([upper, lower, rows @ ..], Some(&left)) = (rest, self.used.first()) else {
            return false;
        };
        if rows.is_empty() {
            return false;
        }
        let has_merged_groups = has_merged_groups(self.merged, upper);
        let are_labels = || self.are_labels(lower, rows);
        if self.are_joined(upper, lower) {
            return has_merged_groups || are_labels();
        }
        if lower.0 != upper.0 + 1 {
            return false;
        }
        // In a continued header, the first column is named above and empty here, unlike in most
        // rows.
        let has_left = |line| cell_in(line, left).is_some();
        let rows_without = rows.iter().filter(|row| !has_left(row)).count();
        let is_named_above = self.at(top..next).iter().any(has_left);
        let has_gap = !has_left(lower) && is_named_above && rows_without * 2 < rows.len();
        match self.groups(upper, lower).as_slice() {
            [] => has_gap && are_labels(),
            [_] => (has_gap || has_merged_groups) && are_labels(),
            [one, other, ..] => {
                let is_repeated = one == other && one.first() != one.last();
                is_repeated || has_gap && has_merged_groups || are_labels()
            }
        }
    }

    /// Whether a merged cell spans both lines, and is no taller than a header.
    fn are_joined(&self, (upper, _): &CellLine, (lower, _): &CellLine) -> bool {
        self.merged.iter().any(|MergedArea { lines, .. }| {
            let is_short = lines.end() - lines.start() < HEADER_LINES_MAX as u64;
            is_short && lines.contains(upper) && lines.contains(lower)
        })
    }

    /// Groups the cells of `lower` by the name above them in `upper`, omitting groups of one.
    fn groups<'l>(&self, upper: &CellLine, lower: &'l CellLine) -> Vec<Vec<&'l Value>> {
        let mut groups: Vec<(_, Vec<_>)> = Vec::new();
        for column in &self.used {
            let name = cell_in(upper, *column);
            if name.is_some() && name != groups.last().map(|(name, _)| *name) {
                groups.extend(name.map(|name| (name, Vec::new())));
            }
            if let Some((_, cells)) = groups.last_mut() {
                cells.extend(cell_in(lower, *column));
            }
        }
        let groups = groups.into_iter().map(|(_, cells)| cells);
        groups.filter(|cells| cells.len() > 1).collect()
    }

    /// Whether a line has words or years wherever the rows below it have numbers.
    fn are_labels(&self, line: &CellLine, rows: &[CellLine]) -> bool {
        let verdicts = self.used.iter().filter_map(|column| {
            let cell = cell_in(line, *column)?;
            let below = || rows.iter().filter_map(|row| cell_in(row, *column));
            let most = |is: fn(&Value) -> bool| {
                below().filter(|cell| is(cell)).count() * 2 >= below().count().max(1)
            };
            let is_label = || is_word(cell) || is_year(cell) && !most(is_year);
            most(|cell| number(cell).is_some()).then(is_label)
        });
        verdicts.reduce(|one, other| one && other) == Some(true)
    }

    fn has_names(&self, header: &[CellLine]) -> bool {
        // A merged title is one name, however many columns it spans.
        let is_title = matches!(header, [line] if has_merged_groups(self.merged, line));
        let has = |column: usize| {
            header.iter().any(|line| {
                let before = column.checked_sub(1).and_then(|left| cell_in(line, left));
                cell_in(line, column).is_some_and(|cell| !is_title || Some(cell) != before)
            })
        };
        let named = self.used.iter().filter(|column| has(**column)).count();
        let reaches_the_end = self.used.last().is_some_and(|last| has(*last));
        // Data frames give their first column no name.
        named * 3 > self.used.len() * 2 || (reaches_the_end && named + 1 == self.used.len())
    }

    /// Whether the line at `place` is the first data row: it has numbers like later rows, and
    /// directly follows a line that names at least half of the columns.
    fn is_first_row(&self, place: usize) -> bool {
        let [upper, line, rows @ ..] = self.at(place.wrapping_sub(1)..self.lines.len()) else {
            return false;
        };
        let names = self.used.iter().filter_map(|at| cell_in(upper, *at));
        let names: BTreeSet<_> = names.map(plain).collect();
        let is_value = |cell: &Value| number(cell).is_some() && !is_year(cell);
        let mut pairs = upper.1.iter().zip(&line.1);
        upper.0 + 1 == line.0
            && names.len() >= self.used.len().div_ceil(2).max(2)
            && self.end(place) == place + 1
            && pairs.any(|(name, cell)| is_word(name) && is_value(cell))
            && self.are_labels(upper, rows)
    }

    /// Whether the last header line alone names each column uniquely, making the lines above it
    /// titles. Years below merged names still need those names.
    fn last_line_suffices(&self, header: &[CellLine]) -> bool {
        let [.., upper, last] = header else {
            return true;
        };
        let cells = || self.used.iter().filter_map(|column| cell_in(last, *column));
        let names: BTreeSet<_> = cells().map(plain).collect();
        let has_groups =
            has_merged_groups(self.merged, upper) && self.groups(upper, last).len() > 1;
        let needs_upper = self.are_joined(upper, last) || has_groups && cells().any(is_year);
        names.len() == self.used.len() && !needs_upper
    }
}

/// Parses a cell as a number, ignoring commas and other separators. The value may be off: header
/// detection mainly needs its type.
pub(super) fn number(cell: &Value) -> Option<f64> {
    let Some(text) = cell.as_str() else {
        return cell.as_f64();
    };
    let number = text.replace([',', ' ', '\''], "").parse().ok();
    number.filter(|number: &f64| number.is_finite())
}

pub(super) fn is_year(cell: &Value) -> bool {
    let year = plain(cell).parse::<u16>();
    year.is_ok_and(|year| (1800..=2100).contains(&year))
}

/// Whether a cell is text other than a missing-value marker.
pub(super) fn is_word(cell: &Value) -> bool {
    let is_word = |text: &str| {
        text.contains(|one: char| one.is_alphanumeric() || "%‰$€£¥".contains(one))
            && !crate::marks::may_be_missing(text)
    };
    number(cell).is_none() && cell.as_str().is_some_and(is_word)
}
