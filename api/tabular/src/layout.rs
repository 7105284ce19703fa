//! The typed columns of the resolved table: one for each predicate and unit.
//!
//! The columns are known only after the last row, so writing a file takes two passes over the rows.

use crate::parquet_column::VALUE_BYTES;
use crate::{ColumnType, RowCell, RowColumn};
use api_types::answer::{ResolvedCell, ResolvedRow};
use model::lens::ClaimValue;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of value columns. A spreadsheet has room for 16,384 columns.
const COLUMNS_MAX: usize = 16_000;
/// 2^53, beyond which a double cannot represent every integer.
const INTEGER_MAX: f64 = 9_007_199_254_740_992.0;

/// The details to include with each cell's value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CellDetails {
    /// Whether to mark contested and tied cells.
    pub marks: bool,
    /// Whether to list the sources that support each value.
    pub sources: bool,
}

/// Why rows cannot be written as a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LayoutError {
    /// The table has too many columns. Select fewer.
    #[error("the table would have more than 16,000 columns")]
    TooWide,
    /// The table has too many columns for its length. Select fewer, or write CSV.
    #[error("the table is too wide and long for one Parquet file")]
    TooLarge,
    /// The table's columns changed between finding them and writing the rows, because a record
    /// arrived late. Retry.
    #[error("the columns changed while the table was read")]
    Changed,
}

/// The columns found in the rows seen so far.
#[derive(Debug, Default)]
pub struct FoundColumns {
    /// The columns, by predicate and then by unit.
    found: BTreeMap<String, BTreeMap<String, RowColumn>>,
    count: usize,
    rows: usize,
    cells: usize,
    value_bytes: usize,
    has_periods: bool,
}

/// Maps the cells of a row to the columns of a file.
#[derive(Debug)]
pub struct TableLayout {
    /// The columns, in output order.
    pub columns: Vec<RowColumn>,
    /// For each predicate, the index of its first column and the unit of each value column. Its
    /// detail columns follow those.
    places: BTreeMap<String, (usize, Vec<String>)>,
    has_periods: bool,
    details: CellDetails,
    pub(crate) rows: usize,
    /// Approximate size of the values in all rows, as Parquet buffers them.
    pub(crate) value_bytes: usize,
}

impl FoundColumns {
    /// Adds columns and widens their types so that `row` fits.
    ///
    /// # Errors
    ///
    /// [`LayoutError::TooWide`] if there would be too many columns.
    pub fn take(&mut self, row: &ResolvedRow) -> Result<(), LayoutError> {
        self.has_periods |= row.period.is_some();
        self.rows += 1;
        self.cells += row.cells.len();
        self.value_bytes += value_bytes(row);
        for (predicate, cell) in &row.cells {
            let units = match self.found.get_mut(predicate) {
                Some(units) => units,
                None => self.found.entry(predicate.clone()).or_default(),
            };
            for (place, item) in cell.quantities().enumerate() {
                let of = type_of(item.value);
                if let Some(column) = units.get_mut(item.unit) {
                    column.of = wider(column.of, of);
                    column.is_list = column.is_list
                        || cell.quantities().take(place).any(|it| it.unit == item.unit);
                } else {
                    units.insert(item.unit.to_owned(), RowColumn::new("", of));
                    self.count += 1;
                }
            }
        }
        (self.count <= COLUMNS_MAX)
            .then_some(())
            .ok_or(LayoutError::TooWide)
    }

    /// Whether no row was seen.
    pub fn is_empty(&self) -> bool {
        self.rows == 0
    }

    /// Keeps the columns, for a file that has none of the rows seen.
    #[must_use]
    pub fn without_rows(self) -> Self {
        Self {
            rows: 0,
            cells: 0,
            value_bytes: 0,
            ..self
        }
    }

    /// Each predicate, with the number of its units.
    pub fn units(&self) -> impl Iterator<Item = (&str, usize)> {
        self.found
            .iter()
            .map(|(predicate, units)| (predicate.as_str(), units.len()))
    }

