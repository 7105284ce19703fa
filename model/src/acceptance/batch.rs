//! Batch verification of signatures, by a random linear combination of their equations.
//!
//! A batch gives each signature the same verdict as [`super::signature`], only faster. Coefficients
//! are derived from the batch itself, so the answer stays a pure function of the bytes.
//!
//! With T = R + kA - SB for each signature, the batch is valid if `[8] sum(z T) = 0`, with 128-bit
//! z. For an invalid signature `[8]T` has prime order L, so at most one z in 2^128 hides it,
//! whatever the other signatures are. The only possible error is thus a false accept, with
//! probability at most 2^-128 per batch. z is derived by BLAKE3 from every A, R, S and k of the
//! batch (Fiat-Shamir), so it cannot be known before they are chosen.
//!
//! Sources: Bernstein, Duif, Lange, Schwabe and Yang, "High-speed high-security signatures", 2012,
//! section 5; Bellare, Garay and Rabin, "Fast batch verification", Eurocrypt 1998.

use super::key::KeyCache;
use super::signature::{SignatureParts, SignatureVerdict, equation_holds, parts};
use crate::id::{AgentId, Signature};
use curve25519_dalek::constants::ED25519_BASEPOINT_POINT;
use curve25519_dalek::edwards::EdwardsPoint;
use curve25519_dalek::scalar::Scalar;
use curve25519_dalek::traits::{IsIdentity, VartimeMultiscalarMul};
use std::collections::BTreeMap;
use std::iter;

/// A signature with its signer and message, to be verified in a batch.
#[derive(Clone, Copy, Debug)]
pub struct SignatureItem<'m> {
    /// The claimed signer.
    pub agent: AgentId,
    /// The signed message.
    pub message: &'m [u8],
    /// The signature that `agent` is claimed to have made over `message`.
    pub signature: Signature,
}

/// Size of the groups in which a failed batch is retried, before signatures are checked singly.
const SECOND_TRY: usize = 32;
/// Smallest batch that beats single verification: two signatures take 34 us each, one takes 48.
const BATCH_MIN: usize = 2;
/// Separates these coefficients from every other use of BLAKE3.
const CONTEXT: &str = "stemedb v1 batch verification coefficients";

/// Verifies a batch of signatures. Returns the result of [`super::verify`] for each, in order.
///
/// Batches of 256 or more cost about 10 us per signature with few keys, and 19 us if all keys
/// differ. A valid batch needs one multiscalar multiplication. An invalid one is retried in groups
/// of 32, and a failing group one by one. The error probability is at most 2^-128 per batch.
pub fn verify_batch(items: &[SignatureItem<'_>]) -> Vec<bool> {
    verify_batch_with(items, &mut KeyCache::default())
}

/// Like [`verify_batch`], but reuses decoded public keys. The cache never affects the result.
pub fn verify_batch_with(items: &[SignatureItem<'_>], keys: &mut KeyCache) -> Vec<bool> {
    verdicts(items, keys)
        .into_iter()
        .map(|verdict| verdict == SignatureVerdict::Good)
        .collect()
}

/// Like [`verify_batch`], but distinguishes weak keys from invalid signatures.
pub(super) fn verdicts(items: &[SignatureItem<'_>], cache: &mut KeyCache) -> Vec<SignatureVerdict> {
    let mut keys: Vec<Option<EdwardsPoint>> = Vec::new();
    let mut numbers: BTreeMap<AgentId, usize> = BTreeMap::new();
    let number = |item: &SignatureItem<'_>| {
        *numbers.entry(item.agent).or_insert_with_key(|agent| {
            keys.push(cache.usable_key(agent));
            keys.len() - 1
        })
    };
    let numbers: Vec<_> = items.iter().map(number).collect();
    let mut verdicts = vec![SignatureVerdict::BadSignature; items.len()];
    let mut candidates = Vec::with_capacity(items.len());
    for ((item, number), verdict) in items.iter().zip(numbers).zip(&mut verdicts) {
        match keys.get(number) {
            Some(Some(key)) => {
                let parts = parts(&item.agent, item.message, &item.signature);
                candidates.extend(parts.map(|parts| UncheckedSignature {
                    item,
                    number,
                    key,
                    parts,
                    verdict,
                }));
            }
            Some(None) | None => *verdict = SignatureVerdict::WeakKey,
        }
    }
    settle(&mut candidates, keys.len());
    verdicts
}

/// A decoded signature whose verification equation has not been checked yet.
struct UncheckedSignature<'i> {
    item: &'i SignatureItem<'i>,
    /// Index of the signer's key among the distinct keys of the batch.
    number: usize,
    key: &'i EdwardsPoint,
    parts: SignatureParts,
    verdict: &'i mut SignatureVerdict,
}

/// Marks each candidate as `Good` if its verification equation holds.
fn settle(candidates: &mut [UncheckedSignature<'_>], keys: usize) {
    if candidates.len() > SECOND_TRY && all_hold(candidates, keys) {
        candidates
            .iter_mut()
            .for_each(|candidate| *candidate.verdict = SignatureVerdict::Good);
        return;
    }
    for group in candidates.chunks_mut(SECOND_TRY) {
        let all = group.len() >= BATCH_MIN && all_hold(group, keys);
        for candidate in group {
            if all || equation_holds(candidate.key, &candidate.parts) {
                *candidate.verdict = SignatureVerdict::Good;
            }
        }
    }
}

/// Checks the batch verification equation `[8](sum(z R) + sum(z k A) - sum(z S) B) = 0`, with one
/// term for each distinct public key A.
fn all_hold(candidates: &[UncheckedSignature<'_>], keys: usize) -> bool {
    let coefficients = coefficients(candidates);
    let mut base = Scalar::ZERO;
    let mut terms = vec![None; keys];
    for (
        UncheckedSignature {
            number, key, parts, ..
        },
        z,
    ) in candidates.iter().zip(&coefficients)
    {
        base -= z * parts.response;
        if let Some(term) = terms.get_mut(*number) {
            let (sum, _) = term.get_or_insert((Scalar::ZERO, *key));
            *sum += z * parts.challenge;
        }
    }
    let (sums, keys): (Vec<_>, Vec<_>) = terms.into_iter().flatten().unzip();
    EdwardsPoint::vartime_multiscalar_mul(
        iter::once(&base).chain(&sums).chain(&coefficients),
        iter::once(&ED25519_BASEPOINT_POINT).chain(keys).chain(
            candidates
                .iter()
                .map(|candidate| &candidate.parts.commitment),
        ),
    )
    .mul_by_cofactor()
    .is_identity()
}

/// Derives a 128-bit coefficient for each candidate from a BLAKE3 hash of the whole batch.
fn coefficients(candidates: &[UncheckedSignature<'_>]) -> Vec<Scalar> {
    let mut transcript = Vec::with_capacity(candidates.len() * 128);
    for UncheckedSignature { item, parts, .. } in candidates {
        transcript.extend_from_slice(&item.agent.0);
        transcript.extend_from_slice(&item.signature.0);
        transcript.extend_from_slice(parts.challenge.as_bytes());
    }
    let mut stream = vec![0; candidates.len() * 16];
    blake3::Hasher::new_derive_key(CONTEXT)
        .update(&transcript)
        .finalize_xof()
        .fill(&mut stream);
    let (coefficients, _) = stream.as_chunks::<16>();
    coefficients
        .iter()
        .map(|bytes| Scalar::from(u128::from_le_bytes(*bytes)))
        .collect()
}
