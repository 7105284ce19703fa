//! The two listeners: one for clients, one for operators. Their routes come from the crate `api`.

use super::StartError;
use super::https::HttpsCertificate;
use crate::settings::Settings;
use crate::store::state::NodeState;
use api::{ApiRouters, Database, ProxyNetworks, QueryShortcut};
use api_types::access::KeyLimits;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use hyper_util::server::conn::auto;
use node_transport::accept::{self, ServedRoutes};
use node_transport::traces::trace_requests;
use node_world::{Network, StreamListener};
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// How often the node pings a silent HTTP/2 connection.
const KEEP_ALIVE: Duration = Duration::from_secs(20);
/// Maximum size of HTTP/2 request headers, in bytes. A query string may hold a vector. HTTP/1.1
/// allows more.
const HEAD_BYTES_MAX: u32 = 96 * 1024;
/// Maximum concurrent requests on one HTTP/2 connection.
const STREAMS_MAX: u32 = 256;

/// The client and admin sockets, bound but not yet serving.
#[derive(Debug)]
pub(super) struct HttpListeners {
    clients: Box<dyn StreamListener>,
    operators: Box<dyn StreamListener>,
}

impl HttpListeners {
    pub(super) async fn bind(
        settings: &Settings,
        network: &dyn Network,
    ) -> Result<Self, StartError> {
        let clients = bind(network, "bind_addr", settings.bind_addr).await?;
        let operators = bind(network, "admin_addr", settings.admin_addr).await?;
        Ok(Self { clients, operators })
    }

    /// The addresses for clients and operators, with the ports that the system chose.
    pub(super) fn addresses(&self) -> io::Result<(SocketAddr, SocketAddr)> {
        Ok((
            self.clients.local_address()?,
            self.operators.local_address()?,
        ))
    }

    /// Serves requests until `stop`, and then finishes those in flight; with TLS if there is a
    /// certificate.
    pub(super) fn serve(
        self,
        database: Arc<dyn Database>,
        settings: &Settings,
        certificate: Option<&HttpsCertificate>,
        state: Arc<NodeState>,
        stop: watch::Receiver<bool>,
    ) -> impl Future<Output = ()> + Send + 'static {
        let limits = limits(settings);
        let connections_max = usize::try_from(settings.http_connections_max).unwrap_or(usize::MAX);
        let ApiRouters {
            client,
            admin,
            query,
        } = api::routers(database, limits);
        let answer = move |request| query.serve(request);
        let clients = ServedRoutes::from(client).with_shortcut(QueryShortcut::PATH, answer);
        let http = http(Duration::from_millis(settings.http_idle_ms_max));
        let pause_max = Duration::from_millis(settings.http_answer_pause_ms_max);
        let limits = (connections_max, pause_max);
        let scheme = certificate.map_or("http", |_| "https");
        let run = move |listener, routes, stop| {
            let routes = trace_requests(routes, scheme);
            let http = http.clone();
            let state = Arc::clone(&state);
            let is_leaving = move || state.is_leaving();
            let certificate = certificate.cloned();
            async move {
                match certificate {
                    None => accept::run(listener, http, routes, limits, is_leaving, stop).await,
                    Some(certificate) => {
                        let sealed = certificate.serve(routes);
                        accept::run(listener, http, sealed, limits, is_leaving, stop).await;
                    }
                }
            }
        };
        let clients = run(self.clients, clients, stop.clone());
        let operators = run(self.operators, admin.into(), stop);
        async move {
            tokio::join!(biased; clients, operators);
        }
    }
}

async fn bind(
    network: &dyn Network,
    setting: &'static str,
    address: SocketAddr,
) -> Result<Box<dyn StreamListener>, StartError> {
    network
        .listen(address)
        .await
        .map_err(|source| StartError::Listen {
            setting,
            address,
            source,
        })
}

