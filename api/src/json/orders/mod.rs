//! Parses the requests of operators, each one small JSON object.

mod change;
mod erasure;
mod key;
mod learning;
mod login;
mod question;
mod repair;
mod ruling;
mod settings;

pub use change::parse_change;
pub use erasure::{parse_erasure, parse_subject_erasure};
pub use key::{parse_ending_key, parse_new_key};
pub(crate) use key::{parse_key_update, parse_rotation};
pub use learning::parse_learning;
pub use login::parse_login;
pub(crate) use question::parse_question;
pub use repair::parse_steering;
pub use ruling::parse_ruling;
pub use settings::parse_settings;
