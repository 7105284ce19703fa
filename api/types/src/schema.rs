//! Types that only describe fields in the OpenAPI document.

use serde::Serialize;
use utoipa::ToSchema;

/// A signed record of any kind.
#[derive(Debug, ToSchema)]
#[expect(dead_code, reason = "describes what is printed from canonical bytes")]
pub struct AnyEnvelope {
    /// The version of the record's format.
    v: u64,
    /// The record's kind, which determines its other fields.
    #[schema(examples("assertion"))]
    kind: String,
    /// The public keys of the authors, ascending.
    authors: Vec<Hex64>,
    /// One signature for each author, in their order.
    signatures: Vec<AuthorSignature>,
}

/// 32 bytes in lower-case hex.
#[derive(Debug, Serialize, ToSchema)]
#[schema(
    pattern = "^[0-9a-f]{64}$",
    examples("3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29")
)]
pub struct Hex64(String);

/// One author's signature.
#[derive(Debug, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AuthorSignature {
    /// The author's public key.
    agent_id: Hex64,
    /// The Ed25519 signature, R then S.
    #[schema(pattern = "^[0-9a-f]{128}$")]
    signature: String,
}
