//! Detects a table without a header: its first line resembles those below it.

use super::position::{is_word, is_year, number};
use super::{CellLine, cell_in, filled};
use crate::guess::COLUMNS_EXAMINED_MAX;
use crate::table::TableLayout;
use crate::template::plain;
use serde_json::Value;
use std::ops::Range;

/// Whether the candidate header line holds column names or data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FirstLine {
    Names,
    /// Probably a header, although it has numbers: they may be labels such as ages or sizes.
    Doubtful,
    /// There is no header, and the rows begin with the line at this index.
    Row(usize),
}

/// How a cell of the candidate header compares with the cells below it.
#[derive(Clone, Copy, Debug, PartialEq)]
enum CellLikeness {
    /// The candidate header cell looks like a column name: a word or a year above numbers, or a
    /// word above dates.
    Label,
    /// The candidate header cell is a number, like the cells below it. The boolean is true if their
    /// magnitudes are similar.
    Number(f64, bool),
    /// The candidate header cell looks like data: a date above dates, or a text that recurs below.
    Value,
    Open,
}

impl FirstLine {
    /// Classifies the candidate header, which is `lines[found]`.
    pub(super) fn of(lines: &[CellLine], found: Range<usize>, layout: &TableLayout) -> Self {
        if layout.has_no_header {
            return Self::Row(0);
        }
        let Some([line, rows @ ..]) = lines.get(found.start..).filter(|_| found.len() == 1) else {
            return Self::Names;
        };
        if line.1.iter().any(|cell| layout.names(&plain(cell))) {
            return Self::Names;
        }
        // The header search may have skipped a sparse first row as a title, so include it again.
        let start = lines.iter().position(|(_, cells)| filled(cells) > 1);
        let row = Self::Row(start.unwrap_or(0).min(found.start));
        let is_numbered = |name: &String| {
            let number = name.strip_prefix("column ").map(str::parse::<usize>);
            let column = number.and_then(|number| number.ok()?.checked_sub(1));
            column.is_some_and(|column| cell_in(line, column).is_some())
        };
        if !layout.named.is_empty() && layout.named.iter().all(is_numbered) {
            return row;
        }
        let columns = 0..line.1.len().min(COLUMNS_EXAMINED_MAX);
        let cells: Vec<_> = columns.map(|at| likeness(line, rows, at)).collect();
        if rows.len() < 2 || cells.contains(&CellLikeness::Label) {
            return Self::Names;
        }
        let numbers = cells.iter().filter_map(|cell| match cell {
            CellLikeness::Number(number, fits) => Some((*number, *fits)),
            CellLikeness::Label | CellLikeness::Value | CellLikeness::Open => None,
        });
        let (numbers, fits): (Vec<_>, Vec<_>) = numbers.unzip();
        let fitting = fits.iter().filter(|fits| **fits).count();
        let has_corner = !matches!(cells.first(), Some(CellLikeness::Number(..)));
        if cells.contains(&CellLikeness::Value) {
            row
        } else if numbers.is_empty() {
            Self::Names
        } else if fitting * 2 <= numbers.len() || are_headings(&numbers, has_corner) {
            Self::Doubtful
        } else {
            row
        }
    }
}

/// Whether numbers look like column labels: they are consecutive, or sorted and preceded by a
/// non-numeric first cell (`has_corner`).
fn are_headings(numbers: &[f64], has_corner: bool) -> bool {
    let counts = numbers.is_sorted_by(|one, next| next - one == 1.0);
    let is_ordered = numbers.is_sorted_by(|one, next| one < next)
        || numbers.is_sorted_by(|one, next| one > next);
    counts && numbers.len() >= 2 || is_ordered && has_corner && numbers.len() >= 3
}

fn likeness(line: &CellLine, rows: &[CellLine], column: usize) -> CellLikeness {
    let Some(cell) = cell_in(line, column) else {
        return CellLikeness::Open;
    };
    let below = || rows.iter().filter_map(|row| cell_in(row, column));
    let most = |is: fn(&Value) -> bool| below().filter(|one| is(one)).count() * 2 > below().count();
    if most(|cell| number(cell).is_some()) {
        let sizes = || below().filter_map(number);
        let least = sizes().fold(f64::INFINITY, f64::min);
        let greatest = sizes().fold(f64::NEG_INFINITY, f64::max);
        let margin = (greatest - least).max(greatest.abs() / 2.0);
        let fits = |own| (least - margin..=greatest + margin).contains(&own);
        let is_inside = |own| (least..=greatest).contains(&own) && filled(&line.1) > 2;
        let has_other_year = || line.1.iter().filter(|one| is_year(one)).count() > 1;
        return match number(cell) {
            Some(own) if is_year(cell) && !most(is_year) => match is_inside(own) {
                true if !has_other_year() => CellLikeness::Open,
                true | false => CellLikeness::Label,
            },
            Some(own) => CellLikeness::Number(own, fits(own)),
            None if is_word(cell) => CellLikeness::Label,
            None => CellLikeness::Open,
        };
    }
    if most(is_date) {
        return match is_date(cell) {
            true => CellLikeness::Value,
            false => CellLikeness::Label,
        };
    }
    // Ignore copies of the whole line: concatenated files repeat their header.
    let others = rows.iter().filter(|(_, cells)| *cells != line.1);
    let repeats = others.filter(|row| cell_in(row, column) == Some(cell));
    match repeats.count() >= 2 {
        true => CellLikeness::Value,
        false => CellLikeness::Open,
    }
}

fn is_date(cell: &Value) -> bool {
    let text = cell.as_str().unwrap_or_default();
    let day = text.split(['T', ' ']).next().unwrap_or_default();
    [text, day]
        .iter()
        .any(|one| dates::day(one, None).is_some())
}
