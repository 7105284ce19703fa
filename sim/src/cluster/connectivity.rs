//! Injects network faults: partitions, firewalls, and lost, duplicated or delayed messages.

use super::SimCluster;
use super::links::{HostLink, HostLinks};
use crate::coverage::InjectedFault;
use crate::world::{FaultRates, FirewallPort, PassedTraffic};

/// The direction of traffic, as seen from a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PortDirection {
    /// Traffic that the node receives.
    In,
    /// Traffic that the node sends.
    Out,
}

/// Identifies a simulated host: a node or a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClusterSite {
    /// The node with that number, from 0.
    Node(usize),
    /// The client with that number, from 0.
    Client(usize),
}

impl SimCluster {
    /// Drops all packets between the hosts in `one` and those in `other`. turmoil never
    /// retransmits, so open connections stay dead until one side times out.
    pub fn partition(&mut self, one: &[ClusterSite], other: &[ClusterSite]) {
        self.faults.insert(InjectedFault::Partition);
        self.cut(one, other);
        self.cut(other, one);
    }

    /// Drops all packets from the hosts in `from` to those in `to`.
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

    /// Blocks traffic from `node` to `port` on all other nodes (`Out`), or from them to its own
    /// `port` (`In`).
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

    /// Heals all network partitions, and reopens all firewall ports.
    pub fn heal(&mut self) {
        tracing::info!(target: "sim", "healed");
        self.nodes
            .iter()
            .for_each(|host| host.environment.network_faults.open());
        self.change_links(HostLinks::heal);
    }

    /// Sets the rates at which a node's messages to other nodes are lost, duplicated and delayed.
    pub fn set_network_faults(&mut self, node: usize, rates: FaultRates) {
        if rates != FaultRates::default() {
            self.faults.insert(InjectedFault::NetworkFaults);
        }
        tracing::info!(target: "sim", node, forecast = ?rates, "the network fault rates are set");
        self.host(node).environment.network_faults.set(rates);
    }

    /// Drops all Raft RPCs, so no leader lasts and nothing is committed. Gossip and other RPCs are
    /// unaffected.
    pub fn lose_raft(&mut self) {
        self.faults.insert(InjectedFault::LostRaft);
        self.lose_calls(&["raft"]);
    }

    /// Drops the RPCs by which nodes poll each other's status. Gossip and other RPCs are
    /// unaffected.
    pub fn lose_reports(&mut self) {
        self.faults.insert(InjectedFault::LostReports);
        self.lose_calls(&["report"]);
    }

    /// Drops all RPCs of `methods` from now on, replacing any earlier list.
    pub fn lose_calls(&mut self, methods: &'static [&'static str]) {
        tracing::info!(target: "sim", ?methods, "calls that are lost");
        self.nodes
            .iter()
            .for_each(|host| host.environment.network_faults.lose_calls(methods));
    }

    /// Delays each node's next RPC of `method`; `None` cancels this.
    pub fn hold_up(&mut self, method: Option<&'static str>) {
        if method.is_some() {
            self.faults.insert(InjectedFault::LateCall);
        }
        self.nodes
            .iter()
            .for_each(|host| host.environment.network_faults.hold_up(method));
    }

    /// The sender and receiver of an RPC delayed by `hold_up`; `None` if none was delayed yet.
    pub fn held_up(&self) -> Option<(usize, usize)> {
        self.nodes.iter().enumerate().find_map(|(from, host)| {
            let to = host.environment.network_faults.held()?.ip();
            Some((
                from,
                self.addresses.iter().position(|address| *address == to)?,
            ))
        })
    }

    /// Total traffic between the nodes so far.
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

    /// Applies `change` to the link state, and updates the simulated network to match.
    pub(super) fn change_links(&mut self, change: impl FnOnce(&mut HostLinks)) {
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

    fn number(&self, site: ClusterSite) -> usize {
        match site {
            ClusterSite::Node(node) => node,
            ClusterSite::Client(client) => self.nodes.len() + client,
        }
    }
}
