//! The addresses under which clients and other nodes reach this one: the ports that it listens on,
//! at the host in `advertise_host`.
//!
//! The host is resolved periodically, since its address can change. A loopback address is never
//! advertised to nodes on other machines, though `/etc/hosts` often gives one for the machine's own
//! name. The node then advertises the address from which this machine reaches the others.

use crate::gossip::{self, AdvertisedAddresses};
use crate::settings::{HostAddress, SeedAddresses, Settings};
use node_world::Network;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

/// How often `advertise_host` is resolved.
const LOOK_UP_PERIOD: Duration = Duration::from_secs(5);
/// Timeout for resolving `advertise_host`.
const LOOK_UP_MAX: Duration = Duration::from_secs(5);

/// The host to advertise cannot be resolved. Correct `advertise_host`, or the name service.
#[derive(Debug, thiserror::Error)]
#[error("advertise_host: cannot resolve {host}")]
pub struct UnknownHost {
    host: String,
    #[source]
    source: io::Error,
}

/// Finds the addresses at which clients and other nodes can reach this node.
#[derive(Clone, Debug)]
pub struct Advertiser {
    host: Option<HostAddress>,
    seeds: SeedAddresses,
    bound: AdvertisedAddresses,
    network: Arc<dyn Network>,
}

impl Advertiser {
    /// Creates an advertiser for a node that listens at `bound`, with the ports actually assigned.
    pub fn new(
        settings: &Settings,
        network: &Arc<dyn Network>,
        bound: AdvertisedAddresses,
    ) -> Self {
        let host = settings.advertise_host.clone();
        let seeds = settings.seeds.clone();
        Self {
            host,
            seeds,
            bound,
            network: Arc::clone(network),
        }
    }

    /// The addresses to advertise now. `known` was advertised before, and stays as long as the host
    /// still resolves to it; `others` are the live nodes.
    ///
    /// # Errors
    ///
    /// [`UnknownHost`] if `advertise_host` cannot be resolved.
    pub async fn find(
        &self,
        known: Option<IpAddr>,
        others: &[SocketAddr],
    ) -> Result<AdvertisedAddresses, UnknownHost> {
        let named = self.named().await?;
        let known = known.filter(|known| named.contains(known));
        let elsewhere = known.iter().chain(&named).copied().find(|ip| !is_here(*ip));
        let ip = match elsewhere {
            Some(ip) => ip,
            None => match self.seen_from(others).await {
                Some(ip) => ip,
                None => named
                    .first()
                    .copied()
                    .filter(|ip| !ip.is_unspecified())
                    .unwrap_or(Ipv4Addr::LOCALHOST.into()),
            },
        };
        Ok(self.at(ip))
    }

    /// Keeps `advertised` up to date until gossip ends.
    pub async fn follow(
        self,
        advertised: watch::Sender<AdvertisedAddresses>,
        mut gossip: watch::Receiver<gossip::GossipView>,
    ) {
        loop {
            let ip = advertised.borrow().rpc.ip();
            // A loopback address does harm only once there is another node: react to that at once.
            let is_misleading = is_here(ip) && !self.bound.rpc.ip().is_loopback();
            tokio::select! {
                biased;
                changed = gossip.changed(), if is_misleading => if changed.is_err() { return },
                () = sleep(LOOK_UP_PERIOD) => {}
            }
            let others: Vec<_> = gossip
                .borrow_and_update()
                .alive
                .values()
                .map(|other| other.gossip)
                .collect();
            match timeout(LOOK_UP_MAX, self.find(Some(ip), &others)).await {
                Ok(Ok(found)) => self.publish(found, &advertised),
                Ok(Err(error)) => {
                    tracing::warn!(%error, "cannot resolve advertise_host; using the last address")
                }
                Err(_) => tracing::warn!("resolving advertise_host timed out"),
            }
        }
    }

    fn publish(&self, found: AdvertisedAddresses, advertised: &watch::Sender<AdvertisedAddresses>) {
        let is_new = advertised.send_if_modified(|known| std::mem::replace(known, found) != found);
        if is_new {
            tracing::info!(
                rpc = %found.rpc,
                gossip = %found.gossip,
                "advertised addresses changed"
            );
        }
    }

