//! Relays streams between hosts: accepts each in place of its target, and opens a new one to that
//! host.

use super::namespace::NetworkNamespace;
use super::way::{DelayPipe, FabricLink, cut, pass};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep_until};

/// Maximum bytes forwarded in one chunk.
const PIECE_BYTES: usize = 16 << 10;
const PIECES_MAX: usize = 8;

/// The real destination of forwarded TCP connections.
#[derive(Clone, Debug)]
pub struct OnwardStreams {
    pub host: Arc<NetworkNamespace>,
    /// The source address of the forwarded connections.
    pub from: IpAddr,
    pub to: SocketAddr,
}

/// Forwards every connection that `listener` accepts. `ways` are the outbound and return links.
pub async fn carry_all(
    listener: TcpListener,
    onward: OnwardStreams,
    ways: [watch::Receiver<FabricLink>; 2],
) {
    while let Ok((near, _)) = listener.accept().await {
        drop(tokio::spawn(carry(near, onward.clone(), ways.clone())));
    }
}

async fn carry(
    mut near: TcpStream,
    onward: OnwardStreams,
    [mut there, back]: [watch::Receiver<FabricLink>; 2],
) {
    let mut there_ends = there.clone();
    let mut back_ends = back.clone();
    let mut far = None;
    let whole = async {
        pass(&mut there).await;
        let far = far.insert(onward.connect().await?);
        near.set_nodelay(true)?;
        let (near_out, near_in) = near.split();
        let (far_out, far_in) = far.split();
        tokio::try_join!(pump(near_out, far_in, there), pump(far_out, near_in, back)).map(drop)
    };
    let ended = tokio::select! {
        biased;
        () = cut(&mut there_ends) => Err(io::ErrorKind::ConnectionReset.into()),
        () = cut(&mut back_ends) => Err(io::ErrorKind::ConnectionReset.into()),
        ended = whole => ended,
    };
    if ended.is_err() {
        // Closing a socket with zero linger resets the connection.
        [Some(&near), far.as_ref()]
            .into_iter()
            .flatten()
            .for_each(|stream| drop(stream.set_zero_linger()));
    }
}

impl OnwardStreams {
    async fn connect(&self) -> io::Result<TcpStream> {
        let from = SocketAddr::new(self.from, 0);
        let socket = self.host.run(move || {
            let socket = TcpSocket::new_v4()?;
            socket.bind(from)?;
            Ok::<_, io::Error>(socket)
        })?;
        let stream = socket.connect(self.to).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }
}

/// Forwards one direction of a connection, including its end of stream.
async fn pump(
    mut from: ReadHalf<'_>,
    mut to: WriteHalf<'_>,
    way: watch::Receiver<FabricLink>,
) -> io::Result<()> {
    let (on_its_way, mut arriving) = mpsc::channel::<(Instant, Vec<u8>)>(PIECES_MAX);
    let mut begin = way.clone();
    let mut end = way;
    let take = async move {
        let mut pipe = DelayPipe::new();
        loop {
            pass(&mut begin).await;
            let mut piece = vec![0; PIECE_BYTES];
            let length = from.read(&mut piece).await?;
            piece.truncate(length);
            let at = pipe.arrival(*begin.borrow(), length);
            if length == 0 || on_its_way.send((at, piece)).await.is_err() {
                return Ok(());
            }
        }
    };
    let give = async {
        while let Some((at, piece)) = arriving.recv().await {
            sleep_until(at).await;
            pass(&mut end).await;
            to.write_all(&piece).await?;
        }
        to.shutdown().await
    };
    tokio::try_join!(take, give).map(drop)
}
