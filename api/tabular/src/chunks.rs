//! Encodes the resolved table as a file in chunks, for a streaming response.
//!
//! The bytes depend only on the rows, not on their division into pages, so that all nodes serve
//! the same file.

use crate::{LayoutError, ParquetRows, RowColumn, TableLayout};
use api_types::answer::ResolvedRow;
use std::io;
use std::sync::Arc;

/// The size of a Parquet row group. It is smaller than in the CLI, because a node writes many files
/// at once.
const GROUP_BYTES_MAX: usize = 8 << 20;
/// Approximate memory that Parquet's footer takes for each column of each row group.
const COLUMN_CHUNK_BYTES: usize = 1 << 10;
/// Maximum memory for Parquet's footer.
const FOOTER_BYTES_MAX: usize = 64 << 20;
/// The number of cells encoded between two pauses.
const CELLS_PER_PAUSE: usize = 2_048;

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
    layout: Arc<TableLayout>,
    encoder: ChunkEncoder,
}

#[derive(Debug)]
enum ChunkEncoder {
    Csv { is_raw: bool, lacks_header: bool },
    Parquet(Box<ParquetRows<Vec<u8>>>),
}

impl FileFormat {
    /// Estimates the size of the file without compression.
    pub fn file_bytes(self, layout: &TableLayout) -> usize {
        match self {
            Self::Csv { .. } => layout.value_bytes + layout.rows * layout.columns.len(),
            Self::Parquet => layout.value_bytes,
        }
    }

    /// Estimates the most memory that [`FileChunks`] keeps between chunks.
    ///
    /// # Errors
    ///
    /// [`LayoutError::TooLarge`] if the footer of a Parquet file would not fit in memory.
    pub fn encoder_memory(self, layout: &TableLayout) -> Result<usize, LayoutError> {
        let groups = layout.value_bytes.div_ceil(GROUP_BYTES_MAX);
        let footer = groups * layout.columns.len() * COLUMN_CHUNK_BYTES;
        match self {
            Self::Csv { .. } => Ok(0),
            Self::Parquet if footer > FOOTER_BYTES_MAX => Err(LayoutError::TooLarge),
            // Growing buffers are at least half full.
            Self::Parquet => Ok(footer + 2 * layout.value_bytes.min(GROUP_BYTES_MAX)),
        }
    }
}

impl FileChunks {
    /// Creates an encoder that writes the columns of `layout` as CSV or Parquet.
    ///
    /// # Errors
    ///
    /// If no Parquet schema can be built for the columns.
    pub fn new(layout: Arc<TableLayout>, format: FileFormat) -> io::Result<Self> {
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

    /// Encodes rows, and returns the bytes that are ready to send, which may be none. Awaits
    /// `pause` now and then, so that other tasks can run.
    ///
    /// # Errors
    ///
    /// If a row does not fit the columns.
    pub async fn push<Pause: Future<Output = ()>>(
        &mut self,
        rows: &[ResolvedRow],
        pause: fn() -> Pause,
    ) -> io::Result<Vec<u8>> {
        let layout = &*self.layout;
        let columns = &layout.columns;
        let batches = rows.chunks(CELLS_PER_PAUSE.div_ceil(columns.len()));
        match &mut self.encoder {
            ChunkEncoder::Csv {
                is_raw,
                lacks_header,
            } => {
                let mut out = csv::Writer::from_writer(Vec::new());
                if std::mem::take(lacks_header) {
                    out.write_record(columns.iter().map(|column| column.csv(*is_raw)))?;
                }
                for batch in batches {
                    for row in batch {
                        let cells = layout.cells(row).map_err(io::Error::other)?;
                        out.write_record(cells.iter().map(|cell| cell.csv(*is_raw)))?;
                    }
                    pause().await;
                }
                out.into_inner().map_err(|error| error.into_error())
            }
            ChunkEncoder::Parquet(file) => {
                for batch in batches {
                    for row in batch {
                        file.buffer(&layout.cells(row).map_err(io::Error::other)?, columns);
                        if file.is_group_full() {
                            write_group(file, columns, pause).await?;
                        }
                    }
                    pause().await;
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
    pub async fn finish<Pause: Future<Output = ()>>(
        mut self,
        pause: fn() -> Pause,
    ) -> io::Result<Vec<u8>> {
        match self.encoder {
            ChunkEncoder::Csv { .. } => self.push(&[], pause).await,
            ChunkEncoder::Parquet(mut file) => {
                write_group(&mut file, &self.layout.columns, pause).await?;
                Ok(file.finish(&self.layout.columns)?)
            }
        }
    }
}

async fn write_group<Pause: Future<Output = ()>>(
    file: &mut ParquetRows<Vec<u8>>,
    columns: &[RowColumn],
    pause: fn() -> Pause,
) -> io::Result<()> {
    file.pad()?;
    for step in file.write_group(columns)? {
        step?;
        pause().await;
    }
    Ok(())
}
