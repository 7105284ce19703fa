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

/// Marks a streamed response whose end tells the client that it has everything. If it is cut short,
/// it must end with an error.
#[derive(Clone, Copy, Debug)]
pub(super) struct WholeResponse;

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
    if !is_streamed(&response, policy.limits) {
        return response;
    }
    let is_whole = response.extensions().get::<WholeResponse>().is_some();
    let may_close = effect == RevocationEffect::Close && !is_whole;
    let (app, access) = (Arc::clone(app), access.clone());
    let lost = async move { access_lost(&app, &access, effect).await };
    response.map(|body| watched(body, lost, may_close))
}

/// Ends a body when access is `lost`: with an error, unless it `may_close`.
fn watched(
    body: Body,
    lost: impl Future<Output = AccessDenied> + Send + 'static,
    may_close: bool,
) -> Body {
    let chunks = body.into_data_stream().take_until(Box::pin(lost));
    Body::from_stream(stream::try_unfold(chunks, move |mut chunks| async move {
        match (chunks.next().await, chunks.take_result()) {
            (Some(chunk), _) => Ok(Some((chunk?, chunks))),
            (None, Some(denied)) if !may_close => Err(axum::Error::new(denied)),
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
