//! Measures the cost of certificates, TLS and encrypted gossip. Two in-process clusters of three
//! nodes take turns: one with these protections, and one without, as in the simulation.
//!
//! Both run the production code on the real disk, clock and sockets. They differ only in whether
//! their `Network` reports that outsiders can reach it.

use super::load::claims::{self, SignedClaim};
use super::load::import::{self, wait_until_ready};
use super::load::open_loop::{SteadyRequests, UNPACED};
use super::load::report::{BenchReport, median};
use super::load::{ms, now, process, rate};
use commands::demo::DemoGround;
use node::serve::Daemon;
use node::settings::{SeedAddresses, Settings};
use node_world::{
    ByteStream, DatagramSocket, MachineNetwork, Network, NetworkFuture, StreamListener, World,
};
use std::net::SocketAddr;
use std::sync::Arc;

const NODES: usize = 3;
/// Number of records in the bulk import.
const IMPORTED: u64 = 40_000;
/// Total number of single writes sent by the concurrent clients.
const WRITTEN: u64 = 20_000;
const WRITTEN_BY_ONE: u64 = 3_000;
const CLIENTS: usize = 64;
/// Writes per second of the single client: low enough that they rarely queue.
const LONE_RATE: u32 = 200;

/// A network of real sockets that declares itself private, so that nodes skip encryption.
#[derive(Debug)]
struct ClosedNetwork;

impl Network for ClosedNetwork {
    fn is_open(&self) -> bool {
        false
    }

    fn listen(&self, address: SocketAddr) -> NetworkFuture<'_, Box<dyn StreamListener>> {
        MachineNetwork.listen(address)
    }

    fn connect(&self, address: SocketAddr) -> NetworkFuture<'_, ByteStream> {
        MachineNetwork.connect(address)
    }

    fn datagrams(&self, address: SocketAddr) -> NetworkFuture<'_, Arc<dyn DatagramSocket>> {
        MachineNetwork.datagrams(address)
    }
}

/// Measurements for one kind of network, with one value per round.
#[derive(Default)]
struct NetworkRounds {
    import: Vec<f64>,
    import_us: Vec<f64>,
    writes: Vec<f64>,
    write_us: Vec<f64>,
    one_p50_ms: Vec<f64>,
    one_p99_ms: Vec<f64>,
}

struct BareInput {
    imported: Vec<SignedClaim>,
    written: Vec<SignedClaim>,
    by_one: Vec<SignedClaim>,
}

pub fn compare(report: &mut BenchReport, rounds: usize) {
    let imported = claims::made(0..IMPORTED);
    let written = claims::made(IMPORTED..IMPORTED + WRITTEN);
    let by_one = claims::made(IMPORTED + WRITTEN..IMPORTED + WRITTEN + WRITTEN_BY_ONE);
    let input = BareInput {
        imported,
        written,
        by_one,
    };
    let mut sealed = NetworkRounds::default();
    let mut bare = NetworkRounds::default();
    for _ in 0..rounds {
        sealed.measure(&input, Arc::new(MachineNetwork));
        bare.measure(&input, Arc::new(ClosedNetwork));
    }
    sealed.show(report, "three nodes in one process, encrypted");
    bare.show(report, "three nodes in one process, unencrypted");
    let mut ratio = |name: &str, of: fn(&NetworkRounds) -> &Vec<f64>| {
        let ratios: Vec<_> = of(&sealed)
            .iter()
            .zip(of(&bare))
            .map(|(sealed, bare)| sealed / bare)
            .collect();
        assert!(median(&ratios) > 0.0);
        report.add("encrypted / unencrypted", name, &ratios, "times");
    };
    ratio("bulk import, records/s", |own| &own.import);
    ratio("CPU time per imported record", |own| &own.import_us);
    ratio("64 clients, writes/s", |own| &own.writes);
    ratio("CPU time per write", |own| &own.write_us);
    ratio("one client, p50", |own| &own.one_p50_ms);
    ratio("one client, p99", |own| &own.one_p99_ms);
}

impl NetworkRounds {
    /// Measures one round on a new cluster, sending every request to its first node.
    fn measure(&mut self, input: &BareInput, network: Arc<dyn Network>) {
        let folder = tempfile::tempdir().unwrap();
        let ground = DemoGround::prepare(Some(&folder.path().join("nodes")), None, NODES).unwrap();
        let nodes = start(&ground, &network);
        let url = ground.places()[0].url();
        wait_until_ready(&url);
        let core_us = |before: std::time::Duration, count: usize| {
            (process::core_time(None) - before).as_secs_f64() * 1e6 / count as f64
        };

        let before = process::core_time(None);
        self.import.push(rate(
            input.imported.len(),
            import::send(&input.imported, &url),
        ));
        self.import_us.push(core_us(before, input.imported.len()));
        let many = SteadyRequests::writes(&input.written, CLIENTS);
        let before = process::core_time(None);
        let begun = now();
        many.send_all(&url, UNPACED).unwrap();
        self.writes.push(rate(input.written.len(), begun.elapsed()));
        self.write_us.push(core_us(before, input.written.len()));
        let lone = SteadyRequests::writes(&input.by_one, 1);
        let latency_us = lone.send_all(&url, LONE_RATE).unwrap();
        self.one_p50_ms.push(ms(&latency_us, 0.5));
        self.one_p99_ms.push(ms(&latency_us, 0.99));
        nodes
            .into_iter()
            .for_each(|node| assert_eq!(node.stop(), None));
    }

    fn show(&self, report: &mut BenchReport, section: &'static str) {
        report.add(
            section,
            "bulk import through one node",
            &self.import,
            "records/s",
        );
        report.add(
            section,
            "CPU time of all nodes and the client",
            &self.import_us,
            "us/record",
        );
        report.add(
            section,
            "64 clients, POST /v1/assert",
            &self.writes,
            "writes/s",
        );
        report.add(
            section,
            "CPU time of all nodes and the clients",
            &self.write_us,
            "us/write",
        );
        report.add(section, "one client, p50", &self.one_p50_ms, "ms");
        report.add(section, "one client, p99", &self.one_p99_ms, "ms");
    }
}

fn start(ground: &DemoGround, network: &Arc<dyn Network>) -> Vec<Daemon> {
    let start = |place| {
        let variables = ground.variables(place);
        let variable = |name: &str| {
            variables
                .iter()
                .find(|(known, _)| *known == name)
                .unwrap()
                .1
                .as_str()
        };
        let settings = Settings {
            data_dir: variable("STEMEDB_DATA_DIR").into(),
            bind_addr: variable("STEMEDB_BIND_ADDR").parse().unwrap(),
            admin_addr: variable("STEMEDB_ADMIN_ADDR").parse().unwrap(),
            rpc_addr: variable("STEMEDB_RPC_ADDR").parse().unwrap(),
            gossip_addr: variable("STEMEDB_GOSSIP_ADDR").parse().unwrap(),
            seeds: SeedAddresses::at(
                variable("STEMEDB_SEEDS")
                    .split(',')
                    .map(|seed| seed.parse().unwrap()),
            ),
            bootstrap_expect: Some(NODES as u64),
            cluster_key_file: Some(variable("STEMEDB_CLUSTER_KEY_FILE").into()),
            ..Settings::default()
        };
        Daemon::start_in(
            &settings,
            World {
                network: Arc::clone(network),
                ..World::machine()
            },
        )
        .unwrap()
    };
    ground.places().iter().map(start).collect()
}
