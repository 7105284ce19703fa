//! Nodes, clients and a probe in one simulation, and everything that can go wrong with them.
//!
//! Each method does one thing to the cluster, at the moment between two steps of simulated time;
//! nothing here decides when. What a method models is in its documentation, with what it does not.

mod byzantine_peer;
mod host;
mod links;
mod network;
mod probe;
mod restore;
mod stall;

pub use byzantine_peer::{FORGED, StolenNode};
pub use host::ProcessState;

use crate::chance::SimRng;
use crate::client::{
    HttpAnswer, HttpClient, HttpRequest, NoAnswer, SharedKey, Subscription, Workload, run as work,
};
use crate::coverage::InjectedFault;
use crate::history::RunHistory;
use crate::invariants::{ControlView, DiskLooks, OnDisk, UnreadableLog};
use crate::trace::SimTime;
use crate::world::{
    DiskTiming, FaultRates, FirewallPort, HostDisk, HostEnvironment, NetworkCuts, PassedTraffic,
};
use ::cluster::control::{FormatVersion, VersionRange};
use ::cluster::membership::ClusterKey;
use api::access::AccessToken;
use host::SimHost;
use links::{HostLink, HostLinks};
use network::simulation;
use node::cluster_key::ClusterKeyFile;
use node::identity::NodeSecret;
use node::settings::{HostAddress as AdvertisedHost, SeedAddresses, Settings, ZoneName};
use node::world::Network;
use probe::{NodeProbe, ProbeAnswer};
use stall::STEP;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, PoisonError};
use std::time::Duration;
use storage::disk::{DiskCrash, MemoryDisk};
use turmoil::Sim;

/// Where a node listens for clients.
const CLIENT_PORT: u16 = 18180;
/// Where a node listens for operators.
const ADMIN_PORT: u16 = 18181;
/// Where a node listens for calls of others.
const RPC_PORT: u16 = 18182;
/// Where a node gossips.
const GOSSIP_PORT: u16 = 18183;
/// Where the operator put the cluster's key.
const KEY_FILE: &str = "/etc/stemedb/cluster.key";
/// The size of a log segment: the smallest that may be set, since each is filled with zeros when it
/// is made.
pub(crate) const LOG_SEGMENT_BYTES: u32 = 1 << 20;
/// Where a node keeps everything.
pub(crate) const DATA_DIR: &str = "/data";
/// Where it keeps its log.
pub(crate) const WAL_DIR: &str = "/data/wal";

/// How a cluster is made.
#[derive(Clone, Copy, Debug)]
pub struct ClusterShape {
    /// How many nodes.
    pub nodes: usize,
    /// How many of them found the cluster, the first ones; the others wait to join it. 0: all. One
    /// of several has no key before it is started again.
    pub founders: usize,
    /// Whether the faults begin when the cluster is founded and clients write, and it must serve at
    /// the end. Else they begin with nothing started, and nobody writes.
    pub is_founded: bool,
    /// How many clients.
    pub clients: usize,
    /// What each client does.
    pub workload: Workload,
    /// The least time that a packet is under way, in whole milliseconds, as the next. To both
    /// comes, for every packet, 0 or 1 ms, half a millisecond in the mean: the module `network`
    /// says why.
    pub latency_min: Duration,
    /// The longest; most are near the least.
    pub latency_max: Duration,
    /// How much time each step of the simulation takes: 1 ms, or more where hours are to pass. It
    /// is then what "1 ms" is in the two fields before, and nobody can be stalled.
    pub step: Duration,
    /// Changes the settings of the node with that number.
    pub settings: fn(&mut Settings, usize),
}

impl Default for ClusterShape {
    /// One node and three clients in one rack.
    fn default() -> Self {
        Self {
            nodes: 1,
            founders: 0,
            is_founded: true,
            clients: 3,
            workload: Workload::default(),
            latency_min: Duration::ZERO,
            latency_max: Duration::from_millis(2),
            step: STEP,
            settings: |_, _| {},
        }
    }
}

