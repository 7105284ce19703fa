//! Routes that manage the keys of clients and their scopes, for operators with a root key.

use super::body;
use super::describe::{AdminProblems, ChangeProblems};
use super::{App, DescribedRoutes};
use crate::access::StorageMeter;
use crate::problem::RequestFault;
use api_types::access::{ClientKey, IssuedKey, KeyId, KeyList, KeyScope, ListedKey, NewKey};
use api_types::request::{KeyChange, KeyRevocation, KeyRotation, NewKeyRequest};
use axum::Json;
use axum::body::Body;
use axum::http::HeaderMap;
use utoipa_axum::routes;

/// Returns the routes that list, create, update, rotate and revoke access keys.
pub(super) fn routes() -> DescribedRoutes {
    DescribedRoutes::default()
        .routes(routes!(keys, create_key))
        .routes(routes!(update_key))
        .routes(routes!(rotate_key))
        .routes(routes!(revoke_key))
}

/// List the access keys and their scopes.
#[utoipa::path(
    get, path = "/v1/admin/keys", tag = "admin",
    responses((status = 200, description = "All keys.", body = KeyList), AdminProblems),
)]
pub(crate) async fn keys(app: App, headers: HeaderMap) -> Result<Json<KeyList>, RequestFault> {
    let keys = app.database()?.keys()?.keys();
    app.must_not_lag(&headers)?;
    let now = app.wall_ms();
    let meter = app.meter();
    let shape = |key| listed(key, &meter.storage, now);
    let keys = keys.into_iter().map(shape).collect();
    Ok(Json(KeyList { keys }))
}

