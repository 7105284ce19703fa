//! Serves the tools over streamable HTTP, checking each request's host and origin.

use super::{AgentMemory, McpCommand};
use rmcp::transport::streamable_http_server::session::never::NeverSessionManager;
use rmcp::transport::streamable_http_server::{StreamableHttpServerConfig, StreamableHttpService};
use std::io;
use std::net::{Ipv6Addr, SocketAddr};
use std::sync::Arc;
use tokio::net::TcpListener;

/// The URL path of the MCP endpoint.
const PATH: &str = "/mcp";

/// Serves the MCP tools over HTTP at `address` until the process ends.
pub(super) async fn serve(
    memory: AgentMemory,
    address: SocketAddr,
    command: &McpCommand,
) -> io::Result<()> {
    let listener = TcpListener::bind(address).await?;
    let address = listener.local_addr()?;
    let service = StreamableHttpService::new(
        move || Ok(memory.clone()),
        Arc::new(NeverSessionManager::default()),
        config(command),
    );
    #[expect(clippy::print_stdout, reason = "scripts read where it listens")]
    {
        println!("http://{address}{PATH}");
    }
    let router = axum::Router::new().nest_service(PATH, service);
    axum::serve(listener, router).await
}

/// Allows requests addressed to localhost or a `--host`. Browser requests must also originate from
/// one of these hosts, or from an `--origin`.
fn config(command: &McpCommand) -> StreamableHttpServerConfig {
    let config = StreamableHttpServerConfig::default();
    let hosts = config.allowed_hosts.iter().chain(&command.host);
    let hosts: Vec<_> = hosts.cloned().collect();
    let own = hosts.iter().flat_map(|host| origins_of(host));
    let origins: Vec<_> = own.chain(command.origin.clone()).collect();
    config
        .with_allowed_hosts(hosts)
        .with_allowed_origins(origins)
        .enforce_origin_validation()
        .with_legacy_session_mode(false)
        .with_json_response(true)
}

/// The origins of pages on a host: at any port, unless the host names one.
fn origins_of(host: &str) -> [String; 2] {
    let authority = match host.parse::<Ipv6Addr>() {
        Ok(ip) => format!("[{ip}]:*"),
        Err(_) if host.contains(':') && !host.ends_with(']') => host.to_owned(),
        Err(_) => format!("{host}:*"),
    };
    ["http", "https"].map(|scheme| format!("{scheme}://{authority}"))
}

/// Parses an origin and makes its port explicit, since it would otherwise match every port.
pub(super) fn origin(text: &str) -> Result<String, String> {
    let read = || {
        let url = url::Url::parse(text).ok()?;
        let port = url.port_or_known_default()?;
        Some(format!("{}://{}:{port}", url.scheme(), url.host_str()?))
    };
    read().ok_or_else(|| "an origin, like https://app.example.com".to_owned())
}
