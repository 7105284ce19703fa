//! Builds a table from lines of cells: finds the header, and drops titles and footnotes.

mod absence;
mod names;
mod position;
mod units;

use self::absence::FirstLine;
use self::position::HeaderSearch;
use crate::row_numbers::PassedOverLines;
use crate::table::{Row, Table, TableError, TableLayout, cell_bytes, is_empty, take_sample};
use serde_json::Value;
use std::cmp::Ordering;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// Maximum footnote lines reported individually per table.
const NOTES_REPORTED: u64 = 5;
const NOTE_CHARS_MAX: usize = 60;

/// The number of a line, and its cells.
pub(crate) type CellLine = (u64, Vec<Value>);

/// Layout information that spreadsheets have and text files lack.
#[derive(Default)]
pub(crate) struct SheetFacts {
    /// The 1-based sheet position of each column. Empty columns are omitted from the lines.
    pub(crate) column_numbers: Vec<usize>,
    /// The merged areas. Every cell in an area holds a copy of its value.
    pub(crate) merged: Vec<MergedArea>,
}

pub(crate) struct MergedArea {
    pub(crate) lines: RangeInclusive<u64>,
    /// Whether the range of merged cells spans several columns.
    pub(crate) is_wide: bool,
}

/// Builds a table from lines of untyped text cells, detecting the header.
pub(crate) fn headed(
    lines: impl Iterator<Item = Result<CellLine, TableError>> + 'static,
    layout: &TableLayout,
) -> Result<Table, TableError> {
    table(Box::new(lines), layout, &SheetFacts::default(), false)
}

/// Builds a table from the typed cells of a spreadsheet, detecting the header.
pub(crate) fn headed_sheet(
    lines: impl Iterator<Item = Result<CellLine, TableError>> + 'static,
    layout: &TableLayout,
    facts: &SheetFacts,
) -> Result<Table, TableError> {
    table(Box::new(lines), layout, facts, true)
}

fn table(
    lines: Box<dyn Iterator<Item = Result<CellLine, TableError>>>,
    layout: &TableLayout,
    facts: &SheetFacts,
    is_typed: bool,
) -> Result<Table, TableError> {
    let passed_over = PassedOverLines::default();
    let blank = passed_over.clone();
    let lines = lines.filter(move |line| match line {
        Ok((place, cells)) if filled(cells) == 0 => {
            blank.note(*place);
            false
        }
        _ => true,
    });
    let mut lines = lines.peekable();
    let header = layout.header;
    let mut unit = None;
    let is_above = |line: &Result<CellLine, _>| matches!(line, Ok((at, _)) if Some(*at) < header);
    while let Some(title) = lines.next_if(is_above) {
        unit = units::note(&title?).or(unit);
    }
    let bytes = |(_, cells): &CellLine| cells.iter().map(cell_bytes).sum();
    let mut first = take_sample(&mut lines, bytes)?;
    let search = HeaderSearch::new(&first, &facts.merged);
    let found = match header {
        Some(_) => search.at_first_line(),
        None => search.find(),
    };
    let first_line = match header {
        Some(_) => FirstLine::Names,
        None => FirstLine::of(&first, found.clone(), layout),
    };
    if let FirstLine::Row(start) = first_line {
        let rows = first.split_off(start);
        let width = rows.iter().map(|(_, cells)| cells.len()).max();
        let names = names::of_header(&[(0, vec![Value::Null; width.unwrap_or(0)])], facts);
        let place = rows.first().map_or(1, |(place, _)| *place);
        let rest = rows.into_iter().map(Ok).chain(lines);
        passed_over.begin_after(place);
        let mut table = body(rest, Vec::new(), names, is_typed, passed_over)?;
        table.has_header = false;
        let titles = if start > 0 {
            ", the lines above it are left out"
        } else {
            ""
        };
        table.left_out.extend((!layout.has_no_header).then(|| {
            format!(
                "line {place} is read as a row{titles}, and the columns are numbered; --header \
                 {place} uses it as the header"
            )
        }));
        return Ok(table);
    }
    let rows = first.split_off(found.end.min(first.len()));
    let head = first.split_off(found.start);
    let unit = first.iter().rev().find_map(units::note).or(unit);
    let (Some((top, _)), Some((bottom, _))) = (head.first(), head.last()) else {
        return Err(TableError::Empty);
    };
    let bottom = *bottom;
    let position = position_note(*top, bottom, !first.is_empty());
    let is_merged = |area: &MergedArea| *area.lines.end() > bottom;
    let merged = facts.merged.iter().any(is_merged);
    let merged =
        merged.then(|| "a merged cell applies to each row and column that it spans".into());
    let names = names::of_header(&head, facts);
    let doubt = (first_line == FirstLine::Doubtful).then(|| {
        format!("line {bottom} names the columns, but has numbers; --header none makes it a row")
    });
    let rest = rows.into_iter().map(Ok).chain(lines);
    passed_over.begin_after(bottom);
    let mut table = match body(rest, head, names, is_typed, passed_over) {
        Err(TableError::Empty) => return Err(TableError::NoRows(bottom)),
        table => table?,
    };
    let notes = [position, doubt, unit, merged];
    table.left_out.extend(notes.into_iter().flatten());
    Ok(table)
}