impl ClusterShape {
    /// How many nodes found the cluster.
    pub fn founders(&self) -> usize {
        if self.founders == 0 {
            self.nodes
        } else {
            self.founders
        }
    }
}

/// Which way something goes, as a node has it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PortDirection {
    /// To this node.
    In,
    /// From this node.
    Out,
}

/// A host of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClusterSite {
    /// The node with that number, from 0.
    Node(usize),
    /// The client with that number, from 0.
    Client(usize),
}

/// A cluster.
pub struct SimCluster {
    sim: Sim<'static>,
    step: Duration,
    now: SimTime,
    chance: SimRng,
    nodes: Vec<Arc<SimHost>>,
    /// What operators have in the file with the cluster's key.
    keys: ClusterKeyFile,
    clients: usize,
    /// Of nodes, then clients, then the probe.
    addresses: Vec<IpAddr>,
    links: HostLinks,
    cuts: NetworkCuts,
    probe: NodeProbe,
    subscriptions: Vec<Subscription>,
    history: RunHistory,
    writing: Arc<AtomicBool>,
    access_key: SharedKey,
    /// Who is stalled, and from when until when.
    stalls: Vec<(usize, Range<Duration>)>,
    /// What a fuse leaves on the disk of a node when it blows.
    fuses: Vec<DiskCrash>,
    control_logs: DiskLooks<Option<Arc<ControlView>>>,
    logs: DiskLooks<Arc<OnDisk>>,
    /// The kinds of faults that were done to it.
    faults: BTreeSet<InjectedFault>,
}

impl std::fmt::Debug for SimCluster {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cluster")
            .field("elapsed", &self.elapsed())
            .field("nodes", &self.nodes)
            .finish_non_exhaustive()
    }
}

