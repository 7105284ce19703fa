//! How commands print: to a terminal, a pipe or a file.

pub mod console;
pub(crate) mod escaping;
pub(crate) mod file;
mod parquet_rows;
pub(crate) mod row_writer;
pub mod text;
pub(crate) mod watch;
