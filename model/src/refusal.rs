//! The reason for refusing bad input, in words for a person and as a code for a program.

use std::borrow::Cow;
use std::fmt;

crate::named_enum! {
    /// Which rule refused the input. The spelling of [`RefusalCode::as_str`] is part of the
    /// interface and never changes.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum RefusalCode {
        /// The input is not valid JSON, or has something that no record allows, such as a lone
        /// surrogate.
        MalformedJson = "malformed_json",
        /// The input is nested deeper than any record can be.
        TooDeep = "too_deep",
        /// A value exceeds its size limit.
        TooLarge = "too_large",
        /// A key that this kind of record does not have, or a `null` value.
        UnknownField = "unknown_field",
        /// A key appears twice in one object.
        DuplicateKey = "duplicate_key",
        /// A required field is missing.
        MissingField = "missing_field",
        /// A value has the wrong JSON type.
        WrongType = "wrong_type",
        /// A number or a time outside its range, or one that its format cannot hold.
        OutOfRange = "out_of_range",
        /// An empty string, list or object where that is not allowed.
        Empty = "empty",
        /// A control character in a subject or a predicate.
        ControlCharacter = "control_character",
        /// Not lower-case hex of the right length.
        BadHex = "bad_hex",
        /// A value that is not one of the allowed choices.
        UnknownValue = "unknown_value",
        /// A list that is unsorted or has duplicates.
        NotSorted = "not_sorted",
        /// Two fields that must differ and do not.
        NotDistinct = "not_distinct",
        /// A record kind that this node does not accept from clients.
        UnknownKind = "unknown_kind",
        /// An author without a signature.
        MissingSignature = "missing_signature",
        /// A signature of somebody who is not an author.
        ExtraSignature = "extra_signature",
        /// Signatures not in ascending order of `agent_id`.
        UnsortedSignatures = "unsorted_signatures",
        /// A public key that is not on the curve, is not canonical, or has small order.
        WeakKey = "weak_key",
        /// A signature that the acceptance rule refuses.
        BadSignature = "bad_signature",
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
