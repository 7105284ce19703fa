//! Tables whose cells are separated by commas, semicolons, tabs or bars.

use crate::header::{CellLine, headed};
use crate::lines::{CountedLines, LINE_BYTES_MAX};
use crate::table::{COLUMNS_MAX, Table, TableError, TableLayout};
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::{Read, Take};

const SEPARATORS: [u8; 4] = [b',', b';', b'\t', b'|'];
/// Number of lines sampled to detect the separator.
const LINES_LOOKED_AT: usize = 50;
/// A sentinel line appended to the input. The `csv` crate silently accepts an unclosed quote, which
/// shows as this sentinel ending up inside a cell.
const END: &str = "\u{ffff}";

/// Reads a table that begins with `head`.
pub(crate) fn table(
    head: &[u8],
    text: impl Read + 'static,
    layout: &TableLayout,
) -> Result<Table, TableError> {
    let has_dimensions = layout.separator.is_none() && has_dimensions(head);
    let separator = layout
        .separator
        .or(has_dimensions.then_some(b'\t'))
        .or_else(|| separator(head))
        .ok_or_else(|| {
            let what = "no table was found in it: cells must be separated by commas, semicolons, \
                tabs or bars, unless --separator names something else";
            TableError::Malformed(what.to_owned())
        })?;
    let text = text.chain(&b"\n"[..]).chain(END.as_bytes());
    let text = CountedLines::new(text).take(LINE_BYTES_MAX);
    let mut reader = reader(separator).from_reader(text);
    let lines = std::iter::from_fn(move || next_line(&mut reader).transpose());
    let lines = lines.map(move |line| match has_dimensions {
        true => line.map(split_dimensions),
        false => line,
    });
    let mut table = headed(lines, layout)?;
    table.separator = Some(separator);
    Ok(table)
}

/// Whether a text begins like Eurostat's TSV: `unit,geo\TIME_PERIOD`, and a tab.
fn has_dimensions(head: &[u8]) -> bool {
    let first = head
        .split(|byte| b"\t\n".contains(byte))
        .next()
        .unwrap_or_default();
    let is_name = |byte: &u8| byte.is_ascii_alphanumeric() || b"_,\\".contains(byte);
    head.get(first.len()) == Some(&b'\t') && first.contains(&b'\\') && first.iter().all(is_name)
}

/// Splits the first cell of a Eurostat TSV line, such as `unit,geo`, into one cell per dimension.
fn split_dimensions((place, mut cells): CellLine) -> CellLine {
    let first = cells.first().and_then(Value::as_str).unwrap_or_default();
    let dimensions = first.split('\\').next().unwrap_or_default().split(',');
    let dimensions: Vec<_> = dimensions.take(COLUMNS_MAX).map(Value::from).collect();
    cells.splice(..cells.len().min(1), dimensions);
    (place, cells)
}

fn next_line(
    reader: &mut csv::Reader<Take<CountedLines<impl Read>>>,
) -> Result<Option<CellLine>, TableError> {
    let mut line = csv::StringRecord::new();
    reader.get_mut().set_limit(LINE_BYTES_MAX);
    let read = reader.read_record(&mut line);
    // The `csv` crate's line number lags after a blank line, and throughout a CRLF file.
    let place = reader.get_mut().get_mut().take_first_line();
    if reader.get_ref().limit() == 0 {
        return Err(TableError::LongLine(place));
    }
    let has_line = read.map_err(|error| TableError::Malformed(error.to_string()))?;
    if !has_line || line.as_slice() == END {
        return Ok(None);
    }
    if line.as_slice().ends_with(END) {
        let why = format!("line {place}: a quotation mark is not closed");
        return Err(TableError::Malformed(why));
    }
    if line.len() > COLUMNS_MAX {
        let why = format!("line {place} has more than {COLUMNS_MAX} cells");
        return Err(TableError::Malformed(why));
    }
    let cells = line.iter().map(|cell| Value::from(cell.trim()));
    Ok(Some((place, cells.collect())))
}

fn reader(separator: u8) -> csv::ReaderBuilder {
    let mut reader = csv::ReaderBuilder::new();
    reader
        .delimiter(separator)
        .has_headers(false)
        .flexible(true);
    reader
}

/// Detects the separator: the one that gives the most lines an equal number of cells. Ties go to
/// the one that gives more cells.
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
