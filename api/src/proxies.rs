//! Trusted load balancers, which may state the address that a request comes from.

use axum::http::HeaderMap;
use ipnet::IpNet;
use std::net::IpAddr;

/// The header to which each proxy appends the address of its client.
const FORWARDED: &str = "x-forwarded-for";
/// The headers that show that a request passed through a proxy.
const FORWARDING: [&str; 3] = ["forwarded", FORWARDED, "x-forwarded-proto"];

/// The IP networks of the proxies that are trusted to report a client's address.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProxyNetworks(Vec<IpNet>);

impl ProxyNetworks {
    /// Reads addresses and networks, comma-separated: `10.0.0.7, 192.168.0.0/16`.
    pub fn parse(text: &str) -> Option<Self> {
        let parts = text
            .split(',')
            .map(str::trim)
            .filter(|part| !part.is_empty());
        let network = |part: &str| {
            let address = || part.parse().ok().map(|address: IpAddr| address.into());
            part.parse().ok().or_else(address)
        };
        parts.map(network).collect::<Option<_>>().map(Self)
    }

    fn have(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        self.0.iter().any(|network| network.contains(&address))
    }

    /// Returns the client address of a request received from `peer`: the last address in the
    /// forwarding chain that is not a known proxy. Earlier addresses may be forged.
    pub(crate) fn client(&self, peer: IpAddr, headers: &HeaderMap) -> IpAddr {
        let mut client = peer;
        let lines = headers.get_all(FORWARDED).iter().rev();
        let named = lines.flat_map(|line| line.to_str().unwrap_or_default().rsplit(','));
        for name in named {
            if !self.have(client) {
                break;
            }
            let Ok(address) = name.trim().parse() else {
                break;
            };
            client = address;
        }
        client
    }
}

/// Whether a request says that it came through a proxy, known or not.
pub(crate) fn is_forwarded(headers: &HeaderMap) -> bool {
    FORWARDING.iter().any(|name| headers.contains_key(*name))
}

#[test]
fn only_known_proxies_say_where_a_request_comes_from() {
    let proxies = ProxyNetworks::parse("10.0.0.1, 192.168.0.0/16,::1").unwrap();
    let client = |peer: &str, lines: &[&str]| {
        let mut headers = HeaderMap::new();
        for line in lines {
            headers.append(FORWARDED, line.parse().unwrap());
        }
        proxies.client(peer.parse().unwrap(), &headers).to_string()
    };
    assert_eq!(client("10.0.0.1", &["203.0.113.9"]), "203.0.113.9");
    assert_eq!(client("::ffff:10.0.0.1", &["203.0.113.9"]), "203.0.113.9");
    assert_eq!(
        client("10.0.0.2", &["203.0.113.9"]),
        "10.0.0.2",
        "a stranger"
    );
    let chain = ["198.51.100.1, 203.0.113.9", "192.168.3.4"];
    assert_eq!(client("::1", &chain), "203.0.113.9", "the first is hearsay");
    assert_eq!(client("10.0.0.1", &["unknown"]), "10.0.0.1");
    assert_eq!(client("10.0.0.1", &[]), "10.0.0.1");
    assert_eq!(ProxyNetworks::parse(""), Some(ProxyNetworks::default()));
    assert_eq!(ProxyNetworks::parse("10.0.0.0/33"), None);
}
