//! Login for people and jobs: an `OpenID` Connect issuer vouches for them, and they get a key for
//! some hours. Each of the two has its own issuer and its own grants.
//!
//! A token is checked only once. From then on the holder has a key like any other: every node knows
//! it, and it can be revoked.

mod id_token;
mod issuer;
mod signature;

use crate::settings::{Settings, read_grants};
use api::access::{PersonClaims, PersonGrants};
use api::database::LoginError;
use api_types::access::{JOB_NAME, KeyId, LOGIN_NAME, LoginTokens, NewKey, TokenIssuer};
use id_token::IdToken;
use issuer::IssuerClient;
use serde_json::Value;

/// The longest name of a key, in bytes.
const NAME_BYTES_MAX: usize = 64;
const HOUR_MS: u64 = 3_600_000;

/// Exchanges the ID tokens of people and jobs for access keys.
#[derive(Debug)]
pub(crate) struct ClientLogins {
    /// The issuer at which people log in, if configured.
    issuer: Option<TokenIssuer>,
    trusted: Vec<TrustedIssuer>,
}

/// An issuer whose ID tokens can be exchanged for access keys.
#[derive(Debug)]
struct TrustedIssuer {
    /// The issuer's URL, exactly as configured.
    address: String,
    audience: String,
    grants: PersonGrants,
    lasts_ms: u64,
    /// Name prefix of the access keys created for this issuer.
    names: &'static str,
    client: IssuerClient,
}

impl ClientLogins {
    /// Builds the login service from the settings. Returns `None` if they name no issuer.
    pub(crate) fn new(settings: &Settings) -> Option<Self> {
        let people = TrustedIssuer::new(
            (&settings.login_issuer, &settings.login_client_id),
            (&settings.login_grants, settings.login_hours),
            LOGIN_NAME,
        );
        let jobs = TrustedIssuer::new(
            (&settings.login_job_issuer, &settings.login_job_audience),
            (&settings.login_job_grants, settings.login_job_hours),
            JOB_NAME,
        );
        let issuer = people.as_ref().map(|_| TokenIssuer {
            issuer: settings.login_issuer.clone(),
            client_id: settings.login_client_id.clone(),
            client_secret: settings.login_client_secret.clone(),
            redirect_uris: list(&settings.login_redirect_uris),
            scopes: list(&settings.login_scopes),
        });
        let trusted: Vec<_> = people.into_iter().chain(jobs).collect();
        (!trusted.is_empty()).then_some(Self { issuer, trusted })
    }

    /// Returns the issuer at which people log in, if configured.
    pub(crate) fn issuer(&self) -> Option<&TokenIssuer> {
        self.issuer.as_ref()
    }

    /// Verifies the login tokens, and returns the access key to create for their holder.
    ///
    /// # Errors
    ///
    /// [`LoginError`] if the token is invalid, the issuer is unreachable, or no grant matches.
    pub(crate) async fn admit(
        &self,
        tokens: &LoginTokens,
        now_ms: u64,
    ) -> Result<NewKey, LoginError> {
        let token = IdToken::parse(&tokens.id_token).ok_or(LoginError::Refused("malformed JWT"))?;
        // People and jobs may share an issuer: then the audience tells them apart.
        let named = self.trusted.iter().filter(|one| token.is_of(&one.address));
        let issuer = named.min_by_key(|one| !token.names(&one.audience));
        let issuer = issuer.ok_or(LoginError::Refused("untrusted issuer"))?;
        issuer
            .admit(&token, tokens.access_token.as_deref(), now_ms)
            .await
    }
}

impl TrustedIssuer {
    /// Returns `None` if the issuer's address is empty.
    fn new(
        (address, audience): (&str, &str),
        (grants, hours): (&str, u64),
        names: &'static str,
    ) -> Option<Self> {
        (!address.is_empty()).then(|| Self {
            address: address.to_owned(),
            audience: audience.to_owned(),
            grants: read_grants(grants).unwrap_or_default(),
            lasts_ms: hours * HOUR_MS,
            names,
            client: IssuerClient::of(address.trim_end_matches('/')),
        })
    }

    async fn admit(
        &self,
        token: &IdToken<'_>,
        access_token: Option<&str>,
        now_ms: u64,
    ) -> Result<NewKey, LoginError> {
        let key = self.client.find(token.key_name(), now_ms).await?;
        let mut person = token.verify(&key, &self.audience, now_ms)?;
        let subject = person.0.get("sub").and_then(Value::as_str);
        let subject = subject
            .ok_or(LoginError::Refused("missing user identifier"))?
            .to_owned();
        let mut unanswered = None;
        if let Some(access_token) = access_token.filter(|_| self.grants.need_more_than(&person)) {
            match self.user_info(token, access_token, &subject).await {
                Ok(more) => more.into_iter().for_each(|more| person.complete(more)),
                Err(why) => {
                    tracing::warn!(why, "no UserInfo: this login uses only its ID token");
                    unanswered = Some(why);
                }
            }
        }
        let name = person
            .name()
            .ok_or(LoginError::Refused("missing user identifier"))?;
        let name = name.chars().filter(|one| !one.is_control());
        let mut name: String = self.names.chars().chain(name).collect();
        name.truncate(name.floor_char_boundary(NAME_BYTES_MAX));
        let scopes = self.grants.scopes(&person);
        if scopes.is_empty() {
            return Err(match unanswered {
                Some(why) => LoginError::NothingGranted(format!("{name} (no UserInfo: {why})")),
                None => LoginError::NothingGranted(name),
            });
        }
        Ok(NewKey {
            name,
            scopes,
            limits: self.grants.limits(&person),
            family: Some(self.family(&subject)),
            person: Some(subject),
            expires_at: Some(now_ms.saturating_add(self.lasts_ms)),
        })
    }

    /// Fetches the `UserInfo` claims of the token's subject (`OpenID` Connect Core 1.0, 5.3).
    async fn user_info(
        &self,
        token: &IdToken<'_>,
        access_token: &str,
        subject: &str,
    ) -> Result<Option<PersonClaims>, String> {
        if !token.came_with(access_token) {
            return Err("the access token belongs to another login".to_owned());
        }
        let more = self.client.user_info(access_token).await?;
        let is_same = |more: &PersonClaims| more.0.get("sub").is_some_and(|sub| sub == subject);
        if !more.as_ref().is_none_or(is_same) {
            return Err("the access token belongs to another user".to_owned());
        }
        Ok(more)
    }

    /// Derives the key family id that all login keys of one person share.
    fn family(&self, subject: &str) -> KeyId {
        let mut hasher = blake3::Hasher::new();
        hasher.update(self.address.as_bytes());
        hasher.update(&[0]).update(subject.as_bytes());
        let mut id = [0; 8];
        hasher.finalize_xof().fill(&mut id);
        KeyId(id)
    }
}

/// Splits a comma-separated setting.
fn list(text: &str) -> Vec<String> {
    let words = text.split([',', ' ']).filter(|word| !word.is_empty());
    words.map(str::to_owned).collect()
}

#[cfg(test)]
mod tests;
