//! One column of a Parquet row group, until it is written. Empty cells take no memory.

use crate::cells::{ColumnType, RowCell, RowColumn};
use jiff::civil::{Date, date};
use parquet::data_type::{BoolType, ByteArrayType, DataType, DoubleType, Int32Type, Int64Type};
use parquet::errors::ParquetError;
use parquet::file::writer::SerializedColumnWriter;

/// The memory of a buffered value, besides its own bytes.
pub(crate) const VALUE_BYTES: usize = size_of::<BufferedValue>();

/// The values of a column in row order.
#[derive(Debug, Default)]
pub(crate) struct ColumnBuffer {
    values: Vec<BufferedValue>,
    /// All values, one after the other. Numbers are little-endian.
    bytes: Vec<u8>,
}

#[derive(Debug)]
struct BufferedValue {
    /// The index of the value's row in its group. The items of a list share it.
    row: u32,
    length: u32,
}

impl ColumnBuffer {
    /// Appends a value that is not a list, and returns the memory that it takes. A value that the
    /// type `of` cannot hold is left out.
    #[expect(clippy::cast_possible_truncation, reason = "integers and short texts")]
    pub(crate) fn push(&mut self, row: u32, of: ColumnType, value: &RowCell) -> usize {
        let bytes = &mut self.bytes;
        let before = bytes.len();
        match (of, value) {
            (ColumnType::Label | ColumnType::Text, _) => bytes.extend(value.text().as_bytes()),
            (ColumnType::Boolean, _) => bytes.push((*value == RowCell::Boolean(true)).into()),
            (ColumnType::Number, RowCell::Number(Some(it))) => bytes.extend(it.to_le_bytes()),
            (ColumnType::Integer, RowCell::Number(Some(it))) => {
                bytes.extend((*it as i64).to_le_bytes());
            }
            (ColumnType::Number | ColumnType::Integer, _) => return 0,
            (ColumnType::Day, _) => match days_since_1970(&value.text()) {
                Some(days) => bytes.extend(days.to_le_bytes()),
                None => return 0,
            },
        }
        let length = bytes.len() - before;
        self.values.push(BufferedValue {
            row,
            length: length as u32,
        });
        VALUE_BYTES + length
    }

    /// Feeds the values and their rows to `hasher`.
    pub(crate) fn hash_into(&self, hasher: &mut blake3::Hasher) {
        let places = self
            .values
            .iter()
            .map(|it| u64::from(it.row) << 32 | u64::from(it.length));
        hasher.update(&(self.values.len() as u64).to_le_bytes());
        hasher.update(Vec::from_iter(places.map(u64::to_le_bytes)).as_flattened());
        hasher.update(&self.bytes);
    }

    /// Writes the column of a group with this many `rows`.
    pub(crate) fn write(
        &self,
        mut out: SerializedColumnWriter<'_>,
        column: &RowColumn,
        rows: u32,
    ) -> Result<(), ParquetError> {
        let levels = self.levels(column, rows);
        match column.of {
            ColumnType::Label | ColumnType::Text => {
                let mut rest = self.bytes.as_slice();
                let texts = self
                    .values
                    .iter()
                    .filter_map(|it| rest.split_off(..it.length as usize));
                levels.write::<ByteArrayType>(&mut out, texts.map(|text| text.to_vec().into()))
            }
            ColumnType::Number => {
                levels.write::<DoubleType>(&mut out, self.fixed().map(f64::from_le_bytes))
            }
            ColumnType::Integer => {
                levels.write::<Int64Type>(&mut out, self.fixed().map(i64::from_le_bytes))
            }
            ColumnType::Day => {
                levels.write::<Int32Type>(&mut out, self.fixed().map(i32::from_le_bytes))
            }
            ColumnType::Boolean => {
                levels.write::<BoolType>(&mut out, self.bytes.iter().map(|byte| *byte != 0))
            }
        }?;
        out.close()
    }

    fn fixed<const BYTES: usize>(&self) -> impl Iterator<Item = [u8; BYTES]> {
        self.bytes.as_chunks::<BYTES>().0.iter().copied()
    }

    fn levels(&self, column: &RowColumn, rows: u32) -> ColumnLevels {
        let cells = self.values.chunk_by(|one, next| one.row == next.row);
        let count = rows as usize + self.values.len() - cells.clone().count();
        let mut defined = vec![0; count];
        let mut repeated = vec![0; count];
        let mut further_items = 0;
        for (item, value) in cells.flat_map(|cell| cell.iter().enumerate()) {
            further_items += usize::from(item > 0);
            let at = value.row as usize + further_items;
            if let Some((defined, repeated)) = defined.get_mut(at).zip(repeated.get_mut(at)) {
                *defined = 1 + i16::from(column.is_list);
                *repeated = i16::from(item > 0);
            }
        }
        ColumnLevels {
            defined: (column.of != ColumnType::Label).then_some(defined),
            repeated: column.is_list.then_some(repeated),
        }
    }
}

/// Parquet's definition and repetition levels, with an entry for each value and each empty cell.
struct ColumnLevels {
    defined: Option<Vec<i16>>,
    repeated: Option<Vec<i16>>,
}

impl ColumnLevels {
    fn write<T: DataType>(
        &self,
        out: &mut SerializedColumnWriter<'_>,
        values: impl Iterator<Item = T::T>,
    ) -> Result<usize, ParquetError> {
        let values = Vec::from_iter(values);
        (out.typed::<T>()).write_batch(&values, self.defined.as_deref(), self.repeated.as_deref())
    }
}

fn days_since_1970(text: &str) -> Option<i32> {
    let day: Date = text.parse().ok()?;
    Some(day.since(date(1970, 1, 1)).ok()?.get_days())
}
