//! Reads the cells of a table that a command has written and a person has edited.

use dates::DateOrder;
use intake::Row;
use serde_json::Value;
use terminal::escaping::csv_cell;

/// The text of a row's cell in `column`, whose name is matched case-insensitively. Empty if there
/// is no such cell.
pub(crate) fn written_cell(row: &Row, column: &str) -> String {
    let mut cells = row.cells.iter();
    let text = match cells.find(|(name, _)| name.trim().eq_ignore_ascii_case(column)) {
        None | Some((_, Value::Null)) => String::new(),
        Some((_, Value::String(text))) => text.trim().to_owned(),
        Some((_, other)) => other.to_string(),
    };
    // Strip the apostrophe that was added to stop spreadsheets from evaluating the text as a
    // formula.
    let bare = text
        .strip_prefix('\'')
        .filter(|bare| csv_cell(bare) == text);
    bare.unwrap_or(&text).to_owned()
}

/// Whether `read` equals `written`, apart from the reformatting that a spreadsheet does on saving.
pub(crate) fn is_respelled(written: &str, read: &str) -> bool {
    // Spreadsheets change escapes, line endings and the case of `TRUE`.
    let plain = |text: &str| {
        let cell = csv_cell(text).to_lowercase();
        String::from_iter(cell.split_whitespace())
    };
    plain(written.trim()) == plain(read)
        || is_same_number(written, read)
        || is_same_day(written, read)
}

fn is_same_number(written: &str, read: &str) -> bool {
    // Spreadsheets save long numbers as 1.23457E+11, and keep at least ten digits of others.
    let precision = if read.contains('E') { 1e-5 } else { 1e-9 };
    let numbers = (written.parse::<f64>().ok()).zip(read.replace(',', ".").parse::<f64>().ok());
    numbers.is_some_and(|(written, read)| (written - read).abs() <= written.abs() * precision)
}

fn is_same_day(written: &str, read: &str) -> bool {
    let is_same = |order| {
        let day = |text: &str| dates::day(text, Some(order));
        // Spreadsheets turn a month into its first day.
        let written = day(written).or_else(|| day(&format!("{written}-01")));
        written.is_some() && written == day(read)
    };
    is_same(DateOrder::Dmy) || is_same(DateOrder::Mdy)
}

#[test]
fn a_spreadsheet_respells_a_cell_and_a_person_edits_it() {
    for (written, respelled, edited) in [
        ("true", "TRUE", "FALSE"),
        ("01234", "1234", "1235"),
        ("5.25", "5,25", "5.3"),
        ("123456789012", "1.23457E+11", "123456780000"),
        ("2020-01-02", "1/2/2020", "1/3/2020"),
        ("2020-03", "2020-03-01", "2020-04"),
        ("a\nb", "a\r\nb", "a\nc"),
    ] {
        assert!(is_respelled(written, respelled), "{respelled}");
        assert!(!is_respelled(written, edited), "{edited}");
    }
}
