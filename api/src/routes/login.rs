//! Login routes, which exchange a token from the cluster's issuer for a temporary access key.

use super::App;
use super::body::{self, JSON};
use super::describe::{ChangeProblems, LoginProblems};
use crate::problem::RequestFault;
use api_types::access::{IssuedKey, LoginTokens, TokenIssuer};
use api_types::request::RequestBody as _;
use axum::Json;
use axum::body::Body;
use axum::http::{HeaderMap, StatusCode};

/// The maximum size of a login request's body, in bytes.
const TOKEN_BYTES_MAX: usize = 64 * 1024;
const NO_ISSUER: RequestFault =
    RequestFault::NotFound("login is not set up here: `login.issuer` is not set on this node");

/// The issuer from which people get a login token.
#[utoipa::path(
    get, path = "/v1/login", tag = "access",
    responses((status = 200, description = "The issuer.", body = TokenIssuer), LoginProblems),
)]
pub(crate) async fn issuer(app: App) -> Result<Json<TokenIssuer>, RequestFault> {
    app.issuer().map(Json).ok_or(NO_ISSUER)
}

/// Log in: exchange a token from the issuer for an access key.
///
/// The key has the rights that `login.grants` gives the person, and expires after `login.hours`.
#[utoipa::path(
    post, path = "/v1/login", tag = "access", request_body = LoginTokens,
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
    let tokens = LoginTokens::parse(&bytes).map_err(RequestFault::Body)?;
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
