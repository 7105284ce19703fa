//! Paces elections and heartbeats, and reports when the control plane has stalled.
//!
//! It proposes nothing, so it never waits for the control plane that it watches.

use crate::consensus::ConsensusMember;
use ::cluster::control::{CommitSample, CommitWatch};
use ::cluster::findings::Code;
use ::cluster::founding::FoundingList;
use ::cluster::timing::{
    ElectionView, GRACE_AFTER_STALL, QUORUM_UNHEARD_MAX, REMOTE_HEARTBEAT_EVERY,
};
use ::cluster::{Millis, NodeId};
use model::lens::LensFeature;
use node_raft::{ControlPlane, RaftMetrics};
use std::time::Duration;

/// How often Raft's state is checked.
const LOOK_EVERY: Duration = Duration::from_millis(100);
const MEGABYTE: u64 = 1_000_000;

impl ConsensusMember {
    /// Monitors the leader and commit progress while this node takes part in the control plane.
    pub(super) async fn watch_leader(
        &self,
        control: &ControlPlane,
        founders: Option<&FoundingList>,
    ) {
        let mut commits = CommitWatch::default();
        let mut next_beat = Millis(0);
        loop {
            let now = self.node.now();
            let raft = control.metrics();
            let sees_quorum = self.sees_quorum(&raft, founders);
            let silence = now - self.leader_contact.leader_at();
            let is_follower = raft.leader.is_some() && !raft.is_leader;
            let zones = self.node.zones();
            let farthest = self
                .node
                .farthest_of(&raft.voters)
                .max(zones.topology.farthest());
            if !sees_quorum {
                control.forget_candidacies();
            }
            let last_index = raft.last_index.unwrap_or(0);
            let committed = (control.known_committed()).max(self.node.reports.applied_max(now));
            let election = ElectionView {
                node: self.node.id,
                activity: control.activity(),
                silence,
                farthest,
                may_be_remote: zones.topology.may_be_remote(),
                leader_has_own_pace: raft.leader.is_some_and(|leader| self.has_own_pace(leader)),
                lacks_committed: committed > last_index,
            };
            // Elections must be off before a process pause: Raft's timer fires as soon as it ends.
            let has_woken = is_follower && self.node.has_stalled_since(now - GRACE_AFTER_STALL);
            control.allow_elections(sees_quorum && !has_woken && election.may_stand());

            control.beat_by_itself(!zones.saves_traffic);
            if zones.saves_traffic && raft.is_leader && now >= next_beat {
                next_beat = now + REMOTE_HEARTBEAT_EVERY;
                control.beat().await;
            }

            let received = control.snapshot_received();
            let sample = CommitSample {
                sees_quorum: sees_quorum && self.node.removed().is_none(),
                is_led: (is_follower && silence < QUORUM_UNHEARD_MAX.into())
                    || leads(control, &raft),
                applied: raft.applied_index.unwrap_or(0),
                known: last_index.max(committed),
                snapshot_bytes: received.unwrap_or(0),
            };
            let stalled = commits.observe(sample, now);
            let stalled = stalled.map(|waited| self.describe_stall(control, waited));
            self.node.store.notice(Code::ControlStalled, stalled);
            let arriving = received.map(|bytes| {
                format!(
                    "it is receiving the control state from the leader: {} MB have arrived",
                    bytes / MEGABYTE
                )
            });
            self.node.store.notice(Code::SnapshotArriving, arriving);
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Describes a stall. A leader names the snapshots on their way, since its quorum may need one
    /// of their receivers.
    fn describe_stall(&self, control: &ControlPlane, waited: Millis) -> String {
        let stall = format!(
            "node {} has seen no decision of the control plane for {} s, though most nodes are \
             alive: a key that is revoked meanwhile may keep working",
            self.node.id,
            waited.0 / 1_000
        );
        let transfers = control.snapshots_sent().into_iter().map(|(node, bytes)| {
            let megabytes = bytes / MEGABYTE;
            format!("node {node} is receiving the control state, and has {megabytes} MB so far")
        });
        Vec::from_iter([stall].into_iter().chain(transfers)).join("; ")
    }

    /// Whether a node is alive and may pace its heartbeats by its own disk. The lens version in
    /// its greeting tells.
    fn has_own_pace(&self, node: NodeId) -> bool {
        let announced = self.node.neighbour(node).map(|it| it.lens_version);
        announced < Some(LensFeature::CommonHeartbeats.since().number())
            && self.node.view.borrow().alive.contains_key(&node)
    }
}

/// Whether this node is the leader and has recently heard from a quorum.
fn leads(control: &ControlPlane, raft: &RaftMetrics) -> bool {
    let is_answered = control
        .since_quorum_answered()
        .is_some_and(|since| since < QUORUM_UNHEARD_MAX);
    raft.is_leader && (raft.voters.len() == 1 || is_answered)
}
