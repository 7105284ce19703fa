//! Verification of a single signature. Batch verification must agree with this module.

use super::key::{decode_canonical, usable_key};
use crate::id::{AgentId, Signature};
use curve25519_dalek::edwards::EdwardsPoint;
use curve25519_dalek::scalar::Scalar;
use curve25519_dalek::traits::IsIdentity;
use sha2::{Digest, Sha512};

/// The result of verifying one signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SignatureVerdict {
    /// The signature is valid.
    Good,
    /// The public key is invalid or of small order.
    WeakKey,
    /// The signature is invalid.
    BadSignature,
}

/// The parts of a signature that passed every check but the equation.
#[derive(Clone, Copy, Debug)]
pub(super) struct SignatureParts {
    /// The signature's curve point R, decoded.
    pub(super) commitment: EdwardsPoint,
    /// The signature's scalar S, which is below the group order L.
    pub(super) response: Scalar,
    /// The Ed25519 challenge k: the hash of the point R, the public key and the message, modulo the
    /// group order.
    pub(super) challenge: Scalar,
}

/// Whether `signature` is `agent`'s valid signature of `message`. Takes about 45 us.
pub fn verify(agent: &AgentId, message: &[u8], signature: &Signature) -> bool {
    verdict(agent, message, signature) == SignatureVerdict::Good
}

/// Like [`verify`], but distinguishes a weak key from an invalid signature.
pub(super) fn verdict(agent: &AgentId, message: &[u8], signature: &Signature) -> SignatureVerdict {
    let Some(key) = usable_key(agent) else {
        return SignatureVerdict::WeakKey;
    };
    match parts(agent, message, signature) {
        Some(parts) if equation_holds(&key, &parts) => SignatureVerdict::Good,
        _ => SignatureVerdict::BadSignature,
    }
}

/// Decodes a signature; `None` if R or S is not canonical or R is not on the curve.
pub(super) fn parts(
    agent: &AgentId,
    message: &[u8],
    signature: &Signature,
) -> Option<SignatureParts> {
    let (r, s) = signature.0.split_first_chunk::<32>()?;
    let response = Option::from(Scalar::from_canonical_bytes(s.try_into().ok()?))?;
    let commitment = decode_canonical(r)?;
    let hash = Sha512::new()
        .chain_update(r)
        .chain_update(agent.0)
        .chain_update(message)
        .finalize();
    let challenge = Scalar::from_bytes_mod_order_wide(&hash.into());
    Some(SignatureParts {
        commitment,
        response,
        challenge,
    })
}

/// Checks the cofactored verification equation, `[8](R + kA - SB) = 0`.
pub(super) fn equation_holds(key: &EdwardsPoint, parts: &SignatureParts) -> bool {
    let difference =
        EdwardsPoint::vartime_double_scalar_mul_basepoint(&parts.challenge, &-key, &parts.response);
    (parts.commitment - difference)
        .mul_by_cofactor()
        .is_identity()
}
