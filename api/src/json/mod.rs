//! The JSON rim: bytes in, well-formed envelopes out, and back.
//!
//! This module refuses the errors that a body's types cannot catch: invalid JSON, duplicate or
//! unknown keys, wrong types, other spellings of bytes. It does not verify signatures.

mod definition;
#[cfg(feature = "http")]
mod deserializer;
mod envelope;
mod learned;
mod path;
mod print;
#[cfg(feature = "http")]
mod question;
mod reader;
#[cfg(feature = "http")]
mod requests;

#[cfg(test)]
mod tests;

pub use envelope::{parse_envelope, submit_path};
pub use print::{envelope_json, write_envelope};
#[cfg(feature = "http")]
pub(crate) use question::parse_question;
pub use reader::DEPTH_MAX;
#[cfg(feature = "http")]
pub use requests::{
    ChangeKind, ChangeRequest, ErasureRequest, KeyChange, KeyRevocation, KeyRotation,
    LearningRequest, NewKeyRequest, RequestBody, RulingKind, RulingRequest, SettingsChange,
    SubjectErasureRequest,
};