/// Create a key. Its token is shown only in this response.
///
/// The first key must have the scope `root`, and must be created on a node's own machine. From then
/// on, the cluster accepts no request without a key.
#[utoipa::path(
    post, path = "/v1/admin/keys", tag = "admin", request_body = NewKeyRequest,
    responses(
        (status = 200, description = "The key and its token.", body = IssuedKey),
        ChangeProblems,
    ),
)]
pub(crate) async fn create_key(
    app: App,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<IssuedKey>, RequestFault> {
    let database = app.database()?.keys()?;
    let new = body::order::<NewKeyRequest>(&app, &headers, body).await?;
    if database.key_ring().is_open() && !new.scopes.contains(&KeyScope::Root) {
        let why = "the first key must have the scope `root`: it is needed to create the others";
        return Err(RequestFault::Conflict(why.to_owned()));
    }
    let now = app.wall_ms();
    let is_taken = |key: &ClientKey| key.name == new.name && key.lasts(now);
    if database.keys().iter().any(is_taken) {
        let why = "a key with that name exists: choose another, or rotate or revoke that one";
        return Err(RequestFault::Conflict(why.to_owned()));
    }
    Ok(Json(database.issue_key(new).await?))
}

/// Change the scopes or limits of a key. Its secret does not change.
///
/// The change also applies to previous secrets that are still valid after a rotation. A feed,
/// export or upload ends if the key loses a right or gets a lower limit.
#[utoipa::path(
    post, path = "/v1/admin/keys/update", tag = "admin", request_body = KeyChange,
    responses(
        (status = 200, description = "The updated key.", body = ListedKey),
        ChangeProblems,
    ),
)]
pub(crate) async fn update_key(
    app: App,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<ListedKey>, RequestFault> {
    let database = app.database()?.keys()?;
    let (id, update) = body::order::<KeyChange>(&app, &headers, body).await?;
    let now = app.wall_ms();
    let keys = database.keys();
    let family = changeable(&keys, id, now)?.family();
    // Update the named key last, so that once it shows the change, its whole family has it.
    for other in lasting(&keys, family, now)
        .into_iter()
        .filter(|other| *other != id)
    {
        database.update_key(other, update.clone()).await?;
    }
    let updated = database.update_key(id, update).await?.ok_or(NO_SUCH_KEY)?;
    Ok(Json(listed(updated, &app.meter().storage, now)))
}

/// Rotate a key: give it a new secret. Previous secrets remain valid for at most `grace_ms`.
#[utoipa::path(
    post, path = "/v1/admin/keys/rotate", tag = "admin", request_body = KeyRotation,
    responses(
        (status = 200, description = "The new key and its token.", body = IssuedKey),
        ChangeProblems,
    ),
)]
pub(crate) async fn rotate_key(
    app: App,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<IssuedKey>, RequestFault> {
    let database = app.database()?.keys()?;
    let (id, rotation) = body::order::<KeyRotation>(&app, &headers, body).await?;
    let now = app.wall_ms();
    let before = database.keys();
    let old = changeable(&before, id, now)?;
    let expires_at = rotation.expires_at.unwrap_or(old.expires_at);
    if expires_at.is_some_and(|end| end <= now) {
        let why = "the new key would already have expired: give a later expiry";
        return Err(RequestFault::Conflict(why.to_owned()));
    }
    let family = old.family();
    let scopes = old.scopes.iter().filter_map(|text| KeyScope::parse(text));
    let new = NewKey {
        name: old.name.clone(),
        scopes: scopes.collect(),
        limits: old.limits,
        family,
        person: None,
        expires_at,
    };
    let issued = database.issue_key(new).await?;
    let end = now.saturating_add(rotation.grace_ms.unwrap_or(0));
    // Also end the keys from earlier rotations: somebody may still have their secrets.
    for id in lasting(&before, family, now) {
        database.end_key(id, Some(end)).await?;
    }
    Ok(Json(issued))
}

/// Revoke a key: no node accepts it any more, and its streams end.
#[utoipa::path(
    post, path = "/v1/admin/keys/revoke", tag = "admin", request_body = KeyRevocation,
    responses(
        (status = 200, description = "The updated key.", body = ListedKey),
        ChangeProblems,
    ),
)]
pub(crate) async fn revoke_key(
    app: App,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<ListedKey>, RequestFault> {
    let database = app.database()?.keys()?;
    let (id, grace_ms) = body::order::<KeyRevocation>(&app, &headers, body).await?;
    let now = app.wall_ms();
    let end = grace_ms.map(|grace| now.saturating_add(grace));
    let ended = database.end_key(id, end).await?.ok_or(NO_SUCH_KEY)?;
    Ok(Json(listed(ended, &app.meter().storage, now)))
}

const NO_SUCH_KEY: RequestFault = RequestFault::NotFound("there is no key with that id");

/// The key of that id, if operators may update or rotate it.
fn changeable(keys: &[ClientKey], id: KeyId, now_ms: u64) -> Result<&ClientKey, RequestFault> {
    let id = id.to_string();
    let key = keys.iter().find(|key| key.id == id).ok_or(NO_SUCH_KEY)?;
    let why = if key.person.is_some() {
        "this key is from a login: its holder gets a new one by logging in again, with the rights \
         in `login.grants`"
    } else if !key.lasts(now_ms) {
        "the key has expired or was revoked: create a new one"
    } else {
        return Ok(key);
    };
    Err(RequestFault::Conflict(why.to_owned()))
}

/// The keys of a family that are neither expired nor revoked.
fn lasting(keys: &[ClientKey], family: Option<KeyId>, now_ms: u64) -> Vec<KeyId> {
    let is_related = |key: &&ClientKey| key.family() == family && key.lasts(now_ms);
    let related = keys.iter().filter(is_related);
    related.filter_map(|key| KeyId::parse(&key.id)).collect()
}

fn listed(key: ClientKey, storage: &StorageMeter, now_ms: u64) -> ListedKey {
    let family = key.family().filter(|_| key.limits.storage_bytes.is_some());
    let state = if key.revoked_at.is_some() {
        "revoked"
    } else if key.lasts(now_ms) {
        "active"
    } else {
        "expired"
    };
    ListedKey {
        id: key.id,
        name: key.name,
        scopes: key.scopes,
        limits: key.limits,
        stored_bytes: family.map(|family| storage.stored(family)),
        state: state.to_owned(),
        created_at: key.created_at,
        expires_at: key.expires_at,
        revoked_at: key.revoked_at,
    }
}
