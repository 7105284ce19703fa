//! The hashes by which a cluster remembers that a source's value in a cell was erased.

use super::name_note;
use crate::comparison::UNIT_META_KEY;
use crate::lens::ClaimValue;
use crate::record::Object;
use crate::timeline::PERIOD_META_KEY;
use crate::units::{WRITTEN_UNIT_META_KEY, WRITTEN_VALUE_META_KEY};
use crate::{AgentId, Assertion, RecordId};

/// The value of a claim in its cell, as a note names it.
#[derive(Clone, Debug)]
pub struct NotedValue<'a> {
    claim: &'a Assertion,
    printed: String,
    is_text: bool,
}

impl<'a> NotedValue<'a> {
    /// The value of `claim`, in the type that it has.
    pub fn of(claim: &'a Assertion) -> Self {
        Self {
            claim,
            printed: ClaimValue::from(&claim.object).typed(),
            is_text: matches!(claim.object, Object::Text(_) | Object::Reference(_)),
        }
    }

    /// The number and the unit that the source gave, as one text, which no conversion changes.
    /// `None` if `claim` has no number with a unit.
    pub fn quantity_of(claim: &'a Assertion) -> Option<Self> {
        let Object::Number(number) = claim.object else {
            return None;
        };
        let meta = &claim.meta;
        let written = (meta.get(WRITTEN_VALUE_META_KEY)).zip(meta.get(WRITTEN_UNIT_META_KEY));
        let printed = match written {
            Some((number, unit)) => format!("{number} {unit}"),
            None => format!("{} {}", number.get(), meta.get(UNIT_META_KEY)?.trim()),
        };
        Some(Self {
            claim,
            printed,
            is_text: true,
        })
    }

    /// The value that is printed like this one in another type, as the text `7` is like the number.
    #[must_use]
    pub fn retyped(self) -> Self {
        let is_text = !self.is_text;
        Self { is_text, ..self }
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

    fn hash(&self, source: &[u8; 32]) -> RecordId {
        let mut hasher = blake3::Hasher::new_derive_key("stemedb erased value");
        hasher.update(source).update(&[u8::from(self.is_text)]);
        for text in [
            self.claim.subject.as_str(),
            self.claim.predicate.as_str(),
            self.claim.meta.get(PERIOD_META_KEY).unwrap_or_default(),
            &self.printed,
        ] {
            let length = text.len() as u64;
            hasher.update(&length.to_le_bytes()).update(text.as_bytes());
        }
        RecordId(*hasher.finalize().as_bytes())
    }
}