    /// Builds the layout, with the `wanted` predicates in the given order and others by name. A
    /// wanted predicate gets a column even without values, unless it is `absent` from the table.
    pub fn into_layout(
        mut self,
        wanted: &[String],
        absent: &[String],
        details: CellDetails,
    ) -> TableLayout {
        for name in wanted.iter().filter(|name| !absent.contains(name)) {
            let empty = || [(String::new(), RowColumn::new("", ColumnType::Text))].into();
            self.found.entry(name.clone()).or_insert_with(empty);
        }
        let mut columns = Vec::new();
        let mut names = BTreeSet::new();
        let predicates = BTreeSet::from_iter(self.found.keys().cloned());
        let mut push = |stem: &str, suffix: &str, column: RowColumn| {
            let mut name = format!("{stem}{suffix}");
            // SQL engines ignore case. A predicate in lower case keeps its name.
            let is_twin = |name: &str| {
                let lower = name.to_ascii_lowercase();
                name != lower && predicates.contains(&lower)
            };
            // `Subject` is common, and programs expect it beside the built-in `subject`.
            let key = |name: &str| match name.to_ascii_lowercase() {
                lower if lower == "subject" || lower == "period" => name.to_owned(),
                lower => lower,
            };
            while is_twin(&name) || !names.insert(key(&name)) {
                name.insert(stem.len(), '_');
            }
            columns.push(RowColumn { name, ..column });
            columns.len() - 1
        };
        let of_type = |of| RowColumn::new("", of);
        push("subject", "", of_type(ColumnType::Label));
        if self.has_periods {
            push("period", "", of_type(ColumnType::Text));
        }
        let mut found = Vec::from_iter(self.found);
        found.sort_by_cached_key(|(predicate, _)| wanted.iter().position(|name| name == predicate));
        let mut places = BTreeMap::new();
        for (predicate, units) in found {
            for (unit, mut column) in units {
                column.predicate = Some(predicate.clone());
                let suffix = if unit.is_empty() {
                    String::new()
                } else {
                    format!(" ({unit})")
                };
                let place = push(&predicate, &suffix, column);
                let (_, units) = places
                    .entry(predicate.clone())
                    .or_insert((place, Vec::new()));
                units.push(unit);
            }
            if details.marks {
                push(&predicate, "_contested", of_type(ColumnType::Boolean));
                push(&predicate, "_tie", of_type(ColumnType::Boolean));
            }
            if details.sources {
                push(
                    &predicate,
                    "_sources",
                    RowColumn {
                        is_list: true,
                        ..of_type(ColumnType::Text)
                    },
                );
            }
        }
        let marks = if details.marks { 2 * self.cells } else { 0 };
        TableLayout {
            rows: self.rows,
            value_bytes: self.value_bytes + marks * (VALUE_BYTES + 1),
            columns,
            places,
            has_periods: self.has_periods,
            details,
        }
    }
}

impl TableLayout {
    /// Returns the cells of a row in column order.
    ///
    /// # Errors
    ///
    /// [`LayoutError::Changed`] if the row does not fit the columns.
    pub fn cells(&self, row: &ResolvedRow) -> Result<Vec<RowCell>, LayoutError> {
        let mut cells = Vec::with_capacity(self.columns.len());
        cells.push(RowCell::Text(row.subject.clone()));
        match &row.period {
            Some(_) if !self.has_periods => return Err(LayoutError::Changed),
            period => cells.extend(period.iter().map(|it| RowCell::Text(it.label.clone()))),
        }
        cells.resize(self.columns.len(), RowCell::MISSING);
        for (predicate, cell) in &row.cells {
            self.place(predicate, cell, &mut cells)
                .ok_or(LayoutError::Changed)?;
        }
        Ok(cells)
    }

