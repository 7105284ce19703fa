//! Tracks which members this node can reach, by gossip and by calls, and notices when one of the
//! two paths is blocked.
//!
//! The rules are those of [`cluster::membership::Reachability`]. This module makes no calls:
//! members ask each other for reports every second, and it notes the outcome.

use crate::gossip;
use crate::membership::LocalNode;
use ::cluster::membership::{BlockedPath, DropReason, Reachability};
use ::cluster::replication::read::OTHER_ZONE_US;
use ::cluster::{Millis, NodeId};
use host::lock;
use node_transport::rpc::CallError;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::watch;

/// For how long a path must be blocked before the log and the findings say so: a node that starts
/// gossips before it answers calls, and gossip takes seconds to miss a node that has died.
const WARN_AFTER: Millis = Millis(3_000);

/// The live members, by gossip and by calls. It is advice, never proof.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MembershipView {
    /// Live nodes, with their addresses for calls.
    pub(crate) alive: BTreeMap<NodeId, SocketAddr>,
    /// Nodes that were alive and no longer are.
    pub(crate) down: BTreeSet<NodeId>,
    /// Nodes that were away, and since when they are back.
    pub(crate) back: BTreeMap<NodeId, Millis>,
    /// The path that is blocked between this node and a live member, where one is.
    pub(crate) closed: BTreeMap<NodeId, BlockedPath>,
    /// Since when each member in `closed` has had a blocked path.
    closed_since: BTreeMap<NodeId, Millis>,
    /// The RPC address of a process that may have this node's id.
    pub(crate) duplicate: Option<SocketAddr>,
    /// Why this node has found no peer.
    pub(crate) trouble: Option<String>,
    /// Why this node has found no peer, if a wrong setting is certainly the cause.
    pub(crate) misfit: Option<String>,
}

impl MembershipView {
    /// Whether a member is running, although this node's calls do not reach it.
    pub(crate) fn is_out_of_reach(&self, node: NodeId) -> bool {
        (self.closed.get(&node)).is_some_and(|closed| closed.hides_a_live_node())
    }
}

