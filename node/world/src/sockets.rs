//! The system's sockets.

use super::network::{ByteStream, DatagramSocket, Network, NetworkFuture, StreamListener};
use crate::open_files;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use tokio::net::{TcpListener, TcpStream, UdpSocket};

/// How much of a response the kernel holds unsent. By default that grows to megabytes, and a write
/// then waits until a third has left, so that a slow client would look as if it had stalled.
#[cfg(target_os = "linux")]
const UNSENT_BYTES_MAX: u32 = 256 << 10;

/// The real network, using the operating system's TCP and UDP sockets.
#[derive(Clone, Copy, Debug)]
pub struct MachineNetwork;

impl Network for MachineNetwork {
    fn is_open(&self) -> bool {
        true
    }

    fn listen(&self, address: SocketAddr) -> NetworkFuture<'_, Box<dyn StreamListener>> {
        Box::pin(async move {
            Ok(Box::new(TcpListener::bind(address).await?) as Box<dyn StreamListener>)
        })
    }

    fn connect(&self, address: SocketAddr) -> NetworkFuture<'_, ByteStream> {
        Box::pin(async move {
            let stream = TcpStream::connect(address).await?;
            stream.set_nodelay(true)?;
            Ok(ByteStream::new(stream))
        })
    }

    fn datagrams(&self, address: SocketAddr) -> NetworkFuture<'_, Arc<dyn DatagramSocket>> {
        Box::pin(
            async move { Ok(Arc::new(UdpSocket::bind(address).await?) as Arc<dyn DatagramSocket>) },
        )
    }

    fn source_towards(&self, to: SocketAddr) -> NetworkFuture<'_, IpAddr> {
        Box::pin(async move {
            let any: IpAddr = if to.is_ipv4() {
                Ipv4Addr::UNSPECIFIED.into()
            } else {
                Ipv6Addr::UNSPECIFIED.into()
            };
            let socket = UdpSocket::bind((any, 0)).await?;
            socket.connect(to).await?; // the system only picks a route
            Ok(socket.local_addr()?.ip())
        })
    }

    fn resolve<'a>(&'a self, host: &'a str, port: u16) -> NetworkFuture<'a, Vec<SocketAddr>> {
        Box::pin(async move {
            let addresses: Vec<_> = tokio::net::lookup_host((host, port)).await?.collect();
            if addresses.is_empty() {
                Err(io::ErrorKind::NotFound.into())
            } else {
                Ok(addresses)
            }
        })
    }
}

impl StreamListener for TcpListener {
    fn accept(&mut self) -> NetworkFuture<'_, (ByteStream, SocketAddr)> {
        Box::pin(async move {
            let (stream, from) = Self::accept(self).await?;
            if !open_files::has_room(&stream) {
                return Err(io::Error::other(
                    "too many files are open, and the rest are reserved for the log",
                ));
            }
            stream.set_nodelay(true)?;
            #[cfg(target_os = "linux")]
            socket2::SockRef::from(&stream).set_tcp_notsent_lowat(UNSENT_BYTES_MAX)?;
            Ok((ByteStream::new(stream), from))
        })
    }

    fn local_address(&self) -> io::Result<SocketAddr> {
        self.local_addr()
    }
}

impl DatagramSocket for UdpSocket {
    fn send<'a>(&'a self, datagram: &'a [u8], to: SocketAddr) -> NetworkFuture<'a, ()> {
        Box::pin(async move { self.send_to(datagram, to).await.map(drop) })
    }

    fn receive<'a>(&'a self, buffer: &'a mut [u8]) -> NetworkFuture<'a, (usize, SocketAddr)> {
        Box::pin(async move { self.recv_from(buffer).await })
    }

    fn local_address(&self) -> io::Result<SocketAddr> {
        self.local_addr()
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn the_kernel_keeps_little_of_what_a_client_has_not_read() {
    use tokio::io::AsyncWriteExt as _;
    let mut listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let _client = TcpStream::connect(listener.local_addr().unwrap()).await;
    let (mut stream, _) = StreamListener::accept(&mut listener).await.unwrap();
    let mut written = 0;
    let stall = std::time::Duration::from_millis(100);
    while let Ok(count) = tokio::time::timeout(stall, stream.write(&[0; 16_384])).await {
        written += count.unwrap();
    }
    assert!(written < 4 * UNSENT_BYTES_MAX as usize, "{written}");
}
