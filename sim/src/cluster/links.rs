//! The state of the links between hosts: cuts both ways and one way, stalled hosts, and hosts
//! without power.
//!
//! This module only computes the state of each link; the cluster applies it to the simulated
//! network. The worst fault on a link wins, and clearing one fault leaves the others.

use std::collections::BTreeSet;

/// The state of the link between two hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HostLink {
    /// All packets on the link are delivered.
    Open,
    /// Packets are queued until the link is released.
    Held,
    /// Packets from the first host to the second are dropped; the reverse direction works.
    CutFrom(usize, usize),
    /// All packets on the link are dropped.
    Cut,
}

/// The state of all links between hosts, which are known by their numbers.
#[derive(Clone, Debug, Default)]
pub(super) struct HostLinks {
    /// The pairs of hosts in which the first does not reach the second.
    cut: BTreeSet<(usize, usize)>,
    /// Hosts whose packets are held back in both directions.
    held: BTreeSet<usize>,
    /// The hosts without power.
    dark: BTreeSet<usize>,
}

impl HostLinks {
    /// Cuts the link from `from` to `to`, in that direction only.
    pub(super) fn cut(&mut self, from: usize, to: usize) {
        self.cut.insert((from, to));
    }

    /// Removes all cuts. Hosts that are held or without power stay so.
    pub(super) fn heal(&mut self) {
        self.cut.clear();
    }

    /// Holds back or releases all packets to and from `host`.
    pub(super) fn hold(&mut self, host: usize, held: bool) {
        set(&mut self.held, host, held);
    }

    /// Marks `host` as without power if `dark`, and as powered otherwise.
    pub(super) fn darken(&mut self, host: usize, dark: bool) {
        set(&mut self.dark, host, dark);
    }

    /// Computes the state of the link between two hosts.
    pub(super) fn between(&self, one: usize, other: usize) -> HostLink {
        let held = self.held.contains(&one) || self.held.contains(&other);
        match (self.reaches(one, other), self.reaches(other, one)) {
            (true, true) if held => HostLink::Held,
            (true, true) => HostLink::Open,
            (false, false) => HostLink::Cut,
            // turmoil cannot hold one direction and cut the other.
            _ if held => HostLink::Cut,
            (false, true) => HostLink::CutFrom(one, other),
            (true, false) => HostLink::CutFrom(other, one),
        }
    }

    /// Whether packets from `from` to `to` arrive, sooner or later.
    pub(super) fn reaches(&self, from: usize, to: usize) -> bool {
        !self.cut.contains(&(from, to)) && !self.dark.contains(&from) && !self.dark.contains(&to)
    }
}

fn set(hosts: &mut BTreeSet<usize>, host: usize, member: bool) {
    if member {
        hosts.insert(host);
    } else {
        hosts.remove(&host);
    }
}

#[test]
fn the_worst_fault_of_a_link_counts_and_mending_one_leaves_the_others() {
    let mut links = HostLinks::default();
    links.cut(0, 1);
    assert_eq!(links.between(0, 1), HostLink::CutFrom(0, 1));
    assert_eq!(links.between(1, 0), HostLink::CutFrom(0, 1));
    links.hold(1, true);
    assert_eq!(links.between(0, 1), HostLink::Cut);
    assert_eq!(links.between(1, 2), HostLink::Held);
    links.darken(2, true);
    assert_eq!(links.between(1, 2), HostLink::Cut);
    links.heal();
    assert_eq!(links.between(0, 1), HostLink::Held);
    links.darken(2, false);
    links.hold(1, false);
    assert!(
        [(0, 1), (1, 2), (0, 2)]
            .into_iter()
            .all(|(one, other)| links.between(one, other) == HostLink::Open)
    );
}
