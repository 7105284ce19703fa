//! The server for RPCs from other nodes. It does not interpret the calls.

use super::credentials::Credentials;
use super::service::RpcService;
use crate::accept;
use crate::rpc::admission::CallAdmission;
use crate::rpc::channels::{CONNECTION_WINDOW, STREAM_WINDOW};
use crate::rpc::handshake::TlsHandshake;
use crate::traces::trace_calls;
use ::cluster::timing::{CALLER_PING_DEADLINE, CALLER_PING_EVERY};
use axum::Router;
use futures_util::future::BoxFuture;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use hyper_util::server::conn::auto;
use node_world::{Network, StreamListener};
use prometheus::IntCounterVec;
use proto::limits::MESSAGE_BYTES_MAX;
use proto::wire::control_server::ControlServer;
use proto::wire::data_server::DataServer;
use proto::wire::raft_server::RaftServer;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio_rustls::TlsAcceptor;
use tonic::service::Routes;

/// Maximum number of open connections: four for each of about 250 peers.
const CONNECTIONS_MAX: usize = 1024;
/// Maximum number of concurrent calls on one connection.
const CALLS_MAX: u32 = 256;
/// Maximum size of a message from a non-member, in bytes: enough for a greeting.
const STRANGERS_MESSAGE_BYTES_MAX: usize = 4 << 10;

/// An RPC server that is bound to its address but is not serving yet.
#[derive(Debug)]
pub struct RpcServer {
    listener: Box<dyn StreamListener>,
}

impl RpcServer {
    /// Binds `address`; port 0 lets the network choose.
    ///
    /// # Errors
    ///
    /// Fails if the address cannot be bound.
    pub async fn bind(network: &dyn Network, address: SocketAddr) -> io::Result<Self> {
        Ok(Self {
            listener: network.listen(address).await?,
        })
    }

    /// Returns the address on which the server listens.
    ///
    /// # Errors
    ///
    /// Fails if the socket's address cannot be read.
    pub fn address(&self) -> io::Result<SocketAddr> {
        self.listener.local_address()
    }

    /// Serves calls until `stop` is set, then finishes the calls in flight. Dropping the future
    /// closes every connection.
    ///
    /// If the credentials have a certificate, callers without one are refused; `refused` counts
    /// them, by reason.
    pub fn serve(
        self,
        service: Arc<dyn RpcService>,
        credentials: Arc<Credentials>,
        refused: IntCounterVec,
        stop: watch::Receiver<bool>,
    ) -> BoxFuture<'static, ()> {
        let sealed = credentials
            .certificate()
            .map(|certificate| TlsAcceptor::from(certificate.server()));
        let door = CallAdmission::new(service, Arc::clone(&credentials), stop.clone());
        let members = trace_calls(router(&door, MESSAGE_BYTES_MAX));
        // Unread responses need no timeout here: HTTP/2 pings detect a dead peer.
        let limits = (CONNECTIONS_MAX, Duration::MAX);
        Box::pin(async move {
            match sealed {
                None => {
                    let routes = accept::ServedRoutes::from(members);
                    accept::run(self.listener, http(), routes, limits, || false, stop).await;
                }
                Some(acceptor) => {
                    let strangers = router(&door, STRANGERS_MESSAGE_BYTES_MAX);
                    let sealed =
                        TlsHandshake::new(acceptor, members, strangers, credentials, refused);
                    accept::run(self.listener, http(), sealed, limits, || false, stop).await;
                }
            }
        })
    }
}

/// Builds the gRPC services on top of `door`, limiting requests to `message_bytes_max`.
fn router(door: &CallAdmission, message_bytes_max: usize) -> Router {
    let routes =
        Routes::new(RaftServer::new(door.clone()).max_decoding_message_size(message_bytes_max))
            .add_service(
                ControlServer::new(door.clone()).max_decoding_message_size(message_bytes_max),
            )
            .add_service(
                DataServer::new(door.clone()).max_decoding_message_size(message_bytes_max),
            );
    routes.into_axum_router()
}

/// Configures an HTTP/2-only server. It sends no `Date` header, which no client reads and which
/// would use the system clock.
fn http() -> auto::Builder<TokioExecutor> {
    let mut http = auto::Builder::new(TokioExecutor::new()).http2_only();
    http.http2()
        .auto_date_header(false)
        .timer(TokioTimer::new())
        .keep_alive_interval(CALLER_PING_EVERY)
        .keep_alive_timeout(CALLER_PING_DEADLINE)
        .max_concurrent_streams(CALLS_MAX)
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW);
    http
}
