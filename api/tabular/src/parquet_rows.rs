//! Rows as a Parquet file with typed columns, one row group at a time.

use crate::cells::{ColumnType, RowCell, RowColumn};
use crate::parquet_column::ColumnBuffer;
use parquet::basic::{Compression, ConvertedType, LogicalType, Repetition, Type as PhysicalType};
use parquet::errors::ParquetError;
use parquet::file::properties::{EnabledStatistics, WriterProperties};
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::types::Type;
use std::io::Write;
use std::sync::Arc;

/// The padding before a row group is shorter than the group's values, within these bounds.
const PADDING_BYTES_BOUNDS: (usize, usize) = (4 << 10, 64 << 10);

/// A Parquet file that is being written.
#[derive(Debug)]
pub struct ParquetRows<W: Write> {
    file: SerializedFileWriter<W>,
    group: Vec<ColumnBuffer>,
    group_rows: u32,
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
        // Page indexes would stay in memory until the footer, for every column of every group.
        let properties = WriterProperties::builder()
            .set_compression(Compression::SNAPPY)
            .set_statistics_enabled(EnabledStatistics::Chunk)
            .set_offset_index_disabled(true);
        Ok(Self {
            file: SerializedFileWriter::new(
                file,
                Arc::new(schema.build()?),
                Arc::new(properties.build()),
            )?,
            group: columns.iter().map(|_| ColumnBuffer::default()).collect(),
            group_rows: 0,
            group_bytes: 0,
            group_bytes_max,
        })
    }

    /// Appends a row, whose cells must be in column order.
    pub fn write(&mut self, row: Vec<RowCell>, columns: &[RowColumn]) -> Result<(), ParquetError> {
        self.buffer(&row, columns);
        if self.is_group_full() {
            self.write_group(columns)?.try_for_each(|step| step)?;
        }
        Ok(())
    }

    /// Writes the last rows and the footer.
    pub fn finish(mut self, columns: &[RowColumn]) -> Result<W, ParquetError> {
        self.write_group(columns)?.try_for_each(|step| step)?;
        self.file.into_inner()
    }

    /// Appends a row to the open group.
    pub(crate) fn buffer(&mut self, row: &[RowCell], columns: &[RowColumn]) {
        for ((cell, column), buffer) in row.iter().zip(columns).zip(&mut self.group) {
            for value in cell.items() {
                self.group_bytes += buffer.push(self.group_rows, column.of, value);
            }
        }
        self.group_rows += 1;
    }

    pub(crate) fn is_group_full(&self) -> bool {
        self.group_bytes >= self.group_bytes_max
    }

    pub(crate) fn output(&mut self) -> &mut W {
        self.file.inner_mut()
    }

    /// Writes a number of zeros that depends on all values of the open group.
    ///
    /// Some readers fetch the footer and each group separately, and do not compare `ETag`s. The
    /// padding moves a group that has changed meanwhile, so that they fail to parse it instead of
    /// mixing two versions of a table.
    pub(crate) fn pad(&mut self) -> std::io::Result<()> {
        if self.group_rows == 0 {
            return Ok(());
        }
        let mut hasher = blake3::Hasher::new();
        self.group.iter().for_each(|it| it.hash_into(&mut hasher));
        let [low, high, ..] = *hasher.finalize().as_bytes();
        let (least, most) = PADDING_BYTES_BOUNDS;
        let length =
            usize::from(u16::from_le_bytes([low, high])) % self.group_bytes.clamp(least, most);
        self.file.write_all(&vec![0; length])
    }

    /// Writes the open group, unless it is empty. Each step of the iterator writes one column, so
    /// that the caller can pause in between.
    pub(crate) fn write_group(
        &mut self,
        columns: &[RowColumn],
    ) -> Result<impl Iterator<Item = Result<(), ParquetError>> + Send, ParquetError> {
        let rows = std::mem::take(&mut self.group_rows);
        self.group_bytes = 0;
        let mut group = match rows {
            0 => None,
            _ => Some(self.file.next_row_group()?),
        };
        let mut unwritten = self.group.iter_mut().zip(columns);
        Ok(std::iter::from_fn(move || {
            let Some((buffer, column)) = unwritten.next() else {
                return Some(group.take()?.close().map(drop));
            };
            let out = group.as_mut()?.next_column().transpose()?;
            Some(out.and_then(|out| std::mem::take(buffer).write(out, column, rows)))
        }))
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
