//! People who log in with a token of the cluster's issuer, and get a key for some hours.

use super::App;
use super::body::{self, JSON};
use super::describe::{ChangeProblems, LoginProblems};
use crate::access::IssuedKey;
use crate::json::parse_login;
use crate::problem::RequestFault;
use axum::Json;
use axum::body::Body;
use axum::http::{HeaderMap, StatusCode};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The longest body with tokens, in bytes.
const TOKEN_BYTES_MAX: usize = 64 * 1024;
const NO_ISSUER: RequestFault =
    RequestFault::NotFound("login is not set up here: `login.issuer` is not set on this node");

/// Where people get a token.
#[derive(Serialize, ToSchema)]
#[schema(as = Issuer)]
pub(crate) struct IssuerShape {
    /// An `OpenID` Connect issuer.
    #[schema(examples("https://login.example.com"))]
    issuer: String,
    /// The client id of the cluster at the issuer.
    #[schema(examples("stemedb"))]
    client_id: String,
    /// The client secret, if the issuer requires one.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[schema(required = false)]
    client_secret: String,
    /// The loopback addresses to which a command may have the browser redirected. If absent: any
    /// port of `http://127.0.0.1/`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    redirect_uris: Vec<String>,
    /// The scopes to request. If absent: `openid`, `profile`, `email`, and `groups` if the issuer
    /// supports it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    scopes: Vec<String>,
}

/// A login request.
#[derive(Deserialize, ToSchema)]
#[schema(as = Login)]
#[expect(dead_code, reason = "it describes what `parse_login` reads")]
pub(crate) struct LoginShape {
    /// An `OpenID` Connect ID token issued for the cluster, by the issuer for people or the one for
    /// jobs.
    id_token: String,
    /// The access token that came with it. The node uses it once, if a grant is about a claim that
    /// only the issuer's `UserInfo` endpoint has.
    #[schema(nullable = false)]
    access_token: Option<String>,
}

/// The issuer from which people get a login token.
#[utoipa::path(
    get, path = "/v1/login", tag = "access",
    responses((status = 200, description = "The issuer.", body = IssuerShape), LoginProblems),
)]
pub(crate) async fn issuer(app: App) -> Result<Json<IssuerShape>, RequestFault> {
    let issuer = app.issuer().ok_or(NO_ISSUER)?;
    Ok(Json(IssuerShape {
        issuer: issuer.issuer,
        client_id: issuer.client_id,
        client_secret: issuer.client_secret,
        redirect_uris: issuer.redirect_uris,
        scopes: issuer.scopes,
    }))
}

/// Log in: exchange a token from the issuer for an access key.
///
/// The key has the rights that `login.grants` gives the person, and expires after `login.hours`.
#[utoipa::path(
    post, path = "/v1/login", tag = "access", request_body = LoginShape,
    responses(
        (status = 200, description = "The key and its token.", body = IssuedKey),
        LoginProblems,
    ),
)]
pub(crate) async fn login(
    app: App,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<IssuedKey>, RequestFault> {
    if !app.takes_logins() {
        return Err(NO_ISSUER);
    }
    body::check_media_type(&headers, JSON)?;
    let bytes = body::read(&app, TOKEN_BYTES_MAX, &headers, body).await?;
    let tokens = parse_login(&bytes).map_err(RequestFault::Body)?;
    Ok(Json(app.login(tokens).await?))
}

/// Log out: revoke the key of the request, if it came from a login.
#[utoipa::path(
    post, path = "/v1/logout", tag = "access",
    responses((status = 204, description = "The key is no longer valid."), ChangeProblems),
)]
pub(crate) async fn logout(app: App) -> Result<StatusCode, RequestFault> {
    app.database()?.log_out().await?;
    Ok(StatusCode::NO_CONTENT)
}
