//! A virtual network for tests, with one address per host and injectable faults between hosts.
//!
//! A host is a network namespace with only a loopback interface. In each namespace, this process
//! listens on the other hosts' addresses, and forwards TCP and UDP traffic to the real host from
//! the sender's address. It can delay, throttle or drop that traffic. Nodes therefore need no proxy
//! settings, and nothing leaves the namespaces.
//!
//! A namespace disappears with its last thread, process and socket, so no cleanup is needed.
//! Creating one requires root or `CAP_SYS_ADMIN`. [`FabricLink`] describes the faults and their
//! limits.

mod datagrams;
mod namespace;
mod streams;
mod way;

pub use namespace::NetworkNamespace;
pub use way::FabricLink;

use datagrams::DatagramMouth;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::sync::Arc;
use streams::OnwardStreams;
use tokio::runtime::Runtime;
use tokio::sync::watch;

/// The port of the public API on every host. The admin, RPC and gossip ports follow.
pub const CLIENTS: u16 = 18_180;
pub const OPERATORS: u16 = 18_181;
pub const RPC: u16 = 18_182;
pub const GOSSIP: u16 = 18_183;

/// Maximum number of hosts.
const HOSTS_MAX: usize = 16;

/// Returns a host's IP address, which is the same in every namespace.
pub fn address(host: usize) -> IpAddr {
    Ipv4Addr::new(127, 0, 1, u8::try_from(host + 1).unwrap()).into()
}

/// A set of virtual hosts and the links between them.
#[derive(Debug)]
pub struct NetworkFabric {
    hosts: Vec<Arc<NetworkNamespace>>,
    /// The state of each link, keyed by sending and receiving host.
    ways: BTreeMap<(usize, usize), watch::Sender<FabricLink>>,
    /// Runs the tasks that forward traffic.
    carriers: Runtime,
}

impl NetworkFabric {
    /// Creates `hosts` hosts, connected by healthy links.
    ///
    /// # Errors
    ///
    /// Fails if a system call does, usually for lack of permission to create namespaces.
    pub fn new(hosts: usize) -> io::Result<Self> {
        assert!(hosts <= HOSTS_MAX);
        let hosts: Vec<_> = (0..hosts)
            .map(|_| NetworkNamespace::new().map(Arc::new))
            .collect::<Result<_, _>>()?;
        let carriers = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()?;
        let pairs = (0..hosts.len()).flat_map(|from| (0..hosts.len()).map(move |to| (from, to)));
        let ways = pairs
            .filter(|(from, to)| from != to)
            .map(|pair| (pair, watch::channel(FabricLink::Pass).0))
            .collect();
        let fabric = Self {
            hosts,
            ways,
            carriers,
        };
        fabric.lead_streams()?;
        fabric.lead_datagrams()?;
        Ok(fabric)
    }

    /// Sets the state of the one-way link from `from` to `to`.
    pub fn set(&self, from: usize, to: usize, way: FabricLink) {
        self.ways[&(from, to)].send_replace(way);
    }

    /// Sets the state of the links between two hosts, in both directions.
    pub fn set_between(&self, one: usize, other: usize, way: FabricLink) {
        self.set(one, other, way);
        self.set(other, one, way);
    }

    /// Sets the state of all links to and from `host`.
    pub fn set_around(&self, host: usize, way: FabricLink) {
        (0..self.hosts.len())
            .filter(|other| *other != host)
            .for_each(|other| self.set_between(host, other, way));
    }

    /// Clears the faults on all links.
    pub fn heal(&self) {
        self.ways.values().for_each(|way| {
            way.send_replace(FabricLink::Pass);
        });
    }

    /// Runs `act` in a host's namespace. Processes and sockets that it creates belong to that host.
    pub fn on<T: Send + 'static>(
        &self,
        host: usize,
        act: impl FnOnce() -> T + Send + 'static,
    ) -> T {
        self.hosts[host].run(act)
    }

    /// Opens a fault-free proxy to a host's port, and returns its address for clients outside the
    /// namespaces.
    pub fn door(&self, host: usize, port: u16) -> SocketAddr {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let door = listener.local_addr().unwrap();
        let onward = OnwardStreams {
            host: Arc::clone(&self.hosts[host]),
            from: address(host),
            to: (address(host), port).into(),
        };
        let fine = watch::channel(FabricLink::Pass).1;
        self.carry(listener, onward, [fine.clone(), fine]).unwrap();
        door
    }

    fn lead_streams(&self) -> io::Result<()> {
        for (from, to) in self.ways.keys().copied() {
            let listener = self.on(from, move || TcpListener::bind((address(to), RPC)))?;
            let host = Arc::clone(&self.hosts[to]);
            let onward = OnwardStreams {
                host,
                from: address(from),
                to: (address(to), RPC).into(),
            };
            self.carry(listener, onward, [self.way(from, to), self.way(to, from)])?;
        }
        Ok(())
    }

    /// Spawns a task that forwards the connections of `listener`. `ways` are the outbound and
    /// return links.
    fn carry(
        &self,
        listener: TcpListener,
        onward: OnwardStreams,
        ways: [watch::Receiver<FabricLink>; 2],
    ) -> io::Result<()> {
        listener.set_nonblocking(true)?;
        let _entered = self.carriers.enter();
        let listener = tokio::net::TcpListener::from_std(listener)?;
        drop(
            self.carriers
                .spawn(streams::carry_all(listener, onward, ways)),
        );
        Ok(())
    }

    fn lead_datagrams(&self) -> io::Result<()> {
        let _entered = self.carriers.enter();
        let mut mouths = BTreeMap::new();
        for (at, of) in self.ways.keys().copied() {
            let socket = self.on(at, move || UdpSocket::bind((address(of), GOSSIP)))?;
            socket.set_nonblocking(true)?;
            mouths.insert((at, of), Arc::new(tokio::net::UdpSocket::from_std(socket)?));
        }
        for (from, to) in self.ways.keys().copied() {
            let ear = Arc::clone(&mouths[&(from, to)]);
            let mouth = Arc::clone(&mouths[&(to, from)]);
            let mouth = DatagramMouth {
                socket: mouth,
                to: (address(to), GOSSIP).into(),
            };
            drop(
                self.carriers
                    .spawn(datagrams::carry_all(ear, mouth, self.way(from, to))),
            );
        }
        Ok(())
    }

    fn way(&self, from: usize, to: usize) -> watch::Receiver<FabricLink> {
        self.ways[&(from, to)].subscribe()
    }
}
