//! Tables in Markdown.

use crate::header::headed;
use crate::lines::numbered;
use crate::table::{Table, TableError};
use serde_json::Value;
use std::io::Read;

/// Whether there is a table in a text: a line of bars and dashes.
pub(crate) fn has_table(head: &[u8]) -> bool {
    head.split(|byte| *byte == b'\n').any(|line| {
        let line = line.trim_ascii();
        line.starts_with(b"|") && is_rule(line)
    })
}

/// Reads the first table.
pub(crate) fn table(text: impl Read + 'static, header: Option<u64>) -> Result<Table, TableError> {
    let is_prose = |line: &Result<(u64, String), TableError>| matches!(line, Ok((_, line)) if !line.trim_start().starts_with('|'));
    let rows = numbered(text)
        .skip_while(is_prose)
        .take_while(move |line| !is_prose(line))
        .filter(|line| !matches!(line, Ok((_, line)) if is_rule(line.trim().as_bytes())))
        .map(|line| line.map(|(place, line)| (place, cells(&line))));
    headed(rows, header)
}

/// Whether a line parts the names from the rows.
fn is_rule(line: &[u8]) -> bool {
    line.contains(&b'-') && line.iter().all(|byte| b"|-: \t\r".contains(byte))
}

fn cells(line: &str) -> Vec<Value> {
    let line = line.trim();
    let line = line.strip_prefix('|').unwrap_or(line);
    let line = line.strip_suffix('|').unwrap_or(line);
    // A bar in a cell has a backslash before it.
    let (mut cells, mut cell) = (Vec::new(), String::new());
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

/// A cell without the marks of code and of emphasis around it. `5*10` keeps its star.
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