impl LocalNode {
    /// Which members answer calls, and how fast. Do not hold it across an `await`.
    pub(crate) fn reachability(&self) -> watch::Ref<'_, Reachability> {
        self.reach.borrow()
    }

    /// Nodes that are thought to be down.
    pub(crate) fn down(&self) -> BTreeSet<NodeId> {
        self.view.borrow().down.clone()
    }

    /// The recent latency of calls to a node, in microseconds; 0 for this node. Nodes in other
    /// zones get a penalty, so that they sort after this zone's. The laggard sorts last.
    pub(crate) fn latency_us(&self, node: NodeId) -> u64 {
        if self.is_laggard(node) {
            return u64::MAX;
        }
        if node == self.id {
            return 0;
        }
        // Calls to a straggler are abandoned early, so its average latency looks low.
        if self.straggler() == Some(node) {
            return u64::MAX;
        }
        let latency = self.peers.latency(node).unwrap_or_default();
        let topology = &self.zones().topology;
        let latency = latency.max(topology.distance(node).into());
        u64::try_from(latency.as_micros())
            .unwrap_or(u64::MAX)
            .max(1)
            .saturating_add(OTHER_ZONE_US * u64::from(topology.is_in_other_zone(node)))
    }

    /// Records the outcome of a request for a member's report. A member whose report is late still
    /// counts as reachable if it responded to another call meanwhile (`has_answered`). One that
    /// rejects this node's identity or version counts as unreachable.
    pub(crate) fn note_called<T>(
        &self,
        node: NodeId,
        answer: &Result<T, CallError>,
        has_answered: bool,
    ) {
        #[cfg(feature = "planted")]
        let has_answered =
            has_answered && !planted::is(planted::PlantedBug::OutOfReachWithoutReport);
        let is_late = has_answered && matches!(answer, Err(CallError::Deadline));
        let answers = match answer {
            Ok(_) => true,
            Err(error) => match error {
                CallError::StaleEpoch { .. }
                | CallError::BehindEpoch { .. }
                | CallError::Overloaded { .. }
                | CallError::Refused(_)
                | CallError::Malformed(_) => true,
                CallError::Unreachable(_) | CallError::Deadline => has_answered,
                CallError::WrongCluster { .. }
                | CallError::WrongKey
                | CallError::WrongNode { .. }
                | CallError::WrongProtocol { .. } => false,
            },
        };
        let now = self.now();
        let members = self.member_ids();
        let topology = &self.zones().topology;
        self.reach.send_modify(|reach| {
            reach.allow_quiet(
                node,
                topology.may_be_remote() && topology.is_in_other_zone(node),
            );
            reach.retain(|node| members.contains(&node));
            match answer {
                Err(CallError::Deadline) if !answers => reach.timed_out(node, now),
                Ok(_) | Err(_) => reach.called(node, answers, now),
            }
            if answers {
                reach.reported(node, is_late);
            }
        });
    }

    /// Notes that a member has called this node. Each member asks for a report every second; a busy
    /// one may send only records.
    pub(crate) fn note_called_by(&self, node: NodeId) {
        let now = self.now();
        // No one is notified: the change is looked at after the next request for a report.
        self.reach.send_if_modified(|reach| {
            reach.came(node, now);
            false
        });
    }

    /// Whether some live member cannot call this node. Its writes then arrive only by anti-entropy,
    /// so the local copy must not serve reads while other nodes can.
    pub(crate) fn is_passed_by(&self) -> bool {
        self.view
            .borrow()
            .closed
            .values()
            .any(|closed| *closed == BlockedPath::CallsHere)
    }

    /// Returns an explanation if this node receives gossip but no member responds to its calls. The
    /// others continue without it, so its records go stale.
    pub(crate) fn cut_off(&self) -> Option<String> {
        let view = self.view.borrow();
        let silent = view
            .closed
            .iter()
            .filter(|(_, closed)| **closed == BlockedPath::CallsThere);
        let silent: Vec<_> = silent.map(|(node, _)| self.called_at(*node)).collect();
        let is_cut_off = !silent.is_empty()
            && !self
                .member_ids()
                .iter()
                .any(|node| view.alive.contains_key(node));
        is_cut_off.then(|| {
            format!(
                "gossip arrives from {}, but no call gets through: allow TCP to their rpc_addr",
                silent.join(" and ")
            )
        })
    }

    /// The paths that have been blocked for long enough to tell operators.
    pub(crate) fn blocked_paths(&self) -> BTreeMap<NodeId, BlockedPath> {
        let now = self.now();
        let view = Arc::clone(&self.view.borrow());
        let mut blocked = view.closed.clone();
        blocked.retain(|node, _| {
            let has_lasted = |since: &Millis| now - *since >= WARN_AFTER;
            // No firewall is to blame for a slow node, or for members that shun a removed one.
            view.closed_since.get(node).is_some_and(has_lasted)
                && !self.reports.says_it_is_slow(*node, now)
                && self.removed.borrow().is_none()
        });
        blocked
    }

    /// Returns an explanation if some members cannot call this node, although it can call them.
    pub(crate) fn blocked_callers(&self) -> Option<String> {
        let mut blocked = self.blocked_paths();
        blocked.retain(|_, path| *path == BlockedPath::CallsHere);
        let callers = Vec::from_iter(blocked.keys().map(|node| format!("node {node}")));
        (!callers.is_empty()).then(|| {
            let callers = callers.join(" and ");
            format!(
                "the calls of {callers} do not reach it at {}",
                self.info.rpc()
            )
        })
    }

    /// Describes a blocked path for the log.
    fn describe_blocked(&self, node: NodeId, path: BlockedPath) -> Option<String> {
        let name = self.called_at(node);
        Some(match path {
            BlockedPath::Nothing | BlockedPath::Everything => return None,
            BlockedPath::Gossip => format!(
                "{name} answers calls, but its gossip does not arrive: allow UDP between the \
                 gossip_addr of both"
            ),
            BlockedPath::CallsThere => {
                format!("{name} sends gossip, but does not answer calls: allow TCP to its rpc_addr")
            }
            BlockedPath::EverythingThere => format!(
                "{name} calls this node, but answers neither gossip nor calls: allow UDP to its \
                 gossip_addr, and TCP to its rpc_addr"
            ),
            BlockedPath::CallsHere => format!(
                "{name} answers calls, but its own calls do not reach {}: allow TCP to that \
                 address",
                self.info.rpc()
            ),
        })
    }

    /// Drops the cached state of a node that gossip has forgotten.
    fn forget(&self, node: NodeId) {
        self.peers.forget(node);
        self.reports.forget(node);
        lock(&self.greetings).remove(&node);
    }

    fn called_at(&self, node: NodeId) -> String {
        match self.peers.address(node) {
            Some(address) => format!("node {node} ({address})"),
            None => format!("node {node}"),
        }
    }

    /// The live nodes: those that gossip hears, but members only if they answer calls. A member
    /// that answers calls is alive even if its gossip does not arrive.
    fn look_who_is_there(
        &self,
        gossip: &gossip::GossipView,
        before: &MembershipView,
    ) -> MembershipView {
        let now = self.now();
        let reach = self.reach.borrow();
        let closed = |node: &NodeId| reach.closed(*node, gossip.alive.contains_key(node), now);
        let members: BTreeSet<_> = self
            .member_ids()
            .into_iter()
            .filter(|node| *node != self.id)
            .collect();
        let mut alive: BTreeMap<NodeId, SocketAddr> = gossip
            .alive
            .iter()
            .map(|(node, member)| (*node, member.rpc))
            .collect();
        let mut down = gossip.down.clone();
        let mut half_closed = BTreeMap::new();
        for node in members {
            let closed = closed(&node);
            if closed.answers() {
                down.remove(&node);
                alive
                    .entry(node)
                    .or_insert_with(|| self.peers.address(node).unwrap_or(self.info.rpc()));
            } else if alive.remove(&node).is_some() || reach.is_gone(node, now) {
                down.insert(node);
            }
            if !matches!(closed, BlockedPath::Nothing | BlockedPath::Everything) {
                half_closed.insert(node, closed);
            }
        }
        let since = |node: &NodeId| match before.down.contains(node) {
            true => Some(now),
            false => before.back.get(node).copied(),
        };
        let back = alive
            .keys()
            .filter_map(|node| Some((*node, since(node)?)))
            .collect();
        let closed_since = (half_closed.keys())
            .map(|node| (*node, *before.closed_since.get(node).unwrap_or(&now)))
            .collect();
        let trouble = gossip.trouble();
        let misfit = misfit(self, gossip);
        MembershipView {
            alive,
            down,
            back,
            closed: half_closed,
            closed_since,
            duplicate: gossip.duplicate,
            trouble,
            misfit,
        }
    }
}

