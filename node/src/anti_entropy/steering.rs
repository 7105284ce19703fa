//! Lets operators inspect anti-entropy, pause it, throttle it or start it immediately.
//!
//! An override applies to this node until it stops. It never prevents comparisons, since reads and
//! the frontier depend on them.

use crate::anti_entropy::AntiEntropy;
use crate::anti_entropy::sessions::SyncSessions;
use crate::replica::sync_progress::SyncProgress;
use ::cluster::NodeId;
use ::cluster::anti_entropy::SharedHomes;
use ::cluster::anti_entropy::peer_sync::{PeerSync, SyncState};
use ::cluster::anti_entropy::session::SessionPurpose;
use ::cluster::findings::Code;
use api_types::admin::{RepairPeer, RepairState, RepairStatus, RepairSteering, RepairTotals};
use host::lock;
use model::Stamp;
use proto::SyncQuestion;
use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The reason given for refusing transfers while repair is paused.
pub(crate) const PAUSED: &str = "repair is paused on this node";

/// The operator's current overrides for anti-entropy.
#[derive(Debug, Default)]
pub(crate) struct RepairOrders {
    /// Whether record transfers are paused, in sessions opened by either side.
    is_paused: AtomicBool,
    /// Whether an immediate comparison with all peers was requested.
    is_now: AtomicBool,
    /// The peers that refused the last record transfer.
    refused: Mutex<BTreeSet<NodeId>>,
}

impl RepairOrders {
    /// Whether the request must be refused because it transfers records while repair is paused.
    pub(crate) fn forbid(&self, question: &SyncQuestion) -> bool {
        let sends = match question {
            SyncQuestion::Records(_) | SyncQuestion::Run(..) | SyncQuestion::Give(..) => true,
            SyncQuestion::Sums { .. }
            | SyncQuestion::Children(..)
            | SyncQuestion::Items(..)
            | SyncQuestion::Symbols(..) => false,
        };
        sends && self.is_paused.load(Ordering::Relaxed)
    }

    /// Returns whether an immediate comparison with all peers was requested, and clears the flag.
    pub(crate) fn is_now(&self) -> bool {
        self.is_now.swap(false, Ordering::Relaxed)
    }
}

impl SyncSessions {
    /// Chooses the purpose of the next session with a peer, and how it groups the partitions.
    ///
    /// While transfers are paused, one differing partition must not hide that the others are equal.
    /// After a peer refuses a transfer, the next session only compares, and the one after it
    /// retries.
    pub(crate) fn purpose(
        &self,
        peer: NodeId,
        shared: SharedHomes,
        progress: &SyncProgress,
    ) -> (SharedHomes, SessionPurpose) {
        let is_refused = lock(&self.orders.refused).remove(&peer);
        if !is_refused && !self.orders.is_paused.load(Ordering::Relaxed) {
            return (shared, SessionPurpose::Repair);
        }
        let differs = progress.exchange(peer, |exchange| exchange.differs());
        (
            if differs { shared.one_by_one() } else { shared },
            SessionPurpose::Compare,
        )
    }

    /// Notes that a peer refused to send or take records.
    pub(crate) fn refused(&self, peer: NodeId, progress: &SyncProgress) {
        lock(&self.orders.refused).insert(peer);
        progress.exchange(peer, PeerSync::stopped);
    }
}

impl AntiEntropy {
    /// The status of anti-entropy on this node.
    pub(crate) fn repair_now(&self) -> RepairStatus {
        let metrics = &self.node.store.metrics().repairs;
        RepairStatus {
            is_paused: self.sessions.orders.is_paused.load(Ordering::Relaxed),
            bytes_per_second: lock(&self.sessions.pace).bytes_per_second(),
            peers: self
                .sharing()
                .into_iter()
                .map(|peer| self.repair_with(peer))
                .collect(),
            totals: RepairTotals {
                comparisons: metrics.rounds_held(),
                metadata_bytes: metrics.metadata_bytes.get(),
                bodies: metrics.bodies.get(),
                needless_bodies: metrics.needless_bodies.get(),
                damaged_records: self.node.store.damaged().count() as u64,
            },
        }
    }

