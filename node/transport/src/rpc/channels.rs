//! The connections to a peer, and their limits.

use crate::rpc::corked::CorkedStream;
use crate::rpc::link::PeerLink;
use ::cluster::timing::{CONNECT_DEADLINE, KEEP_ALIVE, ZONE_KEEP_ALIVE};
use hyper_util::rt::TokioIo;
use node_world::{ByteStream, Network};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio_rustls::TlsConnector;
use tonic::transport::{Channel, Endpoint, Uri};

/// Maximum number of cancelled calls to remember, each for [`Network::late_frames_last`], so that
/// their late frames are ignored. A late frame of a forgotten call counts as a protocol error.
/// After a thousand such errors, the connection is closed and all its calls fail.
const GIVEN_UP_KEPT: usize = 4_096;
/// A Raft message of at least this many bytes is large. It takes a quarter of a second at 1 Mbit/s.
pub const RAFT_LARGE_BYTES: usize = 32 << 10;
/// HTTP/2 flow-control window per stream: the maximum unread bytes in flight.
pub(crate) const STREAM_WINDOW: u32 = 1 << 20;
/// HTTP/2 flow-control window per connection: the maximum unread bytes in flight on all its
/// streams.
pub(crate) const CONNECTION_WINDOW: u32 = 16 << 20;
/// Maximum number of streams read from one peer concurrently; further ones wait.
pub(crate) const STREAMS_MAX: u32 = 8;
/// Maximum number of concurrent subscriptions to one peer's records; further ones wait.
pub(crate) const FOLLOWED_MAX: u32 = 12;
const _: () = assert!(
    FOLLOWED_MAX * STREAM_WINDOW < CONNECTION_WINDOW,
    "an unread subscription must not delay another one"
);
const _: () = assert!(
    STREAMS_MAX * STREAM_WINDOW < CONNECTION_WINDOW,
    "unread streams must not delay calls"
);

/// The connections to one peer. Traffic on one of them does not delay the others.
#[derive(Clone, Debug)]
pub(crate) struct PeerChannels {
    pub(crate) raft: Channel,
    /// The connection for large Raft messages, so that heartbeats do not wait behind them.
    pub(crate) raft_large: Channel,
    pub(crate) control: Channel,
    pub(crate) bulk: Channel,
    /// The connection for subscriptions, which stay open indefinitely.
    pub(crate) feed: Channel,
}

/// When a connection is checked with pings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KeepAlive {
    /// Ping even while idle. Used within a zone.
    Always,
    /// Ping only during calls. Used between zones, where an idle connection must cost nothing.
    DuringCalls,
    /// Never ping. Used for a connection that carries a single call.
    Never,
}

impl PeerChannels {
    /// Creates all five connections by calling `channel` for each.
    pub(crate) fn of(channel: impl Fn() -> Channel) -> Self {
        Self {
            raft: channel(),
            raft_large: channel(),
            control: channel(),
            bulk: channel(),
            feed: channel(),
        }
    }
}

/// Creates a channel that connects on first use and reconnects after a failure. Uses TLS if `seal`
/// is given.
pub(crate) fn channel(
    (address, link): (SocketAddr, &Arc<PeerLink>),
    network: &Arc<dyn Network>,
    seal: Option<&Arc<ClientConfig>>,
    keep_alive: KeepAlive,
) -> Channel {
    let link = Arc::clone(link);
    let given_up_kept = network.late_frames_last();
    let network = Arc::clone(network);
    let seal = seal.map(|seal| TlsConnector::from(Arc::clone(seal)));
    let connector = tower::service_fn(move |_: Uri| {
        let network = Arc::clone(&network);
        let seal = seal.clone();
        let link = Arc::clone(&link);
        async move {
            let stream = link.counted(network.connect(address).await?);
            let stream = match seal {
                None => stream,
                // The server name is neither sent nor checked: only the key matters.
                Some(seal) => {
                    ByteStream::new(seal.connect(ServerName::from(address.ip()), stream).await?)
                }
            };
            Ok::<_, std::io::Error>(TokioIo::new(CorkedStream::new(stream)))
        }
    });
    // This host name is a placeholder: the connector already has the address.
    let endpoint = Endpoint::from_static("http://node").connect_timeout(CONNECT_DEADLINE);
    let pinged = |endpoint: Endpoint, time| {
        (endpoint.http2_keep_alive_interval(time)).keep_alive_timeout(time)
    };
    let endpoint = match keep_alive {
        KeepAlive::Always => pinged(endpoint, KEEP_ALIVE).keep_alive_while_idle(true),
        KeepAlive::DuringCalls => pinged(endpoint, ZONE_KEEP_ALIVE.into()),
        KeepAlive::Never => endpoint,
    };
    endpoint
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .http2_reset_stream_duration(given_up_kept)
        .http2_max_concurrent_reset_streams(GIVEN_UP_KEPT)
        .connect_with_connector_lazy(connector)
}
