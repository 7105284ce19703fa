//! Parquet files of any size, read a row at a time.
//!
//! The `parquet` crate decodes pages. Its row API is not used: it panics on some types and rounds
//! others.

mod arrow_schema;
mod column;
mod pages;
mod shape;
mod types;

use self::column::LeafColumn;
use self::pages::{ParquetBytes, column_pages, understates_sizes};
use self::shape::{RecordShape, RowAssembly};
use crate::contained::contained;
use crate::document;
use crate::table::{COLUMNS_MAX, Row, Table, TableError};
use parquet::column::reader::get_column_reader;
use parquet::errors::ParquetError;
use parquet::file::metadata::ParquetStatisticsPolicy::SkipAll;
use parquet::file::metadata::{ParquetMetaData, ParquetMetaDataOptions, ParquetMetaDataReader};
use std::collections::{BTreeSet, VecDeque};
use std::io::{self, Read, Seek, Write as _};
use std::sync::Arc;

/// How much of a stream is kept in memory before it moves to a temporary file.
const SPOOL_MEMORY_BYTES: usize = 4 << 20;
/// Maximum size of a stream that is copied to a temporary file.
const SPOOL_BYTES_MAX: u64 = 4 << 30;
/// Limit on the warnings about values that had to be converted.
const REMARKS_MAX: usize = 10;

/// Whether a file's first bytes are a Parquet magic number.
pub fn is_parquet(head: &[u8]) -> bool {
    // `PARE` marks encrypted Parquet, but a text file may begin with `PARENT`.
    head.starts_with(b"PAR1") || head.starts_with(b"PARE") && head.contains(&0)
}

/// Reads the rows of a stream. Parquet is read from its end, so the stream is copied first.
pub(crate) fn table(mut stream: impl Read) -> Result<Table, TableError> {
    let mut spool = tempfile::spooled_tempfile(SPOOL_MEMORY_BYTES);
    let mut part = vec![0; 256 * 1024];
    loop {
        let count = stream.read(&mut part)?;
        if count == 0 {
            return read_parquet(spool);
        }
        if spool.stream_position()? > SPOOL_BYTES_MAX {
            let why = "Parquet of more than 4 GiB is read only from a file that is not gzipped";
            return Err(TableError::Malformed(why.to_owned()));
        }
        let written = spool.write_all(part.get(..count).unwrap_or_default());
        written.map_err(|error| {
            io::Error::other(format!("cannot copy it to a file in TMPDIR: {error}"))
        })?;
    }
}

/// Reads the table in a Parquet file in place, where [`read`](crate::read) would make a copy.
///
/// # Errors
///
/// [`TableError`] if the file is damaged, encrypted or without rows.
pub fn read_parquet(file: impl Read + Seek + Send + 'static) -> Result<Table, TableError> {
    let file = ParquetBytes::new(file)?;
    let metadata = contained(|| {
        file.check_end()?;
        // Statistics are not needed, and some writers get them wrong.
        let options = ParquetMetaDataOptions::new()
            .with_column_stats_policy(SkipAll)
            .with_encoding_stats_policy(SkipAll)
            .with_size_stats_policy(SkipAll);
        let reader = ParquetMetaDataReader::new().with_metadata_options(Some(options));
        Ok(reader.parse_and_finish(&file)?)
    })?;
    if metadata.file_metadata().schema_descr().num_columns() > COLUMNS_MAX {
        return Err(TableError::TooWide);
    }
    let (shape, left_out) = RecordShape::of(metadata.file_metadata())?;
    let mut rows = Some(ParquetRows {
        file,
        metadata,
        shape,
        next_group: 0,
        columns: Vec::new(),
        rows_left: 0,
        place: 0,
        remarked: BTreeSet::new(),
        notes: VecDeque::new(),
    });
    let rows = std::iter::from_fn(move || {
        let reader = rows.as_mut()?;
        let row = contained(|| reader.next_row()).transpose();
        rows.take_if(|_| !matches!(row, Some(Ok(_))));
        row
    });
    let mut table = Table::of(Box::new(rows))?;
    table.left_out.extend(left_out);
    Ok(table)
}

