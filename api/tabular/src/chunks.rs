//! Encodes the resolved table as a file in chunks, for a streaming response.

use crate::{ParquetRows, TableLayout};
use api_types::answer::ResolvedRow;
use std::io;

/// The size of a Parquet row group. It is smaller than in the CLI, because a node writes many files
/// at once.
const GROUP_BYTES_MAX: usize = 2 << 20;

/// The file format in which the resolved table is downloaded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileFormat {
    /// Comma-separated values.
    Csv {
        /// Whether text is written exactly as signed, without escaping formulas.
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
    /// Creates an encoder that writes the columns of `layout` as CSV or Parquet.
    ///
    /// # Errors
    ///
    /// If no Parquet schema can be built for the columns.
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

    /// Encodes rows, and returns the bytes that are ready to send, which may be none.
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

    /// Ends the file, and returns its remaining bytes.
    ///
    /// # Errors
    ///
    /// If the last rows cannot be encoded as Parquet.
    pub fn finish(mut self) -> io::Result<Vec<u8>> {
        match self.encoder {
            ChunkEncoder::Csv { .. } => self.push(&[]),
            ChunkEncoder::Parquet(file) => Ok(file.finish(&self.layout.columns)?),
        }
    }
}
