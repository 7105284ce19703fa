//! Proxy selection for every HTTP client of a node or a command.
//!
//! Nodes, loopback addresses and the Kubernetes API are always reached directly. Any other server,
//! such as an object store, a login issuer or the origin of an imported file, is reached through
//! the proxy in `https_proxy` or `http_proxy`, or else in `all_proxy`, unless `no_proxy` names it.
//! Each variable may be in upper case instead.

use super::{AuthorityBundle, OutsideError, OutsideVariables};
use reqwest::{Client, ClientBuilder, NoProxy, Proxy};

const LOOPBACK: &str = "localhost,127.0.0.0/8,::1";
/// A `no_proxy` list that matches every host. In `reqwest`, `*` matches names but not IP addresses.
const EVERY_HOST: &str = "*,0.0.0.0/0,::/0";

/// The proxies to use for servers that are not nodes.
#[derive(Clone)]
pub struct ProxyRule {
    http: Option<String>,
    https: Option<String>,
    /// The hosts that are reached directly, in the syntax of `no_proxy`.
    exceptions: String,
}

impl ProxyRule {
    /// Reads the proxy configuration from environment variables.
    pub fn of(variables: &OutsideVariables) -> Self {
        let set = |name: &str| {
            let value = variables.get(name).or(variables.get(&name.to_uppercase()));
            value.map(str::to_owned)
        };
        let exceptions = match set("no_proxy") {
            Some(hosts) if hosts == "*" => EVERY_HOST.to_owned(),
            Some(hosts) => format!("{hosts},{LOOPBACK}"),
            None => LOOPBACK.to_owned(),
        };
        Self {
            http: set("http_proxy").or_else(|| set("all_proxy")),
            https: set("https_proxy").or_else(|| set("all_proxy")),
            exceptions,
        }
    }

    /// Whether any proxy is set.
    pub fn has_proxy(&self) -> bool {
        self.http.is_some() || self.https.is_some()
    }

    /// Returns a builder for a client that uses no proxy.
    pub fn direct() -> ClientBuilder {
        // The client needs a cryptography provider for the whole process; a second call changes
        // nothing.
        rustls::crypto::ring::default_provider()
            .install_default()
            .ok();
        Client::builder()
            .no_proxy()
            .user_agent(concat!("stemedb/", env!("CARGO_PKG_VERSION")))
    }

    /// Builds a client that applies the proxy rule to every request and redirect, and trusts
    /// `authorities` in addition to the system's. `tune` sets timeouts and other options.
    ///
    /// # Errors
    ///
    /// [`OutsideError`] if a proxy is not a URL, or an authority is malformed.
    pub fn client(
        &self,
        authorities: &AuthorityBundle,
        tune: impl Fn(ClientBuilder) -> ClientBuilder,
    ) -> Result<Client, OutsideError> {
        let own = authorities.certificates()?;
        if let Ok(client) = tune(self.builder()?).tls_certs_merge(own.clone()).build() {
            return Ok(client);
        }
        // A system without certificate authorities can still use plain HTTP.
        let client = tune(self.builder()?).tls_certs_only(own).build();
        client.map_err(OutsideError::Client)
    }

    fn builder(&self) -> Result<ClientBuilder, OutsideError> {
        let proxies = [
            (
                "http_proxy or all_proxy",
                self.http.as_ref().map(Proxy::http),
            ),
            (
                "https_proxy or all_proxy",
                self.https.as_ref().map(Proxy::https),
            ),
        ];
        let mut client = Self::direct();
        for (name, proxy) in proxies {
            let Some(proxy) = proxy else { continue };
            let proxy = proxy.or(Err(OutsideError::malformed(name, "the URL of a proxy")))?;
            client = client.proxy(proxy.no_proxy(NoProxy::from_string(&self.exceptions)));
        }
        Ok(client)
    }

    /// Adds the proxy settings to an object store's options, unless these already name a proxy.
    pub fn add_to_store_options(&self, options: &mut Vec<(String, String)>) {
        let is_plain = options
            .iter()
            .any(|(name, value)| name.starts_with("aws_endpoint") && value.starts_with("http://"));
        let proxy = if is_plain { &self.http } else { &self.https };
        if let Some(proxy) = proxy
            && !options.iter().any(|(name, _)| name == "aws_proxy_url")
        {
            options.push(("proxy_url".to_owned(), proxy.clone()));
            options.push(("proxy_excludes".to_owned(), self.exceptions.clone()));
        }
    }
}

impl std::fmt::Debug for ProxyRule {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ProxyRule")
            .field("exceptions", &self.exceptions)
            .finish_non_exhaustive()
    }
}

#[test]
fn an_object_store_gets_the_proxy_for_the_scheme_of_its_endpoint() {
    let rule = ProxyRule::of(&OutsideVariables::of([
        ("http_proxy", "http://plain.test\n"),
        ("https_proxy", ""),
        ("ALL_PROXY", "http://any.test"),
        ("NO_PROXY", ".inside.test"),
    ]));
    let added = |name: &str, value: &str| {
        let mut options = vec![(name.to_owned(), value.to_owned())];
        rule.add_to_store_options(&mut options);
        let values = options.into_iter().skip(1).map(|(_, value)| value);
        values.collect::<Vec<_>>().join(" but ")
    };
    let direct = "but .inside.test,localhost,127.0.0.0/8,::1";
    assert_eq!(
        added("aws_endpoint", "http://s3.test"),
        format!("http://plain.test {direct}")
    );
    assert_eq!(
        added("aws_region", "eu-west-1"),
        format!("http://any.test {direct}")
    );
    assert_eq!(added("aws_proxy_url", "http://own.test"), "");
}
