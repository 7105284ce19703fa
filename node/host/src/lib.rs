//! Access to the host: clocks, signals, environment variables and user-supplied text files.
//!
//! This crate is shared by the daemon and the commands. It knows nothing of claims or clusters.

pub mod clock;
pub mod outside;
pub mod stop;
pub mod text_input;
pub mod units;
pub mod used_share;

mod error_chain;
mod lock;
mod system_files;

pub use error_chain::chain;
pub use lock::lock;
pub use system_files::is_system_file;
