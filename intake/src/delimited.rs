//! Tables whose cells are parted by commas, semicolons, tabs or bars.

use crate::header::headed;
use crate::table::{Table, TableError, TableLayout};
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::Read;

const SEPARATORS: [u8; 4] = [b',', b';', b'\t', b'|'];
/// How many lines tell what parts the cells.
const LINES_LOOKED_AT: usize = 50;

/// Reads a table that begins with `head`.
pub(crate) fn table(
    head: &[u8],
    text: impl Read + 'static,
    layout: &TableLayout,
) -> Result<Table, TableError> {
    let separator = layout.separator.or_else(|| separator(head)).ok_or_else(|| {
        let what = "no table was found in it: cells are parted by commas, semicolons, tabs or bars, unless --separator names something else";
        TableError::Malformed(what.to_owned())
    })?;
    let lines = reader(separator).from_reader(text).into_records();
    let lines = lines.map(|line| {
        let line = line.map_err(|error| TableError::Malformed(error.to_string()))?;
        let place = line.position().map_or(0, csv::Position::line);
        Ok((
            place,
            line.iter().map(|cell| Value::from(cell.trim())).collect(),
        ))
    });
    let mut table = headed(lines, layout.header)?;
    table.separator = Some(separator);
    Ok(table)
}

fn reader(separator: u8) -> csv::ReaderBuilder {
    let mut reader = csv::ReaderBuilder::new();
    reader
        .delimiter(separator)
        .has_headers(false)
        .flexible(true);
    reader
}

/// What parts the cells: that with which most lines have the same number of them, and then that with
/// which they have the most.
fn separator(head: &[u8]) -> Option<u8> {
    let score = |separator: &u8| {
        let lines = reader(*separator).from_reader(head).into_records();
        let mut widths = BTreeMap::<usize, usize>::new();
        for line in lines.take(LINES_LOOKED_AT).flatten() {
            *widths.entry(line.len()).or_default() += 1;
        }
        let most = widths.into_iter().filter(|(width, _)| *width > 1);
        most.map(|(width, lines)| (lines, width)).max()
    };
    let scored = SEPARATORS
        .iter()
        .filter_map(|one| Some((score(one)?, *one)));
    scored.max().map(|(_, separator)| separator)
}
