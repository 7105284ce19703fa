//! Network faults: datagrams and RPCs between nodes are lost, duplicated and delayed at random.
//!
//! Streams are left alone, since simulated streams do not retransmit. Client requests are never
//! affected.

use crate::chance::SimRng;
use node_world::{CallFate, RpcFaults};
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Delay of the RPC selected by `hold_up`.
const HELD_UP: Duration = Duration::from_millis(100);

/// The probability of each kind of network fault.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FaultRates {
    /// Messages lost per million. For RPCs, half of the losses are requests and half are responses.
    pub lost_in_a_million: u32,
    /// Messages duplicated per million.
    pub doubled_in_a_million: u32,
    /// Messages delayed, and so reordered, per million.
    pub late_in_a_million: u32,
    /// Maximum delay of a late message. The minimum is 1 ms.
    pub lateness_max: Duration,
}

/// A port that a firewall can block independently.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FirewallPort {
    /// The UDP port for gossip.
    Gossip,
    /// The TCP port for RPCs.
    Calls,
}

/// The faults of the messages that one host sends. Clones share their state.
#[derive(Clone, Debug)]
pub struct NetworkFaults(Arc<Mutex<NetworkFaultState>>);

#[derive(Debug)]
struct NetworkFaultState {
    rates: FaultRates,
    /// RPC methods whose calls are always dropped, regardless of the rates.
    lost_calls: &'static [&'static str],
    /// Destinations blocked by a firewall.
    closed: BTreeSet<(IpAddr, FirewallPort)>,
    /// The RPC method whose next call will be delayed, if any.
    held_up: Option<&'static str>,
    /// The destination of the delayed call, once it was made.
    held: Option<SocketAddr>,
    chance: SimRng,
}

impl NetworkFaults {
    /// Creates a host's network fault injector, with no faults enabled.
    pub fn new(chance: SimRng) -> Self {
        Self(Arc::new(Mutex::new(NetworkFaultState {
            rates: FaultRates::default(),
            lost_calls: &[],
            closed: BTreeSet::new(),
            held_up: None,
            held: None,
            chance,
        })))
    }

    /// Sets the rates of random faults.
    pub fn set(&self, rates: FaultRates) {
        self.state().rates = rates;
    }

    /// Drops every RPC of `methods` from now on. Other RPCs are lost only at the configured rates.
    pub fn lose_calls(&self, methods: &'static [&'static str]) {
        self.state().lost_calls = methods;
    }

    /// Drops everything sent to `port` on the host `to` from now on.
    pub fn close(&self, to: IpAddr, port: FirewallPort) {
        self.state().closed.insert((to, port));
    }

    /// Opens all ports again.
    pub fn open(&self) {
        self.state().closed.clear();
    }

    /// Delays the next RPC of `method` by 100 ms, so that a scenario can inject a fault while it is
    /// in flight. `None` cancels this.
    pub fn hold_up(&self, method: Option<&'static str>) {
        let mut state = self.state();
        (state.held_up, state.held) = (method, None);
    }

    /// The destination of the RPC delayed by `hold_up`; `None` until that RPC is made.
    pub fn held(&self) -> Option<SocketAddr> {
        self.state().held
    }

    /// Decides whether the next message is delivered, lost, duplicated or delayed. Draws no random
    /// number while all rates are zero.
    pub fn next(&self) -> CallFate {
        let NetworkFaultState { rates, chance, .. } = &mut *self.state();
        if *rates == FaultRates::default() {
            return CallFate::Deliver;
        }
        if chance.happens(rates.lost_in_a_million) {
            return if chance.below(2) == 0 {
                CallFate::LoseRequest
            } else {
                CallFate::LoseAnswer
            };
        }
        if chance.happens(rates.doubled_in_a_million) {
            return CallFate::Duplicate;
        }
        if chance.happens(rates.late_in_a_million) {
            return CallFate::Delay(chance.between(Duration::from_millis(1), rates.lateness_max));
        }
        CallFate::Deliver
    }

    /// Decides the fate of the next datagram to `to`. It is lost if the gossip port is blocked.
    pub fn next_datagram(&self, to: IpAddr) -> CallFate {
        if self.state().closed.contains(&(to, FirewallPort::Gossip)) {
            CallFate::LoseRequest
        } else {
            self.next()
        }
    }

    fn state(&self) -> MutexGuard<'_, NetworkFaultState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl RpcFaults for NetworkFaults {
    fn fate(&self, to: SocketAddr, method: &'static str) -> CallFate {
        let is_lost = {
            let mut state = self.state();
            if state
                .held_up
                .take_if(|held_up| *held_up == method)
                .is_some()
            {
                state.held = Some(to);
                return CallFate::Delay(HELD_UP);
            }
            state.lost_calls.contains(&method)
                || state.closed.contains(&(to.ip(), FirewallPort::Calls))
        };
        if is_lost {
            CallFate::LoseRequest
        } else {
            self.next()
        }
    }
}

