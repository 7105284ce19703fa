//! Refuses the requests of other sites' web pages, which a browser sends from inside a network.
//!
//! A page either uses the node's address, and its origin gives it away; or it points its own host
//! name at the node (DNS rebinding), which only `Host` reveals. These checks cannot stop a program,
//! which can send any header. A page cannot set or remove the headers that the Fetch standard
//! forbids, such as `Origin`, `Sec-Fetch-Site`, `Accept-Encoding`, `Connection` and `Via`.

use super::{cors, probe};
use crate::problem::RequestFault;
use crate::proxies::is_forwarded;
use crate::settings::ApiSettings;
use axum::extract::Request;
use axum::http::{HeaderValue, Method, Version, header};
use std::net::IpAddr;

/// The header that says how a page's origin relates to the node. Browsers send it only over HTTPS,
/// or to localhost.
const SITE: &str = "sec-fetch-site";
/// Top-level domains that nobody can register.
const PRIVATE_DOMAINS: [&str; 4] = ["internal", "local", "localdomain", "test"];

/// Refuses a request for an unknown host name. With `needs_no_key`, also refuses one from a page of
/// a foreign origin.
pub(super) fn refuse(
    settings: &ApiSettings,
    request: &Request,
    needs_no_key: bool,
) -> Result<(), RequestFault> {
    let has_names = !settings.hosts.is_empty();
    if (has_names || (needs_no_key && settings.is_local))
        && let Some(name) = authority(request).map(host_name)
        && !is_own_name(settings, name)
        && (has_names || may_be_rebound(request, name))
    {
        return Err(RequestFault::Host);
    }
    if needs_no_key && is_of_another_origin(settings, request) {
        return Err(RequestFault::Origin);
    }
    Ok(())
}

/// Whether a web page caused this request, other than a GET by the console. Programs, and operators
/// who type an address, name neither an origin nor a site. Without this check a page could make
/// changes, since a request without a media type needs no preflight.
pub(super) fn is_of_a_page(request: &Request) -> bool {
    let headers = request.headers();
    let is_foreign = |site: &HeaderValue| {
        site != "none" && !(site == "same-origin" && request.method() == Method::GET)
    };
    headers.contains_key(header::ORIGIN) || headers.get(SITE).is_some_and(is_foreign)
}

fn is_own_name(settings: &ApiSettings, name: &str) -> bool {
    name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
        || last_label(name).eq_ignore_ascii_case("localhost")
        || is_listed(settings, name)
}

fn is_listed(settings: &ApiSettings, name: &str) -> bool {
    (settings.hosts.iter()).any(|listed| listed.eq_ignore_ascii_case(name))
}

/// Whether a request for an unknown host name could be DNS rebinding: nothing shows that it comes
/// from a program or a proxy.
fn may_be_rebound(request: &Request, name: &str) -> bool {
    let has = |name: &str| request.headers().contains_key(name);
    let begins = |name, start| text(request, name).is_some_and(|value| value.starts_with(start));
    let is_private = !name.contains('.') || PRIVATE_DOMAINS.contains(&last_label(name));
    let is_forwarded = is_forwarded(request.headers()) || has("x-real-ip");
    // A page can claim to be forwarded, but its browser adds `Connection`.
    let is_proxied =
        request.version() == Version::HTTP_10 || has("via") || (is_forwarded && !has("connection"));
    // Some browsers let a page replace `User-Agent`, so check `Accept-Language` too. The `fetch` of
    // Node.js also sends that, but with `Sec-Fetch-Mode`, which browsers never send without
    // `Sec-Fetch-Site`.
    let is_browser = has("origin")
        || has(SITE)
        || begins("user-agent", "Mozilla/")
        || (has("accept-language") && !has("sec-fetch-mode"));
    if is_browser {
        // No proxy has a certificate for a rebound name.
        let is_https = has(SITE) && !begins("origin", "http://");
        return !(is_proxied && (is_https || is_private));
    }
    let is_program = !has("accept-encoding") || probe::is_probe(request.uri().path());
    !(is_program || is_private || is_forwarded || is_proxied)
}

/// Whether the request comes from a page whose origin is neither the node's own nor listed.
fn is_of_another_origin(settings: &ApiSettings, request: &Request) -> bool {
    let is_foreign = match (text(request, SITE), text(request, "origin")) {
        (Some("same-origin" | "none"), _) | (None, None) => false,
        // Allow following a link: the linking page cannot read the response.
        (Some(_), None) => {
            request.method() != Method::GET || text(request, "sec-fetch-dest") != Some("document")
        }
        (Some(_), Some(_)) => true,
        (None, Some(origin)) => !is_own_origin(settings, request, origin),
    };
    is_foreign
        && !probe::is_probe(request.uri().path())
        && cors::origin(&settings.cors_origins, request.headers()).is_none()
}

