//! Reads the cells of a table that a command has written and a person has edited.

use intake::Row;
use serde_json::Value;
use terminal::escaping::csv_cell;

/// The text under a column, whatever its case; empty if there is none.
pub(crate) fn written_cell(row: &Row, column: &str) -> String {
    let mut cells = row.cells.iter();
    let text = match cells.find(|(name, _)| name.trim().eq_ignore_ascii_case(column)) {
        None | Some((_, Value::Null)) => String::new(),
        Some((_, Value::String(text))) => text.trim().to_owned(),
        Some((_, other)) => other.to_string(),
    };
    // The apostrophe that keeps a spreadsheet from computing a text is no part of it.
    let bare = text
        .strip_prefix('\'')
        .filter(|bare| csv_cell(bare) == text);
    bare.unwrap_or(&text).to_owned()
}
