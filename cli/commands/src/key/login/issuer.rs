//! The `OpenID` Connect client of `stemedb key login`: endpoint discovery and token requests. The
//! node verifies the tokens.

use super::connection::IssuerConnection;
use api_types::access::{LoginTokens, TokenIssuer};
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use model::hex;
use serde::Deserialize;
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use std::path::Path;
use terminal::failure::CommandFailure;
use terminal::text::harmless;
use url::Url;

/// The scopes that identify the user. They are requested unless the node configures others.
const SCOPES: [&str; 2] = ["profile", "email"];
/// An extra default scope, requested if the issuer supports it. Some issuers omit the user's groups
/// without it.
const GROUPS: &str = "groups";

/// The discovery document in which an `OpenID` Connect issuer lists its endpoints.
#[derive(Debug, Deserialize)]
struct IssuerDescription {
    authorization_endpoint: String,
    token_endpoint: String,
    device_authorization_endpoint: Option<String>,
    #[serde(default)]
    scopes_supported: Vec<String>,
}

/// The state of one login at an `OpenID` Connect issuer.
pub(crate) struct IssuerSession {
    client: TokenIssuer,
    about: IssuerDescription,
    connection: IssuerConnection,
    /// The secret PKCE code verifier (RFC 7636), which ties the tokens to this login.
    verifier: String,
}

/// An issuer's HTTP response: the status and the JSON body.
#[derive(Debug)]
pub(crate) struct IssuerAnswer {
    pub(crate) status: u16,
    pub(crate) fields: Value,
}

impl IssuerSession {
    /// Starts a login by fetching the issuer's discovery document.
    pub(crate) fn begin(
        client: TokenIssuer,
        authorities: Option<&Path>,
    ) -> Result<Self, CommandFailure> {
        let issuer = client.issuer.trim_end_matches('/');
        let url = parse(&format!("{issuer}/.well-known/openid-configuration"))?;
        let connection = IssuerConnection::new(authorities)?;
        let answer = connection.ask(url, None)?;
        if answer.status != 200 {
            return Err(answer.lacks("discovery document"));
        }
        let about = serde_json::from_value(answer.fields)
            .map_err(|error| CommandFailure::of(format!("{issuer} is not an issuer"), &error))?;
        Ok(Self {
            client,
            about,
            connection,
            verifier: random()?,
        })
    }

    /// The redirect URIs registered for the command-line client.
    pub(crate) fn redirect_uris(&self) -> &[String] {
        &self.client.redirect_uris
    }

    /// Whether the issuer supports the device flow.
    pub(crate) fn has_device_flow(&self) -> bool {
        self.about.device_authorization_endpoint.is_some()
    }

    /// Builds the URL of the login page, with `more` as additional parameters.
    pub(crate) fn authorization_url(&self, more: &[(&str, &str)]) -> Result<Url, CommandFailure> {
        let mut address = parse(&self.about.authorization_endpoint)?;
        address
            .query_pairs_mut()
            .append_pair("client_id", &self.client.client_id)
            .extend_pairs(self.request())
            .extend_pairs(more);
        Ok(address)
    }

    /// Requests a code that the user enters on another device.
    pub(crate) fn ask_for_device_code(&self) -> Result<IssuerAnswer, CommandFailure> {
        let Some(endpoint) = &self.about.device_authorization_endpoint else {
            return Err(CommandFailure::Refused(format!(
                "{} has no device flow: log in with a browser on this machine",
                harmless(&self.client.issuer)
            )));
        };
        let request = self.request();
        let request = request
            .each_ref()
            .map(|(name, value)| (*name, value.as_str()));
        self.post(endpoint, &request)
    }

    /// Posts an OAuth grant to the issuer's token endpoint, to obtain tokens.
    pub(crate) fn exchange(&self, grant: &[(&str, &str)]) -> Result<IssuerAnswer, CommandFailure> {
        let proof = [("code_verifier", self.verifier.as_str())];
        self.post(&self.about.token_endpoint, &[grant, &proof].concat())
    }

    /// The scope and PKCE parameters that the browser flow and the device flow both send.
    fn request(&self) -> [(&'static str, String); 3] {
        let has_groups = self.about.scopes_supported.iter().any(|one| one == GROUPS);
        let mut scopes: Vec<_> = self.client.scopes.iter().map(String::as_str).collect();
        if scopes.is_empty() {
            scopes.extend(SCOPES.into_iter().chain(has_groups.then_some(GROUPS)));
        }
        scopes.retain(|scope| *scope != "openid");
        scopes.insert(0, "openid");
        let challenge = BASE64.encode(Sha256::digest(self.verifier.as_bytes()));
        [
            ("scope", scopes.join(" ")),
            ("code_challenge", challenge),
            ("code_challenge_method", "S256".to_owned()),
        ]
    }

    fn post(
        &self,
        endpoint: &str,
        fields: &[(&str, &str)],
    ) -> Result<IssuerAnswer, CommandFailure> {
        let mut form = url::form_urlencoded::Serializer::new(String::new());
        form.extend_pairs(fields)
            .append_pair("client_id", &self.client.client_id);
        if !self.client.client_secret.is_empty() {
            form.append_pair("client_secret", &self.client.client_secret);
        }
        self.connection.ask(parse(endpoint)?, Some(form.finish()))
    }
}

impl IssuerAnswer {
    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        self.fields.get(name)?.as_str()
    }

    /// Extracts the ID token and any access token from the response.
    pub(crate) fn tokens(&self) -> Result<LoginTokens, CommandFailure> {
        let id_token = self
            .text("id_token")
            .ok_or_else(|| self.lacks("ID token"))?;
        Ok(LoginTokens {
            id_token: id_token.to_owned(),
            access_token: self.text("access_token").map(str::to_owned),
        })
    }

    /// Builds the error for a response that lacks `what`, with the issuer's reason.
    pub(crate) fn lacks(&self, what: &str) -> CommandFailure {
        let why = self.text("error_description").or(self.text("error"));
        let why = why.map_or_else(|| format!("status {}", self.status), harmless);
        CommandFailure::Refused(format!("the issuer returned no {what}: {why}"))
    }
}

/// Generates 64 cryptographically random hex digits.
pub(crate) fn random() -> Result<String, CommandFailure> {
    let mut bytes = [0; 32];
    getrandom::fill(&mut bytes)
        .map_err(|error| CommandFailure::of("cannot get random numbers from the system", &error))?;
    let mut text = Vec::with_capacity(64);
    hex::push(&bytes, &mut text);
    Ok(String::from_utf8_lossy(&text).into_owned())
}

fn parse(address: &str) -> Result<Url, CommandFailure> {
    Url::parse(address).map_err(|error| {
        CommandFailure::of(format!("the issuer's URL {address:?} is invalid"), &error)
    })
}