    fn place(&self, predicate: &str, cell: &ResolvedCell, cells: &mut [RowCell]) -> Option<()> {
        let (first, units) = self.places.get(predicate)?;
        for item in cell.quantities() {
            let place = first + units.iter().position(|unit| unit == item.unit)?;
            let column = self
                .columns
                .get(place)
                .filter(|it| wider(it.of, type_of(item.value)) == it.of)?;
            let target = cells.get_mut(place)?;
            if *target == RowCell::MISSING {
                *target = item.value.into();
                continue;
            }
            match column.is_list.then_some(target)? {
                RowCell::List(items) => items.push(item.value.into()),
                only @ (RowCell::Text(_)
                | RowCell::Numeral(_)
                | RowCell::Number(_)
                | RowCell::Boolean(_)) => {
                    *only = RowCell::List(vec![only.clone(), item.value.into()])
                }
            }
        }
        let mut details = cells.get_mut(first + units.len()..)?.iter_mut();
        if self.details.marks {
            *details.next()? = RowCell::Boolean(cell.contested);
            *details.next()? = RowCell::Boolean(cell.tie);
        }
        if self.details.sources {
            let more = cell
                .sources_left_out
                .map(|count| format!("and {count} more"));
            *details.next()? = RowCell::List(
                cell.sources
                    .iter()
                    .cloned()
                    .chain(more)
                    .map(RowCell::Text)
                    .collect(),
            );
        }
        Some(())
    }
}

impl From<ClaimValue<'_>> for RowCell {
    fn from(value: ClaimValue<'_>) -> Self {
        match value {
            ClaimValue::Text(text) | ClaimValue::Reference(text) => Self::Text(text.to_owned()),
            ClaimValue::Number(number) => Self::Number(Some(number)),
            ClaimValue::Boolean(truth) => Self::Boolean(truth),
        }
    }
}

fn value_bytes(row: &ResolvedRow) -> usize {
    let values = row.cells.values().flat_map(ResolvedCell::quantities);
    let values = values.map(|it| match it.value {
        ClaimValue::Text(text) | ClaimValue::Reference(text) => text.len(),
        ClaimValue::Number(_) | ClaimValue::Boolean(_) => size_of::<f64>(),
    });
    let sources = row.cells.values().flat_map(|cell| &cell.sources);
    let labels = row.period.iter().map(|it| &it.label).chain([&row.subject]);
    let lengths = values.chain(sources.chain(labels).map(String::len));
    lengths.map(|length| VALUE_BYTES + length).sum()
}

fn type_of(value: ClaimValue<'_>) -> ColumnType {
    let is_day = |text: &str| {
        let day = (text.len() == 10).then(|| text.parse::<jiff::civil::Date>().ok());
        day.flatten().is_some_and(|day| day.to_string() == text)
    };
    match value {
        ClaimValue::Number(it) if it.fract() == 0.0 && it.abs() <= INTEGER_MAX => {
            ColumnType::Integer
        }
        ClaimValue::Number(_) => ColumnType::Number,
        ClaimValue::Boolean(_) => ColumnType::Boolean,
        ClaimValue::Text(text) if is_day(text) => ColumnType::Day,
        ClaimValue::Text(_) | ClaimValue::Reference(_) => ColumnType::Text,
    }
}

/// Returns a column type that can hold the values of both types.
fn wider(one: ColumnType, other: ColumnType) -> ColumnType {
    use ColumnType::{Integer, Number, Text};
    match (one, other) {
        _ if one == other => one,
        (Integer, Number) | (Number, Integer) => Number,
        _ => Text,
    }
}

#[test]
fn a_row_that_the_columns_were_not_made_for_is_refused() {
    let row = |cell: &str| {
        serde_json::from_str(&format!(r#"{{"subject":"s","cells":{{{cell}}}}}"#)).unwrap()
    };
    let mut found = FoundColumns::default();
    found.take(&row(r#""a":{"value":1}"#)).unwrap();
    let layout = found.into_layout(&[], &[], CellDetails::default());
    assert!(layout.cells(&row(r#""a":{"value":2}"#)).is_ok());
    for other in [
        r#""a":{"value":1.5}"#,
        r#""a":{"value":[1,2]}"#,
        r#""a":{"value":1,"unit":"m"}"#,
        r#""b":{"value":1}"#,
    ] {
        assert_eq!(
            layout.cells(&row(other)),
            Err(LayoutError::Changed),
            "{other}"
        );
    }
}
