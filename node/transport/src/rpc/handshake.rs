//! The TLS handshake with callers, and the limits for callers that are not members.
//!
//! The handshake only establishes which key a caller holds. Call admission then decides which
//! requests it may make.

use crate::accept::{ConnectionFilter, TakenConnection};
use crate::rpc::certificate::key_of;
use crate::rpc::corked::CorkedStream;
use crate::rpc::credentials::Credentials;
use axum::{Extension, Router};
use cluster::NodeKey;
use cluster::timing::TLS_HANDSHAKE_DEADLINE;
use node_world::ByteStream;
use prometheus::IntCounterVec;
use std::future::{Future, pending};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncWriteExt as _;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tower::ServiceExt as _;

/// Maximum number of concurrent TLS handshakes. Further connections are rejected.
const HANDSHAKES_MAX: usize = 64;
/// Maximum number of connections from non-members: enough for greetings.
const STRANGERS_MAX: usize = 64;
/// How long a non-member may stay connected, unless it becomes a member meanwhile.
const STRANGER_STAYS: Duration = Duration::from_secs(10);

/// Accepts TLS connections from callers that present a node key. Clones share the limits.
#[derive(Clone)]
pub(crate) struct TlsHandshake {
    acceptor: TlsAcceptor,
    members: Router,
    strangers: Router,
    credentials: Arc<Credentials>,
    handshakes: Arc<Semaphore>,
    stranger_places: Arc<Semaphore>,
    refused: IntCounterVec,
}

impl TlsHandshake {
    pub(crate) fn new(
        acceptor: TlsAcceptor,
        members: Router,
        strangers: Router,
        credentials: Arc<Credentials>,
        refused: IntCounterVec,
    ) -> Self {
        let places = |max| Arc::new(Semaphore::new(max));
        let handshakes = places(HANDSHAKES_MAX);
        let stranger_places = places(STRANGERS_MAX);
        Self {
            acceptor,
            members,
            strangers,
            credentials,
            handshakes,
            stranger_places,
            refused,
        }
    }

    /// Builds the router for the holder of `key`, which picks the member or non-member services on
    /// each call. A removed node gets the member services so that it can hand over its records, but
    /// is disconnected as early as any non-member.
    fn services(&self, key: NodeKey) -> Router {
        let credentials = Arc::clone(&self.credentials);
        let members = self.members.clone();
        let strangers = self.strangers.clone();
        let services = tower::service_fn(move |call| {
            let is_admitted =
                credentials.belongs(key.node(), Some(key)) || credentials.was_removed(key.node());
            if is_admitted {
                members.clone()
            } else {
                strangers.clone()
            }
            .oneshot(call)
        });
        Router::new()
            .fallback_service(services)
            .layer(Extension(key))
    }

    /// Performs the TLS handshake, enforcing the limits on handshakes and non-member connections.
    async fn meet(&self, stream: ByteStream) -> Result<TakenConnection, TurnedAway> {
        let place = self.handshakes.try_acquire().or(Err(TurnedAway::Crowded))?;
        let shaken = timeout(TLS_HANDSHAKE_DEADLINE, self.acceptor.accept(stream))
            .await
            .or(Err(TurnedAway::Late))?;
        let mut stream = shaken.map_err(TurnedAway::Failed)?;
        drop(place);
        let shown = stream
            .get_ref()
            .1
            .peer_certificates()
            .and_then(<[_]>::split_first);
        let key = shown.and_then(|(first, others)| key_of(first, others).ok());
        let key = key.ok_or_else(|| TurnedAway::Failed(io::ErrorKind::PermissionDenied.into()))?;
        let stranger_place = if self.credentials.belongs(key.node(), Some(key)) {
            None
        } else {
            match Arc::clone(&self.stranger_places).try_acquire_owned() {
                Ok(place) => Some(place),
                Err(_) => {
                    stream.shutdown().await.ok(); // the caller is turned away either way
                    return Err(TurnedAway::Crowded);
                }
            }
        };
        let credentials = Arc::clone(&self.credentials);
        let leave = Box::pin(async move {
            until_it_belongs_no_more(&credentials, key, STRANGER_STAYS).await;
            drop(stranger_place);
        });
        Ok(TakenConnection {
            stream: ByteStream::new(CorkedStream::new(stream)),
            routes: self.services(key).into(),
            leave,
        })
    }
}

impl ConnectionFilter for TlsHandshake {
    async fn receive(self, stream: ByteStream) -> Option<TakenConnection> {
        let turned = match self.meet(stream).await {
            Ok(visit) => return Some(visit),
            Err(turned) => turned,
        };
        self.refused.with_label_values(&[turned.word()]).inc();
        if let TurnedAway::Failed(error) = turned {
            tracing::debug!(%error, "connection refused: no TLS or no node certificate");
        }
        None
    }
}

/// Why a connection was rejected.
#[derive(Debug)]
enum TurnedAway {
    /// The limit on handshakes or on non-member connections was reached.
    Crowded,
    /// The handshake took too long.
    Late,
    /// The caller does not use TLS, or presented no valid node key.
    Failed(io::Error),
}

impl TurnedAway {
    fn word(&self) -> &'static str {
        match self {
            Self::Crowded => "crowded",
            Self::Late => "late",
            Self::Failed(_) => "failed",
        }
    }
}

/// Completes when the holder of `key` is not a member, and still is not after waiting for `stays`.
fn until_it_belongs_no_more(
    credentials: &Credentials,
    key: NodeKey,
    stays: Duration,
) -> impl Future<Output = ()> + use<> {
    let mut member_keys = credentials.member_keys();
    async move {
        loop {
            if !member_keys.borrow_and_update().has(key.node(), Some(key)) {
                sleep(stays).await;
                if !member_keys.borrow_and_update().has(key.node(), Some(key)) {
                    return;
                }
            }
            if member_keys.changed().await.is_err() {
                pending::<()>().await; // the node has stopped, and its connections with it
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::rpc::handshake::*;
    use cluster::membership::ClusterKey;
    use futures_util::FutureExt as _;
    use std::collections::BTreeMap;

    #[tokio::test]
    async fn connection_ends_for_a_stranger_and_for_a_former_member() {
        let key = NodeKey([1; 32]);
        let credentials = Credentials::new(NodeKey([2; 32]).node(), &ClusterKey([3; 32]), None);
        until_it_belongs_no_more(&credentials, key, Duration::ZERO).await;

        let stays = until_it_belongs_no_more(&credentials, key, STRANGER_STAYS);
        assert!(stays.now_or_never().is_none(), "not at once");
        credentials.set_members([(key.node(), key)].into());
        let leaves = until_it_belongs_no_more(&credentials, key, Duration::ZERO);
        tokio::pin!(leaves);
        assert!(leaves.as_mut().now_or_never().is_none(), "it belongs here");
        credentials.set_members(BTreeMap::new());
        leaves.await;
    }
}
