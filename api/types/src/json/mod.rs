//! Converts between JSON bytes and well-formed envelopes.
//!
//! This module rejects the errors that a body's types cannot catch: invalid JSON, duplicate or
//! unknown keys, wrong types and non-canonical encodings. It does not verify signatures.

mod cell;
mod declared;
mod envelope;
mod fields;
mod opaque_bodies;
pub(crate) mod path;
mod print;
pub(crate) mod reader;
mod signers;
mod typed_bodies;

#[cfg(test)]
mod tests;

pub use cell::{is_cell_line, parse_cell, write_upload_line};
pub use envelope::{parse_body, parse_envelope, submit_path};
pub use print::{envelope_json, write_envelope};
pub use reader::DEPTH_MAX;
