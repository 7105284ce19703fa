//! A test cluster of real processes, on loopback or in separate network namespaces.
//!
//! Free ports are found by binding and releasing them. They lie below the ephemeral range, so that
//! the system does not reassign the port of a stopped node. If another program takes a port first,
//! startup is retried on other ports.

use super::fabric::{self, CLIENTS, GOSSIP, NetworkFabric, OPERATORS, RPC};
use super::{program, without_load_notices};
use commands::demo::{DemoGround, DemoNodes, NodeProcess};
use host::clock::{NodeClock as _, SystemClock};
use host::stop::StopRequest;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader};
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use stemedb_client::{NodeClient, WriteSession};

/// Default timeout when a test waits for a cluster.
pub const TIMEOUT: Duration = Duration::from_secs(90);
/// Initial polling interval. It grows during a wait, because polling takes CPU time from the nodes.
const LOOK_PAUSE_MIN: Duration = Duration::from_millis(20);
const LOOK_PAUSE_MAX: Duration = Duration::from_millis(250);
/// Start of the port range for test clusters, below the ephemeral range.
const FIRST_PORT: u32 = 12_000;
/// Number of ports reserved for each cluster.
const PORTS_A_CLUSTER: u32 = 50;
const CLUSTERS: u32 = 400;
/// Maximum attempts to start a cluster when other programs take its ports.
const TRIES: u32 = 5;

/// The node processes of a test cluster, running or not, and clients for them.
#[derive(Debug)]
pub struct ProcessCluster {
    nodes: DemoNodes,
    /// The network between the nodes' namespaces; `None` if they share loopback.
    fabric: Option<NetworkFabric>,
    folder: tempfile::TempDir,
    /// A client for each node's public API.
    pub clients: Vec<NodeClient>,
    /// A client for each node's admin API.
    pub admins: Vec<NodeClient>,
}

impl ProcessCluster {
    /// Starts `nodes` nodes, and waits until they form a cluster.
    pub fn start(nodes: usize) -> Self {
        Self::start_with(nodes, &[])
    }

