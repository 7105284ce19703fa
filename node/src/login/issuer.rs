//! Fetches an issuer's signing keys, which are cached for an hour, and its `UserInfo` claims.

use api::access::PersonClaims;
use api::database::LoginError;
use host::outside::{AuthorityBundle, OutsideVariables, ProxyRule};
use jsonwebtoken::jwk::{Jwk, JwkSet};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::time::Duration;
use tokio::sync::Mutex;

/// How long an issuer's signing keys are cached.
const KEPT_MS: u64 = 3_600_000;
/// Minimum interval between key refreshes triggered by a token with an unknown key.
const ASKED_EVERY_MS: u64 = 10_000;
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// Maximum size of an issuer's response, in bytes.
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// Fetches signing keys and `UserInfo` claims from one `OpenID` Connect issuer.
#[derive(Debug)]
pub(super) struct IssuerClient {
    /// The issuer's URL, without a trailing slash.
    issuer: String,
    /// The HTTP client, or why it could not be built, such as missing CA certificates.
    http: Result<reqwest::Client, String>,
    known: Mutex<Option<KnownKeys>>,
}

#[derive(Debug)]
struct KnownKeys {
    keys: JwkSet,
    userinfo_endpoint: Option<String>,
    asked_at: u64,
}

/// An `OpenID` Connect discovery document, which lists an issuer's endpoints.
#[derive(Debug, Deserialize)]
struct IssuerDescription {
    issuer: String,
    jwks_uri: String,
    userinfo_endpoint: Option<String>,
}

/// An issuer's key set, with each key still unparsed.
#[derive(Debug, Deserialize)]
struct SaidKeys {
    keys: Vec<serde_json::Value>,
}

impl IssuerClient {
    pub(super) fn of(issuer: &str) -> Self {
        let rule = ProxyRule::of(&OutsideVariables::of_process());
        let http = rule.client(&AuthorityBundle::default(), |client| {
            client
                .timeout(ANSWER_WITHIN)
                .redirect(reqwest::redirect::Policy::none())
        });
        Self {
            issuer: issuer.to_owned(),
            http: http.map_err(|error| host::chain(&error)),
            known: Mutex::default(),
        }
    }

    /// Creates a client whose key cache is already filled.
    #[cfg(test)]
    pub(super) fn known(keys: JwkSet, userinfo_endpoint: Option<String>, asked_at: u64) -> Self {
        let known = KnownKeys {
            keys,
            userinfo_endpoint,
            asked_at,
        };
        Self {
            known: Mutex::new(Some(known)),
            ..Self::of("http://127.0.0.1:1")
        }
    }

    /// Finds the signing key with this id, or the issuer's only key if `name` is `None`.
    ///
    /// # Errors
    ///
    /// [`LoginError::Unreachable`] if the keys cannot be fetched; [`LoginError::Refused`] if the
    /// issuer has no such key.
    pub(super) async fn find(&self, name: Option<&str>, now_ms: u64) -> Result<Jwk, LoginError> {
        // Concurrent callers share one fetch.
        let mut known = self.known.lock().await;
        let age = |known: &KnownKeys| now_ms.saturating_sub(known.asked_at);
        let found = known.as_ref().filter(|known| age(known) < KEPT_MS);
        if let Some(key) = found.and_then(|known| select(&known.keys, name)) {
            return Ok(key);
        }
        if known
            .as_ref()
            .is_none_or(|known| age(known) >= ASKED_EVERY_MS)
        {
            *known = Some(self.ask(now_ms).await.map_err(LoginError::Unreachable)?);
        }
        let found = known.as_ref().and_then(|known| select(&known.keys, name));
        found.ok_or(LoginError::Refused("the issuer has no such key"))
    }

    /// Fetches the `UserInfo` claims for an access token. Returns `None` if the issuer's discovery
    /// document named no such endpoint.
    ///
    /// # Errors
    ///
    /// Returns a message if the request fails.
    pub(super) async fn user_info(&self, token: &str) -> Result<Option<PersonClaims>, String> {
        let known = self.known.lock().await;
        let endpoint = known
            .as_ref()
            .and_then(|known| known.userinfo_endpoint.clone());
        drop(known);
        let Some(endpoint) = endpoint else {
            return Ok(None);
        };
        Ok(Some(PersonClaims(self.get(&endpoint, Some(token)).await?)))
    }

    async fn ask(&self, now_ms: u64) -> Result<KnownKeys, String> {
        let about = format!("{}/.well-known/openid-configuration", self.issuer);
        let about: IssuerDescription = self.get(&about, None).await?;
        if about.issuer.trim_end_matches('/') != self.issuer {
            return Err(format!(
                "issuer mismatch: {} identifies itself as {}",
                self.issuer, about.issuer
            ));
        }
        let said: SaidKeys = self.get(&about.jwks_uri, None).await?;
        // Skip keys of an unknown kind: this node cannot use them.
        let known = said.keys.into_iter().map(serde_json::from_value);
        let keys = known.filter_map(Result::ok).collect();
        Ok(KnownKeys {
            keys: JwkSet { keys },
            userinfo_endpoint: about.userinfo_endpoint,
            asked_at: now_ms,
        })
    }

    async fn get<T: DeserializeOwned>(&self, url: &str, token: Option<&str>) -> Result<T, String> {
        if self.issuer.starts_with("https://") && !url.starts_with("https://") {
            return Err(format!("{url} does not use HTTPS"));
        }
        let failed = |error: reqwest::Error| format!("{url}: {}", host::chain(&error));
        let http = self.http.as_ref().map_err(Clone::clone)?;
        let request = token
            .into_iter()
            .fold(http.get(url), reqwest::RequestBuilder::bearer_auth);
        let mut answer = request.send().await.map_err(failed)?;
        if !answer.status().is_success() {
            return Err(format!("{url} answers with status {}", answer.status()));
        }
        let mut body = Vec::new();
        while let Some(piece) = answer.chunk().await.map_err(failed)? {
            body.extend_from_slice(&piece);
            if body.len() > ANSWER_BYTES_MAX {
                return Err(format!("{url} sent a response that is too large"));
            }
        }
        serde_json::from_slice(&body).map_err(|error| format!("{url}: {error}"))
    }
}

fn select(keys: &JwkSet, name: Option<&str>) -> Option<Jwk> {
    match name {
        Some(name) => keys.find(name).cloned(),
        None => keys.keys.first().filter(|_| keys.keys.len() == 1).cloned(),
    }
}
