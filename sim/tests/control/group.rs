//! Runs the control planes of several nodes in one thread of paused time, over links that lose, cut
//! and delay messages.
//!
//! They run in simulated worlds, whose disks have latency and lose unsynced data. This harness
//! implements no Raft logic itself.

use cluster::control::{
    ClusterMember, ClusterSettings, CommandOutcome, ControlCommand, ControlState, VersionRange,
};
use cluster::timing::{ElectionView, RAFT_SYNC_ALLOWANCE};
use cluster::{Millis, NodeId, NodeKey};
use node_raft::{ControlPlane, ProposeError, RaftAnswer, RaftMetrics, RaftPeers, RaftSettings};
use node_transport::rpc::CallError;
use proto::RaftKind;
use sim::chance::SimRng;
use sim::world::{DiskTiming, HostEnvironment, NetworkCuts};
use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::num::NonZeroU8;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use storage::disk::DiskCrash;
use tokio::runtime::{Builder, RngSeed};
use tokio::time::{Instant, sleep, timeout};

pub(crate) const MS: Duration = Duration::from_millis(1);
pub(crate) const SECOND: Duration = Duration::from_secs(1);

/// Runs `test` on a runtime seeded with `seed`, whose clock advances only while all tasks are idle.
pub(crate) fn run<T>(seed: u64, test: impl Future<Output = T>) -> T {
    let chance = RngSeed::from_bytes(&seed.to_le_bytes());
    let runtime = Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .rng_seed(chance)
        .build();
    runtime.unwrap().block_on(test)
}

/// The simulated network between the Raft nodes.
struct RaftWires {
    running: Mutex<BTreeMap<NodeId, (u64, ControlPlane)>>,
    /// Groups of nodes that hear only each other. A node that is in none is in group 0.
    sides: Mutex<BTreeMap<NodeId, u64>>,
    /// Messages lost per thousand.
    loss: Mutex<u64>,
    /// The links to nodes that have little bandwidth.
    slow: Mutex<BTreeMap<NodeId, Arc<SlowLink>>>,
    chance: Mutex<SimRng>,
}

/// A link of limited bandwidth. Messages take turns by packets, as separate connections do.
struct SlowLink {
    bytes_per_ms: usize,
    /// The bytes that have passed.
    passed: tokio::sync::Mutex<usize>,
}

impl SlowLink {
    async fn carry(&self, message: &[u8]) {
        for packets in message.chunks(self.bytes_per_ms * 10) {
            let mut passed = self.passed.lock().await;
            sleep(MS * u32::try_from(packets.len() / self.bytes_per_ms).unwrap()).await;
            *passed += packets.len();
        }
    }
}

/// The network endpoint of one process of a node.
struct WireEnd {
    own: NodeId,
    life: u64,
    wires: Arc<RaftWires>,
}

impl RaftWires {
    /// The control plane of `to`; `None` if the message is lost or the node is unreachable.
    fn reach(&self, end: &WireEnd, to: NodeId) -> Option<ControlPlane> {
        let running = lock(&self.running);
        let sides = lock(&self.sides);
        let alive = running
            .get(&end.own)
            .is_some_and(|(life, _)| *life == end.life);
        let side = |node| sides.get(&node).copied().unwrap_or(0);
        let lost = lock(&self.chance).below(1000) < *lock(&self.loss);
        if !alive || lost || side(end.own) != side(to) {
            return None;
        }
        running.get(&to).map(|(_, control)| control.clone())
    }

    async fn transfer(&self) {
        let way = lock(&self.chance).between(MS, 2 * MS);
        sleep(way).await;
    }
}

impl RaftPeers for WireEnd {
    fn raft(
        &self,
        to: NodeId,
        kind: RaftKind,
        message: Vec<u8>,
        deadline: Duration,
    ) -> RaftAnswer<'_> {
        let call = async move {
            self.wires.transfer().await;
            let slow = lock(&self.wires.slow).get(&to).cloned();
            if let Some(slow) = slow {
                self.wires.reach(self, to)?;
                slow.carry(&message).await;
            }
            let there = self.wires.reach(self, to)?;
            let answer = there.handle_raft(kind, &message).await.ok();
            self.wires.transfer().await;
            self.wires.reach(self, to)?;
            answer
        };
        Box::pin(async move {
            // A lost message is noticed at the deadline. One that arrives may wait for the disk.
            let late = sleep(deadline);
            if let Ok(Some(answer)) = timeout(deadline + RAFT_SYNC_ALLOWANCE, call).await {
                return Ok(answer);
            }
            late.await;
            Err(CallError::Deadline)
        })
    }
}

/// Applies a node's rule for standing, which slow disks need. Raft's own timer alone judges the
/// leader's silence.
async fn pace_elections(node: NodeId, control: ControlPlane) {
    loop {
        let election = ElectionView {
            node,
            activity: control.activity(),
            silence: Millis(u64::MAX),
            farthest: Millis(0),
            may_be_remote: false,
            leader_has_own_pace: false,
            lacks_committed: Some(control.known_committed()) > control.metrics().last_index,
        };
        control.allow_elections(election.may_stand());
        sleep(100 * MS).await;
    }
}

