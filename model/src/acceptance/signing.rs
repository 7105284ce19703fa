//! Signing: making a record out of a body and its authors' keys. Keys are passed in and never kept.

use crate::canonical;
use crate::id::Signature;
use crate::record::{Envelope, Record, RecordBody};
use crate::refusal::{InputRefusal, RefusalCode};
use ed25519_dalek::{Signer, SigningKey};

/// Signs a body with the keys of all its authors. The keys may be in any order; the signatures are
/// stored in author order.
///
/// Deterministic (RFC 8032): the same body and keys give the same bytes. Cost: about 20 us a key.
///
/// # Errors
///
/// [`RefusalCode::MissingSignature`] if an author's key is missing, and
/// [`RefusalCode::ExtraSignature`] if there are more keys than authors. Also fails if
/// [`super::accept`] would refuse the body.
pub fn sign(body: RecordBody, keys: &[SigningKey]) -> Result<Record, InputRefusal> {
    let id = super::name(&body, &mut Vec::with_capacity(super::CANONICAL_BYTES))?;
    let message = canonical::signing_message(id);
    let authors = body.authors().as_slice();
    if keys.len() > authors.len() {
        return Err(InputRefusal::new(
            RefusalCode::ExtraSignature,
            "signatures",
            "the keys of the authors and no others",
        ));
    }
    let own = |agent: &[u8; 32]| {
        keys.iter()
            .find(|key| key.verifying_key().as_bytes() == agent)
    };
    let signatures: Option<Vec<_>> = authors
        .iter()
        .map(|agent| Some(Signature(own(&agent.0)?.sign(&message).to_bytes())))
        .collect();
    let signatures = signatures.ok_or_else(|| {
        InputRefusal::new(
            RefusalCode::MissingSignature,
            "signatures",
            "the key of every author",
        )
    })?;
    Ok(Record::verified(id, Envelope::new(body, signatures)?))
}
