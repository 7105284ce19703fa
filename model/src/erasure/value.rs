//! The hashes by which a cluster remembers that a source's value in a cell was erased.
//!
//! A claim repeats an erased value if it is printed alike, unless both have units and these differ.
//! A number that an import has converted also counts as its file had it. If other rows of the cell
//! keep the value, as in a series, the note names the erased row too.

use super::name_note;
use crate::comparison::UNIT_META_KEY;
use crate::lens::ClaimValue;
use crate::record::Object;
use crate::timeline::PERIOD_META_KEY;
use crate::units::{WRITTEN_UNIT_META_KEY, WRITTEN_VALUE_META_KEY};
use crate::{AgentId, Assertion, RecordId, ValidTime};

/// Stands for whichever unit an erased value had.
const SOME_UNIT: &str = "\0";

/// The rows of a cell in which a value is erased, from the widest choice to the narrowest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ErasedRows {
    /// Any row.
    All,
    /// The rows with the claim's validity.
    OfValidity,
    /// The rows with the claim's validity and timestamp.
    OfDate,
}

impl ErasedRows {
    /// All variants.
    pub const EACH: [Self; 3] = [Self::All, Self::OfValidity, Self::OfDate];
}

/// One form of the value of a claim in its cell, as a note names it.
#[derive(Clone, Debug)]
pub struct NotedValue<'a> {
    claim: &'a Assertion,
    printed: String,
    is_text: bool,
    /// Empty for a value without a unit.
    unit: &'a str,
    rows: ErasedRows,
}

impl<'a> NotedValue<'a> {
    /// The value of `claim` as it is stored.
    pub fn of(claim: &'a Assertion) -> Self {
        Self {
            claim,
            printed: ClaimValue::from(&claim.object).typed(),
            is_text: matches!(claim.object, Object::Text(_) | Object::Reference(_)),
            unit: claim.meta.get(UNIT_META_KEY).unwrap_or_default().trim(),
            rows: ErasedRows::All,
        }
    }

    /// The forms that the erasure of `claim` notes.
    pub fn noted_for(claim: &'a Assertion) -> impl Iterator<Item = Self> {
        let stored = Self::of(claim);
        let in_any_unit = (!stored.unit.is_empty()).then(|| stored.with_unit(SOME_UNIT));
        let forms = [stored.unconverted(), in_any_unit, Some(stored)];
        forms.into_iter().flatten()
    }

    /// The forms of which one is noted if `claim` repeats an erased value.
    pub fn repeated_by(claim: &'a Assertion) -> impl Iterator<Item = Self> {
        let stored = Self::of(claim);
        let other_unit = match stored.unit {
            "" => SOME_UNIT,
            _ => "",
        };
        let with_other_unit = stored.with_unit(other_unit);
        let forms = [stored.unconverted(), Some(with_other_unit), Some(stored)];
        forms.into_iter().flatten()
    }

    /// Whether `claim` repeats the value of `erased`, in whichever type and cell.
    pub fn is_repeated(erased: &Assertion, claim: &Assertion) -> bool {
        NotedValue::repeated_by(claim).any(|form| {
            let mut noted = NotedValue::noted_for(erased);
            noted.any(|it| it.printed == form.printed && it.unit == form.unit)
        })
    }

    /// The value that is printed like this one in another type, as the text `7` is like the number.
    #[must_use]
    pub fn retyped(self) -> Self {
        let is_text = !self.is_text;
        Self { is_text, ..self }
    }

    /// The value in these `rows` of its cell.
    #[must_use]
    pub fn in_rows(self, rows: ErasedRows) -> Self {
        Self { rows, ..self }
    }

    /// The hash for the source that has the key `signer`.
    pub fn note(&self, signer: AgentId) -> RecordId {
        self.hash(&signer.0)
    }

    /// The hash for the source with this name, whichever key signs for it. `None` stands for all
    /// sources that have a [`name_note`].
    pub fn named_note(&self, name: Option<&str>) -> RecordId {
        self.hash(&name.map_or([0; 32], |it| name_note(it).0))
    }

    fn with_unit(&self, unit: &'a str) -> Self {
        Self {
            unit,
            ..self.clone()
        }
    }

    fn unconverted(&self) -> Option<Self> {
        let meta = &self.claim.meta;
        let number = meta.get(WRITTEN_VALUE_META_KEY)?.parse().ok()?;
        Some(Self {
            claim: self.claim,
            printed: ClaimValue::Number(number).typed(),
            is_text: false,
            unit: meta.get(WRITTEN_UNIT_META_KEY)?,
            rows: self.rows,
        })
    }

    fn hash(&self, source: &[u8; 32]) -> RecordId {
        let mut hasher = blake3::Hasher::new_derive_key("stemedb erased value");
        hasher.update(source).update(&[u8::from(self.is_text)]);
        for text in [
            self.claim.subject.as_str(),
            self.claim.predicate.as_str(),
            self.claim.meta.get(PERIOD_META_KEY).unwrap_or_default(),
            &self.printed,
            self.unit,
        ] {
            let length = text.len() as u64;
            hasher.update(&length.to_le_bytes()).update(text.as_bytes());
        }
        if self.rows != ErasedRows::All {
            let validity = self.claim.validity;
            let from = validity.from().map_or(i64::MIN, ValidTime::ms);
            let to = validity.to().map_or(i64::MAX, ValidTime::ms);
            hasher.update(&from.to_le_bytes()).update(&to.to_le_bytes());
        }
        if self.rows == ErasedRows::OfDate {
            hasher.update(&self.claim.timestamp.ms().to_le_bytes());
        }
        RecordId(*hasher.finalize().as_bytes())
    }
}
