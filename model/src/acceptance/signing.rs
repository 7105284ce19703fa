//! Signing: making a record out of a body and its authors' keys. Keys are passed in and never kept.

use crate::canonical;
use crate::id::Signature;
use crate::record::{Envelope, Record, RecordBody};
use crate::refusal::{InputRefusal, RefusalCode};
use crate::{AgentId, RecordId};
use curve25519_dalek::edwards::EdwardsPoint;
use curve25519_dalek::scalar::Scalar;
use ed25519_dalek::{Signer, SigningKey};
use sha2::{Digest, Sha512};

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

/// Signs bodies that have one author, whose key this is. Returns what [`sign`] returns for each, in
/// order, in about three quarters of the time.
pub fn sign_batch(bodies: Vec<RecordBody>, key: &SigningKey) -> Vec<Result<Record, InputRefusal>> {
    let author = [AgentId(key.verifying_key().to_bytes())];
    let mut buffer = Vec::with_capacity(super::CANONICAL_BYTES);
    // `sign` says why any other body is refused.
    let ids = Vec::from_iter(bodies.iter().map(|body| {
        let id = super::name(body, &mut buffer).ok();
        id.filter(|_| body.authors().as_slice() == author)
    }));
    let mut signatures = signatures(&Vec::from_iter(ids.iter().flatten().copied()), key);
    let signed = |(body, id): (RecordBody, Option<RecordId>)| match id
        .and_then(|id| Some((id, signatures.next()?)))
    {
        Some((id, signature)) => Ok(Record::verified(id, Envelope::new(body, vec![signature])?)),
        None => sign(body, std::slice::from_ref(key)),
    };
    bodies.into_iter().zip(ids).map(signed).collect()
}

/// Signs record ids by RFC 8032, section 5.1.6. Unlike `ed25519_dalek`, it hashes the key once, and
/// encodes all points R with one field inversion.
fn signatures(ids: &[RecordId], key: &SigningKey) -> impl Iterator<Item = Signature> + use<> {
    let reduced = |hash: Sha512| Scalar::from_bytes_mod_order_wide(&hash.finalize().into());
    let secret = key.to_scalar();
    let prefixed = Sha512::new_with_prefix(Sha512::digest(key.as_bytes()).split_at(32).1);
    let messages = Vec::from_iter(ids.iter().copied().map(canonical::signing_message));
    let nonces = (messages.iter()).map(|message| reduced(prefixed.clone().chain_update(message)));
    let nonces = Vec::from_iter(nonces);
    let points = Vec::from_iter(nonces.iter().map(EdwardsPoint::mul_base));
    let points = EdwardsPoint::compress_batch_alloc(&points);
    let public = key.verifying_key().to_bytes();
    let parts = points.into_iter().zip(nonces).zip(messages);
    parts.map(move |((point, nonce), message)| {
        let challenge = Sha512::new_with_prefix(point.as_bytes()).chain_update(public);
        let response = nonce + reduced(challenge.chain_update(message)) * secret;
        let mut bytes = [0; 64];
        let (r, s) = bytes.split_at_mut(32);
        r.copy_from_slice(point.as_bytes());
        s.copy_from_slice(response.as_bytes());
        Signature(bytes)
    })
}