/// A node's machine, and what runs on it.
struct RaftHost {
    environment: HostEnvironment,
    life: u64,
    control: Option<ControlPlane>,
}

/// A group of Raft nodes under test.
pub(crate) struct RaftGroup {
    wires: Arc<RaftWires>,
    hosts: BTreeMap<NodeId, RaftHost>,
    settings: RaftSettings,
    started: Instant,
}

/// The nodes that were seen to lead in each term, in this order.
#[derive(Default)]
pub(crate) struct SeenLeaders(pub(crate) BTreeMap<u64, Vec<NodeId>>);

impl RaftGroup {
    /// Starts nodes 1 to `nodes`, enables elections, and founds the cluster.
    pub(crate) async fn found(seed: u64, nodes: u64) -> Self {
        Self::found_on(seed, nodes, DiskTiming::ORDINARY).await
    }

    /// Founds a cluster of `nodes` nodes whose disks have the latencies `timing`.
    pub(crate) async fn found_on(seed: u64, nodes: u64, timing: DiskTiming) -> Self {
        let chance = SimRng::of(seed);
        let wires = RaftWires {
            running: Mutex::default(),
            sides: Mutex::default(),
            loss: Mutex::new(0),
            slow: Mutex::default(),
            chance: Mutex::new(chance.branch("wires", 0)),
        };
        let host = |node| {
            let environment = HostEnvironment::new(&chance.branch("host", node));
            environment.disk.set_timing(timing);
            (
                NodeId(node),
                RaftHost {
                    environment,
                    life: 0,
                    control: None,
                },
            )
        };
        let mut settings = RaftSettings::in_dir("/data/control".into());
        settings.snapshot_every = 20;
        let hosts = (1..=nodes).map(host).collect();
        let mut group = Self {
            wires: Arc::new(wires),
            hosts,
            settings,
            started: Instant::now(),
        };
        for node in group.nodes() {
            group.start(node).await;
        }
        if timing != DiskTiming::ORDINARY {
            for node in group.nodes() {
                tokio::spawn(pace_elections(node, group.control(node).clone()));
            }
        }
        for node in group.nodes() {
            group
                .control(node)
                .initialize(&group.nodes())
                .await
                .unwrap();
        }
        group
            .until("founded", 5 * SECOND + 100 * timing.sync_max, |group| {
                group.leader().is_some()
            })
            .await;
        let mut founded = Err(ProposeError::Stopped);
        for _ in 0..20 {
            if founded.is_err() {
                founded = group.propose(&founding(group.nodes())).await;
            }
        }
        assert!(
            matches!(
                founded,
                Ok(CommandOutcome::Changed | CommandOutcome::Unchanged)
            ),
            "{founded:?}"
        );
        group
    }

    pub(crate) fn nodes(&self) -> BTreeSet<NodeId> {
        self.hosts.keys().copied().collect()
    }

    pub(crate) fn running(&self) -> BTreeSet<NodeId> {
        self.hosts
            .iter()
            .filter(|(_, host)| host.control.is_some())
            .map(|(node, _)| *node)
            .collect()
    }

    pub(crate) fn control(&self, node: NodeId) -> &ControlPlane {
        self.hosts[&node].control.as_ref().expect("the node runs")
    }

    pub(crate) fn metrics(&self, node: NodeId) -> RaftMetrics {
        self.control(node).metrics()
    }

    pub(crate) fn state(&self, node: NodeId) -> Arc<ControlState> {
        Arc::clone(&self.control(node).state().borrow())
    }

    /// The time since the start.
    pub(crate) fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    /// Starts a node that does not run, from what its disk holds.
    pub(crate) async fn start(&mut self, node: NodeId) {
        let host = self.hosts.get_mut(&node).unwrap();
        host.life += 1;
        let address = IpAddr::V4(Ipv4Addr::LOCALHOST);
        let world = host.environment.world(
            address,
            &NetworkCuts::default(),
            host.life,
            VersionRange::SHIPPED,
        );
        let end = WireEnd {
            own: node,
            life: host.life,
            wires: Arc::clone(&self.wires),
        };
        let control = ControlPlane::start(&world, self.settings.clone(), node, Arc::new(end))
            .await
            .unwrap();
        control.allow_elections(true);
        lock(&self.wires.running).insert(node, (host.life, control.clone()));
        host.control = Some(control);
    }

    /// Cuts a node's power.
    pub(crate) async fn kill(&mut self, node: NodeId, crash: DiskCrash) {
        let host = self.hosts.get_mut(&node).unwrap();
        lock(&self.wires.running).remove(&node);
        host.environment.disk.crash(crash);
        let control = host.control.take().expect("the node runs");
        control.shutdown().await;
    }

    /// Moves a node to one side of a network partition. Only nodes on the same side reach it.
    pub(crate) fn set_side(&self, node: NodeId, side: u64) {
        lock(&self.wires.sides).insert(node, side);
    }

