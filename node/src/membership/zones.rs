//! This node among the zones: where the members are, whether its zone is cut off or too far ahead,
//! and whether it is quiet. The rules are those of [`cluster::zones`] and [`cluster::timing`].

use crate::gossip::GossipHandle;
use crate::membership::LocalNode;
use ::cluster::control::{ClusterMember, ControlState};
use ::cluster::timing::{GossipPace, QUIET_AFTER, ZONE_SILENCE_MAX};
use ::cluster::zones::{AckPolicy, Durability, NodeSite, Topology, ZoneBacklog};
use ::cluster::{Millis, NodeId};
use host::lock;
use model::Stamp;
use model::lens::LensFeature;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::watch;

/// How often the distances to other zones, and their reachability, are checked.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// This node's view of the zones, whether its own is cut off, and the writes that no second zone
/// has yet.
#[derive(Debug, Default)]
pub(crate) struct ZoneState {
    view: Mutex<Option<Arc<ZoneView>>>,
    /// When another zone last responded; `None` unless this zone is cut off.
    cut_off_since: watch::Sender<Option<Millis>>,
    is_at_rest: AtomicBool,
    /// The writes that this node acknowledges locally, until a second zone has them.
    pub(crate) backlog: Mutex<ZoneBacklog>,
}

/// A snapshot of the cluster's zones, from one control state and recent round-trip times.
#[derive(Debug)]
pub(crate) struct ZoneView {
    state: Arc<ControlState>,
    pub(crate) topology: Arc<Topology>,
    pub(crate) policy: AckPolicy,
    /// Whether the copies are in several zones.
    pub(crate) spans_zones: bool,
    /// Whether every member runs a release with zone-aware acknowledgements.
    pub(crate) all_count_zones: bool,
    /// Whether periodic messages are sent less often: a live member is remote, and all members
    /// support that.
    pub(crate) saves_traffic: bool,
}

impl LocalNode {
    /// Returns the zone view for the newest control state.
    pub(crate) fn zones(&self) -> Arc<ZoneView> {
        let state = self.control_state();
        let known = lock(&self.zone_state.view).clone();
        let known = known.filter(|view| Arc::ptr_eq(&view.state, &state));
        known.unwrap_or_else(|| self.look_at_zones())
    }

    /// Returns the largest network distance, by measured round-trip time, to any of these nodes,
    /// members or not. A node that is near or has not been measured counts as zero.
    pub(crate) fn farthest_of(&self, nodes: &BTreeSet<NodeId>) -> Millis {
        let distances = (nodes.iter()).map(|node| self.peers.round_trip(*node).distance());
        distances.max().unwrap_or_default()
    }

    /// Whether this node is [quiet](cluster::timing): it saves traffic between zones, all members
    /// answer, nothing needs repairing or moving, and the node has had no recent request.
    pub(crate) fn is_quiet(&self) -> bool {
        self.zone_state.is_at_rest.load(Ordering::Relaxed)
            && self.store.state.idle_for() >= QUIET_AFTER
    }

    /// For how long no other zone has answered, if this one is cut off.
    pub(crate) fn zone_silence(&self) -> Option<Millis> {
        (*self.zone_state.cut_off_since.borrow()).map(|since| self.now() - since)
    }

    /// Returns once this zone is cut off.
    pub(crate) async fn until_zone_is_cut_off(&self) {
        let mut since = self.zone_state.cut_off_since.subscribe();
        since.wait_for(Option::is_some).await.ok(); // `self` has the sender
    }

