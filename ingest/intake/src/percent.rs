//! Cells that a workbook stores as 0.05, and shows as 5%.

use crate::heading::ColumnHeading;
use crate::scale::ScaleFactor;
use crate::table::{Table, some_of};
use crate::template::cell;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// For each column, the places of the rows in which it is shown as a percentage.
pub(crate) type PercentCells = Arc<BTreeMap<Arc<str>, BTreeSet<u64>>>;

/// Whether numbers in this unit are hundredths, as in `%` and `% of GDP`, but not in `95% CI`.
pub(crate) fn is_percent_unit(unit: &str) -> bool {
    let unit = unit.to_lowercase().replace("per cent", "%");
    let is_percent =
        |word: &str| word.starts_with('%') || ["percent", "percentage", "pct"].contains(&word);
    unit.split([' ', ',']).any(is_percent)
}

/// Whether a number format of Excel multiplies by 100. A quoted or escaped `%` is only a label.
/// A format with conditions, like `[<1]0%;0`, may do so for only some cells, and does not count.
pub(crate) fn is_percent_format(code: &str) -> bool {
    if ["[<", "[>", "[="].iter().any(|it| code.contains(it)) {
        return false;
    }
    let mut letters = code.chars();
    while let Some(letter) = letters.next() {
        let _skipped = match letter {
            '%' => return true,
            '"' => letters.find(|it| *it == '"'),
            '[' => letters.find(|it| *it == ']'),
            '\\' | '_' | '*' => letters.next(),
            _ => None,
        };
    }
    false
}

/// The number that a cell shows before its `%`.
pub(crate) fn shown_percent(stored: &Value) -> Option<Value> {
    let hundred = ScaleFactor::parse("100").ok()?;
    hundred.times(stored.as_number()?).map(Value::from)
}

/// Warns of columns in percent that may hold fractions, for a workbook whose formats are unknown.
pub(crate) fn note_on_fractions(table: &Table) -> Option<String> {
    let has_fractions = |name: &&str| {
        let unit = ColumnHeading::with_period(name).unit;
        let mut numbers = table
            .sample()
            .filter_map(|row| cell(row, name)?.as_f64())
            .peekable();
        unit.is_some_and(|unit| is_percent_unit(&unit))
            && numbers.peek().is_some()
            && numbers.all(|number| number.abs() <= 1.0)
    };
    let names = table.columns.iter().map(|name| &**name);
    let names: Vec<_> = names.filter(has_fractions).collect();
    (!names.is_empty()).then(|| {
        format!(
            "in xls and xlsb, a cell shown as 5% is read as 0.05; if these columns have such \
             cells, multiply them by 100 with --scale, or save the workbook as xlsx: {}",
            some_of(&names)
        )
    })
}

#[test]
fn a_column_in_percent_with_only_fractions_is_doubted() {
    let file = r#"[{"a (%)": 0.05, "b (%)": 5, "c": 0.05, "d (95% CI)": 0.05}]"#;
    let table = crate::read(file.as_bytes(), &crate::TableLayout::default()).unwrap();
    assert!(note_on_fractions(&table).unwrap().ends_with("xlsx: a (%)"));
}

#[test]
fn a_format_with_conditions_multiplies_nothing() {
    assert!(is_percent_format("[Red]0.0%") && !is_percent_format("[<1]0%;0"));
}
