//! Code shared by all commands: connection and time flags, output for people and for programs, and
//! failures with their exit codes.

#![expect(
    clippy::missing_errors_doc,
    reason = "callers only print an error, which names the next step"
)]

pub mod connection;
pub mod console;
pub mod embedding_flags;
pub mod failure;
pub mod file;
pub mod row_writer;
pub mod sorter;
pub mod text;
pub mod time_flags;
pub mod upgrade;
pub mod waiting;
pub mod watch;

pub use tabular::escaping;
