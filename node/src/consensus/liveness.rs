//! Decides when this node may stand for election, and tells when the control plane stands still.
//!
//! It proposes nothing, so it never waits for the control plane that it watches.

use crate::consensus::ConsensusMember;
use crate::control::{ControlPlane, RaftMetrics};
use ::cluster::Millis;
use ::cluster::control::{CommitSample, CommitWatch};
use ::cluster::findings::Code;
use ::cluster::founding::FoundingList;
use std::time::Duration;

/// How often it looks.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// A follower misses its leader after this many heartbeats. Its election timeout is nine at least.
const HEARTBEATS_MISSED: u32 = 5;
/// How long after a stall of its own a follower waits for its leader, which may have to connect
/// again.
const GRACE_AFTER_STALL: Millis = Millis(2_000);
/// How long a leader and its quorum may not hear each other before that counts as waiting.
const UNHEARD_MAX: Duration = Duration::from_secs(3);

impl ConsensusMember {
    /// Watches as long as this node takes part in the control plane.
    pub(super) async fn watch_leader(
        &self,
        control: &ControlPlane,
        founders: Option<&FoundingList>,
    ) {
        let mut commits = CommitWatch::default();
        loop {
            let now = self.node.now();
            let raft = control.metrics();
            let sees_quorum = self.sees_quorum(&raft, founders);
            let silence = now - self.leader_contact.leader_at();
            let is_follower = raft.leader.is_some() && !raft.is_leader;
            // Elections are off before a pause begins: at its end Raft's timer fires at once.
            let misses_leader = silence >= (control.heartbeat() * HEARTBEATS_MISSED).into()
                && !self.node.has_stalled_since(now - GRACE_AFTER_STALL);
            control.allow_elections(sees_quorum && (!is_follower || misses_leader));
            let sample = CommitSample {
                sees_quorum: sees_quorum && self.node.removed().is_none(),
                is_led: (is_follower && silence < UNHEARD_MAX.into()) || leads(control, &raft),
                applied: raft.applied_index.unwrap_or(0),
                known: raft
                    .last_index
                    .unwrap_or(0)
                    .max(self.node.reports.applied_max(now)),
            };
            let stalled = commits.observe(sample, now).map(|waited| {
                format!(
                    "node {} has seen no decision of the control plane for {} s, though most nodes \
                     are alive: a key that is revoked meanwhile may keep working",
                    self.node.id,
                    waited.0 / 1_000
                )
            });
            self.node.store.notice(Code::ControlStalled, stalled);
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
}

/// Whether this node leads, and a quorum answers it.
fn leads(control: &ControlPlane, raft: &RaftMetrics) -> bool {
    let is_answered = control
        .since_quorum_answered()
        .is_some_and(|since| since < UNHEARD_MAX);
    raft.is_leader && (raft.voters.len() == 1 || is_answered)
}
