//! Rows as a Parquet file with typed columns, one row group at a time.

use crate::cells::{ColumnType, RowCell, RowColumn};
use jiff::civil::{Date, date};
use parquet::basic::{Compression, ConvertedType, LogicalType, Repetition, Type as PhysicalType};
use parquet::data_type::{BoolType, ByteArrayType, DataType, DoubleType, Int32Type, Int64Type};
use parquet::errors::ParquetError;
use parquet::file::properties::WriterProperties;
use parquet::file::writer::{SerializedColumnWriter, SerializedFileWriter};
use parquet::schema::types::Type;
use std::io::Write;
use std::sync::Arc;

/// A Parquet file that is being written.
#[derive(Debug)]
pub struct ParquetRows<W: Write> {
    file: SerializedFileWriter<W>,
    group: Vec<Vec<RowCell>>,
    group_bytes: usize,
    group_bytes_max: usize,
}

#[expect(clippy::missing_errors_doc, reason = "all are those of the output")]
impl<W: Write + Send> ParquetRows<W> {
    /// Starts a Parquet file. Rows are buffered in memory until they form a row group of about
    /// `group_bytes_max`.
    pub fn new(
        file: W,
        columns: &[RowColumn],
        group_bytes_max: usize,
    ) -> Result<Self, ParquetError> {
        let fields = columns.iter().map(field).collect::<Result<_, _>>()?;
        let schema = Type::group_type_builder("claims").with_fields(fields);
        let properties = WriterProperties::builder().set_compression(Compression::SNAPPY);
        Ok(Self {
            file: SerializedFileWriter::new(
                file,
                Arc::new(schema.build()?),
                Arc::new(properties.build()),
            )?,
            group: Vec::new(),
            group_bytes: 0,
            group_bytes_max,
        })
    }

    /// Appends a row, whose cells must be in column order.
    pub fn write(&mut self, row: Vec<RowCell>, columns: &[RowColumn]) -> Result<(), ParquetError> {
        self.group_bytes += row.iter().map(bytes).sum::<usize>();
        self.group.push(row);
        if self.group_bytes >= self.group_bytes_max {
            self.write_group(columns)?;
        }
        Ok(())
    }

    pub(crate) fn output(&mut self) -> &mut W {
        self.file.inner_mut()
    }

    /// Writes the last rows and the footer.
    pub fn finish(mut self, columns: &[RowColumn]) -> Result<W, ParquetError> {
        self.write_group(columns)?;
        self.file.into_inner()
    }

    #[expect(clippy::cast_possible_truncation, reason = "the column is of integers")]
    fn write_group(&mut self, columns: &[RowColumn]) -> Result<(), ParquetError> {
        let rows = std::mem::take(&mut self.group);
        self.group_bytes = 0;
        if rows.is_empty() {
            return Ok(());
        }
        let mut group = self.file.next_row_group()?;
        for (place, column) in columns.iter().enumerate() {
            let Some(mut writer) = group.next_column()? else {
                break;
            };
            let cells: Vec<_> = rows.iter().filter_map(|row| row.get(place)).collect();
            let to = (&mut writer, column, cells.as_slice());
            match column.of {
                ColumnType::Label | ColumnType::Text => {
                    write::<ByteArrayType>(to, |cell| Some(cell.text().into_bytes().into()))
                }
                ColumnType::Number => write::<DoubleType>(to, number),
                ColumnType::Integer => write::<Int64Type>(to, |cell| Some(number(cell)? as i64)),
                ColumnType::Boolean => {
                    write::<BoolType>(to, |cell| Some(*cell == RowCell::Boolean(true)))
                }
                ColumnType::Day => write::<Int32Type>(to, |cell| {
                    let day: Date = cell.text().parse().ok()?;
                    Some(day.since(date(1970, 1, 1)).ok()?.get_days())
                }),
            }?;
            writer.close()?;
        }
        group.close()?;
        Ok(())
    }
}

fn field(column: &RowColumn) -> Result<Arc<Type>, ParquetError> {
    let (physical, logical) = match column.of {
        ColumnType::Label | ColumnType::Text => {
            (PhysicalType::BYTE_ARRAY, Some(LogicalType::String))
        }
        ColumnType::Number => (PhysicalType::DOUBLE, None),
        ColumnType::Integer => (PhysicalType::INT64, None),
        ColumnType::Boolean => (PhysicalType::BOOLEAN, None),
        ColumnType::Day => (PhysicalType::INT32, Some(LogicalType::Date)),
    };
    let leaf = |name, repetition| {
        let leaf = Type::primitive_type_builder(name, physical).with_repetition(repetition);
        leaf.with_logical_type(logical.clone())
            .build()
            .map(Arc::new)
    };
    if column.of == ColumnType::Label {
        return leaf(&column.name, Repetition::REQUIRED);
    }
    if !column.is_list {
        return leaf(&column.name, Repetition::OPTIONAL);
    }
    let items = Type::group_type_builder("list")
        .with_repetition(Repetition::REPEATED)
        .with_fields(vec![leaf("element", Repetition::REQUIRED)?]);
    let list = Type::group_type_builder(&column.name)
        .with_repetition(Repetition::OPTIONAL)
        .with_converted_type(ConvertedType::LIST)
        .with_logical_type(Some(LogicalType::List))
        .with_fields(vec![Arc::new(items.build()?)]);
    list.build().map(Arc::new)
}

/// Writes the cells of one column with their definition and repetition levels.
fn write<T: DataType>(
    (writer, column, cells): (&mut SerializedColumnWriter<'_>, &RowColumn, &[&RowCell]),
    value: impl Fn(&RowCell) -> Option<T::T>,
) -> Result<(), ParquetError> {
    let mut values = Vec::new();
    let mut defined = Vec::new();
    let mut repeated = Vec::new();
    for cell in cells {
        let before = values.len();
        values.extend(cell.items().iter().filter_map(&value));
        let items = values.len() - before;
        for item in 0..items.max(1) {
            defined.push(i16::from(items > 0) * (1 + i16::from(column.is_list)));
            repeated.push(i16::from(item > 0));
        }
    }
    let defined = (column.of != ColumnType::Label).then_some(defined.as_slice());
    let repeated = column.is_list.then_some(repeated.as_slice());
    writer
        .typed::<T>()
        .write_batch(&values, defined, repeated)?;
    Ok(())
}

fn number(cell: &RowCell) -> Option<f64> {
    let RowCell::Number(number) = cell else {
        return None;
    };
    *number
}

fn bytes(cell: &RowCell) -> usize {
    let held = match cell {
        RowCell::Text(text) | RowCell::Numeral(text) => text.len(),
        RowCell::List(items) => items.iter().map(bytes).sum(),
        RowCell::Number(_) | RowCell::Boolean(_) => 0,
    };
    size_of::<RowCell>() + held
}