#[test]
fn zero_rates_deliver_everything_and_high_rates_cause_every_fault() {
    let network_faults = NetworkFaults::new(SimRng::of(1));
    assert!((0..100).all(|_| network_faults.next() == CallFate::Deliver));
    let lateness_max = Duration::from_millis(5);
    let quarter = 250_000;
    network_faults.set(FaultRates {
        lost_in_a_million: quarter,
        doubled_in_a_million: quarter,
        late_in_a_million: quarter,
        lateness_max,
    });
    let fates: Vec<_> = (0..200).map(|_| network_faults.next()).collect();
    for fate in [
        CallFate::Deliver,
        CallFate::LoseRequest,
        CallFate::LoseAnswer,
        CallFate::Duplicate,
    ] {
        assert!(fates.contains(&fate), "{fate:?}");
    }
    assert!(
        fates
            .iter()
            .any(|fate| matches!(fate, CallFate::Delay(time) if *time <= lateness_max))
    );
}

#[test]
fn calls_of_one_kind_are_lost_and_the_others_arrive() {
    let network_faults = NetworkFaults::new(SimRng::of(1));
    let to = SocketAddr::from(([10, 0, 0, 1], 1));
    network_faults.lose_calls(&["raft"]);
    assert_eq!(
        (
            network_faults.fate(to, "raft"),
            network_faults.fate(to, "store")
        ),
        (CallFate::LoseRequest, CallFate::Deliver)
    );
    network_faults.lose_calls(&[]);
    assert_eq!(network_faults.fate(to, "raft"), CallFate::Deliver);
}

#[test]
fn closing_one_port_leaves_the_other_open() {
    let network_faults = NetworkFaults::new(SimRng::of(1));
    let [one, other] = [1, 2].map(|host| SocketAddr::from(([10, 0, 0, host], 1)));
    network_faults.close(one.ip(), FirewallPort::Gossip);
    network_faults.close(other.ip(), FirewallPort::Calls);
    let fates = |to: SocketAddr| {
        (
            network_faults.next_datagram(to.ip()),
            network_faults.fate(to, "store"),
        )
    };
    assert_eq!(fates(one), (CallFate::LoseRequest, CallFate::Deliver));
    assert_eq!(fates(other), (CallFate::Deliver, CallFate::LoseRequest));
    network_faults.open();
    assert_eq!(
        [fates(one), fates(other)],
        [(CallFate::Deliver, CallFate::Deliver); 2]
    );
}

#[test]
fn the_next_call_of_a_kind_is_held_up_once() {
    let network_faults = NetworkFaults::new(SimRng::of(1));
    let to = SocketAddr::from(([10, 0, 0, 1], 1));
    network_faults.hold_up(Some("store"));
    assert_eq!(
        (network_faults.fate(to, "raft"), network_faults.held()),
        (CallFate::Deliver, None)
    );
    assert_eq!(
        (network_faults.fate(to, "store"), network_faults.held()),
        (CallFate::Delay(HELD_UP), Some(to))
    );
    assert_eq!(network_faults.fate(to, "store"), CallFate::Deliver);
}
