//! The JSON rim: bytes in, well-formed envelopes out, and back.
//!
//! This module refuses the errors that a body's types cannot catch: invalid JSON, duplicate or
//! unknown keys, wrong types, other spellings of bytes. It does not verify signatures.

mod definition;
mod envelope;
mod learned;
#[cfg(feature = "http")]
mod orders;
mod path;
mod print;
mod reader;

#[cfg(test)]
mod tests;

pub use envelope::{parse_envelope, submit_path};
#[cfg(feature = "http")]
pub use orders::{
    parse_change, parse_ending_key, parse_erasure, parse_learning, parse_login, parse_new_key,
    parse_ruling, parse_settings, parse_steering, parse_subject_erasure,
};
#[cfg(feature = "http")]
pub(crate) use orders::{parse_key_update, parse_question, parse_rotation};
pub use print::{envelope_json, write_envelope};
pub use reader::DEPTH_MAX;
