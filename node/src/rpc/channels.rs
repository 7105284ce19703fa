//! The connections to a peer, and their limits.

use crate::rpc::corked::CorkedStream;
use crate::world::{ByteStream, Network};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio_rustls::TlsConnector;
use tonic::transport::{Channel, Endpoint, Uri};

/// How long opening a connection may take.
const CONNECT_MAX: Duration = Duration::from_secs(1);
/// How often a connection is checked with a ping, and how long the reply may take. Without it, a
/// connection that was cut would stay silent for ever.
const KEEP_ALIVE: Duration = Duration::from_secs(1);
/// How many cancelled calls are remembered at once, for [`Network::late_frames_last`], so that late
/// frames of them are ignored. A late frame of a call that is forgotten counts as an error of the
/// peer. After a thousand of those, the connection ends with all calls on it.
const GIVEN_UP_KEPT: usize = 4_096;
/// How many unread bytes of one answer may be in flight.
pub(crate) const STREAM_WINDOW: u32 = 1 << 20;
/// How many unread bytes of all answers on a connection may be in flight.
pub(crate) const CONNECTION_WINDOW: u32 = 16 << 20;
/// The most streams that are read from one peer at once; further ones wait.
pub(crate) const STREAMS_MAX: u32 = 8;
/// The most subscriptions to what a peer stores at once; further ones wait.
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
    pub(crate) control: Channel,
    pub(crate) bulk: Channel,
    /// For subscriptions, which never end.
    pub(crate) feed: Channel,
}

impl PeerChannels {
    /// Connections to `address`. They are opened when they are first used, and again when they
    /// break. With `seal`, they use TLS.
    pub(crate) fn to(
        address: SocketAddr,
        network: &Arc<dyn Network>,
        seal: Option<&Arc<ClientConfig>>,
    ) -> Self {
        let channel = || channel(address, network, seal);
        Self {
            raft: channel(),
            control: channel(),
            bulk: channel(),
            feed: channel(),
        }
    }
}

/// Makes one connection.
pub(crate) fn channel(
    address: SocketAddr,
    network: &Arc<dyn Network>,
    seal: Option<&Arc<ClientConfig>>,
) -> Channel {
    let given_up_kept = network.late_frames_last();
    let network = Arc::clone(network);
    let seal = seal.map(|seal| TlsConnector::from(Arc::clone(seal)));
    let connector = tower::service_fn(move |_: Uri| {
        let network = Arc::clone(&network);
        let seal = seal.clone();
        async move {
            let stream = network.connect(address).await?;
            let stream = match seal {
                None => stream,
                // The name is not sent, and not checked: only the key counts.
                Some(seal) => {
                    ByteStream::new(seal.connect(ServerName::from(address.ip()), stream).await?)
                }
            };
            Ok::<_, std::io::Error>(TokioIo::new(CorkedStream::new(stream)))
        }
    });
    // The name is not looked up: the connector knows the address.
    Endpoint::from_static("http://node")
        .connect_timeout(CONNECT_MAX)
        .http2_keep_alive_interval(KEEP_ALIVE)
        .keep_alive_timeout(KEEP_ALIVE)
        .keep_alive_while_idle(true)
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .http2_reset_stream_duration(given_up_kept)
        .http2_max_concurrent_reset_streams(GIVEN_UP_KEPT)
        .connect_with_connector_lazy(connector)
}