impl SimCluster {
    /// A cluster in which nothing runs yet but the clients, which wait. Everything follows from
    /// `shape` and `chance`.
    pub fn new(shape: ClusterShape, chance: &SimRng, now: SimTime) -> Self {
        let mut sim = simulation(&shape, chance.branch("turmoil", 0).draw());
        let names = names(shape.nodes, shape.clients);
        let addresses: Vec<_> = names.iter().map(|name| sim.lookup(name.as_str())).collect();
        let cuts = NetworkCuts::default();
        let history = RunHistory::default();
        let writing = Arc::new(AtomicBool::new(false));
        let probe = NodeProbe::default();
        let mut nodes = Vec::new();
        let keys = ClusterKeyFile::new(ClusterKey([0x5c; 32]), ClusterKey([0xa1; 32]));
        let access_key = SharedKey::default();
        let to_clients: Arc<[_]> = addresses
            .iter()
            .take(shape.nodes)
            .map(|address| SocketAddr::new(*address, CLIENT_PORT))
            .collect();
        for (number, (name, address)) in names.iter().zip(&addresses).enumerate() {
            let chance = chance.branch("host", number as u64);
            let environment = HostEnvironment::new(&chance);
            if number < shape.nodes {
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
            writing,
            access_key,
            stalls: Vec::new(),
            fuses,
            control_logs: DiskLooks::default(),
            logs: DiskLooks::default(),
            faults: BTreeSet::new(),
        }
    }

    /// The kinds of faults that were done to it so far.
    pub fn faults(&self) -> &BTreeSet<InjectedFault> {
        &self.faults
    }

    /// What the control log on the disk of a node says; `None` if there is none yet. Cheap as long
    /// as it does not change.
    ///
    /// # Errors
    ///
    /// [`UnreadableLog`].
    pub(crate) fn control_log(
        &self,
        node: usize,
    ) -> Result<Option<Arc<ControlView>>, UnreadableLog> {
        let disk = self.disk(node);
        self.control_logs
            .look(node, ControlView::changes(disk), || ControlView::read(disk))
    }

    /// What the log on the disk of a node holds. Cheap as long as it does not change.
    ///
    /// # Errors
    ///
    /// [`UnreadableLog`].
    pub(crate) fn on_disk(&self, node: usize) -> Result<Arc<OnDisk>, UnreadableLog> {
        let disk = self.disk(node);
        self.logs.look(node, OnDisk::changes(disk), || {
            OnDisk::read(disk).map(Arc::new)
        })
    }

    /// The time since the start of the simulation.
    pub fn elapsed(&self) -> Duration {
        self.sim.elapsed()
    }

    /// By how much less than it seems one moment may be after another, if they were noted on two
    /// hosts. In a step of 1 ms nothing that takes time happens on two hosts, so there it is
    /// nothing.
    pub fn doubt(&self) -> Duration {
        self.step.saturating_sub(STEP)
    }

    /// How many nodes there are, running or not.
    pub fn nodes(&self) -> usize {
        self.nodes.len()
    }

    /// How many clients there are.
    pub fn clients(&self) -> usize {
        self.clients
    }

    /// What the clients did.
    pub fn history(&self) -> &RunHistory {
        &self.history
    }

    /// Lets the clients write, or makes them stop beginning new writes.
    pub fn set_writing(&self, writing: bool) {
        self.writing.store(writing, Ordering::Relaxed);
    }

    /// What there is of a node's process.
    pub fn process(&self, node: usize) -> ProcessState {
        self.host(node).process()
    }

    /// The disk of a node.
    pub fn disk(&self, node: usize) -> &HostDisk {
        &self.host(node).environment.disk
    }

    /// What has passed between the nodes.
    pub fn passed(&self) -> PassedTraffic {
        let all = self
            .nodes
            .iter()
            .map(|host| host.environment.traffic.passed());
        all.fold(PassedTraffic::default(), |sum, one| PassedTraffic {
            packets: sum.packets + one.packets,
            bytes: sum.bytes + one.bytes,
        })
    }

    /// The nodes whose process runs.
    pub fn running(&self) -> Vec<usize> {
        let runs = |node: &usize| {
            matches!(
                self.process(*node),
                ProcessState::Up | ProcessState::Starting
            )
        };
        (0..self.nodes.len()).filter(runs).collect()
    }

    /// Takes one step of simulated time. A node whose fuse blows in it has lost its power at its
    /// end.
    ///
    /// # Errors
    ///
    /// What turmoil says. A panic of a node is a panic here.
    pub(crate) fn step(&mut self) -> Result<(), String> {
        self.now.set(self.elapsed());
        #[cfg(feature = "planted")]
        let awake = planted::wake();
        self.sim.step().map_err(|error| error.to_string())?;
        #[cfg(feature = "planted")]
        drop(awake);
        self.now.set(self.elapsed());
        for node in 0..self.nodes.len() {
            if self.disk(node).is_blown() {
                self.faults.insert(InjectedFault::PowerLossInACall);
                let crash = self
                    .fuses
                    .get(node)
                    .copied()
                    .unwrap_or(DiskCrash::DropUnsynced);
                self.lose_power(node, crash);
            }
        }
        let elapsed = self.elapsed();
        let (over, stalls) = std::mem::take(&mut self.stalls)
            .into_iter()
            .partition(|(_, time)| time.end <= elapsed);
        self.stalls = stalls;
        for (node, _) in over {
            self.change_links(|links| links.hold(node, false));
        }
        Ok(())
    }

    /// Starts the process of a node on what its disk holds, with power and network. One that runs
    /// is left alone.
    pub fn start(&mut self, node: usize) {
        if matches!(
            self.process(node),
            ProcessState::Up | ProcessState::Starting
        ) {
            return;
        }
        self.note(node, "starts");
        self.change_links(|links| links.darken(node, false));
        self.host(node).set(ProcessState::Starting);
        self.sim.bounce(self.address(node));
    }

    /// Has somebody take over a node that is off: what answers for it from now on, until it is
    /// killed, lies to the others.
    pub fn steal(&mut self, node: usize, stolen: StolenNode) {
        self.faults.insert(InjectedFault::Theft);
        self.note(node, "is taken over by somebody who lies");
        self.host(node).steal(stolen);
        self.start(node);
    }

    /// Whether somebody took a node over, now or before. What it said then, its disk never held.
    pub fn was_stolen(&self, node: usize) -> bool {
        self.host(node).was_stolen()
    }

    /// Where a node takes calls of others.
    pub fn rpc_address(&self, node: usize) -> SocketAddr {
        SocketAddr::new(self.address(node), RPC_PORT)
    }

    /// The same, with `--accept-clock-jump`: its operator takes the clock for right, whatever it
    /// says.
    pub fn start_with_clock_accepted(&mut self, node: usize) {
        self.host(node).accept_clock();
        self.start(node);
    }

    /// Moves a node to a zone, from its next start on.
    ///
    /// # Panics
    ///
    /// If that is no name of a zone.
    #[expect(clippy::expect_used, reason = "the name is of the scenario's making")]
    pub fn set_zone(&mut self, node: usize, zone: &str) {
        tracing::info!(target: "sim", node, zone, "the node is moved");
        self.host(node)
            .set_zone(ZoneName::parse(zone).expect("a name"));
    }

    /// Takes the next step in changing the cluster's key, as `stemedb keygen --cluster --rotate`
    /// does; with `--sets` if what sums of sets are made under is to change, too. No node has the
    /// file yet.
    pub fn rotate_key(&mut self, with_sets: bool) {
        let mut fresh = || {
            let mut fresh = ClusterKey([0; 32]);
            self.chance.fill(&mut fresh.0);
            fresh
        };
        let key = fresh();
        let sets = with_sets.then(fresh);
        (self.keys, _) = self.keys.rotated(key, sets);
    }

    /// Gives a node the file with the cluster's key as it is now, and has it read it again, as
    /// SIGHUP does.
    pub fn give_key(&mut self, node: usize) {
        self.note(node, "is given the cluster key as it is now");
        self.host(node).give_keys(&self.keys);
    }

    /// Asks the process of a node to stop in order, as SIGTERM does.
    pub fn stop(&mut self, node: usize) {
        self.faults.insert(InjectedFault::Stop);
        self.note(node, "is asked to stop");
        self.host(node).ask_to_stop();
    }

    /// Kills the process of a node, as SIGKILL does: its connections are closed by the system, its
    /// disk keeps everything.
    pub fn kill(&mut self, node: usize) {
        self.faults.insert(InjectedFault::Kill);
        self.note(node, "is killed");
        self.end(node, DiskCrash::KeepAll);
    }

    /// Takes the power of a node: others hear nothing more from it, not even that its connections
    /// are closed, and of what was not synced its disk keeps some blocks and not others.
    pub fn power_loss(&mut self, node: usize) {
        self.faults.insert(InjectedFault::PowerLoss);
        let torn = DiskCrash::Torn(self.chance.draw());
        self.lose_power(node, torn);
    }

    /// Makes the power of a node fail at the `call`-th call of its disk from now on, from 1: that
    /// call and all after it fail, and at the end of the step the node is gone. What was not synced
    /// is torn, or lost altogether, by chance.
    pub fn power_loss_at(&mut self, node: usize, call: u64) {
        let torn = DiskCrash::Torn(self.chance.draw());
        let crash = if self.chance.below(2) == 0 {
            torn
        } else {
            DiskCrash::DropUnsynced
        };
        if let Some(fuse) = self.fuses.get_mut(node) {
            *fuse = crash;
        }
        self.disk(node).arm_fuse(call);
    }

    /// Kills the process of a node and takes its disk away; when it starts again it is on an empty
    /// one.
    pub fn lose_disk(&mut self, node: usize) {
        self.faults.insert(InjectedFault::LostDisk);
        self.note(node, "loses its disk");
        self.end(node, DiskCrash::KeepAll);
        self.disk(node).replace();
    }

    /// Puts a copy of the disk that a node once had into the place of the one it has. The node is
    /// off.
    pub fn put_back(&mut self, node: usize, copy: MemoryDisk) {
        self.note(node, "gets back an older copy of its disk");
        self.disk(node).put_back(copy);
    }

    /// Makes a node execute nothing for a while; see the module `stall` for how far that goes. What
    /// is sent to it, and what it had sent, arrives afterwards.
    pub fn stall(&mut self, node: usize, time: Duration) {
        self.faults.insert(InjectedFault::Stall);
        self.note(node, "stalls");
        let now = self.elapsed();
        self.stalls.push((node, now..now + time));
        self.change_links(|links| links.hold(node, true));
        self.host(node).ask_to_stall(time);
    }

    /// The times of the stalls that are not over.
    pub fn stalls(&self) -> impl Iterator<Item = &Range<Duration>> {
        self.stalls.iter().map(|(_, time)| time)
    }

    /// Loses whatever hosts of `one` and `other` send each other. Their connections are dead for
    /// good, as no stream of turmoil mends itself: they end when somebody loses patience.
    pub fn partition(&mut self, one: &[ClusterSite], other: &[ClusterSite]) {
        self.faults.insert(InjectedFault::Partition);
        self.cut(one, other);
        self.cut(other, one);
    }

    /// Loses whatever hosts of `from` send to hosts of `to`.
    pub fn partition_oneway(&mut self, from: &[ClusterSite], to: &[ClusterSite]) {
        self.faults.insert(InjectedFault::OneWayPartition);
        self.cut(from, to);
    }

    fn cut(&mut self, from: &[ClusterSite], to: &[ClusterSite]) {
        tracing::info!(target: "sim", ?from, ?to, "cut off");
        let number = |site: &ClusterSite| self.number(*site);
        let from: Vec<_> = from.iter().map(number).collect();
        let to: Vec<_> = to.iter().map(number).collect();
        self.change_links(|links| {
            for from in &from {
                to.iter()
                    .filter(|to| *to != from)
                    .for_each(|to| links.cut(*from, *to));
            }
        });
    }

    /// Cuts a node off from all others; clients still reach it.
    pub fn isolate(&mut self, node: usize) {
        let others: Vec<_> = (0..self.nodes.len())
            .filter(|other| *other != node)
            .map(ClusterSite::Node)
            .collect();
        self.partition(&[ClusterSite::Node(node)], &others);
    }

    /// Has a firewall lose what a node sends to this port of all others, or what they send to its
    /// own.
    pub fn close_port(&mut self, node: usize, port: FirewallPort, direction: PortDirection) {
        tracing::info!(target: "sim", node, ?port, ?direction, "a firewall closes a port");
        for (other, host) in self
            .nodes
            .iter()
            .enumerate()
            .filter(|(other, _)| *other != node)
        {
            match direction {
                PortDirection::Out => self
                    .host(node)
                    .environment
                    .network_faults
                    .close(self.address(other), port),
                PortDirection::In => host
                    .environment
                    .network_faults
                    .close(self.address(node), port),
            }
        }
    }

    /// Mends all partitions, and opens what firewalls closed.
    pub fn heal(&mut self) {
        tracing::info!(target: "sim", "healed");
        self.nodes
            .iter()
            .for_each(|host| host.environment.network_faults.open());
        self.change_links(HostLinks::heal);
    }

    /// Sets how far the wall clock of a node is ahead, in milliseconds; negative for behind. A
    /// change is a jump.
    pub fn set_skew_ms(&mut self, node: usize, skew_ms: i64) {
        if skew_ms != 0 {
            self.faults.insert(InjectedFault::WrongClock);
        }
        tracing::info!(target: "sim", node, skew_ms, "the wall clock is set");
        self.host(node).environment.clock.set_skew_ms(skew_ms);
    }

    /// Lets time pass that is not simulated, while no node runs: all clocks show so much more from
    /// now on.
    pub fn skip(&mut self, time: Duration) {
        self.faults.insert(InjectedFault::SkippedTime);
        tracing::info!(target: "sim", ?time, "time is skipped");
        (0..self.nodes()).for_each(|node| self.host(node).environment.clock.skip(time));
    }

    /// The machine on which all nodes run sleeps for so long. What runs there notices it by its
    /// clocks alone, and if a hypervisor paused it, `is_counted` being false, only by the wall
    /// clocks.
    pub fn suspend(&mut self, time: Duration, is_counted: bool) {
        tracing::info!(target: "sim", ?time, is_counted, "the machine slept");
        for host in &self.nodes {
            let clock = &host.environment.clock;
            if is_counted {
                clock.suspend(time)
            } else {
                clock.skip(time)
            }
        }
    }

    /// Makes the clocks of a node fast by so many millionths; negative for slow.
    pub fn set_fast_ppm(&mut self, node: usize, ppm: i64) {
        tracing::info!(target: "sim", node, ppm, "the clocks change their pace");
        self.host(node).environment.clock.set_fast_ppm(ppm);
    }

    /// Sets the wall clock of a node right by a step, as far as it has drifted.
    pub fn set_right(&mut self, node: usize) {
        self.host(node).environment.clock.set_right();
    }

    /// Sets how many of the messages that a node sends to others are lost, doubled and late.
    pub fn set_network_faults(&mut self, node: usize, rates: FaultRates) {
        if rates != FaultRates::default() {
            self.faults.insert(InjectedFault::NetworkFaults);
        }
        tracing::info!(target: "sim", node, forecast = ?rates, "the weather changes");
        self.host(node).environment.network_faults.set(rates);
    }

    /// Loses every call of Raft between nodes: nobody leads for long, and nothing is decided.
    /// Gossip and all other calls go on.
    pub fn lose_raft(&mut self) {
        self.faults.insert(InjectedFault::LostRaft);
        self.lose_calls(&["raft"]);
    }

    /// Loses the calls by which nodes ask each other how they do. Gossip and all other calls go on.
    pub fn lose_reports(&mut self) {
        self.faults.insert(InjectedFault::LostReports);
        self.lose_calls(&["report"]);
    }

    /// Loses every call of these methods from now on, and lets those of all others through.
    pub fn lose_calls(&mut self, methods: &'static [&'static str]) {
        tracing::info!(target: "sim", ?methods, "calls that are lost");
        self.nodes
            .iter()
            .for_each(|host| host.environment.network_faults.lose_calls(methods));
    }

