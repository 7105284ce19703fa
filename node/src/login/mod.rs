//! Login for people: an `OpenID` Connect issuer vouches for a person, who then gets a key for some
//! hours.
//!
//! A token is checked only once. From then on the person has a key like any other: every node knows
//! it, and it can be revoked.

mod issuer_keys;
mod signature;

use crate::settings::Settings;
use api::access::{KeyId, KeyLimits, LOGIN_NAME, NewKey, PersonClaims, PersonGrants, TokenIssuer};
use api::database::LoginError;
use issuer_keys::IssuerKeys;
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::jwk::KeyAlgorithm;
use jsonwebtoken::{Algorithm, DecodingKey, Validation, decode, decode_header};
use serde::Deserialize;
use std::str::FromStr as _;

/// How far the clocks of issuer and node may differ.
const LEEWAY_S: u64 = 60;
/// The longest name of a key, in bytes.
const NAME_BYTES_MAX: usize = 64;
const HOUR_MS: u64 = 3_600_000;

/// How people log in.
#[derive(Debug)]
pub(crate) struct PeopleLogin {
    issuer: TokenIssuer,
    grants: PersonGrants,
    lasts_ms: u64,
    keys: IssuerKeys,
}

/// When a token holds, in seconds since the Unix epoch.
#[derive(Debug, Deserialize)]
struct TokenTimes {
    exp: u64,
    #[serde(default)]
    nbf: u64,
}

impl PeopleLogin {
    /// As the settings say; nothing if they name no issuer.
    pub(crate) fn new(settings: &Settings) -> Option<Self> {
        let issuer = settings.login_issuer.trim_end_matches('/').to_owned();
        (!issuer.is_empty()).then(|| {
            signature::provide();
            Self {
                grants: PersonGrants::parse(&settings.login_grants).unwrap_or_default(),
                lasts_ms: settings.login_hours * HOUR_MS,
                keys: IssuerKeys::of(&issuer),
                issuer: TokenIssuer {
                    issuer: settings.login_issuer.clone(),
                    client_id: settings.login_client_id.clone(),
                    client_secret: settings.login_client_secret.clone(),
                },
            }
        })
    }

    /// Where people get their token.
    pub(crate) fn issuer(&self) -> &TokenIssuer {
        &self.issuer
    }

    /// The key for whom the issuer vouches with this token.
    ///
    /// # Errors
    ///
    /// [`LoginError`].
    pub(crate) async fn admit(&self, token: &str, now_ms: u64) -> Result<NewKey, LoginError> {
        let person = self.person(token, now_ms).await?;
        let subject = person.0.get("sub").and_then(serde_json::Value::as_str);
        let (subject, name) = subject
            .zip(person.name())
            .ok_or(LoginError::Refused("it names nobody"))?;
        let name = name.chars().filter(|one| !one.is_control());
        let name: String = LOGIN_NAME.chars().chain(name).collect();
        let end = name.floor_char_boundary(NAME_BYTES_MAX);
        let name = name.get(..end).unwrap_or_default().to_owned();
        let scopes = self.grants.scopes(&person);
        if scopes.is_empty() {
            return Err(LoginError::NothingGranted(name));
        }
        Ok(NewKey {
            name,
            scopes,
            limits: KeyLimits::default(),
            family: Some(self.family(subject)),
            person: Some(subject.to_owned()),
            expires_at: Some(now_ms.saturating_add(self.lasts_ms)),
        })
    }

    /// What all keys of one person have in common.
    fn family(&self, subject: &str) -> KeyId {
        let mut hasher = blake3::Hasher::new();
        hasher.update(self.issuer.issuer.as_bytes());
        hasher.update(&[0]).update(subject.as_bytes());
        let mut id = [0; 8];
        hasher.finalize_xof().fill(&mut id);
        KeyId(id)
    }

    /// What the issuer says of whom a token is of, if it says so for this cluster and now.
    async fn person(&self, token: &str, now_ms: u64) -> Result<PersonClaims, LoginError> {
        let header = decode_header(token).or(Err(LoginError::Refused("it is no token")))?;
        let key = self.keys.find(header.kid.as_deref(), now_ms).await?;
        let own = key.common.key_algorithm.map(algorithm);
        if !signature::is_public(header.alg) || own.is_some_and(|own| own != Some(header.alg)) {
            return Err(LoginError::Refused(
                "it is signed in a way that is not taken",
            ));
        }
        let unusable = |_| LoginError::Refused("the issuer's key cannot be used");
        let key = DecodingKey::from_jwk(&key).map_err(unusable)?;
        let mut wanted = Validation::new(header.alg);
        wanted.set_audience(&[&self.issuer.client_id]);
        // Some name themselves with a slash at the end, and settings may not.
        let issuer = self.issuer.issuer.trim_end_matches('/');
        wanted.set_issuer(&[issuer, &format!("{issuer}/")]);
        wanted.set_required_spec_claims(&["iss", "aud", "sub"]);
        // The node's own clock says what time it is.
        wanted.validate_exp = false;
        let found = decode::<serde_json::Map<String, serde_json::Value>>(token, &key, &wanted);
        let claims = found
            .map_err(|error| LoginError::Refused(why(error.kind())))?
            .claims;
        let person = PersonClaims(claims);
        let times = TokenTimes::deserialize(serde_json::Value::Object(person.0.clone()));
        let times = times.or(Err(LoginError::Refused("it does not say when it ends")))?;
        let now = now_ms / 1000;
        if times.exp.saturating_add(LEEWAY_S) <= now {
            return Err(LoginError::Refused("it has expired"));
        }
        if times.nbf > now + LEEWAY_S {
            return Err(LoginError::Refused("it does not hold yet"));
        }
        Ok(person)
    }
}

/// The same as tokens name it.
fn algorithm(algorithm: KeyAlgorithm) -> Option<Algorithm> {
    Algorithm::from_str(&algorithm.to_string()).ok()
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "whatever else is wrong with it, it is no token of ours"
)]
fn why(kind: &ErrorKind) -> &'static str {
    match kind {
        ErrorKind::InvalidSignature => "the issuer did not sign it",
        ErrorKind::InvalidIssuer => "it is of another issuer",
        ErrorKind::InvalidAudience => "it was made for another program",
        _ => "it is no token",
    }
}

#[cfg(test)]
mod tests;