struct ParquetRows {
    file: ParquetBytes,
    metadata: ParquetMetaData,
    shape: RecordShape,
    next_group: usize,
    /// The column readers of the current row group.
    columns: Vec<LeafColumn>,
    rows_left: usize,
    /// The 1-based number of the row read last.
    place: u64,
    remarked: BTreeSet<(usize, &'static str)>,
    /// Warnings to emit before the next row.
    notes: VecDeque<String>,
}

impl ParquetRows {
    fn next_row(&mut self) -> Result<Option<Row>, TableError> {
        if let Some(note) = self.notes.pop_front() {
            return Ok(Some(Row::of_note(self.place, note)));
        }
        while self.rows_left == 0 {
            if !self.open_next_group()? {
                return Ok(None);
            }
        }
        self.rows_left -= 1;
        self.place += 1;
        for column in &mut self.columns {
            if !column.read_record()? {
                return Err(column.damaged("has fewer rows than the file"));
            }
        }
        let mut assembly = RowAssembly::new(&mut self.columns);
        let record = assembly.record(&self.shape)?;
        for (column, remark) in assembly.remarks {
            self.remark(column, remark);
        }
        Ok(Some(match record {
            Some(record) => Row {
                is_typed: true,
                ..document::row(self.place, record)
            },
            None => Row::broken(self.place, "at most 16 MiB", "a larger row".to_owned()),
        }))
    }

    /// Opens the next row group. Returns false if there is none.
    fn open_next_group(&mut self) -> Result<bool, TableError> {
        for mut column in self.columns.drain(..) {
            if column.read_record()? {
                return Err(column.damaged("has more rows than the file"));
            }
        }
        let Some(group) = self.metadata.row_groups().get(self.next_group) else {
            return Ok(false);
        };
        self.next_group += 1;
        self.rows_left = usize::try_from(group.num_rows()).map_err(TableError::damaged)?;
        if self.rows_left == 0 {
            return Ok(true);
        }
        let held_bytes = Arc::default();
        let writer = self.metadata.file_metadata().created_by();
        let is_understated = writer.is_some_and(understates_sizes);
        for (number, kind) in &self.shape.leaves {
            let chunk = group.column(*number);
            let pages = column_pages(
                &self.file,
                chunk,
                is_understated,
                self.rows_left,
                &held_bytes,
            )?;
            let reader = get_column_reader(chunk.column_descr_ptr(), pages);
            let column = LeafColumn::new(chunk.column_descr_ptr(), *kind, reader);
            self.columns.push(column);
        }
        Ok(true)
    }

    /// Warns, once per column, that values were converted because a claim cannot hold them exactly.
    fn remark(&mut self, column: usize, remark: &'static str) {
        if self.remarked.len() > REMARKS_MAX || !self.remarked.insert((column, remark)) {
            return;
        }
        let name = self.columns.get(column).map(LeafColumn::name);
        let name = name.unwrap_or_default();
        let more = match self.remarked.len() > REMARKS_MAX {
            true => "; further columns with such values are not named",
            false => "",
        };
        let note = format!(
            "the column `{name}` has {remark}, first in row {}",
            self.place
        );
        self.notes.push_back(note + more);
    }
}

impl From<ParquetError> for TableError {
    fn from(error: ParquetError) -> Self {
        if let ParquetError::External(cause) = error {
            return cause.downcast().map_or_else(Self::damaged, |own| *own);
        }
        if let ParquetError::NYI(what) = error {
            return Self::Malformed(format!("it uses an unsupported Parquet feature: {what}"));
        }
        Self::damaged(error)
    }
}

impl From<TableError> for ParquetError {
    fn from(error: TableError) -> Self {
        Self::External(Box::new(error))
    }
}

#[cfg(test)]
mod tests;
