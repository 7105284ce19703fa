//! Verifies the signatures of tokens with `ring`, which the node already links for rustls.

use jsonwebtoken::crypto::{CryptoProvider, JwkUtils, JwtVerifier};
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Algorithm, DecodingKey, DecodingKeyKind};
use ring::signature::{
    ECDSA_P256_SHA256_FIXED, ECDSA_P384_SHA384_FIXED, ED25519, RSA_PKCS1_2048_8192_SHA256,
    RSA_PKCS1_2048_8192_SHA384, RSA_PKCS1_2048_8192_SHA512, RSA_PSS_2048_8192_SHA256,
    RSA_PSS_2048_8192_SHA384, RSA_PSS_2048_8192_SHA512, RsaParameters, RsaPublicKeyComponents,
    UnparsedPublicKey, VerificationAlgorithm,
};
use signature::Verifier;

static PROVIDER: CryptoProvider = CryptoProvider {
    signer_factory: |_, _| Err(ErrorKind::InvalidAlgorithm.into()),
    verifier_factory: |algorithm, key| {
        let algorithm = *algorithm;
        let key = key.clone();
        Ok(Box::new(TokenVerifier { algorithm, key }))
    },
    jwk_utils: JwkUtils::new_unimplemented(),
};

/// Has the process check tokens so. A second call changes nothing.
pub(super) fn provide() {
    PROVIDER.install_default().ok();
}

/// Whether the algorithm uses a public key, so that a verifier cannot also sign.
pub(super) fn is_public(algorithm: Algorithm) -> bool {
    method(algorithm).is_some()
}

enum SigningMethod {
    Rsa(&'static RsaParameters),
    Curve(&'static dyn VerificationAlgorithm),
}

/// Nothing where both sides share a secret.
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

struct TokenVerifier {
    algorithm: Algorithm,
    key: DecodingKey,
}

impl Verifier<Vec<u8>> for TokenVerifier {
    fn verify(&self, message: &[u8], signature: &Vec<u8>) -> Result<(), signature::Error> {
        let verified = match (method(self.algorithm), self.key.kind()) {
            (Some(SigningMethod::Rsa(method)), DecodingKeyKind::RsaModulusExponent { n, e }) => {
                RsaPublicKeyComponents { n, e }.verify(method, message, signature)
            }
            (Some(SigningMethod::Curve(method)), DecodingKeyKind::SecretOrDer(key)) => {
                UnparsedPublicKey::new(method, key).verify(message, signature)
            }
            _ => return Err(signature::Error::new()),
        };
        verified.map_err(|_unspecified| signature::Error::new())
    }
}

impl JwtVerifier for TokenVerifier {
    fn algorithm(&self) -> Algorithm {
        self.algorithm
    }
}
