//! Rows as CSV, as JSON Lines or as a Parquet file.

use super::escaping::{csv_cell, printable};
use super::file::OutputFile;
use super::parquet_rows::ParquetRows;
use crate::failure::CommandFailure;
use serde::{Deserialize, Serialize};
use serde_json::{Number, Value};
use std::io::{self, Write};
use std::path::Path;

/// What stands between the items of a list in CSV.
const ITEM_SEPARATOR: &str = "; ";

/// What the cells of a column are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ColumnType {
    /// A text that is never missing.
    Label,
    /// Text.
    Text,
    /// Numbers.
    Number,
    /// A whole number within 2^53.
    Integer,
    /// Booleans.
    Boolean,
    /// A text like 2026-07-14.
    Day,
}

/// A column of rows.
#[derive(Clone, Debug)]
pub struct RowColumn {
    /// Its heading.
    pub name: String,
    /// The type of its cells.
    pub of: ColumnType,
    /// Whether some of its cells are lists.
    pub is_list: bool,
}

/// A cell. A number may be missing.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum RowCell {
    /// Text.
    Text(String),
    /// A number in a column of texts.
    Numeral(String),
    /// A number, or no value.
    Number(Option<f64>),
    /// A boolean.
    Boolean(bool),
    /// Several values.
    List(Vec<Self>),
}

/// The form of rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowFormat {
    /// Comma-separated values.
    Csv {
        /// Whether texts stay as they were signed.
        is_raw: bool,
    },
    /// JSON Lines.
    Lines,
    /// Apache Parquet.
    Parquet,
}

/// Where rows go, and in which form.
#[expect(missing_debug_implementations, reason = "it holds a writer")]
pub struct RowWriter<'a> {
    columns: Vec<RowColumn>,
    encoder: RowEncoder<'a>,
}

