//! A file of the resolved table, piece by piece, for the body of a response.

use crate::{ParquetRows, TableLayout};
use api_types::answer::ResolvedRow;
use std::io;

/// Smaller than the row groups of a command: a node writes many files at once.
const GROUP_BYTES_MAX: usize = 2 << 20;

/// The format of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileFormat {
    /// Comma-separated values.
    Csv {
        /// Whether texts stay as they were signed.
        is_raw: bool,
    },
    /// Apache Parquet.
    Parquet,
}

/// Turns rows into the next bytes of a file.
#[derive(Debug)]
pub struct FileChunks {
    layout: TableLayout,
    encoder: ChunkEncoder,
}

#[derive(Debug)]
enum ChunkEncoder {
    Csv { is_raw: bool, lacks_header: bool },
    Parquet(Box<ParquetRows<Vec<u8>>>),
}

impl FileChunks {
    /// Begins a file.
    ///
    /// # Errors
    ///
    /// If Parquet has no schema for the columns.
    pub fn new(layout: TableLayout, format: FileFormat) -> io::Result<Self> {
        let encoder = match format {
            FileFormat::Csv { is_raw } => ChunkEncoder::Csv {
                is_raw,
                lacks_header: true,
            },
            FileFormat::Parquet => ChunkEncoder::Parquet(Box::new(ParquetRows::new(
                Vec::new(),
                &layout.columns,
                GROUP_BYTES_MAX,
            )?)),
        };
        Ok(Self { layout, encoder })
    }

    /// The bytes that are ready after these rows; there may be none.
    ///
    /// # Errors
    ///
    /// If a row does not fit the columns.
    pub fn push(&mut self, rows: &[ResolvedRow]) -> io::Result<Vec<u8>> {
        let columns = &self.layout.columns;
        let rows = rows
            .iter()
            .map(|row| self.layout.cells(row).map_err(io::Error::other));
        match &mut self.encoder {
            ChunkEncoder::Csv {
                is_raw,
                lacks_header,
            } => {
                let mut out = csv::Writer::from_writer(Vec::new());
                if std::mem::take(lacks_header) {
                    out.write_record(columns.iter().map(|column| column.csv(*is_raw)))?;
                }
                for row in rows {
                    out.write_record(row?.iter().map(|cell| cell.csv(*is_raw)))?;
                }
                out.into_inner().map_err(|error| error.into_error())
            }
            ChunkEncoder::Parquet(file) => {
                for row in rows {
                    file.write(row?, columns)?;
                }
                Ok(std::mem::take(file.output()))
            }
        }
    }

    /// The last bytes.
    ///
    /// # Errors
    ///
    /// If Parquet refuses the last rows.
    pub fn finish(mut self) -> io::Result<Vec<u8>> {
        match self.encoder {
            ChunkEncoder::Csv { .. } => self.push(&[]),
            ChunkEncoder::Parquet(file) => Ok(file.finish(&self.layout.columns)?),
        }
    }
}
