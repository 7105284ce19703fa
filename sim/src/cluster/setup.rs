//! Builds a cluster from its shape: the hosts, their addresses and the settings of each node.

use super::host::SimHost;
use super::links::HostLinks;
use super::network::simulation;
use super::probe::NodeProbe;
use super::{
    ADMIN_PORT, CLIENT_PORT, ClusterShape, DATA_DIR, GOSSIP_PORT, KEY_FILE, LOG_SEGMENT_BYTES,
    RPC_PORT, SimCluster, WAL_DIR,
};
use crate::chance::SimRng;
use crate::client::{ClientRole, HttpClient, ListLog, OperationLog, SharedKey, run as work};
use crate::history::RunHistory;
use crate::invariants::DiskLooks;
use crate::trace::SimTime;
use crate::world::{HostEnvironment, NetworkCuts};
use ::cluster::control::VersionRange;
use ::cluster::membership::ClusterKey;
use node::cluster_key::ClusterKeyFile;
use node::settings::{HostAddress as AdvertisedHost, SeedAddresses, Settings};
use node_world::Network;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use storage::disk::DiskCrash;
use tempfile::TempDir;

impl SimCluster {
    /// Creates a cluster with stopped nodes and idle clients. `shape` and `chance` fully determine
    /// its behaviour.
    pub fn new(shape: ClusterShape, chance: &SimRng, now: SimTime) -> Self {
        let mut sim = simulation(&shape, chance.branch("turmoil", 0).draw());
        let names = names(shape.nodes, shape.clients);
        let addresses: Vec<_> = names.iter().map(|name| sim.lookup(name.as_str())).collect();
        let cuts = NetworkCuts::default();
        let history = RunHistory::default();
        let operations = OperationLog::default();
        let lists = ListLog::default();
        let writing = Arc::new(AtomicBool::new(false));
        let probe = NodeProbe::default();
        let mut nodes = Vec::new();
        let keys = ClusterKeyFile::new(ClusterKey([0x5c; 32]), ClusterKey([0xa1; 32]));
        let access_key = SharedKey::default();
        let bucket = Arc::default();
        let to_clients: Arc<[_]> = addresses
            .iter()
            .take(shape.nodes)
            .map(|address| SocketAddr::new(*address, CLIENT_PORT))
            .collect();
        for (number, (name, address)) in names.iter().zip(&addresses).enumerate() {
            let chance = chance.branch("host", number as u64);
            let mut environment = HostEnvironment::new(&chance);
            environment.bucket = Arc::clone(&bucket);
            if number < shape.nodes {
                environment.text_index = shape.has_text_index.then(text_index_folder);
                let settings = settings(shape, number, &addresses);
                let begins_alone = shape.nodes > 1 && shape.founders() == 1 && number == 0;
                let host = SimHost::new(
                    *address,
                    environment,
                    (settings, begins_alone),
                    cuts.clone(),
                    &keys,
                );
                let host = Arc::new(host);
                nodes.push(Arc::clone(&host));
                sim.host(name.as_str(), move || {
                    let life = Arc::clone(&host).live();
                    async move {
                        life.await;
                        Ok(())
                    }
                });
                continue;
            }
            let network: Arc<dyn Network> = Arc::clone(
                &environment
                    .world(*address, &cuts, 0, VersionRange::SHIPPED)
                    .network,
            );
            if number < shape.nodes + shape.clients {
                let nodes = Arc::clone(&to_clients);
                let writing = Arc::clone(&writing);
                let history = history.clone();
                let role = ClientRole {
                    number: number - shape.nodes,
                    operations: (number == shape.nodes).then(|| operations.clone()),
                    lists: lists.clone(),
                };
                let key = Arc::clone(&access_key);
                sim.host(name.as_str(), move || {
                    let chance = chance.branch("workload", 0);
                    let nodes = Arc::clone(&nodes);
                    let writing = Arc::clone(&writing);
                    let history = history.clone();
                    let work = work(
                        shape.workload,
                        HttpClient::new(Arc::clone(&network), Arc::clone(&key)),
                        nodes,
                        chance,
                        writing,
                        history,
                        role.clone(),
                    );
                    async move {
                        work.await;
                        Ok(())
                    }
                });
            } else {
                let probe = probe.clone();
                let nodes = Arc::clone(&to_clients);
                let key = Arc::clone(&access_key);
                sim.host(name.as_str(), move || {
                    let run = probe.clone().run(
                        HttpClient::new(Arc::clone(&network), Arc::clone(&key)),
                        Arc::clone(&nodes),
                    );
                    async move {
                        run.await;
                        Ok(())
                    }
                });
            }
        }
        separate_zones(&sim, shape, &addresses);
        let fuses = vec![DiskCrash::DropUnsynced; shape.nodes];
        Self {
            sim,
            step: shape.step,
            now,
            chance: chance.branch("cluster", 0),
            nodes,
            keys,
            clients: shape.clients,
            addresses,
            links: HostLinks::default(),
            cuts,
            probe,
            subscriptions: Vec::new(),
            history,
            operations,
            lists,
            writing,
            access_key,
            stalls: Vec::new(),
            fuses,
            control_logs: DiskLooks::default(),
            logs: DiskLooks::default(),
            restored: BTreeSet::new(),
            faults: BTreeSet::new(),
        }
    }
}

