//! The gossip task. It feeds [`Membership`] with the datagrams, timers and seeds of this node's
//! world.
//!
//! It holds no rule of membership, and no caller waits for it: its results are in a [`GossipView`].

mod seeds;
mod view;

#[cfg(test)]
mod tests;

pub use view::GossipView;

use crate::metrics::NodeMetrics;
use crate::settings::SeedAddresses;
use cluster::control::ControlState;
use cluster::membership::{ClusterKeys, Input, Membership, Output, PACKET_BYTES_MAX};
use cluster::timing::GossipPace;
use cluster::{ClusterId, Millis};
use host::clock::NodeClock;
use node_world::{DatagramSocket, World};
use prometheus::{IntCounterVec, IntGaugeVec};
use std::future::pending;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Capacity of the gossip task's command queue.
const ORDERS_MAX: usize = 16;
/// Capacity of the queue of resolved seed addresses.
const FOUND_MAX: usize = 16;
/// How long receiving pauses after a socket error.
const RECEIVE_PAUSE: Duration = Duration::from_millis(100);

/// A handle to a node's gossip task, which stops when the handle is dropped.
#[derive(Debug)]
pub struct GossipHandle {
    orders: mpsc::Sender<GossipOrder>,
    view: watch::Receiver<GossipView>,
    _tasks: JoinSet<()>,
}

/// The addresses that gossip needs, now and as they change.
#[derive(Debug)]
pub struct GossipWatch {
    /// The gossip addresses of the nodes to contact first.
    pub seeds: SeedAddresses,
    /// The control state, which lists the members. Gossip keeps contacting any that are missing.
    pub control: watch::Receiver<Arc<ControlState>>,
    /// The addresses at which others reach this node.
    pub own: watch::Receiver<AdvertisedAddresses>,
}

/// The addresses under which others reach this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AdvertisedAddresses {
    /// The address for client requests.
    pub clients: SocketAddr,
    /// The address for RPCs from other nodes.
    pub rpc: SocketAddr,
    /// The address for gossip with other nodes.
    pub gossip: SocketAddr,
}

/// A command for the gossip task.
#[derive(Clone, Debug)]
enum GossipOrder {
    Join(ClusterId),
    Keys(ClusterKeys),
    Pace(GossipPace),
}

impl GossipHandle {
    /// Starts gossip on `socket`.
    ///
    /// # Panics
    ///
    /// Panics if called outside a tokio runtime with timers.
    pub fn start(
        world: &World,
        socket: Arc<dyn DatagramSocket>,
        membership: Membership,
        GossipWatch {
            seeds,
            control,
            own,
        }: GossipWatch,
        metrics: &NodeMetrics,
    ) -> Self {
        let (orders, ordered) = mpsc::channel(ORDERS_MAX);
        let (found, seeds_found) = mpsc::channel(FOUND_MAX);
        let (publisher, view) = watch::channel(GossipView::of(&membership, &seeds));
        let task = GossipTask {
            membership,
            socket,
            clock: Arc::clone(&world.clock),
            publisher,
            members: metrics.members.clone(),
            refused: metrics.gossip_refused.clone(),
        };
        let mut tasks = JoinSet::new();
        tasks.spawn(world.tasks.watch(
            "seeds",
            seeds::find(seeds, Arc::clone(&world.network), found),
        ));
        tasks.spawn(
            world
                .tasks
                .watch("gossip", task.run(ordered, seeds_found, control, own)),
        );
        Self {
            orders,
            view,
            _tasks: tasks,
        }
    }

    /// Subscribes to gossip's view of the other nodes.
    pub fn view(&self) -> watch::Receiver<GossipView> {
        self.view.clone()
    }

    /// Tells gossip that the node belongs to a founded cluster. Packets of other clusters are
    /// refused from now on.
    pub async fn join(&self, cluster: ClusterId) {
        self.order(GossipOrder::Join(cluster)).await;
    }

    /// A handle that changes the cluster keys.
    pub fn keys(&self) -> GossipKeyring {
        GossipKeyring(self.orders.downgrade())
    }

    /// Sets the pace from which gossip's timers are derived.
    pub async fn set_pace(&self, pace: GossipPace) {
        self.order(GossipOrder::Pace(pace)).await;
    }

    async fn order(&self, order: GossipOrder) {
        // The task runs as long as this value exists.
        self.orders.send(order).await.ok();
    }
}

/// Changes the keys that seal packets. It does not keep gossip running.
#[derive(Clone, Debug)]
pub struct GossipKeyring(mpsc::WeakSender<GossipOrder>);

impl GossipKeyring {
    /// Replaces the cluster keys that seal gossip packets.
    pub async fn set(&self, keys: ClusterKeys) {
        if let Some(orders) = self.0.upgrade() {
            orders.send(GossipOrder::Keys(keys)).await.ok(); // the node is stopping
        }
    }
}

struct GossipTask {
    membership: Membership,
    socket: Arc<dyn DatagramSocket>,
    clock: Arc<dyn NodeClock>,
    publisher: watch::Sender<GossipView>,
    members: IntGaugeVec,
    refused: IntCounterVec,
}

