//! A message that breaks a rule of the format: which field, and how.

use std::fmt;

/// A message has an invalid field. Its sender is faulty or is not a node, so refuse the message and
/// do not retry it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MalformedMessage {
    /// The field, as it is called in the `.proto` file.
    pub field: &'static str,
    /// The rule that the field breaks.
    pub fault: FieldFault,
}

/// The way in which a field is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FieldFault {
    /// A required field is absent, or has a value that this release does not know.
    Missing,
    /// The field has this length, which is not allowed.
    Length(usize),
    /// The field is too long. Holds the limit, then the actual length.
    TooLong(usize, usize),
    /// The field's value is outside its allowed range.
    OutOfRange,
    /// A list is not in ascending order, or holds something twice.
    Unordered,
}

impl std::error::Error for MalformedMessage {}

impl fmt::Display for MalformedMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "field {}: ", self.field)?;
        match self.fault {
            FieldFault::Missing => f.write_str("is missing or of an unknown kind"),
            FieldFault::Length(found) => write!(f, "has the wrong length {found}"),
            FieldFault::TooLong(max, found) => write!(f, "is longer than {max}: {found}"),
            FieldFault::OutOfRange => f.write_str("has an invalid value"),
            FieldFault::Unordered => f.write_str("is not in strictly ascending order"),
        }
    }
}

impl FieldFault {
    /// Builds the error that reports this fault in `field`.
    pub(crate) fn of(self, field: &'static str) -> MalformedMessage {
        MalformedMessage { field, fault: self }
    }
}