    /// Why this node cannot give an acknowledgement of this kind, if it cannot.
    pub(crate) fn zone_trouble(&self, durability: Durability) -> Option<String> {
        let cut_off = |Millis(ms)| {
            format!(
                "zone {} has reached no other zone for {} s",
                self.info.zone,
                ms / 1_000
            )
        };
        match durability {
            Durability::Nodes => None,
            Durability::Zones => self.zone_silence().map(cut_off),
            Durability::PreferZones => {
                let silence = self.zone_silence()?;
                let own_zone = self.zones().topology.in_zone_of(self.id).collect();
                (!self.control_state().takes_writes_with(&own_zone)).then(|| cut_off(silence))
            }
            Durability::Local => {
                let policy = self.zones().policy;
                let allows = |lag| self.has_reached_other_zone() && policy.allows_lag(lag);
                let age = lock(&self.zone_state.backlog).age(self.now());
                let behind = (!policy.allows_lag(age)).then(|| {
                    format!(
                        "writes stored in zone {} have not reached a second zone for {} s",
                        self.info.zone,
                        age.0 / 1_000
                    )
                });
                let silence = self.zone_silence().filter(|silence| !allows(*silence));
                silence.map(cut_off).or(behind)
            }
        }
    }

    /// Whether another zone has responded since this node started. Until then the node cannot know
    /// how far ahead its own zone is.
    pub(crate) fn has_reached_other_zone(&self) -> bool {
        let zones = self.zones();
        (zones.topology.in_other_zones()).any(|node| self.reachability().has_answered(node))
    }

    /// Keeps the zone state and the gossip pace up to date, until the node stops.
    pub(crate) async fn watch_zones(&self, gossip: &GossipHandle) {
        let mut pace = GossipPace::default();
        loop {
            let zones = self.look_at_zones();
            self.note_zone_silence(&zones);
            let is_at_rest = zones.saves_traffic && self.is_at_rest(&zones.state);
            (self.zone_state.is_at_rest).store(is_at_rest, Ordering::Relaxed);
            let next = GossipPace {
                farthest: zones.topology.farthest(),
                is_quiet: self.is_quiet(),
            };
            if std::mem::replace(&mut pace, next) != next {
                gossip.set_pace(pace).await;
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    fn look_at_zones(&self) -> Arc<ZoneView> {
        let state = self.control_state();
        let site = |(node, member): (&NodeId, &ClusterMember)| {
            let zone = member.zone.clone();
            let distance = self.peers.round_trip(*node).distance();
            (*node, NodeSite { zone, distance })
        };
        let sites = state.members().into_iter().flatten().map(site);
        let topology = Topology::new(self.id, sites.collect());
        // Lens version 5 shipped with zone support, and tracks upgrades and rollbacks.
        let all_count_zones = self.standing(Stamp::MAX).has(LensFeature::Zones);
        let is_remote =
            |node| topology.is_remote(node) && self.peers.round_trip(node).is_current(self.now());
        let saves_traffic = all_count_zones && topology.in_other_zones().any(is_remote);
        let spans_zones = topology.in_other_zones().next().is_some()
            && (state.table()).is_some_and(|table| topology.spans_zones(table.nodes()));
        let view = Arc::new(ZoneView {
            policy: state.ack_policy(),
            topology: Arc::new(topology),
            spans_zones,
            all_count_zones,
            saves_traffic,
            state,
        });
        Arc::clone(lock(&self.zone_state.view).insert(view))
    }

    fn note_zone_silence(&self, zones: &ZoneView) {
        let since = (self.reachability()).all_silent_since(zones.topology.in_other_zones());
        let since = since.filter(|at| zones.spans_zones && self.now() - *at >= ZONE_SILENCE_MAX);
        match (self.zone_state.cut_off_since.send_replace(since), since) {
            (None, Some(_)) => tracing::warn!("this zone is cut off from all others"),
            (Some(_), None) => tracing::info!("this zone is no longer cut off"),
            (None, None) | (Some(_), Some(_)) => {}
        }
    }

    /// Whether all members answer and have their copies, and no change is in progress.
    fn is_at_rest(&self, state: &ControlState) -> bool {
        let is_well = |node| !self.reachability().is_silent(node) && self.reports.is_at_rest(node);
        let are_paths_open = self.view.borrow().closed.is_empty();
        are_paths_open
            && state.homes_to_move() == 0
            && state.draining().next().is_none()
            && self.member_ids().into_iter().all(is_well)
    }
}
