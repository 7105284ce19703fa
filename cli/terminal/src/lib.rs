//! Code shared by all commands: connection and time flags, output for people and for programs, and
//! failures with their exit codes.

#![expect(
    clippy::missing_errors_doc,
    reason = "callers only print an error, which names the next step"
)]

pub mod connection;
pub mod console;
pub mod embedding_flags;
pub mod progress_bar;
pub mod row_writer;
pub mod waiting;
pub mod watch;

pub use common::{failure, file, progress, sorter, text, time_flags, upgrade};
pub use tabular::escaping;