/// Delays the packets between nodes that begin in different zones.
fn separate_zones(sim: &turmoil::Sim<'_>, shape: ClusterShape, addresses: &[IpAddr]) {
    let one_way = shape.zone_round_trip / 2;
    let zone = |node| settings(shape, node, addresses).zone;
    let nodes = || addresses.iter().take(shape.nodes).enumerate();
    for (one, from) in nodes().filter(|_| !one_way.is_zero()) {
        for (_, to) in nodes()
            .skip(one)
            .filter(|(other, _)| zone(one) != zone(*other))
        {
            sim.set_link_latency(*from, *to, one_way);
            sim.set_link_max_message_latency(*from, *to, one_way + one_way / 5);
        }
    }
}

#[expect(clippy::expect_used, reason = "the run cannot begin without it")]
fn text_index_folder() -> Arc<TempDir> {
    Arc::new(TempDir::new().expect("a temporary folder"))
}

fn names(nodes: usize, clients: usize) -> Vec<String> {
    let nodes = (0..nodes).map(|node| format!("node-{node}"));
    let clients = (0..clients).map(|client| format!("client-{client}"));
    nodes.chain(clients).chain(["probe".to_owned()]).collect()
}

fn settings(shape: ClusterShape, node: usize, addresses: &[IpAddr]) -> Settings {
    let everywhere = |port| SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), port);
    let mut settings = Settings {
        data_dir: DATA_DIR.into(),
        wal_dir: Some(WAL_DIR.into()),
        bind_addr: everywhere(CLIENT_PORT),
        admin_addr: everywhere(ADMIN_PORT),
        log_segment_bytes_max: LOG_SEGMENT_BYTES.into(),
        disk_free_bytes_min: 0,
        scrub_bytes_per_second: 0,
        // The audit log has its own tests, and its writes would count as disk operations.
        audit_bytes_max: 0,
        ..Settings::default()
    };
    if shape.nodes > 1 {
        let nodes = addresses.get(..shape.nodes).unwrap_or_default();
        settings.rpc_addr = everywhere(RPC_PORT);
        settings.gossip_addr = everywhere(GOSSIP_PORT);
        settings.advertise_host = addresses
            .get(node)
            .and_then(|address| AdvertisedHost::parse(&address.to_string()));
        settings.seeds = SeedAddresses::at(
            nodes
                .iter()
                .map(|address| SocketAddr::new(*address, GOSSIP_PORT)),
        );
        let founders = u64::try_from(shape.founders()).ok();
        settings.bootstrap_expect =
            founders.filter(|founders| *founders > 1 && node < shape.founders());
        settings.cluster_key_file = Some(KEY_FILE.into());
    }
    (shape.settings)(&mut settings, node);
    settings
}