enum RowEncoder<'a> {
    Csv(Box<csv::Writer<RowTarget<'a>>>, bool),
    Lines(io::BufWriter<RowTarget<'a>>),
    Parquet(Box<ParquetRows>),
}

enum RowTarget<'a> {
    Stream(&'a mut dyn Write),
    File(OutputFile),
}

impl RowColumn {
    /// A column with this heading.
    pub fn new(name: &str, of: ColumnType) -> Self {
        Self {
            name: name.to_owned(),
            of,
            is_list: false,
        }
    }
}

impl RowFormat {
    /// The form that the name of a file asks for; CSV if the name has no extension.
    pub fn of(path: &Path, is_raw: bool) -> Result<Self, CommandFailure> {
        let extension = path.extension().unwrap_or_default().to_ascii_lowercase();
        match extension.to_str() {
            Some("csv" | "") => Ok(Self::Csv { is_raw }),
            Some("jsonl" | "ndjson") => Ok(Self::Lines),
            Some("parquet") => Ok(Self::Parquet),
            _ => Err(CommandFailure::Usage(format!(
                "--out: expected a name that ends in .csv, .parquet or .jsonl, not {}",
                path.display()
            ))),
        }
    }
}

impl RowCell {
    /// A cell without a value, in a column of any type.
    pub const MISSING: Self = Self::Number(None);

    /// Its items: none if it is missing, one unless it is a list.
    pub fn items(&self) -> &[Self] {
        match self {
            Self::List(items) => items,
            Self::Number(None) => &[],
            Self::Text(_) | Self::Numeral(_) | Self::Number(_) | Self::Boolean(_) => {
                std::slice::from_ref(self)
            }
        }
    }

    /// As text. A list in which an item has the separator is written as JSON.
    pub fn text(&self) -> String {
        match self {
            Self::Text(text) | Self::Numeral(text) => text.clone(),
            Self::Number(number) => number.map_or_else(String::new, |number| number.to_string()),
            Self::Boolean(boolean) => boolean.to_string(),
            Self::List(items) => {
                let texts: Vec<_> = items.iter().map(Self::text).collect();
                match texts.iter().any(|text| text.contains(';')) {
                    true => Value::from(texts).to_string(),
                    false => texts.join(ITEM_SEPARATOR),
                }
            }
        }
    }

    #[expect(clippy::cast_possible_truncation, reason = "the column is of integers")]
    fn json(&self, of: ColumnType) -> Value {
        match self {
            Self::Text(text) | Self::Numeral(text) => text.as_str().into(),
            Self::Number(Some(number)) if of == ColumnType::Integer => (*number as i64).into(),
            Self::Number(number) => number.and_then(Number::from_f64).into(),
            Self::Boolean(boolean) => (*boolean).into(),
            Self::List(items) => items.iter().map(|item| item.json(of)).collect(),
        }
    }
}

impl<'a> RowWriter<'a> {
    /// Rows for a stream, as CSV or else as JSON Lines.
    pub fn stream(
        out: &'a mut dyn Write,
        format: RowFormat,
        columns: Vec<RowColumn>,
    ) -> io::Result<Self> {
        Self::new(RowTarget::Stream(out), format, columns)
    }

    /// Rows for a file, which appears once it is whole.
    pub fn file(
        path: &Path,
        format: RowFormat,
        columns: Vec<RowColumn>,
    ) -> Result<Self, CommandFailure> {
        let file = OutputFile::create(path, 0o644);
        file.and_then(|file| Self::new(RowTarget::File(file), format, columns))
            .map_err(|error| CommandFailure::of(format!("cannot write {}", path.display()), &error))
    }

    fn new(target: RowTarget<'a>, format: RowFormat, columns: Vec<RowColumn>) -> io::Result<Self> {
        let encoder = match (format, target) {
            (RowFormat::Csv { is_raw }, target) => {
                let mut out = csv::Writer::from_writer(target);
                let names = columns.iter().map(|column| match is_raw {
                    true => column.name.clone(),
                    false => csv_cell(&column.name),
                });
                out.write_record(names).map_err(unwrapped)?;
                RowEncoder::Csv(Box::new(out), is_raw)
            }
            (RowFormat::Parquet, RowTarget::File(file)) => {
                let rows = ParquetRows::new(file, &columns).map_err(io::Error::other)?;
                RowEncoder::Parquet(Box::new(rows))
            }
            (RowFormat::Lines | RowFormat::Parquet, target) => {
                RowEncoder::Lines(io::BufWriter::new(target))
            }
        };
        Ok(Self { columns, encoder })
    }

    /// Writes a row, in the order of the columns.
    pub fn write(&mut self, row: Vec<RowCell>) -> io::Result<()> {
        match &mut self.encoder {
            RowEncoder::Csv(out, is_raw) => {
                let text = |cell: &RowCell| match cell {
                    RowCell::Text(_) | RowCell::List(_) if !*is_raw => csv_cell(&cell.text()),
                    RowCell::Text(_)
                    | RowCell::List(_)
                    | RowCell::Numeral(_)
                    | RowCell::Number(_)
                    | RowCell::Boolean(_) => cell.text(),
                };
                out.write_record(row.iter().map(text)).map_err(unwrapped)
            }
            RowEncoder::Lines(out) => {
                let field = |(column, cell): (&RowColumn, &RowCell)| {
                    let value = match cell.items() {
                        items @ [_] if column.is_list => RowCell::List(items.to_vec()),
                        _ => cell.clone(),
                    };
                    (column.name.clone(), value.json(column.of))
                };
                let fields: Value = self.columns.iter().zip(&row).map(field).collect();
                writeln!(out, "{}", printable(&fields.to_string(), false))
            }
            RowEncoder::Parquet(rows) => rows.write(row, &self.columns).map_err(io::Error::other),
        }
    }

    /// Ends the output.
    pub fn finish(self) -> io::Result<()> {
        let target = match self.encoder {
            RowEncoder::Csv(out, _) => out.into_inner().map_err(|error| error.into_error())?,
            RowEncoder::Lines(out) => out.into_inner().map_err(|error| error.into_error())?,
            RowEncoder::Parquet(rows) => {
                RowTarget::File(rows.finish(&self.columns).map_err(io::Error::other)?)
            }
        };
        match target {
            RowTarget::Stream(out) => out.flush(),
            RowTarget::File(file) => file.finish(),
        }
    }
}

/// Keeps the kind of an error of the output, so that a closed pipe is known as one.
fn unwrapped(error: csv::Error) -> io::Error {
    if let csv::ErrorKind::Io(cause) = error.kind() {
        return io::Error::new(cause.kind(), error);
    }
    error.into()
}

impl Write for RowTarget<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Stream(out) => out.write(bytes),
            Self::File(file) => file.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Stream(out) => out.flush(),
            Self::File(file) => file.flush(),
        }
    }
}
