//! Writes rows as CSV and Parquet. Nodes and commands share this crate, so that they produce the
//! same files.

mod cells;
mod chunks;
pub mod escaping;
mod layout;
mod parquet_column;
mod parquet_rows;
#[cfg(test)]
mod tests;

pub use cells::{ColumnType, RowCell, RowColumn};
pub use chunks::{FileChunks, FileFormat};
pub use layout::{CellDetails, FoundColumns, LayoutError, TableLayout};
pub use parquet_rows::ParquetRows;
