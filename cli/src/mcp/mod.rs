//! `mcp`: the cluster as a memory for agents, by the Model Context Protocol.
//!
//! Each tool is a command, run in this process: an agent reads what a person would. The key folder
//! has the agent's key, so the node never signs for it. Nothing is kept between two calls.

mod answers;
mod tools;

use crate::arguments::{CliArguments, NodeArguments};
use crate::client::access_key::{AccessKey, MACHINE_HINT};
use crate::failure::CommandFailure;
use crate::key::terms::warn;
use crate::output::console::CommandConsole;
use crate::signing::key_folder::KeyFolder;
use crate::{NodeFunctions, act};
use clap::Parser as _;
use model::Timestamp;
use node::clock::{NodeClock as _, SystemClock};
use node::world::BlockingWorkers;
use rmcp::model::{
    CacheScope, CallToolRequestParams, CallToolResponse, CallToolResult, ContentBlock,
    Implementation, JsonObject, ListToolsResult, PaginatedRequestParams, ServerCapabilities,
    ServerConfig,
};
use rmcp::service::RequestContext;
use rmcp::transport::stdio;
use rmcp::transport::streamable_http_server::session::never::NeverSessionManager;
use rmcp::transport::streamable_http_server::{StreamableHttpServerConfig, StreamableHttpService};
use rmcp::{ErrorData, RoleServer, ServerHandler, ServiceExt as _};
use std::io;
use std::net::{Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::net::TcpListener;
use tools::{AgentTool, PrintedAnswer, TOOLS};

/// How wide tables are: they have short ids up to there.
const COLUMNS: u16 = 199;
/// For how long clients may keep the list of tools, in milliseconds: it changes with the release.
const TOOLS_KEPT_MS: u64 = 3_600_000;
/// Where the tools are over HTTP.
const PATH: &str = "/mcp";
/// Replaces [`MACHINE_HINT`] in refusals over HTTP.
const HTTP_HINT: &str = "`stemedb mcp --http` sends only a key that is named when it starts";
/// What agents read before they use a tool.
const INSTRUCTIONS: &str = "A memory that many agents share. Each says what it holds true; \
                            nothing is overwritten, and contradictions stay visible. Subjects \
                            look like `project://apollo` or `person://ada`, properties like \
                            `deadline`: look at `words` before you make up new ones. Ask before \
                            you rely on something, and remember what you learn. Your new claim \
                            replaces your earlier one; the claims of others stay.";

/// Serves agents.
#[derive(Clone, Debug, clap::Args)]
pub struct McpCommand {
    /// Serves streamable HTTP at this address, at /mcp, instead of standard input and output
    #[arg(long, value_name = "ADDRESS")]
    pub http: Option<SocketAddr>,
    /// The name of the agent. It signs with the key of that name, which is made on first use
    #[arg(long, default_value = "agent")]
    pub name: String,
    /// Over HTTP, also accepts requests for this host, such as those from a proxy
    #[arg(long, value_name = "NAME", requires = "http")]
    pub host: Vec<String>,
    /// Over HTTP, also accepts requests from this web origin, like https://app.example.com
    #[arg(long, value_name = "ORIGIN", requires = "http", value_parser = origin)]
    pub origin: Vec<String>,
}

/// What serves an agent. Clones serve others with the same key.
#[derive(Clone)]
struct AgentMemory {
    at: NodeArguments,
    keys: PathBuf,
    /// The agent's own.
    key: PathBuf,
    node: NodeFunctions,
    clock: Arc<SystemClock>,
}

impl AgentMemory {
    /// Runs the command of a tool, and returns what the agent reads of it.
    fn run(&self, tool: &AgentTool, given: &JsonObject) -> Result<String, String> {
        let mut typed = tool.typed(given)?;
        if tool.changes {
            typed.insert(2, format!("--key={}", self.key.display()));
        }
        let parsed = CliArguments::try_parse_from(typed).map_err(|error| error.to_string())?;
        let arguments = CliArguments {
            at: self.at.clone(),
            key_dir: Some(self.keys.clone()),
            ..parsed
        };
        let mut out = Vec::new();
        let mut console = CommandConsole {
            out: &mut out,
            is_json: false,
            for_person: true,
            color: false,
            columns: COLUMNS,
            progress: false,
            now: Timestamp::from_ms(self.clock.wall_ms()).unwrap_or(Timestamp::EPOCH),
        };
        let result = act(arguments, self.node, &mut console);
        result.map_err(|failure| {
            let message = CommandFailure::of("stemedb", &failure).to_string();
            match self.at.acts_for_others {
                true => message.replace(MACHINE_HINT, HTTP_HINT),
                false => message,
            }
        })?;
        let names = || KeyFolder::new(&self.keys, true).names();
        let page = || {
            let page =
                crate::client::typed::understood(serde_json::from_slice(&out).unwrap_or_default());
            page.map_err(|failure| failure.to_string())
        };
        Ok(match tool.prints {
            PrintedAnswer::Text => answers::bounded(String::from_utf8_lossy(&out).into_owned()),
            PrintedAnswer::Claims => answers::held(&page()?, &names()),
            PrintedAnswer::History => answers::history(&page()?, &names()),
        })
    }
}

impl ServerHandler for AgentMemory {
    fn get_info(&self) -> ServerConfig {
        let mut info = ServerConfig::new(ServerCapabilities::builder().enable_tools().build());
        info.server_info = Implementation::new("stemedb", env!("CARGO_PKG_VERSION"));
        info.instructions = Some(INSTRUCTIONS.to_owned());
        info
    }

    async fn list_tools(
        &self,
        _: Option<PaginatedRequestParams>,
        _: RequestContext<RoleServer>,
    ) -> Result<ListToolsResult, ErrorData> {
        let tools = TOOLS.iter().map(AgentTool::described).collect();
        let mut listed = ListToolsResult::with_all_items(tools);
        listed.ttl_ms = Some(TOOLS_KEPT_MS);
        listed.cache_scope = Some(CacheScope::Public);
        Ok(listed)
    }

    async fn call_tool(
        &self,
        request: CallToolRequestParams,
        _: RequestContext<RoleServer>,
    ) -> Result<CallToolResponse, ErrorData> {
        let Some(tool) = TOOLS.iter().find(|tool| tool.name == request.name) else {
            let what = format!("there is no tool {}", request.name);
            return Err(ErrorData::invalid_params(what, None));
        };
        let this = self.clone();
        let given = request.arguments.unwrap_or_default();
        let said = BlockingWorkers::Threads.run(move || this.run(tool, &given));
        let said = said.await.unwrap_or_else(|broken| Err(broken.to_string()));
        let result = match said {
            Ok(text) => CallToolResult::success(vec![ContentBlock::text(text)]),
            // The agent can do something about it.
            Err(text) => CallToolResult::error(vec![ContentBlock::text(text)]),
        };
        Ok(result.into())
    }
}

impl McpCommand {
    /// Serves until the agent has gone, or over HTTP until it is ended.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if it cannot listen, or if there is no key and none can be made.
    pub fn run(
        &self,
        at: NodeArguments,
        keys: &Path,
        node: NodeFunctions,
    ) -> Result<(), CommandFailure> {
        let acts_for_others = self.http.is_some();
        if acts_for_others && AccessKey::named(at.access_key_file.as_deref())?.is_some() {
            let file = at.access_key_file.as_deref();
            let place = file.unwrap_or(Path::new("STEMEDB_ACCESS_KEY")).display();
            warn(&format!(
                "every client of this server reads and writes with the access key in {place}"
            ));
        }
        let memory = AgentMemory {
            at: NodeArguments {
                acts_for_others,
                ..at
            },
            keys: keys.to_owned(),
            key: self.key(keys)?,
            node,
            clock: Arc::new(SystemClock::start()),
        };
        let failed = |error: io::Error| CommandFailure::of("cannot serve agents", &error);
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .enable_all()
            .build()
            .map_err(failed)?;
        let served = match self.http {
            None => runtime.block_on(serve_one(memory)),
            Some(address) => runtime.block_on(serve_http(memory, address, self.http_config())),
        };
        // A reader of the standard input cannot be ended.
        runtime.shutdown_background();
        served.map_err(failed)
    }

    /// Takes requests to this machine and to each `--host`. A request of a web page must also come
    /// from one of these hosts, or from an `--origin`.
    fn http_config(&self) -> StreamableHttpServerConfig {
        let config = StreamableHttpServerConfig::default();
        let hosts = config.allowed_hosts.iter().chain(&self.host);
        let hosts: Vec<_> = hosts.cloned().collect();
        let own = hosts.iter().flat_map(|host| origins_of(host));
        let origins: Vec<_> = own.chain(self.origin.clone()).collect();
        config
            .with_allowed_hosts(hosts)
            .with_allowed_origins(origins)
            .enforce_origin_validation()
            .with_legacy_session_mode(false)
            .with_json_response(true)
    }

    /// Where the agent's key lies.
    fn key(&self, keys: &Path) -> Result<PathBuf, CommandFailure> {
        let mut folder = KeyFolder::new(keys, false);
        let agent = folder.key_of(&self.name)?.agent_id();
        let mut stored = folder.stored().into_iter();
        let own = stored.find(|stored| stored.key.agent_id() == agent);
        let missing = || CommandFailure::Failed(format!("the key of {} is gone", self.name));
        own.map(|own| own.path).ok_or_else(missing)
    }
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

/// An origin with its port spelt out: without one it would match every port.
fn origin(text: &str) -> Result<String, String> {
    let read = || {
        let url = url::Url::parse(text).ok()?;
        let port = url.port_or_known_default()?;
        Some(format!("{}://{}:{port}", url.scheme(), url.host_str()?))
    };
    read().ok_or_else(|| "an origin, like https://app.example.com".to_owned())
}

async fn serve_one(memory: AgentMemory) -> io::Result<()> {
    let running = memory.serve(stdio()).await.map_err(io::Error::other)?;
    running.waiting().await.map_err(io::Error::other)?;
    Ok(())
}

async fn serve_http(
    memory: AgentMemory,
    address: SocketAddr,
    config: StreamableHttpServerConfig,
) -> io::Result<()> {
    let listener = TcpListener::bind(address).await?;
    let address = listener.local_addr()?;
    let service = StreamableHttpService::new(
        move || Ok(memory.clone()),
        Arc::new(NeverSessionManager::default()),
        config,
    );
    #[expect(clippy::print_stdout, reason = "scripts read where it listens")]
    {
        println!("http://{address}{PATH}");
    }
    let router = axum::Router::new().nest_service(PATH, service);
    axum::serve(listener, router).await
}
