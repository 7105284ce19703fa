//! Ends the requests of a key that is revoked, expires or loses rights while they are under way.

use super::context::{HandlerState, SharedState};
use super::policy::{RevocationEffect, RoutePolicy};
use super::reply::is_streamed;
use crate::access::{Access, AccessDenied};
use crate::problem::RequestFault;
use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use futures_util::{StreamExt as _, stream};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// How often the key of a request under way is checked.
const CHECK_EVERY: Duration = Duration::from_millis(500);
/// The delay of [`RevocationEffect::AbortLater`].
const GRACE: Duration = Duration::from_secs(5);

/// Waits for a response, and streams its body, only for as long as `access` is valid.
pub(super) async fn while_admitted(
    app: &SharedState,
    access: &Access,
    policy: RoutePolicy,
    response: Pin<&mut impl Future<Output = Response>>,
) -> Response {
    let effect = policy.revocation;
    if effect == RevocationEffect::None {
        return response.await;
    }
    let response = tokio::select! {
        biased;
        response = response => response,
        denied = access_lost(app, access, effect) => RequestFault::from(denied).into_response(),
    };
    match is_streamed(&response, policy.limits) {
        true => response.map(|body| watched(body, Arc::clone(app), access.clone(), effect)),
        false => response,
    }
}

fn watched(body: Body, app: SharedState, access: Access, effect: RevocationEffect) -> Body {
    let lost = Box::pin(async move { access_lost(&app, &access, effect).await });
    let chunks = body.into_data_stream().take_until(lost);
    Body::from_stream(stream::try_unfold(chunks, move |mut chunks| async move {
        match (chunks.next().await, chunks.take_result()) {
            (Some(chunk), _) => Ok(Some((chunk?, chunks))),
            (None, Some(denied)) if effect != RevocationEffect::Close => {
                Err(axum::Error::new(denied))
            }
            (None, _) => Ok(None),
        }
    }))
}

/// Completes when a request with this access must end.
async fn access_lost(
    app: &HandlerState,
    access: &Access,
    effect: RevocationEffect,
) -> AccessDenied {
    loop {
        if let Err(denied) = app.readmit(access) {
            if effect == RevocationEffect::AbortLater {
                sleep(GRACE).await;
            }
            return denied;
        }
        sleep(CHECK_EVERY).await;
    }
}
