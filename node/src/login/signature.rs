//! Verifies the signatures of tokens with `ring`, which the node already links for rustls.

use jsonwebtoken::{Algorithm, DecodingKey, DecodingKeyKind};
use ring::digest;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED, ECDSA_P384_SHA384_FIXED, ED25519, RSA_PKCS1_2048_8192_SHA256,
    RSA_PKCS1_2048_8192_SHA384, RSA_PKCS1_2048_8192_SHA512, RSA_PSS_2048_8192_SHA256,
    RSA_PSS_2048_8192_SHA384, RSA_PSS_2048_8192_SHA512, RsaParameters, RsaPublicKeyComponents,
    UnparsedPublicKey, VerificationAlgorithm,
};

/// Whether the algorithm uses a public key, so that a verifier cannot also sign.
pub(super) fn is_public(algorithm: Algorithm) -> bool {
    method(algorithm).is_some()
}

/// Verifies `signature` over `message` with `key`.
pub(super) fn verifies(
    algorithm: Algorithm,
    key: &DecodingKey,
    message: &[u8],
    signature: &[u8],
) -> bool {
    match (method(algorithm), key.kind()) {
        (Some(SigningMethod::Rsa(method)), DecodingKeyKind::RsaModulusExponent { n, e }) => {
            let key = RsaPublicKeyComponents { n, e };
            key.verify(method, message, signature).is_ok()
        }
        (Some(SigningMethod::Curve(method)), DecodingKeyKind::SecretOrDer(key)) => {
            let key = UnparsedPublicKey::new(method, key);
            key.verify(message, signature).is_ok()
        }
        _ => false,
    }
}

/// The hash function of an algorithm.
pub(super) fn hash_of(algorithm: Algorithm) -> &'static digest::Algorithm {
    use Algorithm::{
        ES256, ES384, EdDSA, HS256, HS384, HS512, PS256, PS384, PS512, RS256, RS384, RS512,
    };
    match algorithm {
        ES256 | HS256 | PS256 | RS256 => &digest::SHA256,
        ES384 | HS384 | PS384 | RS384 => &digest::SHA384,
        EdDSA | HS512 | PS512 | RS512 => &digest::SHA512,
    }
}

enum SigningMethod {
    Rsa(&'static RsaParameters),
    Curve(&'static dyn VerificationAlgorithm),
}

/// Returns the verification method of an algorithm; `None` for shared-secret (HMAC) algorithms.
fn method(algorithm: Algorithm) -> Option<SigningMethod> {
    Some(match algorithm {
        Algorithm::RS256 => SigningMethod::Rsa(&RSA_PKCS1_2048_8192_SHA256),
        Algorithm::RS384 => SigningMethod::Rsa(&RSA_PKCS1_2048_8192_SHA384),
        Algorithm::RS512 => SigningMethod::Rsa(&RSA_PKCS1_2048_8192_SHA512),
        Algorithm::PS256 => SigningMethod::Rsa(&RSA_PSS_2048_8192_SHA256),
        Algorithm::PS384 => SigningMethod::Rsa(&RSA_PSS_2048_8192_SHA384),
        Algorithm::PS512 => SigningMethod::Rsa(&RSA_PSS_2048_8192_SHA512),
        Algorithm::ES256 => SigningMethod::Curve(&ECDSA_P256_SHA256_FIXED),
        Algorithm::ES384 => SigningMethod::Curve(&ECDSA_P384_SHA384_FIXED),
        Algorithm::EdDSA => SigningMethod::Curve(&ED25519),
        Algorithm::HS256 | Algorithm::HS384 | Algorithm::HS512 => return None,
    })
}