    fn repair_with(&self, peer: NodeId) -> RepairPeer {
        let peer_progress = self
            .replica
            .sync_progress
            .exchange(peer, |exchange| exchange.progress(self.node.now()));
        let seconds = |ms: u64| Duration::from_millis(ms).as_secs_f64();
        let age = |stamp: Stamp| seconds(self.node.clock.wall_ms().saturating_sub(stamp.ms()));
        RepairPeer {
            node_id: peer.to_string(),
            is_up: self.node.view.borrow().alive.contains_key(&peer),
            state: match peer_progress.state {
                SyncState::Same => RepairState::Same,
                SyncState::Repairing => RepairState::Repairing,
                SyncState::Differing => RepairState::Differing,
                SyncState::Unknown => RepairState::Unknown,
            },
            same_age_seconds: peer_progress.same_until.map(age),
            records_wanted: peer_progress.wanted,
            records_moved: peer_progress.moved,
            records_per_second: peer_progress.rate.records,
            bytes_per_second: peer_progress.rate.bytes,
            seconds_left: peer_progress.left.map(|left| seconds(left.0)),
        }
    }

    /// Applies an operator's request to pause, resume, throttle or start repair.
    pub(crate) fn steer_repair(&self, steering: RepairSteering) {
        let RepairSteering {
            paused,
            bytes_per_second,
            now,
        } = steering;
        let now = now == Some(true);
        tracing::info!(?paused, ?bytes_per_second, now, "repair settings changed");
        if let Some(bytes_per_second) = bytes_per_second {
            lock(&self.sessions.pace).limit(bytes_per_second, self.node.now());
        }
        if let Some(paused) = paused {
            self.sessions
                .orders
                .is_paused
                .store(paused, Ordering::Relaxed);
            self.node
                .store
                .notice(Code::RepairPaused, paused.then(|| PAUSED.to_owned()));
        }
        if now || paused == Some(false) {
            self.sessions.orders.is_now.store(true, Ordering::Relaxed);
        }
    }
}

#[test]
fn paused_repair_sends_nothing_and_compares_differing_homes_one_by_one() {
    use model::Home;
    let shared = SharedHomes {
        rest: [Home::GLOBAL].into(),
        apart: BTreeSet::new(),
    };
    let repairs = SyncSessions::new(1);
    let peer = NodeId(1);
    let progress = SyncProgress::default();
    let body = SyncQuestion::Records(Vec::new());
    let sums = SyncQuestion::Children(model::HomeRange::ALL, Vec::new());
    assert_eq!(
        repairs.purpose(peer, shared.clone(), &progress),
        (shared.clone(), SessionPurpose::Repair)
    );
    assert!(!repairs.orders.forbid(&body));
    repairs.orders.is_paused.store(true, Ordering::Relaxed);
    assert_eq!(
        [repairs.orders.forbid(&body), repairs.orders.forbid(&sums)],
        [true, false]
    );
    assert_eq!(
        repairs.purpose(peer, shared.clone(), &progress),
        (shared.clone(), SessionPurpose::Compare)
    );
    progress.compared(peer, Some(1), Stamp::ZERO, ::cluster::Millis(1));
    assert_eq!(
        repairs.purpose(peer, shared.clone(), &progress),
        (shared.clone().one_by_one(), SessionPurpose::Compare)
    );
    repairs.orders.is_paused.store(false, Ordering::Relaxed);
    repairs.refused(peer, &progress);
    let purposes = [(); 2].map(|()| repairs.purpose(peer, shared.clone(), &progress).1);
    assert_eq!(
        purposes,
        [SessionPurpose::Compare, SessionPurpose::Repair],
        "a peer that refused is asked again after one comparison"
    );
}
