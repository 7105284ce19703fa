//! The basis of a decision: what each source stated when a curator decided.
//!
//! A decision signs its [`DecisionBasis`] in `meta`, under [`BASIS_META_KEY`]. [`SourceChanges`]
//! compares that with what the sources state now. If they differ, a review's judgement lapses, and
//! any other decision is marked.
//!
//! A **source** here is an author under one name of the subject and the predicate, so that joining
//! or separating rows changes no source's statement.
//!
//! Invariant: the comparison with a basis depends on the set of records, not on their order of
//! arrival. Earlier releases signed none; for their decisions it is inferred from dates and stamps.

mod changes;
mod sources;
#[cfg(test)]
mod tests;

pub use changes::{SourceChange, SourceChanges};
pub use sources::{ArchivedClaim, QuestionSources};

use crate::lens::{AuthorStanding, DECISION_META_KEY, LensFeature};
use crate::record::{ArchivedAssertion, Meta};
use crate::{InputRefusal, RefusalCode, Stamp, hex};
use std::collections::BTreeMap;
use std::fmt;

/// The meta key under which a decision signs its [`DecisionBasis`].
pub const BASIS_META_KEY: &str = "basis";

/// The first word of a basis, which names the way in which its digests are computed.
const VERSION: &str = "1";
/// Maximum number of sources that a basis lists one by one, so that it fits into a meta entry.
const LISTED_SOURCES_MAX: usize = 30;

/// Digests of what each source stated on a question in one period. `docs/internals/formats.md` has
/// its text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DecisionBasis {
    /// The digest of each source's statements, for the sources with the smallest keys.
    listed: BTreeMap<SourceKey, ShortDigest>,
    /// One digest for all other sources; `None` if every source is listed.
    others: Option<ShortDigest>,
}

/// Identifies a source: a digest of its author, subject and predicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct SourceKey(ShortDigest);

/// The first eight bytes of a BLAKE3 hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ShortDigest([u8; 8]);

/// Whether a claim is a decision that signs a basis, but has no curator's right behind it. From
/// lens version 7 on, it counts for nothing. Without a basis it would be an ordinary claim, as in
/// earlier releases.
pub fn is_uncurated_decision(
    claim: &ArchivedAssertion,
    received_at: Stamp,
    standing: &AuthorStanding,
) -> bool {
    standing.has(LensFeature::DecisionBases)
        && claim.meta.pairs().any(|(key, _)| key == DECISION_META_KEY)
        && !standing.has_curator(claim.authors.as_slice(), received_at)
        && DecisionBasis::signed_in(claim).is_some()
}

impl DecisionBasis {
    /// The basis in a claim's `meta`; `None` if it has none, or a malformed one.
    pub fn signed_in(claim: &ArchivedAssertion) -> Option<Self> {
        let (_, text) = claim.meta.pairs().find(|(key, _)| *key == BASIS_META_KEY)?;
        Self::parse(text).ok()
    }

    /// Parses the text that `Display` writes.
    ///
    /// # Errors
    ///
    /// [`RefusalCode::UnknownValue`] if the text is malformed, or of an unknown version.
    pub fn parse(text: &str) -> Result<Self, InputRefusal> {
        let expected = "the digests that a node gave as the basis of a decision";
        let refusal = || InputRefusal::new(RefusalCode::UnknownValue, BASIS_META_KEY, expected);
        let digest = |text| hex::parse(text).map(ShortDigest).ok_or_else(refusal);
        let mut basis = Self::default();
        for word in text.split(' ').skip(1) {
            match word.split_at_checked(16).ok_or_else(refusal)? {
                (others, "") => basis.others = Some(digest(others)?),
                (key, stated) => {
                    let key = SourceKey(digest(key)?);
                    basis.listed.insert(key, digest(stated)?);
                }
            }
        }
        let is_canonical = basis.listed.len() <= LISTED_SOURCES_MAX && basis.to_string() == text;
        is_canonical.then_some(basis).ok_or_else(refusal)
    }

    /// Returns `meta` with this basis, in place of any other.
    ///
    /// # Errors
    ///
    /// [`RefusalCode::TooLarge`] if `meta` has no room for another key.
    pub fn added_to(&self, meta: &Meta) -> Result<Meta, InputRefusal> {
        let mut pairs = meta.as_slice().to_vec();
        pairs.retain(|(key, _)| key != BASIS_META_KEY);
        pairs.push((BASIS_META_KEY.to_owned(), self.to_string()));
        Meta::new(pairs)
    }
}

impl fmt::Display for DecisionBasis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(VERSION)?;
        for (SourceKey(key), stated) in &self.listed {
            write!(f, " {key}{stated}")?;
        }
        self.others.iter().try_for_each(|it| write!(f, " {it}"))
    }
}

impl ShortDigest {
    /// Hashes a sequence of fields, each after its length.
    fn of(fields: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Self {
        let mut hasher = blake3::Hasher::new();
        for field in fields {
            hasher.update(&(field.as_ref().len() as u64).to_le_bytes());
            hasher.update(field.as_ref());
        }
        let hash = hasher.finalize();
        Self(hash.as_bytes().first_chunk().copied().unwrap_or_default())
    }
}

impl fmt::Display for ShortDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        hex::write(&self.0, f)
    }
}
