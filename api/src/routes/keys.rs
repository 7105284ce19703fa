//! Routes that manage the keys of clients and their scopes, for operators with a root key.

use super::body;
use super::describe::{AdminProblems, ChangeProblems};
use super::{App, DescribedRoutes};
use crate::access::{ClientKey, IssuedKey, KeyId, KeyLimits, KeyScope, NewKey, StorageMeter};
use crate::json::{parse_ending_key, parse_key_update, parse_new_key, parse_rotation};
use crate::problem::RequestFault;
use axum::Json;
use axum::body::Body;
use axum::http::HeaderMap;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::routes;

/// All keys.
#[derive(Serialize, ToSchema)]
#[schema(as = Keys)]
pub(crate) struct KeyList {
    /// Ascending by id.
    keys: Vec<KeyShape>,
}

/// A key, without its secret, which no node keeps.
#[derive(Serialize, ToSchema)]
#[schema(as = Key)]
pub(crate) struct KeyShape {
    /// Its id.
    #[schema(pattern = "^[0-9a-f]{16}$")]
    id: String,
    /// The name of the key, for people.
    name: String,
    /// The scopes that the key grants.
    #[schema(examples(json!(["read geo://", "feed"])))]
    scopes: Vec<String>,
    /// Its limits, if it has any.
    #[serde(skip_serializing_if = "KeyLimits::is_empty")]
    #[schema(required = false)]
    limits: KeyLimits,
    /// How many bytes of records the key and its predecessors have stored, if it has a storage
    /// limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    stored_bytes: Option<u64>,
    /// `active`, `expired` or `revoked`.
    #[schema(value_type = String, pattern = "^(active|expired|revoked)$")]
    state: &'static str,
    /// When the key was created, in milliseconds since the Unix epoch.
    created_at: u64,
    /// When the key expires.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    expires_at: Option<u64>,
    /// When it was revoked.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    revoked_at: Option<u64>,
}

/// A key to create.
#[derive(Deserialize, ToSchema)]
#[schema(as = NewKey)]
#[expect(dead_code, reason = "it describes what `parse_new_key` reads")]
pub(crate) struct NewKeyShape {
    /// The name of the key, for people.
    #[schema(min_length = 1, max_length = 64)]
    name: String,
    /// What it allows: `read PREFIX`, `write PREFIX` (`*` for all subjects), `sign AGENT`,
    /// `enrol NUMBER`, `feed`, `export`, `audit`, `metrics`, `operate` or `root`.
    #[schema(min_items = 1, max_items = 32, examples(json!(["read geo://", "feed"])))]
    scopes: Vec<String>,
    /// Its limits; none by default.
    limits: Option<KeyLimits>,
    /// When the key expires, in milliseconds since the Unix epoch.
    expires_at: Option<u64>,
}

/// A key to revoke.
#[derive(Deserialize, ToSchema)]
#[schema(as = EndingKey)]
#[expect(dead_code, reason = "it describes what `parse_ending_key` reads")]
pub(crate) struct EndingKeyShape {
    /// Its id.
    #[schema(pattern = "^[0-9a-f]{16}$")]
    id: String,
    /// How long the key remains valid, in milliseconds.
    grace_ms: Option<u64>,
}

/// A key that is to be rotated.
#[derive(Deserialize, ToSchema)]
#[schema(as = RotatedKey)]
#[expect(dead_code, reason = "it describes what `parse_rotation` reads")]
pub(crate) struct RotatedKeyShape {
    /// The id of the key.
    #[schema(pattern = "^[0-9a-f]{16}$")]
    id: String,
    /// How long the previous secrets remain valid, in milliseconds.
    grace_ms: Option<u64>,
    /// When the new key expires, in milliseconds since the Unix epoch; `null` for never. If
    /// omitted, it expires when the old key would have.
    expires_at: Option<u64>,
}

/// New scopes or limits for a key.
#[derive(Deserialize, ToSchema)]
#[schema(as = UpdatedKey)]
#[expect(dead_code, reason = "it describes what `parse_key_update` reads")]
pub(crate) struct UpdatedKeyShape {
    /// The id of the key.
    #[schema(pattern = "^[0-9a-f]{16}$")]
    id: String,
    /// Replaces all its scopes.
    #[schema(nullable = false, min_items = 1, max_items = 32)]
    #[schema(examples(json!(["read geo://", "feed"])))]
    scopes: Option<Vec<String>>,
    /// Replaces all its limits; `{}` lifts them.
    #[schema(nullable = false)]
    limits: Option<KeyLimits>,
}

/// The routes of this file.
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
pub(crate) async fn keys(app: App) -> Result<Json<KeyList>, RequestFault> {
    let keys = app.database()?.keys()?.keys();
    let now = app.wall_ms();
    let meter = app.meter();
    let shape = |key| KeyShape::of(key, &meter.storage, now);
    let keys = keys.into_iter().map(shape).collect();
    Ok(Json(KeyList { keys }))
}

