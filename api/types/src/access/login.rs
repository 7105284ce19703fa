//! Request and response types for logging in.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The identity provider from which users get a login token.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Issuer)]
pub struct TokenIssuer {
    /// An `OpenID` Connect issuer.
    #[schema(examples("https://login.example.com"))]
    pub issuer: String,
    /// The client id of the cluster at the issuer.
    #[schema(examples("stemedb"))]
    pub client_id: String,
    /// The client secret, if the issuer requires one.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub client_secret: String,
    /// The loopback addresses to which the issuer may redirect the browser during a command-line
    /// login. If absent: any port of `http://127.0.0.1/`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub redirect_uris: Vec<String>,
    /// The scopes to request. If absent: `openid`, `profile`, `email`, and `groups` if the issuer
    /// supports it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scopes: Vec<String>,
}

/// The tokens that a user presents at login in exchange for an access key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Login)]
pub struct LoginTokens {
    /// An `OpenID` Connect ID token issued for the cluster, by the issuer for people or the one for
    /// jobs.
    pub id_token: String,
    /// The access token issued with the ID token. The node uses it once, if a grant depends on a
    /// claim that only the issuer's `UserInfo` endpoint has.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub access_token: Option<String>,
}

/// Name prefix reserved for keys that are issued by a login.
pub const LOGIN_NAME: &str = "login:";

/// Name prefix of keys that are issued to jobs that log in.
pub const JOB_NAME: &str = "login:job:";
