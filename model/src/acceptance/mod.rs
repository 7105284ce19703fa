//! The acceptance rule, which decides whether an envelope is a valid record.
//!
//! A pure function of the bytes. It never depends on what else was checked at the same time, on a
//! random number or on what was accepted before: one by one and in batches it gives the same
//! verdict and the same refusal. Everything goes through it: ingest, replication, repair, replay,
//! import.
//!
//! The rule for a signature (R, S) of a message M by a key A: A and R decode and re-encode to the
//! same bytes; A is not of small order; S < L; and `[8]SB = [8]R + [8]kA` with
//! `k = SHA-512(R || A || M)`. The cofactor is what makes a batch agree with single verification.
//! ed25519-dalek's `verify_batch` is never called: it has none.
//!
//! Sources: RFC 8032; ZIP 215; Chalkias, Garillot and Nikolaenko, "Taming the many EdDSAs", SSR
//! 2020; de Valence, "It's 255:19AM. Do you know what your validation criteria are?", 2020.

mod batch;
mod key;
mod opaque;
mod signature;
mod signing;

pub use batch::{SignatureItem, verify_batch, verify_batch_with};
pub use key::{KeyCache, check_key};
pub use signature::verify;
pub use signing::{sign, sign_batch};

use crate::canonical;
use crate::id::{AgentId, RecordId, Signature};
use crate::record::{Envelope, Record, RecordBody};
use crate::refusal::{InputRefusal, RefusalCode};
use batch::verdicts;
use signature::SignatureVerdict;

/// Initial buffer capacity, enough for the canonical bytes of a typical claim.
const CANONICAL_BYTES: usize = 1 << 10;

/// Checks an envelope's size and signatures, and returns it as a verified record.
///
/// Cost: about 43 us per signature. For a few hundred or more, [`accept_batch`] is two to four
/// times as fast.
///
/// # Errors
///
/// [`RefusalCode::TooLarge`] on `body`; [`RefusalCode::WeakKey`] on `signatures[i].agent_id` or
/// [`RefusalCode::BadSignature`] on `signatures[i].signature` for the first signature that fails;
/// [`RefusalCode::BadSignature`] on `authors` for a body of unknown kind that does not name the
/// authors it came with.
pub fn accept(envelope: Envelope) -> Result<Record, InputRefusal> {
    let id = name(envelope.body(), &mut Vec::with_capacity(CANONICAL_BYTES))?;
    let message = canonical::signing_message(id);
    judge(id, envelope, |agent, signature| {
        signature::verdict(agent, &message, signature)
    })
}

/// Verifies a batch of envelopes. Returns the result of [`accept`] for each, in order.
///
/// The error probability is 2^-128; see [`verify_batch`]. A good batch size is 256 to 1,024. A bad
/// signature forces the others to be checked again: one among 256 doubles the time, and an entirely
/// bad batch takes 1.4 times as long as single verification.
pub fn accept_batch(envelopes: Vec<Envelope>) -> Vec<Result<Record, InputRefusal>> {
    accept_batch_with(envelopes, &mut KeyCache::default())
}

/// Like [`accept_batch`], but reuses decoded public keys. The cache never affects the result.
pub fn accept_batch_with(
    envelopes: Vec<Envelope>,
    keys: &mut KeyCache,
) -> Vec<Result<Record, InputRefusal>> {
    let mut canonical = Vec::with_capacity(CANONICAL_BYTES);
    let names: Vec<_> = envelopes
        .iter()
        .map(|envelope| name(envelope.body(), &mut canonical))
        .collect();
    let messages: Vec<_> = names
        .iter()
        .map(|id| id.as_ref().ok().map(|id| canonical::signing_message(*id)))
        .collect();
    let named = envelopes
        .iter()
        .zip(&messages)
        .filter_map(|(envelope, message)| Some((envelope, message.as_ref()?)));
    let items: Vec<_> = named
        .flat_map(|(envelope, message)| {
            envelope
                .signed_by()
                .map(move |(agent, signature)| SignatureItem {
                    agent: *agent,
                    message,
                    signature: *signature,
                })
        })
        .collect();
    let mut verdicts = verdicts(&items, keys).into_iter();
    let mut next = || verdicts.next().unwrap_or(SignatureVerdict::BadSignature);
    let judged = envelopes.into_iter().zip(names).map(|(envelope, name)| {
        let id = name?;
        let own: Vec<_> = envelope.signatures().iter().map(|_| next()).collect();
        let mut own = own.into_iter();
        judge(id, envelope, |_, _| {
            own.next().unwrap_or(SignatureVerdict::BadSignature)
        })
    });
    judged.collect()
}

/// Validates a body and computes its id. `canonical` is a scratch buffer.
fn name(body: &RecordBody, canonical: &mut Vec<u8>) -> Result<RecordId, InputRefusal> {
    canonical.clear();
    canonical::write_body(body, canonical);
    canonical::check_size(body, canonical)?;
    if let RecordBody::Opaque(opaque) = body {
        opaque::check_authors(opaque)?;
    }
    Ok(canonical::id_of(canonical))
}

/// Returns the verified record, or a refusal that names the first invalid signature.
fn judge(
    id: RecordId,
    envelope: Envelope,
    mut verdict: impl FnMut(&AgentId, &Signature) -> SignatureVerdict,
) -> Result<Record, InputRefusal> {
    for (position, (agent, signature)) in envelope.signed_by().enumerate() {
        match verdict(agent, signature) {
            SignatureVerdict::Good => {}
            SignatureVerdict::WeakKey => {
                return Err(key::refusal(format!("signatures[{position}].agent_id")));
            }
            SignatureVerdict::BadSignature => {
                return Err(InputRefusal::new(
                    RefusalCode::BadSignature,
                    format!("signatures[{position}].signature"),
                    "the Ed25519 signature of this agent over `stemedb-v1-sign:` and the 32 bytes \
                     of the id",
                ));
            }
        }
    }
    Ok(Record::verified(id, envelope))
}