/// The table of the lines below `head`.
fn body(
    rest: impl Iterator<Item = Result<CellLine, TableError>> + 'static,
    head: Vec<CellLine>,
    names: Vec<Arc<str>>,
    is_typed: bool,
    passed_over: PassedOverLines,
) -> Result<Table, TableError> {
    let omitted = passed_over.clone();
    let mut notes = 0;
    let mut has_repeated = false;
    let rest = rest.filter_map(move |line| match line {
        // Concatenated files and printed pages repeat the header.
        Ok((place, cells)) if head.iter().any(|(_, names)| *names == cells) => {
            omitted.note(place);
            let note = || format!("line {place} repeats the header; such lines are left out");
            let is_first = !std::mem::replace(&mut has_repeated, true);
            is_first.then(|| Ok(Row::of_note(place, note())))
        }
        Ok((place, cells)) if is_note(&cells, names.len()) => {
            omitted.note(place);
            notes += 1;
            note(place, &cells, notes).map(Ok)
        }
        line => Some(line.map(|line| Row {
            is_typed,
            ..row(&names, line)
        })),
    });
    let mut table = Table::of(Box::new(rest))?;
    table.passed_over = passed_over;
    Ok(table)
}

/// Says where the header is, unless it is just the first line.
fn position_note(top: u64, bottom: u64, has_titles: bool) -> Option<String> {
    let left_out = "are left out; --header corrects that";
    Some(match (top == bottom, has_titles) {
        (true, false) => return None,
        (true, true) => format!("line {top} names the columns, and the lines above it {left_out}"),
        (false, false) => format!("lines {top} to {bottom} name the columns together"),
        (false, true) => format!(
            "lines {top} to {bottom} name the columns together, and the lines above them {left_out}"
        ),
    })
}

fn row(names: &[Arc<str>], (place, cells): CellLine) -> Row {
    let mut beyond = cells.iter().skip(names.len());
    // A surplus cell suggests that the row's other cells have shifted.
    let aligned = |cells: Vec<_>| Row::of_cells(place, names.iter().cloned().zip(cells).collect());
    let Some(surplus) = beyond.find(|cell| !is_empty(cell)).map(Value::to_string) else {
        return aligned(cells);
    };
    let last = Vec::from_iter(cells.iter().skip(cells.len() - names.len()).cloned());
    let expected = "nothing after the last column (a cell with a separator needs quotes)";
    Row {
        shifted: Some(Box::new([aligned(cells), aligned(last)])),
        ..Row::broken(place, expected, surplus)
    }
}

/// Builds the warning for the `number`th footnote line; `None` once enough were reported.
fn note(place: u64, cells: &[Value], number: u64) -> Option<Row> {
    let first = cells.first().and_then(Value::as_str).unwrap_or_default();
    let first: String = first.chars().take(NOTE_CHARS_MAX).collect();
    let message = match number.cmp(&(NOTES_REPORTED + 1)) {
        Ordering::Less => format!("line {place} is a note, and is left out: {first}"),
        Ordering::Equal => {
            format!("line {place} is a note, too; further notes are left out silently")
        }
        Ordering::Greater => return None,
    };
    Some(Row::of_note(place, message))
}

/// Whether a line is a footnote, like `Source: WHO, 2024`. A comma may split a footnote in two, but
/// a line that fills all of three or more columns is a row.
fn is_note(cells: &[Value], columns: usize) -> bool {
    if columns > 2 && filled(cells) == columns {
        return false;
    }
    let first = cells.first().and_then(Value::as_str).unwrap_or_default();
    first.split_once(": ").is_some_and(|(lead, _)| {
        let leads = ["source", "sources", "note", "notes"];
        leads.iter().any(|word| lead.eq_ignore_ascii_case(word))
    })
}

fn filled(cells: &[Value]) -> usize {
    cells.iter().filter(|cell| !is_empty(cell)).count()
}

/// The cell in a column, if it is filled.
fn cell_in((_, cells): &CellLine, column: usize) -> Option<&Value> {
    cells.get(column).filter(|cell| !is_empty(cell))
}

/// Whether a merged area that spans columns ends in this line. If so, the line's empty cells do not
/// inherit the name to their left.
fn has_merged_groups(merged: &[MergedArea], (place, _): &CellLine) -> bool {
    let mut areas = merged.iter();
    areas.any(|area| area.is_wide && area.lines.end() == place)
}

#[cfg(test)]
mod tests;