    /// Starts `nodes` nodes with the environment variables `settings`, and waits until they form a
    /// cluster.
    pub fn start_with(nodes: usize, settings: &[(&'static str, &str)]) -> Self {
        for _ in 0..TRIES {
            let mut cluster = Self::prepare(nodes);
            for (variable, value) in settings {
                (0..nodes).for_each(|node| cluster.set(node, variable, *value));
            }
            if cluster.found() {
                return cluster;
            }
        }
        panic!("other programs take every port");
    }

    /// Starts `nodes` nodes in separate network namespaces, and waits until they form a cluster.
    ///
    /// # Errors
    ///
    /// Fails if [`NetworkFabric::new`] does, usually for lack of permission to create namespaces.
    pub fn start_on_hosts(nodes: usize) -> std::io::Result<Self> {
        let fabric = NetworkFabric::new(nodes)?;
        // Each node has its own namespace, so all can use the same ports.
        let mut cluster = Self::prepare_from(CLIENTS, nodes);
        let at = |node, port| SocketAddr::new(fabric::address(node), port).to_string();
        let seeds: Vec<_> = (0..nodes).map(|node| at(node, GOSSIP)).collect();
        let door =
            |node, port| NodeClient::new(&format!("http://{}", fabric.door(node, port))).unwrap();
        for node in 0..nodes {
            cluster.set(node, "STEMEDB_BIND_ADDR", at(node, CLIENTS));
            cluster.set(node, "STEMEDB_ADMIN_ADDR", at(node, OPERATORS));
            cluster.set(node, "STEMEDB_RPC_ADDR", at(node, RPC));
            cluster.set(node, "STEMEDB_GOSSIP_ADDR", at(node, GOSSIP));
            cluster.set(node, "STEMEDB_SEEDS", seeds.join(","));
            cluster.clients[node] = door(node, CLIENTS);
            cluster.admins[node] = door(node, OPERATORS);
        }
        cluster.fabric = Some(fabric);
        assert!(cluster.found(), "no other process is on these hosts");
        Ok(cluster)
    }

    /// Returns the network between the hosts. Panics unless started with `start_on_hosts`.
    pub fn fabric(&self) -> &NetworkFabric {
        self.fabric.as_ref().unwrap()
    }

    /// Starts all nodes and waits until they form a cluster. Returns false if a port was already
    /// taken.
    fn found(&mut self) -> bool {
        let nodes = 0..self.nodes.slots.len();
        nodes.clone().for_each(|node| self.run(node));
        let mut taken = false;
        until("the nodes are one cluster", || {
            taken = nodes
                .clone()
                .any(|node| self.said(node).contains("cannot listen on"));
            if taken { Ok(()) } else { self.whole() }
        });
        !taken
    }

    /// Allocates folders and ports for `nodes` nodes, without starting them.
    pub fn prepare(nodes: usize) -> Self {
        Self::prepare_from(free_ports(nodes), nodes)
    }

    fn prepare_from(base_port: u16, nodes: usize) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("nodes");
        let ground = DemoGround::prepare(Some(&path), Some(base_port), nodes).unwrap();
        let nodes = DemoNodes::prepare(&program(), ground);
        let (clients, admins) = nodes.clients().unwrap();
        Self {
            nodes,
            fabric: None,
            folder,
            clients,
            admins,
        }
    }

    /// Changes a setting of a node, from its next start on.
    pub fn set(&mut self, node: usize, variable: &'static str, value: impl Into<String>) {
        self.unset(node, variable);
        let variables = &mut self.nodes.slots[node].launch.variables;
        variables.push((variable, value.into()));
    }

    /// Resets a node's setting to its default, from its next start on.
    pub fn unset(&mut self, node: usize, variable: &str) {
        let variables = &mut self.nodes.slots[node].launch.variables;
        variables.retain(|(name, _)| *name != variable);
    }

    /// Returns the value of a node's environment variable. Panics if it is unset.
    pub fn setting(&self, node: usize, variable: &str) -> &str {
        let mut variables = self.nodes.slots[node].launch.variables.iter();
        &variables.find(|(name, _)| *name == variable).unwrap().1
    }

    /// Starts the process of a stopped node.
    pub fn run(&mut self, node: usize) {
        let Some(fabric) = &self.fabric else {
            return self.nodes.start_one(node).unwrap();
        };
        let slot = &mut self.nodes.slots[node];
        let launch = slot.launch.clone();
        slot.process = Some(fabric.on(node, move || launch.start().unwrap()));
    }

    /// Sets the binary that a node runs from its next start on.
    pub fn install(&mut self, node: usize, program: impl Into<PathBuf>) {
        self.nodes.slots[node].launch.program = program.into();
    }

    /// Stops a node with SIGTERM, and asserts that it exits cleanly.
    pub fn terminate(&mut self, node: usize) {
        let mut process = self.take_process(node);
        process.ask_to_stop();
        process.stop().unwrap();
    }

    /// Kills a node with SIGKILL.
    pub fn kill(&mut self, node: usize) {
        self.take_process(node).kill().unwrap();
    }

    fn take_process(&mut self, node: usize) -> NodeProcess {
        self.nodes.slots[node].process.take().unwrap()
    }

    /// Sends SIGTERM to a node, without waiting for it to exit.
    pub fn ask_to_stop(&self, node: usize) {
        self.signal(node, Signal::TERM);
    }

    /// Sends SIGHUP to a node.
    pub fn hang_up(&self, node: usize) {
        self.signal(node, Signal::HUP);
    }

    /// Suspends a node with SIGSTOP. Its connections stay open, but it no longer responds.
    pub fn freeze(&self, node: usize) {
        self.signal(node, Signal::STOP);
    }

    /// Lets a frozen node continue.
    pub fn thaw(&self, node: usize) {
        self.signal(node, Signal::CONT);
    }

    fn signal(&self, node: usize, signal: Signal) {
        let pid = self.nodes.pid(node).unwrap();
        kill_process(Pid::from_raw(i32::try_from(pid).unwrap()).unwrap(), signal).unwrap();
    }

    /// Stops all nodes with SIGTERM, and asserts that they exit cleanly.
    pub fn stop(mut self) {
        self.nodes.stop_all().unwrap();
    }

    /// Waits for a node to exit with a failure, and returns its output.
    pub fn refusal(&mut self, node: usize) -> String {
        assert_ne!(
            self.exit_code(node),
            Some(0),
            "it ended as if all were well"
        );
        self.said(node)
    }

    /// Waits for a node to exit, and returns its exit code; `None` if a signal killed it.
    pub fn exit_code(&mut self, node: usize) -> Option<i32> {
        let mut process = self.take_process(node);
        until("the node ends by itself", || {
            process.ended().map(drop).ok_or("it runs")
        });
        process.ended().unwrap().code()
    }

    /// Returns a node's data folder.
    pub fn data_dir(&self, node: usize) -> PathBuf {
        self.nodes.places()[node].data_dir.clone()
    }

    /// Returns the temporary folder that holds all files of the cluster.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Returns the URL of each node's public API.
    pub fn urls(&self) -> Vec<String> {
        self.clients
            .iter()
            .map(|client| client.url().to_owned())
            .collect()
    }

    /// Runs a `stemedb` command against `node`.
    pub fn command(&self, node: usize, arguments: &[&str]) -> Output {
        let mut command = Command::new(program());
        command
            .args(arguments)
            .env("STEMEDB_URL", self.clients[node].url())
            .env("STEMEDB_ADMIN_URL", self.admins[node].url())
            .output()
            .map(without_load_notices)
            .unwrap()
    }

    /// Runs a command that must succeed, and returns its stdout.
    #[track_caller]
    pub fn done(&self, node: usize, arguments: &[&str]) -> String {
        let output = self.command(node, arguments);
        assert!(
            output.status.success(),
            "{arguments:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8(output.stdout).unwrap()
    }

    /// Initialises a node as the founder of a cluster that others join later, without starting it.
    #[track_caller]
    pub fn init(&mut self, node: usize) {
        ["STEMEDB_SEEDS", "STEMEDB_BOOTSTRAP_EXPECT"]
            .iter()
            .for_each(|name| self.unset(node, name));
        let data_dir = self.data_dir(node);
        let key = self.setting(node, "STEMEDB_CLUSTER_KEY_FILE").to_owned();
        let data_dir = data_dir.to_str().unwrap();
        let init = ["init", "--data-dir", data_dir, "--cluster-key-file", &key];
        self.done(node, &init);
        assert!(self.refused(node, &init).contains("not empty"));
    }

    /// Runs a command that must fail, and returns its stderr.
    #[track_caller]
    pub fn refused(&self, node: usize, arguments: &[&str]) -> String {
        let output = self.command(node, arguments);
        assert!(
            !output.status.success(),
            "{arguments:?}: {}",
            String::from_utf8_lossy(&output.stdout)
        );
        String::from_utf8(output.stderr).unwrap()
    }

    /// Returns everything that a node has printed and logged.
    pub fn said(&self, node: usize) -> String {
        std::fs::read_to_string(&self.nodes.places()[node].log).unwrap_or_default()
    }

    /// Fetches the cluster summary from a node's `/v1/admin/status`.
    pub fn glance(&self, node: usize) -> Result<Value, String> {
        let status = self.admins[node]
            .get("/v1/admin/status", &[])
            .and_then(|reply| reply.taken());
        Ok(status.map_err(|failure| failure.to_string())?["cluster"].clone())
    }

    /// The metrics of a node, as text.
    pub fn metrics(&self, node: usize) -> String {
        let reply = self.admins[node].get("/metrics", &[]).unwrap();
        String::from_utf8(reply.body).unwrap()
    }

    /// A metric of a node, added up over its labels.
    pub fn metric(&self, node: usize, name: &str) -> f64 {
        let text = self.metrics(node);
        let is_its = |line: &&str| {
            line.strip_prefix(name)
                .is_some_and(|rest| rest.starts_with([' ', '{']))
        };
        let values = text
            .lines()
            .filter(is_its)
            .map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap());
        values.sum()
    }

    /// Checks that a node is ready. The error gives the reason if it is not.
    pub fn ready(&self, node: usize) -> Result<(), String> {
        let reply = self.clients[node]
            .get("/v1/ready", &[])
            .map_err(|failure| failure.to_string())?;
        if reply.is_success() {
            Ok(())
        } else {
            Err(String::from_utf8_lossy(&reply.body).into_owned())
        }
    }

    /// Checks that every node is ready and sees all the others.
    pub fn whole(&self) -> Result<(), String> {
        self.whole_of(self.clients.len())
    }

    /// Checks that the first `nodes` nodes are ready and see each other.
    pub fn whole_of(&self, nodes: usize) -> Result<(), String> {
        for node in 0..nodes {
            self.ready(node)
                .map_err(|why| format!("node {}: {why}", node + 1))?;
            let glance = self.glance(node)?;
            if glance["nodes_up"] != nodes {
                return Err(format!("node {} sees {glance}", node + 1));
            }
        }
        Ok(())
    }

    /// Checks that all nodes are ready, every record is known to be fully replicated, and no hint
    /// is pending.
    pub fn rested(&self) -> Result<(), String> {
        self.whole()?;
        self.replicated()
    }

    /// Checks replication like [`ProcessCluster::rested`], from the first node's view, but allows
    /// stopped nodes.
    pub fn replicated(&self) -> Result<(), String> {
        let glance = self.glance(0)?;
        let shortfall = &glance["under_replicated"];
        let rests = glance["hints_pending"] == 0
            && shortfall["records"] == 0
            && shortfall["is_exact"] == true;
        if rests {
            Ok(())
        } else {
            Err(glance.to_string())
        }
    }

    /// The ids of the records that a node has in its own store.
    pub fn own_records(&self, node: usize) -> BTreeSet<String> {
        // Use a new session: a write token would make the node fetch records that it lacks.
        let client = self.clients[node]
            .clone()
            .in_session(WriteSession::default());
        let lines = BufReader::new(client.stream("/v1/records", &[]).unwrap()).lines();
        let id = |line: std::io::Result<String>| {
            let envelope = api_types::json::parse_envelope(line.unwrap().as_bytes(), None).unwrap();
            model::canonical::id_of(&model::canonical::canonical_bytes(envelope.body())).to_string()
        };
        lines.map(id).collect()
    }
}

impl Drop for ProcessCluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            for node in 0..self.nodes.slots.len() {
                let said = self.said(node);
                let lines: Vec<_> = said.lines().collect();
                let end = &lines[lines.len().saturating_sub(15)..];
                eprintln!("--- node {} said at last:\n{}", node + 1, end.join("\n"));
            }
        }
    }
}

