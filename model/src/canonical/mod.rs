//! Canonical bytes: the unique serialisation of a body, from which its id and signatures derive.
//!
//! RFC 8785 (JSON Canonicalization Scheme) of the body, written straight from the typed body or
//! from its archive; no JSON value is built for that. Both forms pass
//! through one writer, so a stored record can be hashed again in place. Sources: RFC 8785;
//! ECMA-262, section 6.1.6.1.20, for numbers.

mod bodies;
mod json;
mod members;
mod number;

pub use bodies::{CanonicalBody, write_cell};
pub(crate) use members::kind_of;
pub use members::{MemberReader, MemberWriter};
pub use number::{number_literal, write_number};

use crate::id::{RecordId, Signature};
use crate::record::{BODY_BYTES_MAX, RecordBody, SOURCE_BYTES_MAX};
use crate::refusal::{InputRefusal, RefusalCode};

/// Maximum canonical size of a body of unknown kind. Equals the largest limit of any known kind.
pub const OPAQUE_BYTES_MAX: usize = SOURCE_BYTES_MAX;

/// The ASCII prefix of the signed message; the record id follows it.
pub const SIGNING_TAG: &[u8; 16] = b"stemedb-v1-sign:";

/// Serialises a body to its canonical bytes. A body of unknown kind keeps its original bytes.
///
/// Cost: one pass over the body, about 1 ns a byte.
pub fn canonical_bytes(body: &RecordBody) -> Vec<u8> {
    let mut out = Vec::with_capacity(1024);
    write_body(body, &mut out);
    out
}

/// Like [`canonical_bytes`], but appends to `out`.
pub fn write_body(body: &RecordBody, out: &mut Vec<u8>) {
    match body {
        RecordBody::Assertion(assertion) => assertion.write_canonical(out),
        RecordBody::Vote(vote) => vote.write_canonical(out),
        RecordBody::Alias(alias) => alias.write_canonical(out),
        RecordBody::Retraction(retraction) => retraction.write_canonical(out),
        RecordBody::Source(source) => source.write_canonical(out),
        RecordBody::Epoch(epoch) => epoch.write_canonical(out),
        RecordBody::GoldStandard(gold) => gold.write_canonical(out),
        RecordBody::Outcome(outcome) => outcome.write_canonical(out),
        RecordBody::Opaque(opaque) => out.extend_from_slice(&opaque.canonical),
    }
}

/// Checks the length of a body's canonical bytes.
///
/// At most [`SOURCE_BYTES_MAX`] for a source and for kinds that this release does not know,
/// [`BODY_BYTES_MAX`] for the others.
///
/// # Errors
///
/// [`RefusalCode::TooLarge`] on `body` if the limit is exceeded.
pub fn check_size(body: &RecordBody, canonical: &[u8]) -> Result<(), InputRefusal> {
    let (limit, expected) = match body {
        RecordBody::Source(_) | RecordBody::Opaque(_) => {
            (SOURCE_BYTES_MAX, "at most 1,258,291 canonical bytes")
        }
        RecordBody::Assertion(_)
        | RecordBody::Vote(_)
        | RecordBody::Alias(_)
        | RecordBody::Retraction(_)
        | RecordBody::Epoch(_)
        | RecordBody::GoldStandard(_)
        | RecordBody::Outcome(_) => (BODY_BYTES_MAX, "at most 131,072 canonical bytes"),
    };
    if canonical.len() > limit {
        Err(InputRefusal::new(RefusalCode::TooLarge, "body", expected))
    } else {
        Ok(())
    }
}

/// Computes a record's id: the BLAKE3-256 hash of its canonical bytes. About 1 ns per byte.
pub fn id_of(canonical: &[u8]) -> RecordId {
    RecordId(*blake3::hash(canonical).as_bytes())
}

/// The message that each author of a record signs: [`SIGNING_TAG`] and the 32 bytes of the id.
pub fn signing_message(id: RecordId) -> [u8; 48] {
    let mut message = [0; 48];
    let (tag, name) = message.split_at_mut(SIGNING_TAG.len());
    tag.copy_from_slice(SIGNING_TAG);
    name.copy_from_slice(&id.0);
    message
}

/// BLAKE3-256 of the concatenated signatures, as used in Merkle leaves and `erased` frames.
pub fn signatures_digest(signatures: &[Signature]) -> [u8; 32] {
    let mut hasher = blake3::Hasher::new();
    for signature in signatures {
        hasher.update(&signature.0);
    }
    *hasher.finalize().as_bytes()
}

#[test]
fn the_signed_message_is_the_tag_and_the_id() {
    let message = signing_message(RecordId([7; 32]));
    assert_eq!(message[..16], *b"stemedb-v1-sign:");
    assert_eq!(message[16..], [7; 32]);
}

#[test]
fn other_signatures_have_another_digest() {
    let small = [Signature([1; 64]), Signature([9; 64])];
    let large = [Signature([2; 64]), Signature([0; 64])];
    assert_ne!(signatures_digest(&small), signatures_digest(&large));
}
