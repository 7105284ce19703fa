//! Parquet files.

use crate::document::row;
use crate::table::{Table, TableError};
use crate::whole;
use jiff::Timestamp;
use parquet::basic::{LogicalType, TimeUnit};
use parquet::file::metadata::ColumnChunkMetaData;
use parquet::file::reader::{FileReader as _, SerializedFileReader};
use parquet::record::Field;
use parquet::record::reader::RowIter;
use parquet::schema::types::TypePtr;
use serde_json::Value;
use std::io::Read;

/// Whether a file begins like one.
pub(crate) fn is_parquet(head: &[u8]) -> bool {
    head.starts_with(b"PAR1")
}

/// Reads its rows.
pub(crate) fn table(file: impl Read) -> Result<Table, TableError> {
    let malformed = |error: parquet::errors::ParquetError| TableError::Malformed(error.to_string());
    let file = SerializedFileReader::new(bytes::Bytes::from(whole(file)?)).map_err(malformed)?;
    let chunks = file.metadata().row_groups().iter();
    if chunks.flat_map(|group| group.columns()).any(is_nowhere) {
        let why = "it is damaged: a column has a negative offset or length";
        return Err(TableError::Malformed(why.to_owned()));
    }
    let columns = file.metadata().file_metadata().schema().get_fields();
    let ticks: Vec<_> = columns.iter().map(tick_ns).collect();
    let rows = RowIter::from_file_into(Box::new(file));
    let rows = (1..).zip(rows).map(move |(place, record)| {
        let record = record.map_err(malformed)?;
        let cells = record.get_column_iter().zip(&ticks);
        let cells = cells.map(|((name, field), tick_ns)| {
            let time = tick_ns.and_then(|tick_ns| time(field, tick_ns));
            (name, time.unwrap_or_else(|| value(field)))
        });
        Ok(row(place, cells.collect()))
    });
    Table::of(Box::new(rows))
}

/// The library panics on such a chunk.
fn is_nowhere(chunk: &ColumnChunkMetaData) -> bool {
    let start = chunk
        .dictionary_page_offset()
        .unwrap_or(chunk.data_page_offset());
    start < 0 || chunk.compressed_size() < 0
}

fn value(field: &Field) -> Value {
    // The shortest digits of a 32-bit float are what was meant: 2.4, not 2.4000000953674316.
    if let Field::Float(number) = field {
        return number.to_string().parse::<f64>().ok().into();
    }
    field.to_json_value()
}

/// The unit of a column of times.
fn tick_ns(column: &TypePtr) -> Option<i128> {
    let LogicalType::Timestamp(time) = column.get_basic_info().logical_type_ref()? else {
        return None;
    };
    Some(match time.unit {
        TimeUnit::MILLIS => 1_000_000,
        TimeUnit::MICROS => 1_000,
        TimeUnit::NANOS => 1,
    })
}

/// As in 2026-07-14, with the time if there is one.
fn time(field: &Field, tick_ns: i128) -> Option<Value> {
    let (Field::Long(ticks) | Field::TimestampMillis(ticks) | Field::TimestampMicros(ticks)) =
        field
    else {
        return None;
    };
    let time = Timestamp::from_nanosecond(i128::from(*ticks) * tick_ns).ok()?;
    Some(time.to_string().trim_end_matches("T00:00:00Z").into())
}

#[test]
fn a_short_float_is_the_number_that_was_written() {
    assert_eq!(value(&Field::Float(2.4)), 2.4);
    assert_eq!(value(&Field::Float(f32::NAN)), Value::Null);
}
