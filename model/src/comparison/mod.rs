//! Whether two values say the same, as people would judge it.
//!
//! Texts agree if they differ only in spelling, and numbers if they lie within a [`Tolerance`].
//! Values of different types or units never agree, and where in doubt values stay apart: a false
//! conflict is shown to somebody, a false agreement is not.

mod groups;
mod instant;
mod spelling;
#[cfg(test)]
mod tests;
mod tolerance;
mod unit;

pub use groups::{ConflictKind, ValueGroups};
pub use tolerance::Tolerance;
pub use unit::{UNIT_META_KEY, unit_in_force, unit_key, unit_of_truth};

use crate::lens::ClaimValue;
use icu_normalizer::ComposingNormalizerBorrowed;
use std::borrow::Cow;

/// How values are compared. The default is as people compare them, without a tolerance.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ValueComparison {
    /// Whether texts that are spelled differently stay apart.
    pub exact: bool,
    /// How far numbers may lie apart and agree, whatever `exact` says of texts.
    pub tolerance: Option<Tolerance>,
}

impl ValueComparison {
    /// Only equal values agree.
    pub const EXACT: Self = Self {
        exact: true,
        tolerance: None,
    };

    /// Whether two values agree. Symmetric; with a tolerance not transitive, so that more than two
    /// values need [`ValueGroups`].
    pub fn agree(self, one: ClaimValue<'_>, other: ClaimValue<'_>) -> bool {
        match (one, other, self.tolerance) {
            _ if one == other => true,
            (ClaimValue::Number(one), ClaimValue::Number(other), Some(tolerance)) => {
                tolerance.covers(one, other)
            }
            (ClaimValue::Text(_), ClaimValue::Text(_), _) => {
                !self.exact && comparison_key(one) == comparison_key(other)
            }
            _ => false,
        }
    }
}

/// A text that is equal for the values that agree without a tolerance, and for no others.
///
/// Learned models store it, so the key of a value must not change.
pub fn comparison_key(value: ClaimValue<'_>) -> String {
    let mut key = String::new();
    write_key(value, &mut key);
    key
}

/// Appends the key of a value: a letter for its type, a colon, and what is left of it.
fn write_key(value: ClaimValue<'_>, out: &mut String) {
    match value {
        ClaimValue::Text(text) => {
            let text = composed(text);
            if let Some(instant) = instant::WrittenInstant::read(&text) {
                instant.write_key(out);
            } else {
                out.push_str("t:");
                spelling::write_folded(&text, out);
            }
        }
        ClaimValue::Number(number) => {
            out.push_str("n:");
            out.push_str(ryu_js::Buffer::new().format(number));
        }
        ClaimValue::Boolean(truth) => out.push_str(if truth { "b:true" } else { "b:false" }),
        ClaimValue::Reference(subject) => {
            out.push_str("r:");
            out.push_str(&composed(subject));
        }
    }
}

/// A text as equality sees it: in NFC, without whitespace around it.
fn composed(text: &str) -> Cow<'_, str> {
    let text = text.trim();
    if text.is_ascii() {
        return Cow::Borrowed(text);
    }
    ComposingNormalizerBorrowed::new_nfc().normalize(text)
}
