//! The network of a simulated host: turmoil's streams and datagrams, with network faults for
//! datagrams.
//!
//! Connecting across a cut link hangs, as on a real network; turmoil alone would refuse at once.
//! Random faults never drop part of a stream.

use super::network_faults::NetworkFaults;
use super::traffic::{CountedStream, HostTraffic};
use node_world::{ByteStream, CallFate, DatagramSocket, Network, NetworkFuture, StreamListener};
use std::collections::BTreeSet;
use std::future::pending;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use turmoil::net::{TcpListener, TcpStream, UdpSocket};

/// The directed links between hosts that are currently cut. Clones share their state.
#[derive(Clone, Debug, Default)]
pub struct NetworkCuts(Arc<Mutex<BTreeSet<(IpAddr, IpAddr)>>>);

impl NetworkCuts {
    /// Notes whether packets from `from` to `to` are lost.
    pub fn set(&self, from: IpAddr, to: IpAddr, cut: bool) {
        let mut cuts = self.cuts();
        if cut {
            cuts.insert((from, to));
        } else {
            cuts.remove(&(from, to));
        }
    }

    /// Whether packets from `from` to `to` are lost.
    pub fn is_cut(&self, from: IpAddr, to: IpAddr) -> bool {
        self.cuts().contains(&(from, to))
    }

    fn cuts(&self) -> MutexGuard<'_, BTreeSet<(IpAddr, IpAddr)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// One host's view of the simulated network.
#[derive(Clone, Debug)]
pub struct HostNetwork {
    address: IpAddr,
    cuts: NetworkCuts,
    network_faults: NetworkFaults,
    traffic: HostTraffic,
}

impl HostNetwork {
    /// Creates the network of the host at `address`.
    pub fn new(
        address: IpAddr,
        cuts: NetworkCuts,
        network_faults: NetworkFaults,
        traffic: HostTraffic,
    ) -> Self {
        Self {
            address,
            cuts,
            network_faults,
            traffic,
        }
    }
}

impl Network for HostNetwork {
    /// Always false, which turns TLS off: its own randomness would break determinism.
    fn is_open(&self) -> bool {
        false
    }

    /// A day: longer than any run takes in real time, so that the machine's speed cannot affect the
    /// result.
    fn late_frames_last(&self) -> Duration {
        Duration::from_secs(24 * 3_600)
    }

    fn listen(&self, address: SocketAddr) -> NetworkFuture<'_, Box<dyn StreamListener>> {
        Box::pin(async move {
            Ok(Box::new(HostListener(TcpListener::bind(address).await?))
                as Box<dyn StreamListener>)
        })
    }

    fn connect(&self, address: SocketAddr) -> NetworkFuture<'_, ByteStream> {
        Box::pin(async move {
            let connected = if self.cuts.is_cut(self.address, address.ip()) {
                pending().await
            } else {
                TcpStream::connect(address).await
            };
            match connected {
                Ok(stream) => Ok(ByteStream::new(CountedStream::new(
                    stream,
                    self.traffic.clone(),
                ))),
                // The link was cut while the first packet was under way.
                Err(_) if self.cuts.is_cut(self.address, address.ip()) => pending().await,
                Err(error) => Err(error),
            }
        })
    }

    fn datagrams(&self, address: SocketAddr) -> NetworkFuture<'_, Arc<dyn DatagramSocket>> {
        Box::pin(async move {
            let socket = Arc::new(UdpSocket::bind(address).await?);
            Ok(Arc::new(HostDatagrams {
                socket,
                network_faults: self.network_faults.clone(),
                traffic: self.traffic.clone(),
            }) as Arc<dyn DatagramSocket>)
        })
    }
}

struct HostListener(TcpListener);

impl std::fmt::Debug for HostListener {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Listening")
    }
}

impl StreamListener for HostListener {
    fn accept(&mut self) -> NetworkFuture<'_, (ByteStream, SocketAddr)> {
        Box::pin(async move {
            let (stream, from) = self.0.accept().await?;
            Ok((ByteStream::new(stream), from))
        })
    }

    fn local_address(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }
}

#[derive(Debug)]
struct HostDatagrams {
    socket: Arc<UdpSocket>,
    network_faults: NetworkFaults,
    traffic: HostTraffic,
}

impl DatagramSocket for HostDatagrams {
    fn send<'a>(&'a self, datagram: &'a [u8], to: SocketAddr) -> NetworkFuture<'a, ()> {
        Box::pin(async move {
            self.traffic.count(datagram.len());
            let copies = match self.network_faults.next_datagram(to.ip()) {
                CallFate::LoseRequest | CallFate::LoseAnswer => 0,
                CallFate::Deliver => 1,
                CallFate::Duplicate => 2,
                CallFate::Delay(time) => {
                    let socket = Arc::clone(&self.socket);
                    let datagram = datagram.to_vec();
                    tokio::spawn(async move {
                        tokio::time::sleep(time).await;
                        socket.send_to(&datagram, to).await.ok(); // lost, as datagrams may be
                    });
                    0
                }
            };
            for _ in 0..copies {
                self.socket.send_to(datagram, to).await?;
            }
            Ok(())
        })
    }

    fn receive<'a>(&'a self, buffer: &'a mut [u8]) -> NetworkFuture<'a, (usize, SocketAddr)> {
        Box::pin(async move { self.socket.recv_from(buffer).await })
    }

    fn local_address(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }
}
