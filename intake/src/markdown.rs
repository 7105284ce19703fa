//! Tables in Markdown.

use crate::header::headed;
use crate::table::{Table, TableError};
use serde_json::Value;
use std::io::{BufRead as _, BufReader, Read};

/// Whether there is a table in a text: a line of bars and dashes.
pub(crate) fn has_table(head: &[u8]) -> bool {
    head.split(|byte| *byte == b'\n').any(|line| {
        let line = line.trim_ascii();
        line.starts_with(b"|") && is_rule(line)
    })
}

/// Reads the first table.
pub(crate) fn table(text: impl Read + 'static, header: Option<u64>) -> Result<Table, TableError> {
    let lines = (1..).zip(BufReader::new(text).lines());
    let is_row = |line: &str| line.trim_start().starts_with('|');
    let outside = lines.skip_while(move |(_, line)| line.as_ref().is_ok_and(|line| !is_row(line)));
    let inside =
        outside.take_while(move |(_, line)| line.as_ref().map_or(true, |line| is_row(line)));
    let rows =
        inside.filter(|(_, line)| line.as_ref().map_or(true, |line| !is_rule(line.as_bytes())));
    headed(rows.map(|(place, line)| Ok((place, cells(&line?)))), header)
}

/// Whether a line parts the names from the rows.
fn is_rule(line: &[u8]) -> bool {
    line.contains(&b'-') && line.iter().all(|byte| b"|-: \t\r".contains(byte))
}

fn cells(line: &str) -> Vec<Value> {
    let line = line.trim().trim_start_matches('|');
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
    let plain = |cell: String| Value::from(cell.trim().replace(['`', '*'], ""));
    cells.into_iter().map(plain).collect()
}