/// Settings for tests that are not about deadlines: the disk of a busy machine may stall.
pub const LONG_DEADLINES: [(&str, &str); 2] = [
    ("STEMEDB_WRITE_DEADLINE_MS", "30s"),
    ("STEMEDB_READ_DEADLINE_MS", "30s"),
];

/// Sleeps briefly, so that a test's background writer does not use all the CPU time.
pub fn pause_between_writes() {
    StopRequest::default().wait(Duration::from_millis(10));
}

/// Polls `look` until it returns `Ok`. Panics after `TIMEOUT`.
pub fn until<E: std::fmt::Display>(what: &str, look: impl FnMut() -> Result<(), E>) {
    until_within(TIMEOUT, what, look);
}

/// Like [`until`], with a custom timeout for long operations.
pub fn until_within<E: std::fmt::Display>(
    limit: Duration,
    what: &str,
    mut look: impl FnMut() -> Result<(), E>,
) {
    let clock = SystemClock::start();
    let stop = StopRequest::default();
    while let Err(missing) = look() {
        assert!(
            clock.monotonic() < limit,
            "waited in vain: {what}: {missing}"
        );
        stop.wait((clock.monotonic() / 4).clamp(LOOK_PAUSE_MIN, LOOK_PAUSE_MAX));
    }
}

/// Finds a block of ports for `nodes` nodes, and returns the first port. All were free a moment
/// ago, and none was recently given to another cluster of this process.
fn free_ports(nodes: usize) -> u16 {
    static CLUSTERS_SO_FAR: AtomicU32 = AtomicU32::new(0);
    let so_far = CLUSTERS_SO_FAR.fetch_add(1, Ordering::Relaxed);
    let first = std::process::id().wrapping_add(so_far.wrapping_mul(7_919));
    let bases = (0..CLUSTERS)
        .map(|step| FIRST_PORT + first.wrapping_add(step) % CLUSTERS * PORTS_A_CLUSTER);
    let mut bases = bases.map(|base| u16::try_from(base).unwrap());
    let is_free = |port: u16| {
        TcpListener::bind(("127.0.0.1", port)).is_ok()
            && UdpSocket::bind(("127.0.0.1", port)).is_ok()
    };
    let fits = |base: &u16| {
        let mut ports = (0..u16::try_from(nodes).unwrap())
            .flat_map(|node| (0..4).map(move |port| node * 10 + port));
        ports.all(|port| is_free(base + port))
    };
    bases.find(fits).unwrap()
}
