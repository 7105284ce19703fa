//! Identifies clients without a key by their network address.

use std::net::{IpAddr, Ipv6Addr};

/// Mask for the /64 prefix of an IPv6 address, since one client may control the whole network.
const NETWORK_BITS: u128 = u128::MAX << 64;

/// A client's IPv4 address or IPv6 /64 network. Clients behind a proxy share the proxy's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClientNetwork(IpAddr);

impl From<IpAddr> for ClientNetwork {
    fn from(address: IpAddr) -> Self {
        Self(match address.to_canonical() {
            IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() & NETWORK_BITS).into(),
            address @ IpAddr::V4(_) => address,
        })
    }
}