/// Create a key. Its token is shown only in this response.
///
/// The first key must have the scope `root`, and must be created on a node's own machine. From then
/// on, the cluster accepts no request without a key.
#[utoipa::path(
    post, path = "/v1/admin/keys", tag = "admin", request_body = NewKeyShape,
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
    let new = body::order(&app, &headers, body, parse_new_key).await?;
    if database.key_ring().is_open() && !new.scopes.contains(&KeyScope::Root) {
        let why = "the first key must have the scope `root`: with it you make the others";
        return Err(RequestFault::Conflict(why.to_owned()));
    }
    let now = app.wall_ms();
    let is_taken = |key: &ClientKey| key.name == new.name && key.lasts(now);
    if database.keys().iter().any(is_taken) {
        let why = "there is a key of that name: choose another, or rotate or revoke that one";
        return Err(RequestFault::Conflict(why.to_owned()));
    }
    Ok(Json(database.issue_key(new).await?))
}

/// Change the scopes or limits of a key. Its secret does not change.
///
/// The change also applies to previous secrets that are still valid after a rotation. A feed,
/// export or upload ends if the key loses a right or gets a lower limit.
#[utoipa::path(
    post, path = "/v1/admin/keys/update", tag = "admin", request_body = UpdatedKeyShape,
    responses(
        (status = 200, description = "The updated key.", body = KeyShape),
        ChangeProblems,
    ),
)]
pub(crate) async fn update_key(
    app: App,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<KeyShape>, RequestFault> {
    let database = app.database()?.keys()?;
    let (id, update) = body::order(&app, &headers, body, parse_key_update).await?;
    let now = app.wall_ms();
    let keys = database.keys();
    let family = changeable(&keys, id, now)?.family();
    // The named key is last: once it shows the change, all of the family have it.
    for other in lasting(&keys, family, now)
        .into_iter()
        .filter(|other| *other != id)
    {
        database.update_key(other, update.clone()).await?;
    }
    let updated = database.update_key(id, update).await?.ok_or(NO_SUCH_KEY)?;
    Ok(Json(KeyShape::of(updated, &app.meter().storage, now)))
}

/// Rotate a key: give it a new secret. Previous secrets remain valid for at most `grace_ms`.
#[utoipa::path(
    post, path = "/v1/admin/keys/rotate", tag = "admin", request_body = RotatedKeyShape,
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
    let rotation = body::order(&app, &headers, body, parse_rotation).await?;
    let now = app.wall_ms();
    let before = database.keys();
    let old = changeable(&before, rotation.id, now)?;
    let expires_at = rotation.expires_at.unwrap_or(old.expires_at);
    if expires_at.is_some_and(|end| end <= now) {
        let why = "the new key would have ended already: name a later end";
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
    let end = now.saturating_add(rotation.grace_ms);
    // Those that were made anew before, too: somebody may have their secrets.
    for id in lasting(&before, family, now) {
        database.end_key(id, Some(end)).await?;
    }
    Ok(Json(issued))
}

/// Revoke a key: no node accepts it any more, and its streams end.
#[utoipa::path(
    post, path = "/v1/admin/keys/revoke", tag = "admin", request_body = EndingKeyShape,
    responses(
        (status = 200, description = "The updated key.", body = KeyShape),
        ChangeProblems,
    ),
)]
pub(crate) async fn revoke_key(
    app: App,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<KeyShape>, RequestFault> {
    let database = app.database()?.keys()?;
    let (id, grace_ms) = body::order(&app, &headers, body, parse_ending_key).await?;
    let now = app.wall_ms();
    let end = grace_ms.map(|grace| now.saturating_add(grace));
    let ended = database.end_key(id, end).await?.ok_or(NO_SUCH_KEY)?;
    Ok(Json(KeyShape::of(ended, &app.meter().storage, now)))
}

const NO_SUCH_KEY: RequestFault = RequestFault::NotFound("there is no key of that id");

/// The key of that id, if operators may update or rotate it.
fn changeable(keys: &[ClientKey], id: KeyId, now_ms: u64) -> Result<&ClientKey, RequestFault> {
    let id = id.to_string();
    let key = keys.iter().find(|key| key.id == id).ok_or(NO_SUCH_KEY)?;
    let why = if key.person.is_some() {
        "somebody logged in with this key: they log in again for another one, with what \
         `login.grants` gives them"
    } else if !key.lasts(now_ms) {
        "the key has ended: make a new one"
    } else {
        return Ok(key);
    };
    Err(RequestFault::Conflict(why.to_owned()))
}

/// The keys of a family that have not ended.
fn lasting(keys: &[ClientKey], family: Option<KeyId>, now_ms: u64) -> Vec<KeyId> {
    let is_related = |key: &&ClientKey| key.family() == family && key.lasts(now_ms);
    let related = keys.iter().filter(is_related);
    related.filter_map(|key| KeyId::parse(&key.id)).collect()
}

impl KeyShape {
    fn of(key: ClientKey, storage: &StorageMeter, now_ms: u64) -> Self {
        let family = key.family().filter(|_| key.limits.storage_bytes.is_some());
        let state = if key.revoked_at.is_some() {
            "revoked"
        } else if key.lasts(now_ms) {
            "active"
        } else {
            "expired"
        };
        let ClientKey {
            id,
            name,
            scopes,
            limits,
            created_at,
            expires_at,
            revoked_at,
            ..
        } = key;
        Self {
            id,
            name,
            scopes,
            limits,
            stored_bytes: family.map(|family| storage.stored(family)),
            state,
            created_at,
            expires_at,
            revoked_at,
        }
    }
}
