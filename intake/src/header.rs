//! Finds the line with the names of the columns, below titles and notes.

use crate::table::{Row, SAMPLE_ROWS, Table, TableError, is_empty};
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::Arc;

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
    // Files that were joined, and printed pages, repeat the names.
    let is_no_row = move |(_, cells): &CellLine| *cells == head || is_note(cells);
    let rest = rows.map(Ok).chain(lines);
    let rest = rest.filter(move |line| !line.as_ref().is_ok_and(&is_no_row));
    let rest = rest.map(move |line| Ok(row(&names, line?)));
    let mut table = Table::of(Box::new(rest))?;
    if titles > 0 {
        table.left_out.push(format!(
            "line {place} names the columns, and what is above it is left out; --header corrects that"
        ));
    }
    Ok(table)
}

fn row(names: &[Arc<str>], (place, cells): CellLine) -> Row {
    let mut beyond = cells.iter().skip(names.len());
    // Its other cells may have slipped.
    if let Some(surplus) = beyond.find(|cell| !is_empty(cell)) {
        let expected = "nothing behind the last column (a cell with a separator needs quotes)";
        return Row::broken(place, expected, surplus.to_string());
    }
    Row {
        place,
        cells: names.iter().cloned().zip(cells).collect(),
        fault: None,
        claim: None,
    }
}

/// Whether a line is a note below a table, like `Source: WHO, 2024`.
fn is_note(cells: &[Value]) -> bool {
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