    /// Resolves `advertise_host`, or returns the listen address if that setting is unset.
    async fn named(&self) -> Result<Vec<IpAddr>, UnknownHost> {
        let Some(host) = &self.host else {
            return Ok(vec![self.bound.rpc.ip()]);
        };
        let unknown = |source| UnknownHost {
            host: host.to_string(),
            source,
        };
        let found = self
            .network
            .resolve(host.as_str(), 0)
            .await
            .map_err(unknown)?;
        if found.is_empty() {
            Err(unknown(io::ErrorKind::NotFound.into()))
        } else {
            Ok(found.iter().map(SocketAddr::ip).collect())
        }
    }

    /// The address of this machine as nodes on other machines see it; `None` if there are none, or
    /// if this node listens on loopback only.
    async fn seen_from(&self, others: &[SocketAddr]) -> Option<IpAddr> {
        let listens_at = self.bound.rpc.ip();
        if !listens_at.is_unspecified() {
            return Some(listens_at).filter(|ip| !is_here(*ip));
        }
        let mut others = others.to_vec();
        for seed in &self.seeds.0 {
            others.extend(
                self.network
                    .resolve(seed.host.as_str(), seed.port)
                    .await
                    .unwrap_or_default(),
            );
        }
        for other in others.into_iter().filter(|other| !is_here(other.ip())) {
            if let Ok(ip) = self.network.source_towards(other).await
                && !is_here(ip)
            {
                if let Some(host) = &self.host {
                    tracing::warn!(
                        "advertise_host: {host} is an address that only this machine reaches, so \
                         {ip} is advertised: correct the line of {host} in /etc/hosts, or set \
                         advertise_host to an address"
                    );
                }
                return Some(ip);
            }
        }
        None
    }

    /// Returns the listen addresses with `ip` as their host. If `advertise_host` is unset, only
    /// wildcard addresses such as `0.0.0.0` are replaced.
    fn at(&self, ip: IpAddr) -> AdvertisedAddresses {
        let at = |address: SocketAddr| match &self.host {
            None if !address.ip().is_unspecified() => address,
            Some(_) | None => SocketAddr::new(ip, address.port()),
        };
        AdvertisedAddresses {
            clients: at(self.bound.clients),
            rpc: at(self.bound.rpc),
            gossip: at(self.bound.gossip),
        }
    }
}

