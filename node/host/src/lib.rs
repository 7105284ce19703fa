//! What a process takes from its host: clocks, signals, variables and text that people saved.
//!
//! The daemon and the commands share it. It knows nothing of claims or clusters.

pub mod clock;
pub mod outside;
pub mod stop;
pub mod text_input;
pub mod units;

mod error_chain;
mod lock;
mod system_files;

pub use error_chain::chain;
pub use lock::lock;
pub use system_files::is_system_file;
