//! Rows as CSV, as JSON Lines or as a Parquet file.

use super::escaping::printable;
use super::file::OutputFile;
use crate::failure::CommandFailure;
use serde_json::Value;
use std::io::{self, Write};
use std::path::Path;
use tabular::ParquetRows;

pub use tabular::{ColumnType, RowCell, RowColumn};

/// The approximate size of a Parquet row group, in bytes of cells.
const GROUP_BYTES_MAX: usize = 32 << 20;

/// An output format for rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowFormat {
    /// Comma-separated values.
    Csv {
        /// Whether to write text exactly as signed, without escaping spreadsheet formulas.
        is_raw: bool,
    },
    /// JSON Lines.
    Lines,
    /// Apache Parquet.
    Parquet,
}

/// Writes rows to a stream or a file, in a chosen format.
#[expect(missing_debug_implementations, reason = "it holds a writer")]
pub struct RowWriter<'a> {
    columns: Vec<RowColumn>,
    encoder: RowEncoder<'a>,
}

enum RowEncoder<'a> {
    Csv(Box<csv::Writer<RowTarget<'a>>>, bool),
    Lines(io::BufWriter<RowTarget<'a>>),
    Parquet(Box<ParquetRows<OutputFile>>),
}

enum RowTarget<'a> {
    Stream(&'a mut dyn Write),
    File(OutputFile),
}

impl RowFormat {
    /// Picks the format from a file's extension; CSV if it has none.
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

impl<'a> RowWriter<'a> {
    /// Creates a writer to a stream. Any format other than CSV is written as JSON Lines.
    pub fn stream(
        out: &'a mut dyn Write,
        format: RowFormat,
        columns: Vec<RowColumn>,
    ) -> io::Result<Self> {
        Self::new(RowTarget::Stream(out), format, columns)
    }

    /// Creates a writer to a file, which appears only once it is complete.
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
                let names = columns.iter().map(|column| column.csv(is_raw));
                out.write_record(names).map_err(unwrapped)?;
                RowEncoder::Csv(Box::new(out), is_raw)
            }
            (RowFormat::Parquet, RowTarget::File(file)) => {
                let rows =
                    ParquetRows::new(file, &columns, GROUP_BYTES_MAX).map_err(io::Error::other)?;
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
                let text = |cell: &RowCell| cell.csv(*is_raw);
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

    /// Flushes the remaining rows and completes the output.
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

/// Converts a CSV error, preserving its I/O error kind so that a broken pipe is recognised.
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
