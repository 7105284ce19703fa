//! Reads one primitive Parquet column row by row, with its definition and repetition levels.

use super::types::StoredAs;
use crate::table::TableError;
use parquet::column::reader::{ColumnReader, ColumnReaderImpl};
use parquet::data_type::{ByteArray, DataType, Int96};
use parquet::errors::Result;
use parquet::schema::types::ColumnDescPtr;
use std::collections::VecDeque;

/// A value as Parquet stores it.
pub(super) enum Primitive {
    Boolean(bool),
    Int32(i32),
    Int64(i64),
    Int96(Int96),
    Float(f32),
    Double(f64),
    Bytes(ByteArray),
}

pub(super) struct LeafColumn {
    pub(super) kind: StoredAs,
    descriptor: ColumnDescPtr,
    read: ReadRecord,
    entries: RowEntries,
    /// Number of the current row's entries consumed so far.
    taken: usize,
}

/// A column's entries for one row. Each has a definition and a repetition level, if the column uses
/// them. Only entries at the highest definition level have a value.
#[derive(Default)]
struct RowEntries {
    count: usize,
    definitions: Vec<i16>,
    repetitions: Vec<i16>,
    values: VecDeque<Primitive>,
}

type ReadRecord = Box<dyn FnMut(&mut RowEntries) -> Result<()>>;

impl LeafColumn {
    pub(super) fn new(descriptor: ColumnDescPtr, kind: StoredAs, reader: ColumnReader) -> Self {
        let read = match reader {
            ColumnReader::BoolColumnReader(typed) => records(typed, Primitive::Boolean),
            ColumnReader::Int32ColumnReader(typed) => records(typed, Primitive::Int32),
            ColumnReader::Int64ColumnReader(typed) => records(typed, Primitive::Int64),
            ColumnReader::Int96ColumnReader(typed) => records(typed, Primitive::Int96),
            ColumnReader::FloatColumnReader(typed) => records(typed, Primitive::Float),
            ColumnReader::DoubleColumnReader(typed) => records(typed, Primitive::Double),
            ColumnReader::ByteArrayColumnReader(typed) => records(typed, Primitive::Bytes),
            ColumnReader::FixedLenByteArrayColumnReader(typed) => {
                records(typed, |bytes| Primitive::Bytes(bytes.into()))
            }
        };
        Self {
            kind,
            descriptor,
            read,
            entries: RowEntries::default(),
            taken: 0,
        }
    }

    /// Moves on to the next row, if there is one.
    pub(super) fn read_record(&mut self) -> Result<bool, TableError> {
        self.taken = 0;
        self.entries.definitions.clear();
        self.entries.repetitions.clear();
        self.entries.values.clear();
        (self.read)(&mut self.entries)?;
        if self.repetition() != 0 {
            return Err(self.damaged("begins in the middle of a list"));
        }
        Ok(self.entries.count > 0)
    }

    /// The next entry's definition level: how many optional or repeated fields on its path are
    /// present.
    pub(super) fn definition(&self) -> i16 {
        let level = self.entries.definitions.get(self.taken);
        level.copied().unwrap_or(0)
    }

    /// The next entry's repetition level: which enclosing list it continues; 0 at the end of the
    /// row.
    pub(super) fn repetition(&self) -> i16 {
        let level = self.entries.repetitions.get(self.taken);
        level.copied().unwrap_or(0)
    }

    /// Skips an entry that has no value.
    pub(super) fn skip(&mut self) {
        self.taken += 1;
    }

    pub(super) fn take(&mut self) -> Result<Primitive, TableError> {
        self.taken += 1;
        let value = self.entries.values.pop_front();
        value.ok_or_else(|| self.damaged("lacks a value"))
    }

    /// Whether all entries of the current row were consumed, and no more.
    pub(super) fn is_used_up(&self) -> bool {
        self.taken == self.entries.count && self.entries.values.is_empty()
    }

    pub(super) fn name(&self) -> String {
        self.descriptor.path().string()
    }

    pub(super) fn damaged(&self, fault: &str) -> TableError {
        TableError::damaged(format!("the column `{}` {fault}", self.name()))
    }
}

/// Builds a reader that decodes one row per call, so that only one row's values are in memory.
fn records<T: DataType>(
    mut reader: ColumnReaderImpl<T>,
    primitive: fn(T::T) -> Primitive,
) -> ReadRecord {
    let mut values = Vec::new();
    Box::new(move |entries| {
        let definitions = Some(&mut entries.definitions);
        let repetitions = Some(&mut entries.repetitions);
        (_, _, entries.count) = reader.read_records(1, definitions, repetitions, &mut values)?;
        entries.values.extend(values.drain(..).map(primitive));
        Ok(())
    })
}