/// Whether `origin` is the node's own. A proxy may have replaced `Host` or removed its port, so
/// `X-Forwarded-Host` counts too: a foreign page cannot add it without a preflight.
fn is_own_origin(settings: &ApiSettings, request: &Request, origin: &str) -> bool {
    let Some((_scheme, page)) = origin.split_once("://") else {
        return false;
    };
    let name = host_name(page);
    let asked = [authority(request), text(request, "x-forwarded-host")];
    let is_of_page =
        |host: &str| host.eq_ignore_ascii_case(page) || host.eq_ignore_ascii_case(name);
    asked.into_iter().flatten().any(is_of_page) || is_listed(settings, name)
}

/// The host that a request is for, with its port.
fn authority(request: &Request) -> Option<&str> {
    text(request, "host").or_else(|| Some(request.uri().authority()?.as_str()))
}

fn host_name(authority: &str) -> &str {
    let parts = authority.rsplit_once(':');
    let parts = parts.filter(|(_, port)| port.bytes().all(|byte| byte.is_ascii_digit()));
    parts
        .map_or(authority, |(name, _)| name)
        .trim_end_matches('.')
}

fn last_label(name: &str) -> &str {
    name.rsplit_once('.').map_or(name, |(_, last)| last)
}

/// Returns a header's value, or an empty string if it is not valid text.
fn text<'a>(request: &'a Request, name: &str) -> Option<&'a str> {
    Some(request.headers().get(name)?.to_str().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::Body;

    /// Whether an open node on loopback serves a request with these headers, as `name=value`.
    fn serves(headers: &str) -> bool {
        let settings = ApiSettings {
            is_local: true,
            cors_origins: vec!["http://app.example".to_owned()],
            ..ApiSettings::default()
        };
        let mut request = Request::get("/v1/query");
        for header in headers.split(' ') {
            let (name, value) = header.split_once('=').unwrap();
            request = request.header(name, value);
        }
        let request = request.body(Body::empty()).unwrap();
        assert!(refuse(&settings, &request, false).is_ok(), "with a key");
        refuse(&settings, &request, true).is_ok()
    }

    #[test]
    fn only_own_and_listed_origins_are_served() {
        for (headers, expected) in [
            ("origin=http://localhost:1", true),
            ("origin=http://localhost:2", false),
            ("origin=null", false),
            ("origin=http://b.example sec-fetch-site=cross-site", false),
            ("origin=http://app.example sec-fetch-site=cross-site", true),
            ("origin=https://b.example sec-fetch-site=same-origin", true),
            ("origin=http://b.example:8 x-forwarded-host=b.example", true),
            ("sec-fetch-site=cross-site sec-fetch-dest=image", false),
            ("sec-fetch-site=cross-site sec-fetch-dest=document", true),
        ] {
            let served = serves(&format!("host=localhost:1 {headers}"));
            assert_eq!(served, expected, "{headers}");
        }
    }

    #[test]
    fn a_foreign_name_is_served_to_programs_and_proxies_but_not_to_a_rebound_page() {
        let browser = "accept-encoding=gzip accept-language=en";
        let program = "accept-encoding=gzip";
        for (client, headers, expected) in [
            (browser, "host=[::1]:1", true),
            (browser, "host=db.localhost:1", true),
            (browser, "host=localhost.example", false),
            (browser, "host=neighbour", false),
            (
                browser,
                "host=neighbour forwarded=x connection=keep-alive",
                false,
            ),
            (browser, "host=upstream forwarded=x", true),
            (browser, "host=b.example user-agent=curl forwarded=x", false),
            (
                browser,
                "host=b.example forwarded=x sec-fetch-site=none",
                true,
            ),
            (program, "host=b.example", false),
            (
                program,
                "host=b.example x-forwarded-for=x connection=close",
                true,
            ),
            (
                program,
                "host=b.example via=x accept-language=* sec-fetch-mode=cors",
                true,
            ),
            (program, "host=host.docker.internal:1", true),
            ("user-agent=curl", "host=b.example", true),
        ] {
            let served = serves(&format!("{client} {headers}"));
            assert_eq!(served, expected, "{client} {headers}");
        }
    }
}