    /// Holds up the next call of this method that any node makes to another one; with none, no
    /// call.
    pub fn hold_up(&mut self, method: Option<&'static str>) {
        if method.is_some() {
            self.faults.insert(InjectedFault::LateCall);
        }
        self.nodes
            .iter()
            .for_each(|host| host.environment.network_faults.hold_up(method));
    }

    /// Which node made a call that was held up since then, and to which one.
    pub fn held_up(&self) -> Option<(usize, usize)> {
        self.nodes.iter().enumerate().find_map(|(from, host)| {
            let to = host.environment.network_faults.held()?.ip();
            Some((
                from,
                self.addresses.iter().position(|address| *address == to)?,
            ))
        })
    }

    /// How many calls of a method a node has made to others.
    pub fn calls(&self, node: usize, method: &str) -> u64 {
        self.host(node).environment.network_faults.calls(method)
    }

    /// Sets how long the calls of a node's disk take.
    pub fn set_timing(&mut self, node: usize, timing: DiskTiming) {
        if timing != DiskTiming::ORDINARY {
            self.faults.insert(InjectedFault::SlowDisk);
        }
        tracing::info!(target: "sim", node, ?timing, "the disk changes its pace");
        self.disk(node).set_timing(timing);
    }

    /// Puts a build on a node whose newest version of formats and protocol is `max`. Its next
    /// process is of it.
    pub fn install(&mut self, node: usize, max: u16) {
        tracing::info!(target: "sim", node, max, "another build is installed");
        self.host(node)
            .install(VersionRange::up_to(FormatVersion(max)));
    }