/// The HTTP server for clients. A connection is closed if the head of its next request does not
/// come within `idle_max`.
fn http(idle_max: Duration) -> auto::Builder<TokioExecutor> {
    let mut http = auto::Builder::new(TokioExecutor::new());
    // The crate `api` adds the date, from the node's own clock.
    http.http1()
        .auto_date_header(false)
        .timer(TokioTimer::new())
        .header_read_timeout(idle_max);
    http.http2()
        .auto_date_header(false)
        .timer(TokioTimer::new());
    http.http2()
        .keep_alive_interval(KEEP_ALIVE)
        .max_concurrent_streams(STREAMS_MAX);
    http.http2().max_header_list_size(HEAD_BYTES_MAX);
    http
}

/// Splits a comma-separated setting.
fn listed(setting: &str) -> Vec<String> {
    let parts = setting.split(',').map(str::trim);
    let parts = parts.filter(|part| !part.is_empty());
    parts.map(str::to_owned).collect()
}

/// Returns the quota of each client address in a cluster without access keys.
fn meter(settings: &Settings) -> KeyLimits {
    let limited = |limit: u64| Some(limit).filter(|limit| *limit > 0);
    KeyLimits {
        requests: limited(settings.meter_requests),
        bytes: limited(settings.meter_bytes),
        time_ms: limited(settings.meter_time_ms),
        parallel: Some(settings.http_inflight_requests_max.div_ceil(4)),
        ..KeyLimits::default()
    }
}

/// The limits of the HTTP interface.
fn limits(settings: &Settings) -> api::ApiSettings {
    let size = |setting: u64| usize::try_from(setting).unwrap_or(usize::MAX);
    let is_local = |address: SocketAddr| {
        address.ip().to_canonical().is_loopback() && settings.http_tls_cert_file.is_none()
    };
    api::ApiSettings {
        pages: crate::release::ProgramBuild::current().pages,
        body_bytes_max: size(settings.http_body_bytes_max),
        source_bytes_max: size(settings.http_source_bytes_max),
        line_bytes_max: size(settings.http_line_bytes_max),
        batch_lines_max: size(settings.http_batch_lines_max),
        batch_bytes_max: size(settings.http_batch_bytes_max),
        batch_linger_ms: settings.http_batch_linger_ms,
        batches_in_flight_max: size(settings.http_batches_in_flight_max),
        results_bytes_max: size(settings.http_results_bytes_max),
        inflight_requests_max: size(settings.http_inflight_requests_max),
        request_ms_max: settings.http_request_ms_max,
        body_pause_ms_max: settings.http_body_pause_ms_max,
        cors_origins: listed(&settings.http_cors_origins),
        hosts: listed(&settings.http_hosts),
        is_local: is_local(settings.bind_addr),
        is_admin_local: is_local(settings.admin_addr),
        proxies: ProxyNetworks::parse(&settings.http_proxies).unwrap_or_default(),
        page_default: size(settings.http_page_default),
        page_max: size(settings.http_page_max),
        answer_bytes_max: match settings.http_answer_bytes_max {
            0 => usize::MAX,
            bytes => size(bytes),
        },
        meter: settings.meter_enabled.then(|| meter(settings)),
    }
}

/// Says what to do about an address that cannot be listened on.
pub(super) fn advice(error: &io::Error) -> &'static str {
    if error.kind() == io::ErrorKind::AddrInUse {
        "stop the process that uses it, or set another address"
    } else if error.kind() == io::ErrorKind::AddrNotAvailable {
        "set an address that this machine has, or 0.0.0.0 for all of them"
    } else if error.kind() == io::ErrorKind::PermissionDenied {
        "set a port from 1024 on, since lower ones need privileges"
    } else {
        "set another address"
    }
}

#[test]
fn only_an_address_in_use_is_blamed_on_another_process() {
    let said = |kind: io::ErrorKind| advice(&kind.into());
    assert!(said(io::ErrorKind::AddrInUse).starts_with("stop the process"));
    assert!(
        said(io::ErrorKind::AddrNotAvailable).starts_with("set an address that this machine has")
    );
}