/// Keeps the view of the cluster and the addresses of peers up to date, by gossip and by the
/// outcome of calls.
pub(crate) async fn detect_failures(
    this: Arc<LocalNode>,
    mut gossip: watch::Receiver<gossip::GossipView>,
    view: watch::Sender<Arc<MembershipView>>,
) {
    let mut called = this.reach.subscribe();
    let mut warned = BTreeMap::new();
    loop {
        let now = {
            let gossip_view = gossip.borrow_and_update();
            for (node, member) in &gossip_view.alive {
                this.peers.set_address(*node, member.rpc);
            }
            called.mark_unchanged();
            this.look_who_is_there(&gossip_view, &view.borrow())
        };
        let forgotten = &(&this.down() - &now.down) - &this.member_ids();
        for node in forgotten
            .iter()
            .filter(|node| !now.alive.contains_key(node))
        {
            this.forget(*node);
        }
        view.send_if_modified(|known| {
            let is_new = **known != now;
            if is_new {
                *known = Arc::new(now);
            }
            is_new
        });
        let blocked = this.blocked_paths();
        for (node, path) in &blocked {
            if warned.get(node) != Some(path)
                && let Some(problem) = this.describe_blocked(*node, *path)
            {
                tracing::warn!("{problem}");
            }
        }
        warned = blocked;
        tokio::select! {
            biased;
            changed = gossip.changed() => if changed.is_err() { return },
            Ok(()) = called.changed() => {}
        }
    }
}

/// The configuration error that the packets refused by gossip prove. A node that was started before
/// it was configured has founded a cluster by itself; its operator is told how to undo that.
fn misfit(this: &LocalNode, seen: &gossip::GossipView) -> Option<String> {
    let misfit = seen.misfit()?;
    if !this.is_alone() || !seen.refused.contains_key(&DropReason::OtherCluster) {
        return Some(misfit);
    }
    Some(format!(
        "{misfit}. This node founded a cluster by itself, as happens when a node is started before \
         it is configured: if it holds nothing, stop it, run `stemedb node init --undo`, and start \
         it again"
    ))
}
