//! The reason for refusing bad input, in words for a person and as a code for a program.

use std::borrow::Cow;
use std::fmt;

/// Which rule refused the input. The spelling of [`RefusalCode::as_str`] is part of the interface
/// and never changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RefusalCode {
    /// The input is not valid JSON, or has something that no record allows, such as a lone
    /// surrogate.
    MalformedJson,
    /// The input is nested deeper than any record can be.
    TooDeep,
    /// A value exceeds its size limit.
    TooLarge,
    /// A key that this kind of record does not have, or a `null` value.
    UnknownField,
    /// A key appears twice in one object.
    DuplicateKey,
    /// A required field is missing.
    MissingField,
    /// A value has the wrong JSON type.
    WrongType,
    /// A number or a time outside its range, or one that its format cannot hold.
    OutOfRange,
    /// An empty string, list or object where that is not allowed.
    Empty,
    /// A control character in a subject or a predicate.
    ControlCharacter,
    /// Not lower-case hex of the right length.
    BadHex,
    /// A value that is not one of the allowed choices.
    UnknownValue,
    /// A list that is unsorted or has duplicates.
    NotSorted,
    /// Two fields that must differ and do not.
    NotDistinct,
    /// A record kind that this node does not accept from clients.
    UnknownKind,
    /// An author without a signature.
    MissingSignature,
    /// A signature of somebody who is not an author.
    ExtraSignature,
    /// Signatures not in ascending order of `agent_id`.
    UnsortedSignatures,
    /// A public key that is not on the curve, is not canonical, or has small order.
    WeakKey,
    /// A signature that the acceptance rule refuses.
    BadSignature,
}

impl RefusalCode {
    /// The stable error code, as the API returns it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::MalformedJson => "malformed_json",
            Self::TooDeep => "too_deep",
            Self::TooLarge => "too_large",
            Self::UnknownField => "unknown_field",
            Self::DuplicateKey => "duplicate_key",
            Self::MissingField => "missing_field",
            Self::WrongType => "wrong_type",
            Self::OutOfRange => "out_of_range",
            Self::Empty => "empty",
            Self::ControlCharacter => "control_character",
            Self::BadHex => "bad_hex",
            Self::UnknownValue => "unknown_value",
            Self::NotSorted => "not_sorted",
            Self::NotDistinct => "not_distinct",
            Self::UnknownKind => "unknown_kind",
            Self::MissingSignature => "missing_signature",
            Self::ExtraSignature => "extra_signature",
            Self::UnsortedSignatures => "unsorted_signatures",
            Self::WeakKey => "weak_key",
            Self::BadSignature => "bad_signature",
        }
    }
}

impl fmt::Display for RefusalCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// A refused input: which rule, which field, and what would be accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {expected} ({code})")]
pub struct InputRefusal {
    /// The rule that the input broke.
    pub code: RefusalCode,
    /// The field, as a path in the JSON that was sent: `object.value`, `signatures[1].agent_id`;
    /// `body` for the whole.
    pub field: Cow<'static, str>,
    /// A phrase that describes the expected input.
    pub expected: Cow<'static, str>,
}

impl InputRefusal {
    /// A refusal of `field` by the rule `code`; `expected` says what would be accepted.
    pub fn new(
        code: RefusalCode,
        field: impl Into<Cow<'static, str>>,
        expected: impl Into<Cow<'static, str>>,
    ) -> Self {
        Self {
            code,
            field: field.into(),
            expected: expected.into(),
        }
    }
}
