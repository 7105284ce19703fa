//! Hosts, seeds and zones, as settings spell them.
//!
//! This module parses host names and never resolves them.

use super::kind::{SettingKind, SettingValue};
use proto::limits::{HOST_BYTES_MAX, NAME_BYTES_MAX};
use std::fmt;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};

/// An IP address or a host name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostAddress(String);

impl HostAddress {
    /// The host that `text` names: an IP address without brackets, or letters, digits, dots, dashes
    /// and underscores.
    pub fn parse(text: &str) -> Option<Self> {
        let is_name = is_word(text, HOST_BYTES_MAX);
        (is_name || text.parse::<IpAddr>().is_ok()).then(|| Self(text.to_owned()))
    }

    /// Returns the host as it was written.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for HostAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The gossip address of a node to contact first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeedAddress {
    /// The seed's host name or IP address.
    pub host: HostAddress,
    /// The seed's gossip port, never 0.
    pub port: u16,
}

impl SeedAddress {
    fn parse(text: &str) -> Option<Self> {
        let (host, port) = text.rsplit_once(':')?;
        let port = port.parse().ok().filter(|port| *port > 0)?;
        let host = match host
            .strip_prefix('[')
            .and_then(|host| host.strip_suffix(']'))
        {
            Some(address) => address
                .parse::<Ipv6Addr>()
                .ok()
                .map(|_| HostAddress(address.to_owned()))?,
            None => HostAddress::parse(host).filter(|_| !host.contains(':'))?,
        };
        Some(Self { host, port })
    }
}

impl fmt::Display for SeedAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if host.as_str().contains(':') {
            write!(f, "[{host}]:{port}")
        } else {
            write!(f, "{host}:{port}")
        }
    }
}

/// The gossip addresses of nodes to contact first, in the order given.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SeedAddresses(pub Vec<SeedAddress>);

impl SeedAddresses {
    /// Maximum number of seeds.
    pub const MAX: usize = 64;

    /// Creates a seed list from socket addresses.
    pub fn at(addresses: impl IntoIterator<Item = SocketAddr>) -> Self {
        let seed = |address: SocketAddr| SeedAddress {
            host: HostAddress(address.ip().to_string()),
            port: address.port(),
        };
        Self(addresses.into_iter().map(seed).collect())
    }
}

impl SettingValue for SeedAddresses {
    const BLANK: Self = Self(Vec::new());

    fn read(text: &str, _kind: SettingKind) -> Option<Self> {
        let seeds = text
            .split(',')
            .map(|seed| SeedAddress::parse(seed.trim()))
            .collect::<Option<Vec<_>>>()?;
        (seeds.len() <= Self::MAX).then_some(Self(seeds))
    }

    fn show(&self, _kind: SettingKind) -> String {
        self.0
            .iter()
            .map(SeedAddress::to_string)
            .collect::<Vec<_>>()
            .join(",")
    }
}

impl SettingValue for HostAddress {
    const BLANK: Self = Self(String::new());

    fn read(text: &str, _kind: SettingKind) -> Option<Self> {
        Self::parse(text)
    }

    fn show(&self, _kind: SettingKind) -> String {
        self.to_string()
    }
}

/// The name of a place where nodes fail together: a rack, a room, a data centre.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ZoneName(String);

impl ZoneName {
    /// The zone that `text` names: letters, digits, dots, dashes and underscores.
    pub fn parse(text: &str) -> Option<Self> {
        is_word(text, NAME_BYTES_MAX).then(|| Self(text.to_owned()))
    }

    /// Returns the zone's name.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl SettingValue for ZoneName {
    const BLANK: Self = Self(String::new());

    fn read(text: &str, _kind: SettingKind) -> Option<Self> {
        Self::parse(text)
    }

    fn show(&self, _kind: SettingKind) -> String {
        self.0.clone()
    }
}

fn is_word(text: &str, bytes_max: usize) -> bool {
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'_');
    (1..=bytes_max).contains(&text.len()) && text.bytes().all(fits)
}

#[test]
fn seeds_read_back_as_shown_and_malformed_ones_are_refused() {
    let text = "db-1:18183,10.0.0.2:1,[fd00::3]:18183";
    let seeds = SeedAddresses::read(
        "db-1:18183, 10.0.0.2:1 ,[fd00::3]:18183",
        SettingKind::Seeds,
    )
    .unwrap();
    assert_eq!(seeds.show(SettingKind::Seeds), text);
    assert_eq!(SeedAddresses::read(text, SettingKind::Seeds), Some(seeds));
    let many = ["a:1"; SeedAddresses::MAX + 1].join(",");
    for wrong in [
        "",
        "db-1",
        "db-1:0",
        "db-1:65536",
        ":1",
        "a:1,",
        "fd00::3:18183",
        "[db-1]:1",
        "a b:1",
        &many,
    ] {
        assert_eq!(
            SeedAddresses::read(wrong, SettingKind::Seeds),
            None,
            "{wrong}"
        );
    }
}

#[test]
fn a_host_is_an_address_or_a_name() {
    for host in ["10.0.0.1", "fd00::1", "db-1.example.com", "node_1"] {
        assert_eq!(HostAddress::parse(host).unwrap().as_str(), host);
    }
    for wrong in ["", "10.0.0.1:1", "[fd00::1]", "a/b", "é"] {
        assert_eq!(HostAddress::parse(wrong), None, "{wrong}");
    }
}
