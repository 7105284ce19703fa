//! Short hashes of values, by which an index finds the cells that may equal an operand.
//!
//! The text index stores them, so its version must rise if a fingerprint changes.

use crate::comparison::{WrittenDate, comparison_key};
use crate::lens::ClaimValue;

/// A hash that all spellings of a value share. Unequal values may share it too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ValueFingerprint(pub u16);

impl ValueFingerprint {
    /// The fingerprint of every instant, since its day and year depend on its time zone.
    pub(super) const INSTANT: Self = Self(0);

    /// Computes the fingerprint of a value, whatever its unit.
    pub fn of(value: ClaimValue<'_>) -> Self {
        let text = match value {
            // Adding zero turns -0 into 0.
            ClaimValue::Number(number) => return Self::of_bytes(&(number + 0.0).to_be_bytes()),
            ClaimValue::Text(text) | ClaimValue::Reference(text) => text,
            ClaimValue::Boolean(true) => "true",
            ClaimValue::Boolean(false) => "false",
        };
        let mut key = comparison_key(ClaimValue::Text(text));
        key.make_ascii_lowercase();
        key.strip_prefix("t:").map_or(Self::INSTANT, |folded| {
            // A date equals an operand that is its year.
            let year = WrittenDate::read(folded).and(folded.get(..4));
            Self::of_bytes(year.unwrap_or(folded).as_bytes())
        })
    }

    fn of_bytes(bytes: &[u8]) -> Self {
        let [first, second, ..] = *blake3::hash(bytes).as_bytes();
        Self(u16::from_be_bytes([first, second]))
    }
}