/// Whether `ip` is reachable only from this machine.
fn is_here(ip: IpAddr) -> bool {
    ip.is_loopback() || ip.is_unspecified()
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_world::{ByteStream, DatagramSocket, MachineNetwork, NetworkFuture, StreamListener};

    const HERE: [u8; 4] = [127, 0, 1, 1];
    const LAN: [u8; 4] = [10, 0, 0, 1];
    const EVERYWHERE: [u8; 4] = [0, 0, 0, 0];

    /// A machine whose name resolves to these addresses, and which reaches others from [`LAN`].
    #[derive(Debug)]
    struct NamedMachine(Vec<[u8; 4]>);

    impl Network for NamedMachine {
        fn is_open(&self) -> bool {
            true
        }

        fn listen(&self, address: SocketAddr) -> NetworkFuture<'_, Box<dyn StreamListener>> {
            MachineNetwork.listen(address)
        }

        fn connect(&self, address: SocketAddr) -> NetworkFuture<'_, ByteStream> {
            MachineNetwork.connect(address)
        }

        fn datagrams(&self, address: SocketAddr) -> NetworkFuture<'_, Arc<dyn DatagramSocket>> {
            MachineNetwork.datagrams(address)
        }

        fn resolve<'a>(&'a self, _: &'a str, port: u16) -> NetworkFuture<'a, Vec<SocketAddr>> {
            Box::pin(async move {
                Ok(self
                    .0
                    .iter()
                    .map(|ip| SocketAddr::from((*ip, port)))
                    .collect())
            })
        }

        fn source_towards(&self, _: SocketAddr) -> NetworkFuture<'_, IpAddr> {
            Box::pin(async { Ok(LAN.into()) })
        }
    }

    fn bound(clients: [u8; 4], nodes: [u8; 4]) -> AdvertisedAddresses {
        let at = |ip: [u8; 4], port| SocketAddr::from((ip, port));
        AdvertisedAddresses {
            clients: at(clients, 1),
            rpc: at(nodes, 2),
            gossip: at(nodes, 3),
        }
    }

    /// The address that a node advertises if it listens for other nodes at `nodes`. Its name
    /// resolves to `names`, and the nodes in `others` are live.
    async fn found(
        names: &[[u8; 4]],
        nodes: [u8; 4],
        known: Option<[u8; 4]>,
        others: &[[u8; 4]],
    ) -> IpAddr {
        let settings = Settings {
            advertise_host: HostAddress::parse("db-1"),
            ..Settings::default()
        };
        let network: Arc<dyn Network> = Arc::new(NamedMachine(names.to_vec()));
        let others: Vec<_> = others
            .iter()
            .map(|ip| SocketAddr::from((*ip, 18183)))
            .collect();
        let advertiser = Advertiser::new(&settings, &network, bound(EVERYWHERE, nodes));
        let found = advertiser
            .find(known.map(IpAddr::from), &others)
            .await
            .unwrap();
        assert_eq!([found.clients.ip(), found.gossip.ip()], [found.rpc.ip(); 2]);
        found.rpc.ip()
    }

    #[tokio::test]
    async fn listen_addresses_are_advertised_if_no_host_is_set() {
        let network: Arc<dyn Network> = Arc::new(MachineNetwork);
        for (listens, advertised) in [
            ((LAN, LAN), (LAN, LAN)),
            ((EVERYWHERE, LAN), (LAN, LAN)),
            ((HERE, HERE), (HERE, HERE)),
        ] {
            let advertiser =
                Advertiser::new(&Settings::default(), &network, bound(listens.0, listens.1));
            assert_eq!(
                advertiser.find(None, &[]).await.unwrap(),
                bound(advertised.0, advertised.1)
            );
        }
    }

    #[tokio::test]
    async fn loopback_is_never_advertised_to_other_machines() {
        let other = [10, 0, 0, 2];
        assert_eq!(
            found(&[HERE], EVERYWHERE, None, &[other]).await,
            IpAddr::from(LAN)
        );
        assert_eq!(
            found(&[HERE, [10, 0, 0, 9]], EVERYWHERE, None, &[other]).await,
            IpAddr::from([10, 0, 0, 9])
        );
        assert_eq!(
            found(&[HERE], [10, 0, 0, 7], None, &[]).await,
            IpAddr::from([10, 0, 0, 7]),
            "where it listens"
        );
        assert_eq!(
            found(&[HERE], EVERYWHERE, None, &[HERE]).await,
            IpAddr::from(HERE),
            "all are on this machine"
        );
        assert_eq!(
            found(&[HERE], HERE, None, &[other]).await,
            IpAddr::from(HERE),
            "it listens to nobody else"
        );
    }

    #[tokio::test]
    async fn an_advertised_address_stays_while_the_host_resolves_to_it() {
        let one = [10, 0, 0, 7];
        let other = [10, 0, 0, 8];
        assert_eq!(
            found(&[one, other], EVERYWHERE, Some(other), &[]).await,
            IpAddr::from(other)
        );
        assert_eq!(
            found(&[one], EVERYWHERE, Some(other), &[]).await,
            IpAddr::from(one)
        );
    }

    #[tokio::test]
    async fn an_unknown_host_is_refused_with_the_name_of_the_setting() {
        let settings = Settings {
            advertise_host: HostAddress::parse("no-such-host.invalid"),
            ..Settings::default()
        };
        let network: Arc<dyn Network> = Arc::new(MachineNetwork);
        let unknown = Advertiser::new(&settings, &network, bound(LAN, LAN))
            .find(None, &[])
            .await
            .unwrap_err();
        assert_eq!(
            unknown.to_string(),
            "advertise_host: cannot resolve no-such-host.invalid"
        );
    }
}
