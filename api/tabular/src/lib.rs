//! Rows as CSV and Parquet, so that a file is the same from a node and from a command.

mod cells;
mod chunks;
pub mod escaping;
mod layout;
mod parquet_rows;

pub use cells::{ColumnType, RowCell, RowColumn};
pub use chunks::{FileChunks, FileFormat};
pub use layout::{CellDetails, FoundColumns, LayoutError, TableLayout};
pub use parquet_rows::ParquetRows;
