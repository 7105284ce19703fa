//! 16-byte digests of the content of claims, excluding their question, author, date, source and
//! edition.

use super::{EDITION_META_KEY, EditionMark};
use crate::lens::ClaimValue;
use crate::record::{ArchivedAssertion, Confidence, Lifecycle, SourceClass, Validity};
use crate::{Assertion, RecordId, hex};
use rkyv::rancor::{Failure, Panic, ResultExt as _};
use rkyv::util::AlignedVec;
use std::fmt;

/// The content digest of one claim, or the sum of the digests of several.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ContentDigest(pub [u8; 16]);

/// A short hash of a claim's value alone, by which an import counts the values that it replaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ValueKey(pub [u8; 6]);

/// A claim archived as nodes store it, so that clients and nodes compute the same digest.
#[derive(Debug)]
pub struct ClaimArchive(AlignedVec);

/// The hash by which nodes below format version 5 remember the erasure of an imported claim; `None`
/// if the claim names neither an edition nor a source. Unlike [`crate::erasure::NotedValue`], it
/// depends on the claim's date.
pub fn erased_claim_note(claim: &Assertion) -> Option<RecordId> {
    let archive = ClaimArchive::of(claim);
    let mark = EditionMark::of(archive.claim());
    let source = match claim.source_hash {
        Some(source) => source.0,
        None => mark.and(claim.authors.as_slice().first())?.0,
    };
    // An undated claim has the time of its import, which is also the sequence of its edition.
    let is_dated = mark.is_none_or(|it| it.edition.sequence != claim.timestamp.ms());
    let date = if is_dated {
        claim.timestamp.ms()
    } else {
        u64::MAX
    };
    let mut hasher = blake3::Hasher::new_derive_key("stemedb erased claim");
    for text in [claim.subject.as_str(), claim.predicate.as_str()] {
        hasher.update(text.as_bytes()).update(&[0]);
    }
    hasher.update(&source).update(&date.to_le_bytes());
    hasher.update(&ContentDigest::of(archive.claim()).0);
    Some(RecordId(*hasher.finalize().as_bytes()))
}

impl ContentDigest {
    /// Computes the digest of one claim.
    pub fn of(claim: &ArchivedAssertion) -> Self {
        let mut content = Vec::with_capacity(256);
        let mut field = |bytes: &[u8]| {
            content.extend((bytes.len() as u64).to_le_bytes());
            content.extend(bytes);
        };
        let (kind, number, text) = ClaimValue::from(&claim.object).key();
        let class = SourceClass::from(&claim.source_class);
        field(&[kind, class as u8, Lifecycle::from(&claim.lifecycle) as u8]);
        field(&number.to_le_bytes());
        field(text.as_bytes());
        field(&Confidence::from(&claim.confidence).get().to_le_bytes());
        field(claim.parent_hash.as_ref().map_or(&[], AsRef::as_ref));
        field(claim.epoch.as_ref().map_or(&[], AsRef::as_ref));
        field(claim.visual_hash.as_ref().map_or(&[], AsRef::as_ref));
        let validity: Validity = (&claim.validity).into();
        for end in validity.signed() {
            field(end.map(i64::to_le_bytes).as_ref().map_or(&[], |it| it));
        }
        let vector = claim.vector.elements().flat_map(f32::to_le_bytes);
        field(&Vec::from_iter(vector));
        for (key, text) in claim.meta.pairs().filter(|it| it.0 != EDITION_META_KEY) {
            field(key.as_bytes());
            field(text.as_bytes());
        }
        let hash = blake3::hash(&content);
        Self(hash.as_bytes().first_chunk().copied().unwrap_or_default())
    }

    /// Combines the digests of a set of claims. Duplicates count once.
    pub fn of_set(digests: &mut [Self]) -> Self {
        digests.sort_unstable();
        let distinct = digests.chunk_by(PartialEq::eq).flat_map(<[Self]>::first);
        let sum = distinct.fold(0_u128, |sum, it| {
            sum.wrapping_add(u128::from_le_bytes(it.0))
        });
        Self(sum.to_le_bytes())
    }

    /// Parses 32 lower-case hex digits.
    pub fn from_hex(text: &str) -> Option<Self> {
        hex::parse(text).map(Self)
    }
}

impl fmt::Display for ContentDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        hex::write(&self.0, f)
    }
}

impl ValueKey {
    /// Hashes the value as a user would type it.
    pub fn of(value: ClaimValue<'_>) -> Self {
        let hash = blake3::hash(value.typed().as_bytes());
        Self(hash.as_bytes().first_chunk().copied().unwrap_or_default())
    }

    /// Parses 12 lower-case hex digits.
    pub fn from_hex(text: &str) -> Option<Self> {
        hex::parse(text).map(Self)
    }
}

impl fmt::Display for ValueKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        hex::write(&self.0, f)
    }
}

impl ClaimArchive {
    /// Serialises a claim with rkyv, as nodes store it.
    pub fn of(claim: &Assertion) -> Self {
        Self(rkyv::to_bytes::<Panic>(claim).always_ok())
    }

    /// Decodes a claim from the output of [`ClaimArchive::bytes`]; `None` if it is malformed.
    pub fn decode(bytes: &[u8]) -> Option<Assertion> {
        let mut aligned = AlignedVec::<16>::with_capacity(bytes.len());
        aligned.extend_from_slice(bytes);
        rkyv::from_bytes::<Assertion, Failure>(&aligned).ok()
    }

    /// A zero-copy view of the claim.
    pub fn claim(&self) -> &ArchivedAssertion {
        rkyv::access::<ArchivedAssertion, Panic>(&self.0).always_ok()
    }

    /// The claim's rkyv serialisation.
    pub fn bytes(&self) -> &[u8] {
        &self.0
    }
}
