//! The rows of a resolved table, kept in a temporary file until its columns are known.

use super::resolve::ResolvedRow;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufReader, BufWriter, Seek as _};
use tempfile::SpooledTempFile;
use terminal::failure::CommandFailure;
use terminal::row_writer::{ColumnType, RowCell, RowColumn};
use terminal::text::{counted, grouped, harmless};

/// The most columns: a spreadsheet has 16,384.
const COLUMNS_MAX: usize = 16_000;
/// How many bytes of rows stay in memory.
const MEMORY_BYTES_MAX: usize = 4 << 20;
/// How many ties are named.
const TIES_NAMED_MAX: usize = 3;
/// Beyond this a double does not hold every whole number.
const INTEGER_MAX: f64 = 9_007_199_254_740_992.0;

/// Takes rows, and learns their columns.
pub(super) struct RowSpool {
    file: BufWriter<SpooledTempFile>,
    /// By predicate and unit.
    columns: BTreeMap<(String, String), RowColumn>,
    has_periods: bool,
    pub(super) rows: u64,
    ties: u64,
    first_ties: Vec<String>,
}

impl RowSpool {
    pub(super) fn new() -> Self {
        Self {
            file: BufWriter::new(SpooledTempFile::new(MEMORY_BYTES_MAX)),
            columns: BTreeMap::new(),
            has_periods: false,
            rows: 0,
            ties: 0,
            first_ties: Vec::new(),
        }
    }

    /// Adds a row, unless nothing holds in it.
    pub(super) fn push(&mut self, row: &ResolvedRow) -> Result<(), CommandFailure> {
        if row.cells.is_empty() {
            return Ok(());
        }
        for cell in &row.cells {
            let key = (cell.predicate.clone(), cell.unit.clone());
            let types = cell.value.items().iter().map(type_of);
            let of = types.reduce(wider).unwrap_or(ColumnType::Text);
            let column = self.columns.entry(key).or_insert(RowColumn::new("", of));
            column.of = wider(column.of, of);
            column.is_list |= cell.value.items().len() > 1;
            self.ties += u64::from(cell.is_tie);
            if cell.is_tie && self.first_ties.len() < TIES_NAMED_MAX {
                let place = format!("{} {} {}", row.subject, cell.predicate, row.period);
                self.first_ties.push(harmless(place.trim_end()));
            }
        }
        if self.columns.len() > COLUMNS_MAX {
            return Err(CommandFailure::Refused(format!(
                "the table would have more than {} columns: choose some with --predicate",
                grouped(COLUMNS_MAX as u64)
            )));
        }
        self.has_periods |= !row.period.is_empty();
        self.rows += 1;
        serde_json::to_writer(&mut self.file, row)
            .map_err(|error| CommandFailure::of("cannot write a temporary file", &error))
    }

    /// What a reader of the table cannot see in it, a sentence each.
    pub(super) fn remarks(&self, wanted: &[String]) -> Vec<String> {
        let mut remarks = Vec::new();
        if self.ties > 0 {
            let more = if self.ties > TIES_NAMED_MAX as u64 {
                ", …"
            } else {
                ""
            };
            remarks.push(format!(
                "Ties in {}, where another value has as much support: {}{more}. See \
                 `stemedb contested`.",
                counted(self.ties, "cell"),
                self.first_ties.join(", ")
            ));
        }
        let mut units = BTreeMap::<_, usize>::new();
        for (predicate, _) in self.columns.keys() {
            *units.entry(predicate).or_default() += 1;
        }
        let mixed = units.iter().filter(|(_, units)| **units > 1);
        remarks.extend(mixed.map(|(predicate, units)| {
            let predicate = harmless(predicate);
            format!("{predicate} has values in {units} units, and a column for each.")
        }));
        let absent = wanted.iter().filter(|name| !units.contains_key(name));
        remarks.extend(absent.map(|name| format!("No value holds for {}.", harmless(name))));
        remarks
    }

    /// The columns and the rows. The `wanted` predicates stand in that order, others by name.
    pub(super) fn finish(
        self,
        wanted: &[String],
    ) -> io::Result<(
        Vec<RowColumn>,
        impl Iterator<Item = io::Result<Vec<RowCell>>> + use<>,
    )> {
        let mut found: Vec<_> = self.columns.into_iter().collect();
        found.sort_by_key(|((predicate, _), _)| wanted.iter().position(|name| name == predicate));
        let mut columns = vec![RowColumn::new("subject", ColumnType::Label)];
        let has_periods = self.has_periods;
        columns.extend(has_periods.then(|| RowColumn::new("period", ColumnType::Text)));
        let mut names: BTreeSet<_> = columns.iter().map(|it| it.name.clone()).collect();
        let mut places = BTreeMap::new();
        for ((predicate, unit), column) in found {
            let header = |name: &str| match unit.as_str() {
                "" => name.to_owned(),
                unit => format!("{name} ({unit})"),
            };
            let mut name = predicate.clone();
            while !names.insert(header(&name)) {
                name.push('_');
            }
            let name = header(&name);
            places.insert((predicate, unit), columns.len());
            columns.push(RowColumn { name, ..column });
        }
        let mut file = self.file.into_inner().map_err(|error| error.into_error())?;
        file.rewind()?;
        let width = columns.len();
        let rows = serde_json::Deserializer::from_reader(BufReader::new(file)).into_iter();
        let rows = rows.map(move |row: Result<ResolvedRow, _>| {
            let row = row?;
            let mut cells = vec![RowCell::Text(row.subject)];
            cells.extend((!row.period.is_empty()).then_some(RowCell::Text(row.period)));
            cells.resize(width, RowCell::MISSING);
            for cell in row.cells {
                let place = places.get(&(cell.predicate, cell.unit));
                if let Some(place) = place.and_then(|place| cells.get_mut(*place)) {
                    *place = cell.value;
                }
            }
            Ok(cells)
        });
        Ok((columns, rows))
    }
}

fn type_of(item: &RowCell) -> ColumnType {
    let is_day = |text: &str| {
        let day = (text.len() == 10).then(|| text.parse::<jiff::civil::Date>().ok());
        day.flatten().is_some_and(|day| day.to_string() == text)
    };
    match item {
        RowCell::Number(Some(it)) if it.fract() == 0.0 && it.abs() <= INTEGER_MAX => {
            ColumnType::Integer
        }
        RowCell::Number(_) => ColumnType::Number,
        RowCell::Boolean(_) => ColumnType::Boolean,
        RowCell::Text(text) if is_day(text) => ColumnType::Day,
        RowCell::Text(_) | RowCell::Numeral(_) | RowCell::List(_) => ColumnType::Text,
    }
}

/// The type that holds the values of both.
fn wider(one: ColumnType, other: ColumnType) -> ColumnType {
    use ColumnType::{Integer, Number, Text};
    match (one, other) {
        _ if one == other => one,
        (Integer, Number) | (Number, Integer) => Number,
        _ => Text,
    }
}
