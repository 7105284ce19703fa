//! What imports, merges and the commands share. Nothing here prints.

#![expect(
    clippy::missing_errors_doc,
    reason = "callers only print an error, which names the next step"
)]

pub mod failure;
pub mod file;
pub mod progress;
pub mod sorter;
pub mod text;
pub mod time_flags;
pub mod upgrade;
