//! The unsigned request bodies. Each is one type that the node reads, OpenAPI describes and the
//! commands send.
//!
//! A field that is not set is not sent, because a node of an earlier release refuses fields that it
//! does not know.

mod change;
mod data;
mod deserializer;
mod key;
mod question;
mod ruling;

pub use change::{ChangeKind, ChangeRequest, SettingsChange};
pub use data::{ErasureRequest, LearningRequest, SubjectErasureRequest};
pub use key::{KeyChange, KeyRevocation, KeyRotation, NewKeyRequest};
pub use question::{parse_question, push_encoded};
pub use ruling::{RulingKind, RulingRequest};

use deserializer::deserialize;
use model::{InputRefusal, RefusalCode};
use serde::de::DeserializeOwned;

/// The JSON body of a request.
pub trait RequestBody: DeserializeOwned {
    /// The request once its values are checked.
    type Checked;

    /// Pairs of a field name and a description of its expected value, for error messages.
    const EXPECTED: &[(&str, &str)] = &[];

    /// Checks the rules that the types of the fields do not express.
    ///
    /// # Errors
    ///
    /// Returns an [`InputRefusal`] naming the field if a value is invalid.
    fn check(self) -> Result<Self::Checked, InputRefusal>;

    /// Parses a JSON request body and validates its fields.
    ///
    /// # Errors
    ///
    /// Returns an [`InputRefusal`] naming the field if the JSON is malformed or a value is invalid.
    fn parse(bytes: &[u8]) -> Result<Self::Checked, InputRefusal> {
        let explain = |refusal: InputRefusal| {
            if [RefusalCode::MissingField, RefusalCode::OutOfRange].contains(&refusal.code) {
                Self::refuse(refusal.code, &refusal.field)
            } else {
                refusal
            }
        };
        deserialize::<Self>(bytes).map_err(explain)?.check()
    }

    /// Builds the error for the value at `path`, using its top-level field's entry in `EXPECTED`.
    fn refuse(code: RefusalCode, path: &str) -> InputRefusal {
        let field = path.split(['.', '[']).next();
        let entry = Self::EXPECTED.iter().find(|entry| Some(entry.0) == field);
        let expected = entry.map_or("a value as in the OpenAPI document", |entry| entry.1);
        InputRefusal::new(code, path.to_owned(), expected)
    }
}
