//! Keeps a leader's heartbeats going while openraft waits for the leader's disk.
//!
//! Such a heartbeat is an append with no entries, no previous entry and no commit index, so
//! followers of every release accept it and leave their logs alone. Responses are ignored: openraft
//! learns of a newer leader from its own calls.

use super::activity::RaftActivity;
use super::network::RaftChannels;
use super::types::{Raft, Types, Vote};
use super::wire::encode;
use cluster::NodeId;
use cluster::timing::HEARTBEATS_DURING_WRITE_MAX;
use futures_util::future::join_all;
use openraft::raft::AppendEntriesRequest;
use proto::RaftKind;
use tokio::time::{Instant, sleep_until, timeout_at};

/// Sends heartbeats to the other voters during each slow write that node `id` makes as the leader.
/// It never returns.
pub(super) async fn send_during_writes(id: NodeId, raft: &Raft, channels: &RaftChannels) {
    let interval = channels.heartbeat;
    let mut activity = channels.activity.subscribe();
    while activity
        .wait_for(|it| vote_to_uphold(it, id).is_some())
        .await
        .is_ok()
    {
        let mut due = Instant::now() + interval;
        loop {
            sleep_until(due).await;
            let Some(vote) = vote_to_uphold(&activity.borrow(), id) else {
                break;
            };
            due = Instant::now() + interval;
            let heartbeat = encode(&AppendEntriesRequest::<Types> {
                vote,
                prev_log_id: None,
                entries: Vec::new(),
                leader_commit: None,
            });
            let mut voters = Vec::from_iter(
                raft.metrics()
                    .borrow()
                    .membership_config
                    .membership()
                    .voter_ids(),
            );
            voters.retain(|voter| *voter != id.0);
            let calls = join_all(voters.into_iter().map(|voter| {
                (channels.peers).raft(NodeId(voter), RaftKind::Append, heartbeat.clone(), interval)
            }));
            timeout_at(due, calls).await.ok();
        }
    }
}

/// The vote under which node `id` leads, if it is in a write that has not taken too long yet.
fn vote_to_uphold(activity: &RaftActivity, id: NodeId) -> Option<Vote> {
    let is_tolerable = activity.writing_for()? <= HEARTBEATS_DURING_WRITE_MAX;
    activity.vote_won_by(id).filter(|_| is_tolerable)
}
