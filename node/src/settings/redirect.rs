//! The address on a person's own machine to which an issuer sends the browser back (RFC 8252).

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// A loopback redirect URI. Issuers compare it as text, so it is kept as it was spelt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoopbackRedirect {
    host: String,
    path: String,
    /// Where to listen; port 0 stands for any.
    pub address: SocketAddr,
}

impl LoopbackRedirect {
    /// A description of the accepted URIs, for error messages.
    pub const EXPECTED: &str =
        "a loopback URI, like http://127.0.0.1:18184/callback or http://localhost/";

    /// Parses a loopback redirect URI. One without a port matches any port.
    pub fn parse(text: &str) -> Option<Self> {
        let rest = text.strip_prefix("http://")?;
        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let (host, port) = match authority.rsplit_once(':') {
            Some((host, port)) if !authority.ends_with(']') => (host, port.parse().ok()?),
            Some(_) | None => (authority, 0),
        };
        let ip: IpAddr = match host {
            "localhost" => Ipv4Addr::LOCALHOST.into(),
            _ => host.trim_matches(['[', ']']).parse().ok()?,
        };
        let is_plain = |byte: u8| byte.is_ascii_graphic() && !b"?#".contains(&byte);
        (ip.is_loopback() && path.bytes().all(is_plain)).then(|| Self {
            host: host.to_owned(),
            path: path.to_owned(),
            address: SocketAddr::new(ip, port),
        })
    }

    /// The URI with the port that is listened on.
    pub fn at(&self, port: u16) -> String {
        format!("http://{}:{port}{}", self.host, self.path)
    }
}

#[test]
fn a_redirect_leads_to_this_machine_and_keeps_its_spelling() {
    for (text, port, sent) in [
        ("http://127.0.0.1", 0, "http://127.0.0.1:7"),
        ("http://127.0.0.1/", 0, "http://127.0.0.1:7/"),
        (
            "http://localhost:7/callback",
            7,
            "http://localhost:7/callback",
        ),
        ("http://[::1]/a", 0, "http://[::1]:7/a"),
    ] {
        let redirect = LoopbackRedirect::parse(text).unwrap();
        assert_eq!(
            (redirect.address.port(), redirect.at(7).as_str()),
            (port, sent)
        );
    }
    for wrong in [
        "https://127.0.0.1/",
        "http://example.com/",
        "http://0.0.0.0:7/",
        "http://127.0.0.1:7@example.com/",
        "http://localhost:x",
        "http://localhost/?a",
    ] {
        assert_eq!(LoopbackRedirect::parse(wrong), None, "{wrong}");
    }
}
