//! Disturbs the traffic between hosts: partitions, firewalls, and lost, doubled or late messages.

use super::SimCluster;
use super::links::{HostLink, HostLinks};
use crate::coverage::InjectedFault;
use crate::world::{FaultRates, FirewallPort, PassedTraffic};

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

impl SimCluster {
    /// Loses whatever hosts of `one` and `other` send each other. Their connections are dead for
    /// good, as no stream of turmoil mends itself: they end when one side times out.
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

    /// Sets how many of the messages that a node sends to others are lost, doubled and late.
    pub fn set_network_faults(&mut self, node: usize, rates: FaultRates) {
        if rates != FaultRates::default() {
            self.faults.insert(InjectedFault::NetworkFaults);
        }
        tracing::info!(target: "sim", node, forecast = ?rates, "the weather changes");
        self.host(node).environment.network_faults.set(rates);
    }

    /// Loses every call of Raft between nodes: no node leads for long, and nothing is decided.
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

    /// Changes the state of the links, and makes the network so.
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