    /// Makes the next sync of a node's disk fail.
    pub fn fail_next_sync(&mut self, node: usize) {
        self.faults.insert(InjectedFault::FailedSync);
        self.note(node, "has a disk whose next sync fails");
        self.disk(node).fail_next_sync();
    }

    /// Has somebody follow the feed from the beginning, at first at this node; nobody ever cuts it
    /// off.
    pub fn subscribe(&mut self, node: usize) {
        tracing::info!(target: "sim", node, "somebody subscribes");
        self.subscriptions.push(self.probe.subscribe(node));
    }

    /// What those who follow the feed were told.
    pub fn subscriptions(&self) -> &[Subscription] {
        &self.subscriptions
    }

    /// Has all clients send this access key from now on.
    pub fn set_access_key(&self, key: &str) {
        let mut shared = self
            .access_key
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        *shared = Some(key.to_owned());
    }

    /// What an operator on the machine of a node sends it; none before its first start.
    pub fn machine_key(&self, node: usize) -> Option<String> {
        let identity = NodeSecret::load(self.disk(node), DATA_DIR.as_ref()).ok()??;
        Some(AccessToken::Machine(identity.machine_secret()).print())
    }

    /// Puts a question to a node, on the address for clients.
    pub(crate) fn put(
        &self,
        node: usize,
        request: HttpRequest,
        deadline: Duration,
    ) -> OpenQuestion {
        OpenQuestion(self.probe.put(
            SocketAddr::new(self.address(node), CLIENT_PORT),
            request,
            deadline,
        ))
    }

