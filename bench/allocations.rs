//! Regression guard for the allocations that a write and a query cause on three nodes. Unlike
//! timings, these counts do not depend on the machine.
//!
//! Run with `cargo run --example allocations`. The nodes run in this process, with default
//! settings. Requests are sent one at a time and to each node in turn, since a non-owner has more
//! work to do. Each figure is the minimum of many turns, because on a slow machine most turns
//! include background work. The guard fails if a figure is more than 10 % above `GUARDED`. After an
//! optimisation, update that baseline.

#![allow(clippy::unwrap_used, reason = "a benchmark that cannot go on stops")]

mod claims;

use api_types::json::envelope_json;
use node::serve::Daemon;
use node::settings::{SeedAddresses, Settings};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};
use std::alloc::System;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream, UdpSocket};
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// Baseline for each kind of request: the number of allocations, and the bytes allocated.
const GUARDED: [(&str, [usize; 2]); 3] = [
    ("a write", [445, 175_000]),
    ("a query with five competing claims", [330, 98_000]),
    ("a cached query", [100, 57_000]),
];
const NODES: u8 = 3;
const RIVALS: u8 = 5;
const TURNS: usize = 200;
/// Maximum number of polls, 100 ms apart, while waiting for a node to be in sync.
const POLLS_MAX: usize = 900;

/// A connection to a node. It allocates nothing once its buffer has grown.
struct PlainClient {
    stream: BufReader<TcpStream>,
    answer: String,
}

#[expect(clippy::print_stdout, reason = "the figures are its output")]
fn main() -> ExitCode {
    let folder = tempfile::tempdir().unwrap();
    let nodes = start_cluster(folder.path());
    let mut clients: Vec<_> = nodes.iter().map(PlainClient::to).collect();
    // A subject for each turn, and a predicate for each node.
    let question = |turn, node| (format!("guard://{turn}"), format!("p{node}"));
    let writes = (0..RIVALS).map(|author| {
        measure(&mut clients, |turn, node| {
            let (subject, predicate) = question(turn, node);
            let claim = claims::rival(author, &subject, &predicate);
            let body = envelope_json(claim.envelope());
            let length = body.len();
            let head = format!("POST /v1/assert HTTP/1.1\r\ncontent-length: {length}\r\n\r\n");
            [head.as_bytes(), body.as_ref()].concat()
        })
    });
    let write = writes.min().unwrap();
    let query = |turn, node| {
        let (subject, predicate) = question(turn, node);
        format!("GET /v1/query?subject={subject}&predicate={predicate} HTTP/1.1\r\n\r\n").into()
    };
    let found = [
        write,
        measure(&mut clients, query),
        measure(&mut clients, query),
    ];
    drop(clients);
    nodes
        .into_iter()
        .for_each(|node| assert_eq!(node.stop(), None));
    let mut code = ExitCode::SUCCESS;
    for ((what, guarded), found) in GUARDED.into_iter().zip(found) {
        println!("{what}: {found:?} allocations and bytes; baseline: {guarded:?}");
        if (found.into_iter().zip(guarded)).any(|(found, guarded)| found > guarded + guarded / 10) {
            code = ExitCode::FAILURE;
        }
    }
    code
}

fn start_cluster(folder: &Path) -> Vec<Daemon> {
    let any_port = SocketAddr::from(([127, 0, 0, 1], 0));
    let sockets: Vec<_> = (0..NODES)
        .map(|_| UdpSocket::bind(any_port).unwrap())
        .collect();
    let seeds: Vec<_> = sockets
        .into_iter()
        .map(|it| it.local_addr().unwrap())
        .collect();
    let (mut key, key_file) = tempfile::NamedTempFile::new_in(folder)
        .unwrap()
        .keep()
        .unwrap();
    write!(key, "{}", blake3::hash(b"guard")).unwrap();
    let start = |gossip_addr: &SocketAddr| {
        Daemon::start(&Settings {
            data_dir: folder.join(gossip_addr.port().to_string()),
            bind_addr: any_port,
            admin_addr: any_port,
            rpc_addr: any_port,
            gossip_addr: *gossip_addr,
            seeds: SeedAddresses::at(seeds.clone()),
            bootstrap_expect: Some(NODES.into()),
            cluster_key_file: Some(key_file.clone()),
            ..Settings::default()
        })
    };
    seeds.iter().map(|seed| start(seed).unwrap()).collect()
}

/// Returns the allocations and allocated bytes per request. `request` builds the request for a
/// given turn and node.
fn measure(clients: &mut [PlainClient], request: impl Fn(usize, u8) -> Vec<u8>) -> [usize; 2] {
    let turns = (0..TURNS).map(|turn| {
        let requests: Vec<_> = (0..NODES).map(|node| request(turn, node)).collect();
        let region = Region::new(ALLOCATOR);
        for (client, request) in clients.iter_mut().zip(&requests) {
            assert!(client.succeeds(request), "{}", client.answer);
        }
        let used = region.change();
        (used.allocations + used.reallocations, used.bytes_allocated)
    });
    let (counts, bytes): (Vec<_>, Vec<_>) = turns.unzip();
    [counts, bytes].map(|turns| turns.into_iter().min().unwrap() / usize::from(NODES))
}

impl PlainClient {
    /// Connects, and waits until the node is in sync with the others.
    fn to(node: &Daemon) -> Self {
        let mut client = Self {
            stream: BufReader::new(TcpStream::connect(node.client_addr()).unwrap()),
            answer: String::new(),
        };
        for _ in 0..POLLS_MAX {
            let answers = client.succeeds(b"GET /v1/query HTTP/1.1\r\n\r\n");
            if answers && client.answer.contains("\"stable_at\":\"") {
                return client;
            }
            std::thread::park_timeout(Duration::from_millis(100));
        }
        panic!("a node is not in sync: {}", client.answer)
    }

    fn succeeds(&mut self, request: &[u8]) -> bool {
        self.stream.get_mut().write_all(request).unwrap();
        self.answer.clear();
        while self.stream.read_line(&mut self.answer).unwrap() > "\r\n".len() {}
        let mut headers = self.answer.lines();
        let length = headers.find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        let mut body = self.stream.by_ref().take(length.unwrap());
        body.read_to_string(&mut self.answer).unwrap();
        self.answer.starts_with("HTTP/1.1 20")
    }
}
