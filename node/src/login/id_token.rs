//! Reads an ID token, and checks it by `OpenID` Connect Core 1.0, section 3.1.3.7.
//!
//! An issuer signs all its tokens with the same keys: those for other programs, access tokens and
//! logout tokens too. So a good signature alone admits nobody.

use super::signature;
use api::access::PersonClaims;
use api::database::LoginError;
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{Algorithm, DecodingKey};
use serde::Deserialize;
use serde_json::{Map, Value};

/// How far the clocks of issuer and node may differ.
const LEEWAY_S: u64 = 60;
/// The types that the header of an ID token may name, without `application/`.
const TYPES: [&str; 3] = ["jwt", "jose", "id_token+jwt"];
/// The claims in which Keycloak and Cognito give a token's type, each with its value for an ID
/// token.
const TYPE_CLAIMS: [(&str, &str); 2] = [("typ", "id"), ("token_use", "id")];
/// The claims that name the client to which a token was issued, in `OpenID` Connect, RFC 9068, Okta
/// and Entra ID.
const PARTY_CLAIMS: [&str; 4] = ["azp", "client_id", "cid", "appid"];

/// A parsed ID token that is not verified yet.
#[derive(Debug)]
pub(super) struct IdToken<'a> {
    header: TokenHeader,
    claims: Map<String, Value>,
    /// Header and claims as they were signed.
    message: &'a str,
    signature: Vec<u8>,
}

#[derive(Debug, Deserialize)]
struct TokenHeader {
    alg: Algorithm,
    kid: Option<String>,
    typ: Option<String>,
    /// Extensions that a reader must understand; none is understood here.
    crit: Option<Value>,
}

impl<'a> IdToken<'a> {
    /// Reads the compact form of a signed token.
    pub(super) fn parse(text: &'a str) -> Option<Self> {
        let (message, signature) = text.rsplit_once('.')?;
        let (header, claims) = message.split_once('.')?;
        Some(Self {
            header: serde_json::from_slice(&BASE64.decode(header).ok()?).ok()?,
            claims: serde_json::from_slice(&BASE64.decode(claims).ok()?).ok()?,
            message,
            signature: BASE64.decode(signature).ok()?,
        })
    }

    /// Returns the id of the signing key (`kid`).
    pub(super) fn key_name(&self) -> Option<&str> {
        self.header.kid.as_deref()
    }

    /// Whether the token's `iss` claim is `issuer`, ignoring a trailing slash.
    pub(super) fn is_of(&self, issuer: &str) -> bool {
        let named = self
            .text("iss")
            .map(|named| named.strip_suffix('/').unwrap_or(named));
        named == Some(issuer.trim_end_matches('/'))
    }

    /// Whether the token's `aud` claim includes `audience`.
    pub(super) fn names(&self, audience: &str) -> bool {
        self.audiences().iter().any(|named| named == audience)
    }

    /// Whether the token's `at_hash` claim matches `access_token`, or is absent.
    pub(super) fn came_with(&self, access_token: &str) -> bool {
        let hash = signature::hash_of(self.header.alg);
        let hash = ring::digest::digest(hash, access_token.as_bytes());
        let (half, _) = hash.as_ref().split_at(hash.as_ref().len() / 2);
        self.text("at_hash")
            .is_none_or(|own| own == BASE64.encode(half))
    }

    /// Verifies that `key` signed this as a currently valid ID token for `audience`, and returns
    /// its claims.
    ///
    /// # Errors
    ///
    /// [`LoginError::Refused`] if the signature, type, audience or validity period is wrong.
    pub(super) fn verify(
        &self,
        key: &Jwk,
        audience: &str,
        now_ms: u64,
    ) -> Result<PersonClaims, LoginError> {
        let checked = self
            .check_signature(key)
            .and_then(|()| self.check_type())
            .and_then(|()| self.check_audience(audience))
            .and_then(|()| self.check_times(now_ms / 1000));
        checked.map_err(LoginError::Refused)?;
        Ok(PersonClaims(self.claims.clone()))
    }

    fn check_signature(&self, key: &Jwk) -> Result<(), &'static str> {
        let algorithm = self.header.alg;
        let own = key.common.key_algorithm;
        let fits = own.is_none_or(|own| own.to_string().parse().ok() == Some(algorithm));
        if !signature::is_public(algorithm) || !fits || self.header.crit.is_some() {
            return Err("unsupported signature algorithm");
        }
        let key = DecodingKey::from_jwk(key).or(Err("the issuer's key cannot be used"))?;
        signature::verifies(algorithm, &key, self.message.as_bytes(), &self.signature)
            .then_some(())
            .ok_or("signature verification failed")
    }

    fn check_type(&self) -> Result<(), &'static str> {
        let named = self.header.typ.as_deref().map(str::to_ascii_lowercase);
        let has_type =
            named.is_none_or(|named| TYPES.contains(&named.trim_start_matches("application/")));
        let has_claims = TYPE_CLAIMS.iter().all(|(claim, word)| {
            let named = self.text(claim);
            named.is_none_or(|named| named.eq_ignore_ascii_case(word))
        });
        // Logout tokens and other security events have `events` (RFC 8417).
        (has_type && has_claims && !self.claims.contains_key("events"))
            .then_some(())
            .ok_or("it is not an ID token")
    }

    fn check_audience(&self, audience: &str) -> Result<(), &'static str> {
        // A service account asks for its own tokens, so it is their authorized party.
        let is_ours = |party: &Value| party == audience || Some(party) == self.claims.get("sub");
        let mut parties = PARTY_CLAIMS
            .iter()
            .filter_map(|claim| self.claims.get(*claim));
        if !self.names(audience) || !parties.all(is_ours) {
            return Err("it was issued for another client");
        }
        let is_shared = self.audiences().iter().any(|named| named != audience);
        if is_shared && self.text("azp") != Some(audience) {
            return Err("it was issued for other clients too, and `azp` does not name this one");
        }
        Ok(())
    }

    fn check_times(&self, now_s: u64) -> Result<(), &'static str> {
        let end = self.claims.get("exp").and_then(Value::as_u64);
        let start = self.claims.get("nbf").map_or(Some(0), Value::as_u64);
        let (start, end) = start.zip(end).ok_or("it has no expiry time")?;
        if end.saturating_add(LEEWAY_S) <= now_s {
            return Err("it has expired");
        }
        if start > now_s + LEEWAY_S {
            return Err("it is not valid yet");
        }
        Ok(())
    }

    fn audiences(&self) -> &[Value] {
        match self.claims.get("aud") {
            Some(Value::Array(several)) => several,
            Some(one) => std::slice::from_ref(one),
            None => &[],
        }
    }

    fn text(&self, claim: &str) -> Option<&str> {
        self.claims.get(claim)?.as_str()
    }
}