    /// Sets the number of messages lost per thousand.
    pub(crate) fn set_loss(&self, per_mille: u64) {
        *lock(&self.wires.loss) = per_mille;
    }

    /// Limits the bandwidth of the link to a node.
    pub(crate) fn set_speed(&self, node: NodeId, mbit_per_second: usize) {
        let link = SlowLink {
            bytes_per_ms: mbit_per_second * 125,
            passed: tokio::sync::Mutex::default(),
        };
        lock(&self.wires.slow).insert(node, Arc::new(link));
    }

    /// The bytes that a node has been sent since [`RaftGroup::set_speed`].
    pub(crate) async fn bytes_sent_to(&self, node: NodeId) -> usize {
        let link = Arc::clone(&lock(&self.wires.slow)[&node]);
        *link.passed.lock().await
    }

    /// The leader that a majority follows, if any.
    pub(crate) fn leader(&self) -> Option<NodeId> {
        let running = self.running();
        let leads = |node: &NodeId| {
            let metrics = self.metrics(*node);
            let follow = |other: &NodeId| {
                let other = self.metrics(*other);
                other.leader == Some(*node) && other.term == metrics.term
            };
            metrics.is_leader
                && metrics
                    .voters
                    .iter()
                    .filter(|other| running.contains(other))
                    .filter(|other| follow(other))
                    .count()
                    > metrics.voters.len() / 2
        };
        running.iter().copied().find(leads)
    }

    /// Proposes `command` at each running node in turn until it finds the leader, for up to two
    /// seconds.
    pub(crate) async fn propose(
        &self,
        command: &ControlCommand,
    ) -> Result<CommandOutcome, ProposeError> {
        let begun = Instant::now();
        let mut last = ProposeError::NotLeader(None);
        while begun.elapsed() < 2 * SECOND {
            for node in self.running() {
                match self.control(node).propose(command, SECOND).await {
                    Err(error @ (ProposeError::NotLeader(_) | ProposeError::Stopped)) => {
                        last = error
                    }
                    done => return done,
                }
            }
            sleep(20 * MS).await;
        }
        Err(last)
    }

    /// Waits until `done`, and says how long that took.
    pub(crate) async fn until(
        &self,
        what: &str,
        most: Duration,
        done: impl Fn(&Self) -> bool,
    ) -> Duration {
        let begun = Instant::now();
        while !done(self) {
            let all: Vec<_> = self
                .running()
                .into_iter()
                .map(|node| self.metrics(node))
                .collect();
            assert!(
                begun.elapsed() < most,
                "not {what} within {most:?}: {all:?}"
            );
            sleep(MS).await;
        }
        begun.elapsed()
    }

    /// Whether all running nodes have applied their whole logs, up to the same index.
    pub(crate) fn is_settled(&self) -> bool {
        let all: Vec<_> = self
            .running()
            .into_iter()
            .map(|node| self.metrics(node))
            .collect();
        let ends = all
            .iter()
            .map(|metrics| (metrics.last_index, metrics.applied_index));
        let ends: BTreeSet<_> = ends.collect();
        self.leader().is_some()
            && ends.len() == 1
            && ends.iter().all(|(last, applied)| last == applied)
    }

    /// Notes the leaders, and checks two invariants. Nodes that applied equally many commands have
    /// the same state. Within a term a later leader has a higher id.
    pub(crate) fn check(&self, leaders: &mut SeenLeaders) {
        let mut states: BTreeMap<u64, Arc<ControlState>> = BTreeMap::new();
        for node in self.running() {
            let metrics = self.metrics(node);
            let state = self.state(node);
            if metrics.is_leader {
                let before = leaders.0.entry(metrics.term).or_default();
                if !before.contains(&node) {
                    assert!(
                        before.iter().all(|other| *other < node),
                        "{before:?}, then {node} in term {}",
                        metrics.term
                    );
                    before.push(node);
                }
            }
            let history = state.history();
            let applied = history.changed + history.unchanged + history.refused;
            let other = states.entry(applied).or_insert_with(|| Arc::clone(&state));
            assert_eq!(*other, state, "two states after {applied} commands");
        }
    }
}

/// A command that changes something whenever it has a new `number`.
pub(crate) fn numbered(number: u64) -> ControlCommand {
    ControlCommand::UpdateMember {
        node: NodeId(1),
        member: member(1, format!("zone-{number}")),
    }
}

fn founding(nodes: BTreeSet<NodeId>) -> ControlCommand {
    let members = nodes
        .into_iter()
        .map(|node| (node, member(node.0, String::new())))
        .collect();
    ControlCommand::found(
        members,
        ClusterSettings {
            replication_factor: NonZeroU8::new(2).unwrap(),
        },
    )
    .unwrap()
}

fn member(node: u64, zone: String) -> ClusterMember {
    let at = SocketAddr::from(([10, 0, 0, u8::try_from(node).unwrap()], 18182));
    let mut key = NodeKey([0; 32]);
    key.0[..8].copy_from_slice(&node.to_be_bytes());
    ClusterMember {
        key,
        rpc: at,
        gossip: at,
        api: at,
        zone,
        versions: VersionRange::SHIPPED,
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
