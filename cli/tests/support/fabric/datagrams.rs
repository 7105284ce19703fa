//! Relays datagrams between hosts: receives each in place of its target, and forwards it from the
//! sender's address.

use super::way::{DelayPipe, FabricLink};
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::UdpSocket;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep_until};

/// Maximum datagram size, in bytes.
const DATAGRAM_BYTES_MAX: usize = 1 << 16;
/// Maximum datagrams in flight on a slow link. Further ones are dropped.
const ON_THEIR_WAY_MAX: usize = 256;

/// The socket that forwards datagrams, and their real destination.
#[derive(Debug)]
pub struct DatagramMouth {
    pub socket: Arc<UdpSocket>,
    pub to: SocketAddr,
}

/// Forwards datagrams from `ear` to `mouth`, delaying or dropping them as the link's state
/// requires.
pub async fn carry_all(
    ear: Arc<UdpSocket>,
    mouth: DatagramMouth,
    way: watch::Receiver<FabricLink>,
) {
    let (on_their_way, mut arriving) = mpsc::channel::<(Instant, Vec<u8>)>(ON_THEIR_WAY_MAX);
    let hear = async {
        let mut pipe = DelayPipe::new();
        let mut datagram = vec![0; DATAGRAM_BYTES_MAX];
        loop {
            // An error only means that an earlier datagram reached no socket. Treat that as packet
            // loss.
            let Ok((length, _)) = ear.recv_from(&mut datagram).await else {
                continue;
            };
            let way = *way.borrow();
            if !matches!(way, FabricLink::Cut | FabricLink::Hole) {
                on_their_way
                    .try_send((pipe.arrival(way, length), datagram[..length].to_vec()))
                    .ok();
            }
        }
    };
    let say = async {
        while let Some((at, datagram)) = arriving.recv().await {
            sleep_until(at).await;
            mouth.socket.send_to(&datagram, mouth.to).await.ok();
        }
    };
    tokio::join!(hear, say);
}
