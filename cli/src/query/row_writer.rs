//! Rows as CSV, as JSON Lines or as a Parquet file.

use crate::output::escaping::{csv_cell, printable};
use crate::output::file::OutputFile;
use parquet::data_type::{ByteArray, ByteArrayType, DoubleType};
use parquet::errors::ParquetError;
use parquet::file::properties::WriterProperties;
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::parser::parse_message_type;
use serde_json::{Map, Number, Value};
use std::io::{self, Write};
use std::sync::Arc;

/// The columns, and whether each is one of numbers.
const COLUMNS: [(&str, bool); 28] = [
    ("subject", false),
    ("predicate", false),
    ("value", false),
    ("type", false),
    ("standing", false),
    ("share", true),
    ("weight", true),
    ("confidence", true),
    ("tier", false),
    ("who", false),
    ("authors", false),
    ("date", false),
    ("claim", false),
    ("why", false),
    ("number", true),
    ("source", false),
    ("source_url", false),
    ("stance", false),
    ("counts_as", false),
    ("conflict_kind", false),
    ("answer_confidence", true),
    ("confidence_kind", false),
    ("tie", false),
    ("decision", false),
    ("lower_quartile", true),
    ("upper_quartile", true),
    ("author_right", true),
    ("author_of", true),
];
/// So many rows are a part of a Parquet file, and are in memory until it is whole.
const PART_ROWS: usize = 100_000;

/// A cell. A number may be missing.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum RowCell {
    Text(String),
    /// A number in a column of texts.
    Numeral(String),
    Number(Option<f64>),
}

/// A row, in the order of the columns.
pub(crate) type Row = [RowCell; COLUMNS.len()];

/// Where rows go, and in which form.
pub(crate) enum RowWriter<'a> {
    Csv {
        out: Box<csv::Writer<&'a mut dyn Write>>,
        /// Whether texts stay as they were signed.
        is_raw: bool,
    },
    Lines(&'a mut dyn Write),
    Parquet(Box<ParquetRows>),
}

/// A Parquet file that is being written.
pub(crate) struct ParquetRows {
    file: SerializedFileWriter<OutputFile>,
    part: Vec<Row>,
}

impl<'a> RowWriter<'a> {
    /// CSV, with the names of the columns first.
    pub(crate) fn csv(out: &'a mut dyn Write, is_raw: bool) -> io::Result<Self> {
        let mut out = csv::Writer::from_writer(out);
        out.write_record(COLUMNS.map(|(name, _)| name))?;
        let out = Box::new(out);
        Ok(Self::Csv { out, is_raw })
    }

    /// A Parquet file, which appears once it is whole.
    pub(crate) fn parquet(file: OutputFile) -> io::Result<Self> {
        let column = |(name, is_number)| match is_number {
            true => format!("optional double {name};"),
            false => format!("required binary {name} (string);"),
        };
        let schema = format!("message claims {{ {} }}", COLUMNS.map(column).concat());
        let schema = Arc::new(parse_message_type(&schema).map_err(io::Error::other)?);
        let compression = parquet::basic::Compression::SNAPPY;
        let properties = WriterProperties::builder().set_compression(compression);
        let file = SerializedFileWriter::new(file, schema, Arc::new(properties.build()));
        Ok(Self::Parquet(Box::new(ParquetRows {
            file: file.map_err(io::Error::other)?,
            part: Vec::new(),
        })))
    }

    pub(crate) fn write(&mut self, row: Row) -> io::Result<()> {
        match self {
            Self::Csv { out, is_raw } => {
                let text = |cell: &RowCell| match cell {
                    RowCell::Text(text) if !*is_raw => csv_cell(text),
                    RowCell::Text(text) | RowCell::Numeral(text) => text.clone(),
                    RowCell::Number(number) => {
                        number.map_or_else(String::new, |number| number.to_string())
                    }
                };
                out.write_record(row.each_ref().map(text))?;
            }
            Self::Lines(out) => {
                let value = |cell: RowCell| match cell {
                    RowCell::Text(text) | RowCell::Numeral(text) => Value::from(text),
                    RowCell::Number(number) => {
                        let number = number.and_then(Number::from_f64);
                        number.map_or(Value::Null, Value::from)
                    }
                };
                let names = COLUMNS.iter().map(|(name, _)| (*name).to_owned());
                let fields: Map<_, _> = names.zip(row.map(value)).collect();
                writeln!(
                    out,
                    "{}",
                    printable(&serde_json::to_string(&fields)?, false)
                )?;
            }
            Self::Parquet(rows) => {
                rows.part.push(row);
                if rows.part.len() == PART_ROWS {
                    rows.write_part().map_err(io::Error::other)?;
                }
            }
        }
        Ok(())
    }

    /// Ends the output.
    pub(crate) fn finish(self) -> io::Result<()> {
        match self {
            Self::Csv { mut out, .. } => out.flush(),
            Self::Lines(out) => out.flush(),
            Self::Parquet(mut rows) => {
                rows.write_part().map_err(io::Error::other)?;
                let file = rows.file.into_inner().map_err(io::Error::other)?;
                file.finish()
            }
        }
    }
}

impl ParquetRows {
    fn write_part(&mut self) -> Result<(), ParquetError> {
        let rows = std::mem::take(&mut self.part);
        if rows.is_empty() {
            return Ok(());
        }
        let mut part = self.file.next_row_group()?;
        for column in 0..COLUMNS.len() {
            let cells = || rows.iter().filter_map(|row| row.get(column));
            let Some(mut out) = part.next_column()? else {
                break;
            };
            let is_number = COLUMNS.get(column).is_some_and(|(_, is_number)| *is_number);
            if is_number {
                let numbers: Vec<_> = cells().map(number).collect();
                let there: Vec<_> = numbers.iter().map(|one| i16::from(one.is_some())).collect();
                let numbers: Vec<_> = numbers.into_iter().flatten().collect();
                out.typed::<DoubleType>()
                    .write_batch(&numbers, Some(&there), None)?;
            } else {
                let texts: Vec<_> = cells().map(text).collect();
                out.typed::<ByteArrayType>()
                    .write_batch(&texts, None, None)?;
            }
            out.close()?;
        }
        part.close()?;
        Ok(())
    }
}

fn number(cell: &RowCell) -> Option<f64> {
    match cell {
        RowCell::Number(number) => *number,
        RowCell::Text(_) | RowCell::Numeral(_) => None,
    }
}

fn text(cell: &RowCell) -> ByteArray {
    match cell {
        RowCell::Text(text) | RowCell::Numeral(text) => text.as_str().into(),
        RowCell::Number(_) => ByteArray::from(""),
    }
}
