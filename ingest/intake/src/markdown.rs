//! Tables in Markdown.

use crate::header::headed;
use crate::lines::numbered;
use crate::table::{Row, Table, TableError, TableLayout};
use serde_json::Value;
use std::cell::Cell;
use std::io::Read;
use std::rc::Rc;

/// The start of an ANSI escape sequence.
const COLOUR: &str = "\x1b[";

/// Whether there is a table in a text: a line of bars and dashes.
pub(crate) fn has_table(head: &[u8]) -> bool {
    String::from_utf8_lossy(head).lines().any(|line| {
        let line = uncoloured(line.to_owned());
        let line = line.trim();
        line.starts_with('|') && is_rule(line.as_bytes())
    })
}

/// A line without the codes that colour it in a terminal, like `ESC [ 1 m`.
fn uncoloured(mut line: String) -> String {
    if line.contains(COLOUR) {
        let mut parts = line.split(COLOUR);
        let mut plain = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let rest = part.trim_start_matches(|one: char| one.is_ascii_digit() || one == ';');
            match rest.strip_prefix('m') {
                Some(text) => plain.push_str(text),
                None => plain.extend([COLOUR, part]),
            }
        }
        line = plain;
    }
    line
}

/// Reads the first table, or the one whose header is on line `layout.header`.
pub(crate) fn table(text: impl Read + 'static, layout: &TableLayout) -> Result<Table, TableError> {
    let header = layout.header;
    let is_row = |line: &str| line.trim_start().starts_with('|');
    let mut lines = numbered(text)
        .map(|line| line.map(|(place, line)| (place, uncoloured(line))))
        .skip_while(
            move |line| matches!(line, Ok((place, line)) if !is_row(line) || Some(*place) < header),
        );
    let next_table = Rc::new(Cell::new(None));
    let found = Rc::clone(&next_table);
    let rows = std::iter::from_fn(move || match lines.next()? {
        Ok((_, line)) if !is_row(&line) => {
            let mut rest = lines.by_ref().map_while(Result::ok);
            found.set(rest.find(|(_, line)| is_row(line)));
            None
        }
        line => Some(line),
    });
    let rows = rows
        .fuse()
        .filter(|line| !matches!(line, Ok((_, line)) if is_rule(line.trim().as_bytes())))
        .map(|line| line.map(|(place, line)| (place, cells(&line))));
    let table = headed(rows, layout)?;
    Ok(table.with_last_note(move || {
        let (place, _) = next_table.take()?;
        let note = format!(
            "line {place} begins another table, which is left out; --header {place} reads it"
        );
        Some(Row::of_note(place, note))
    }))
}

/// Whether a line is the delimiter row between the header and the body.
fn is_rule(line: &[u8]) -> bool {
    line.contains(&b'-') && line.iter().all(|byte| b"|-: \t\r".contains(byte))
}

fn cells(line: &str) -> Vec<Value> {
    let line = line.trim();
    let line = line.strip_prefix('|').unwrap_or(line);
    let line = line.strip_suffix('|').unwrap_or(line);
    // A bar in a cell has a backslash before it.
    let mut cells = Vec::new();
    let mut cell = String::new();
    let mut letters = line.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '\\' if letters.peek() == Some(&'|') => cell.extend(letters.next()),
            '|' => cells.push(std::mem::take(&mut cell)),
            _ => cell.push(letter),
        }
    }
    cells.push(cell);
    cells.iter().map(|cell| unmarked(cell).into()).collect()
}

/// Strips backticks and surrounding emphasis from a cell. `5*10` keeps its asterisk.
fn unmarked(cell: &str) -> String {
    let mut cell = cell.trim();
    while let Some(inner) = cell
        .strip_prefix('*')
        .and_then(|rest| rest.strip_suffix('*'))
    {
        cell = inner;
    }
    cell.replace('`', "")
}