impl GossipTask {
    async fn run(
        mut self,
        mut orders: mpsc::Receiver<GossipOrder>,
        mut seeds: mpsc::Receiver<SocketAddr>,
        mut control: watch::Receiver<Arc<ControlState>>,
        mut own: watch::Receiver<AdvertisedAddresses>,
    ) {
        control.mark_changed(); // the state that is known already counts, too
        let mut buffer = [0; PACKET_BYTES_MAX + 1];
        let mut out = Vec::new();
        self.count(&self.publisher.borrow());
        loop {
            let socket = Arc::clone(&self.socket);
            let due = self.time_left();
            // Datagrams go before timers: a node that stalled first reads what others sent
            // meanwhile.
            tokio::select! {
                biased;
                order = orders.recv() => match order {
                    Some(order) => self.obey(order),
                    None => break,
                },
                received = socket.receive(&mut buffer) => match received {
                    Ok((length, from)) => {
                        self.receive(buffer.get(..length).unwrap_or(&buffer), from, &mut out);
                    }
                    Err(error) => {
                        tracing::warn!(%error, "gossip packet could not be received");
                        sleep(RECEIVE_PAUSE).await;
                    }
                },
                Some(seed) = seeds.recv() => self.announce_to(seed, &mut out),
                Ok(()) = own.changed() => {
                    let AdvertisedAddresses { clients, rpc, gossip } = *own.borrow_and_update();
                    self.membership.move_to((gossip, rpc, clients), self.now(), &mut out);
                }
                Ok(()) = control.changed() => {
                    let state = Arc::clone(&control.borrow_and_update());
                    self.know_members(&state, &mut out);
                }
                () = due => self.membership.handle(Input::Tick, self.now(), &mut out),
            }
            self.perform(&mut out).await;
            self.publish();
        }
    }

    fn now(&self) -> Millis {
        self.clock.monotonic().into()
    }

    /// Waits until the next timer is due.
    fn time_left(&self) -> impl Future<Output = ()> + use<> {
        let left = self
            .membership
            .wake_at()
            .map(|due| Duration::from_millis((due - self.now()).0));
        async move {
            match left {
                Some(left) => sleep(left).await,
                None => pending().await,
            }
        }
    }

    fn obey(&mut self, order: GossipOrder) {
        match order {
            GossipOrder::Keys(keys) => self.membership.set_keys(&keys),
            GossipOrder::Join(cluster) => self.membership.set_cluster(cluster),
            GossipOrder::Pace(pace) => self.membership.set_pace(pace),
        }
    }

    fn receive(&mut self, bytes: &[u8], from: SocketAddr, out: &mut Vec<Output>) {
        self.membership
            .handle(Input::Datagram { from, bytes }, self.now(), out);
    }

    /// Announces this node to a seed, unless a live member has that address.
    fn announce_to(&mut self, seed: SocketAddr, out: &mut Vec<Output>) {
        if self.membership.alive().all(|member| member.gossip != seed) {
            self.membership
                .handle(Input::Announce(seed), self.now(), out);
        }
    }

    fn know_members(&mut self, state: &ControlState, out: &mut Vec<Output>) {
        let members = state
            .members()
            .into_iter()
            .flatten()
            .map(|(node, member)| (*node, member.gossip));
        self.membership
            .set_members(members.collect(), self.now(), out);
    }

    async fn perform(&self, out: &mut Vec<Output>) {
        for output in out.drain(..) {
            match output {
                Output::Send { to, bytes } => {
                    if let Err(error) = self.socket.send(&bytes, to).await {
                        tracing::debug!(%error, %to, "gossip packet could not be sent");
                    }
                }
                Output::Up(member) => {
                    tracing::info!(node = %member.id, rpc = %member.rpc, "peer is up")
                }
                Output::Changed(member) => {
                    tracing::info!(
                        node = %member.id,
                        rpc = %member.rpc,
                        "peer restarted or changed its address"
                    );
                }
                Output::Down(node) => tracing::warn!(%node, "peer is down"),
                Output::Renewed(own) => {
                    tracing::info!(
                        generation = own.generation.0,
                        rpc = %own.rpc,
                        "this node renewed its gossip identity"
                    );
                }
            }
        }
    }

    /// Publishes the gossip view if it has changed.
    fn publish(&self) {
        self.publisher.send_if_modified(|view| {
            let changed = view.update(&self.membership);
            if changed {
                self.count(view);
            }
            changed
        });
    }

    fn count(&self, view: &GossipView) {
        let count = |members: usize| i64::try_from(members).unwrap_or(i64::MAX);
        self.members
            .with_label_values(&["alive"])
            .set(count(view.alive.len()));
        self.members
            .with_label_values(&["down"])
            .set(count(view.down.len()));
        for (reason, refused) in &view.refused {
            let counter = self.refused.with_label_values(&[view::word(*reason)]);
            counter.inc_by(refused.packets.saturating_sub(counter.get()));
        }
    }
}
