//! Finds the line with the names of the columns, below titles and notes.

use crate::table::{Row, SAMPLE_ROWS, Table, TableError, is_empty};
use serde_json::Value;
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::sync::Arc;

/// How many notes of a table are reported one by one, and how much of each.
const NOTES_REPORTED: u64 = 5;
const NOTE_CHARS_MAX: usize = 60;

/// The number of a line, and its cells.
pub(crate) type CellLine = (u64, Vec<Value>);

/// The table in some lines. `header` is the number of the line with the names, if that is known.
pub(crate) fn headed(
    lines: impl Iterator<Item = Result<CellLine, TableError>> + 'static,
    header: Option<u64>,
) -> Result<Table, TableError> {
    let is_passed = move |(place, cells): &CellLine| filled(cells) == 0 || Some(*place) < header;
    let mut lines = lines.filter(move |line| !line.as_ref().is_ok_and(is_passed));
    let first: Vec<_> = lines.by_ref().take(SAMPLE_ROWS).collect::<Result<_, _>>()?;
    let titles = header.map_or_else(|| titles(&first), |_| 0);
    let mut rows = first.into_iter().skip(titles);
    let (place, head) = rows.next().ok_or(TableError::Empty)?;
    let names = names(head.clone());
    let mut notes = 0;
    let rest = rows
        .map(Ok)
        .chain(lines)
        .filter_map(move |line| match line {
            // Files that were joined, and printed pages, repeat the names.
            Ok((_, cells)) if cells == head => None,
            Ok((place, cells)) if is_note(&cells, names.len()) => {
                notes += 1;
                note(place, &cells, notes).map(Ok)
            }
            line => Some(line.map(|line| row(&names, line))),
        });
    let mut table = match Table::of(Box::new(rest)) {
        Err(TableError::Empty) => return Err(TableError::NoRows(place)),
        table => table?,
    };
    if titles > 0 {
        table.left_out.push(format!(
            "line {place} names the columns, and the lines above it are left out; --header \
             corrects that"
        ));
    }
    Ok(table)
}

fn row(names: &[Arc<str>], (place, cells): CellLine) -> Row {
    let mut beyond = cells.iter().skip(names.len());
    // Its other cells may have slipped.
    if let Some(surplus) = beyond.find(|cell| !is_empty(cell)) {
        let expected = "nothing after the last column (a cell with a separator needs quotes)";
        return Row::broken(place, expected, surplus.to_string());
    }
    Row::of_cells(place, names.iter().cloned().zip(cells).collect())
}

/// What stands for the note of that number, unless enough were reported.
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
    Some(Row {
        left_out: Some(message),
        ..Row::of_cells(place, Vec::new())
    })
}

/// Whether a line is a note below a table, like `Source: WHO, 2024`. A comma may cut a note in two;
/// a line that fills more columns, and all of them, is a row.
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

/// How many lines stand above the first that names most of the columns in use.
fn titles(lines: &[CellLine]) -> usize {
    let has =
        |cells: &[Value], column: usize| cells.get(column).is_some_and(|cell| !is_empty(cell));
    let width = lines.iter().map(|(_, cells)| cells.len()).max();
    // A stray cell makes no column.
    let least = (lines.len() / 10).max(2);
    let used: Vec<_> = (0..width.unwrap_or(0))
        .filter(|column| lines.iter().filter(|line| has(&line.1, *column)).count() >= least)
        .collect();
    let has_names = |(_, cells): &CellLine| {
        let named = used.iter().filter(|column| has(cells, **column)).count();
        let reaches_the_end = used.last().is_some_and(|last| has(cells, *last));
        // Data frames give their first column no name.
        named * 3 > used.len() * 2 || (reaches_the_end && named + 1 == used.len())
    };
    lines.iter().position(has_names).unwrap_or(0)
}

fn filled(cells: &[Value]) -> usize {
    cells.iter().filter(|cell| !is_empty(cell)).count()
}

/// The names of columns: each once, and none empty.
fn names(cells: Vec<Value>) -> Vec<Arc<str>> {
    let mut known = BTreeSet::new();
    let named = (1..).zip(cells).map(|(number, cell): (usize, Value)| {
        let text = match cell.as_str() {
            Some(text) => text.split_whitespace().collect::<Vec<_>>().join(" "),
            None if cell.is_null() => String::new(),
            None => cell.to_string(),
        };
        let text = match text.is_empty() {
            true => format!("column {number}"),
            false => text,
        };
        let name = match known.contains(&text) {
            true => format!("{text} {number}"),
            false => text,
        };
        known.insert(name.clone());
        Arc::from(name)
    });
    named.collect()
}