    /// Puts a question to a node, on the address for operators.
    pub(crate) fn put_admin(
        &self,
        node: usize,
        request: HttpRequest,
        deadline: Duration,
    ) -> OpenQuestion {
        OpenQuestion(self.probe.put(
            SocketAddr::new(self.address(node), ADMIN_PORT),
            request,
            deadline,
        ))
    }

    fn lose_power(&mut self, node: usize, crash: DiskCrash) {
        self.note(node, "loses power");
        self.change_links(|links| links.darken(node, true));
        self.end(node, crash);
    }

    /// Ends a process, whatever it is doing.
    fn end(&mut self, node: usize, crash: DiskCrash) {
        self.stalls.retain(|(stalled, _)| *stalled != node);
        self.change_links(|links| links.hold(node, false));
        self.sim.crash(self.address(node));
        self.disk(node).crash(crash);
        self.host(node).set(ProcessState::Off);
    }

    /// Changes the state of the links, and makes the network so.
    fn change_links(&mut self, change: impl FnOnce(&mut HostLinks)) {
        let before = self.links.clone();
        change(&mut self.links);
        let hosts = self.addresses.iter().enumerate();
        for (one, a) in hosts.clone() {
            for (other, b) in hosts.clone().skip(one + 1) {
                let was = before.between(one, other);
                let is = self.links.between(one, other);
                if was == is {
                    continue;
                }
                if was == HostLink::Held {
                    self.sim.release(*a, *b);
                }
                self.sim.repair(*a, *b);
                match is {
                    HostLink::Open => {}
                    HostLink::Held => self.sim.hold(*a, *b),
                    HostLink::Cut => self.sim.partition(*a, *b),
                    HostLink::CutFrom(from, _) if from == one => self.sim.partition_oneway(*a, *b),
                    HostLink::CutFrom(..) => self.sim.partition_oneway(*b, *a),
                }
                self.cuts.set(*a, *b, !self.links.reaches(one, other));
                self.cuts.set(*b, *a, !self.links.reaches(other, one));
            }
        }
    }

    fn note(&self, node: usize, what: &str) {
        tracing::info!(target: "sim", "node {node} {what}");
    }

    #[expect(
        clippy::indexing_slicing,
        reason = "a scenario names nodes that its shape has"
    )]
    fn host(&self, node: usize) -> &Arc<SimHost> {
        &self.nodes[node]
    }

    fn address(&self, node: usize) -> IpAddr {
        self.host(node).address
    }

    fn number(&self, site: ClusterSite) -> usize {
        match site {
            ClusterSite::Node(node) => node,
            ClusterSite::Client(client) => self.nodes.len() + client,
        }
    }
}

/// A question that was put to a node.
#[derive(Clone, Debug)]
pub(crate) struct OpenQuestion(ProbeAnswer);

impl OpenQuestion {
    /// The answer, if it is there.
    pub(crate) fn answer(&self) -> Option<Result<HttpAnswer, NoAnswer>> {
        self.0.answer()
    }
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
        // It has tests of its own, and its writes would count among the calls of the disk.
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
