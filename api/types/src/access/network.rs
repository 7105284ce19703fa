//! What tells clients apart that have no key.

use std::net::{IpAddr, Ipv6Addr};

/// The bits of an IPv6 address that name a network: a client may have every address in it.
const NETWORK_BITS: u128 = u128::MAX << 64;

/// The network from which a client comes. Behind a proxy all clients have that of the proxy.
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
