//! Keeps a leader's heartbeats going while openraft sends none: it waits for the leader's disk, or
//! for a snapshot or a large append to reach the follower.
//!
//! Such a heartbeat is an append with no entries, no previous entry and no commit index, so
//! followers of every release accept it and leave their logs alone. Responses are ignored: openraft
//! learns of a newer leader from its own calls.

use super::activity::RaftActivity;
use super::network::{RaftChannel, RaftChannels};
use super::types::{Raft, Types, Vote};
use super::wire::encode;
use cluster::NodeId;
use cluster::timing::HEARTBEATS_DURING_WRITE_MAX;
use futures_util::future::join_all;
use openraft::raft::AppendEntriesRequest;
use proto::RaftKind;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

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
            let heartbeat = heartbeat(vote);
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

/// Runs `transfer`, and meanwhile sends heartbeats under `vote` to the node that receives it. They
/// pause with the others if the leader's disk stalls, so that the node may vote for a faster one.
pub(super) async fn send_beside<T>(
    transfer: impl Future<Output = T>,
    channel: &RaftChannel,
    vote: Vote,
) -> T {
    let RaftChannel { shared, to } = channel;
    let beating = async {
        loop {
            sleep(shared.heartbeat).await;
            let may_send = {
                let activity = shared.activity.borrow();
                activity.stands_by(vote) && !is_stalled(&activity)
            };
            if may_send {
                let beat = heartbeat(vote);
                let call = (shared.peers).raft(*to, RaftKind::Append, beat, shared.heartbeat);
                call.await.ok();
            }
        }
    };
    tokio::select! {
        biased;
        done = transfer => done,
        never = beating => never,
    }
}

fn heartbeat(vote: Vote) -> Vec<u8> {
    encode(&AppendEntriesRequest::<Types> {
        vote,
        prev_log_id: None,
        entries: Vec::new(),
        leader_commit: None,
    })
}

/// The vote under which node `id` leads, if it is in a write that has not taken too long yet.
fn vote_to_uphold(activity: &RaftActivity, id: NodeId) -> Option<Vote> {
    let is_tolerable = activity.writing_for().is_some() && !is_stalled(activity);
    activity.vote_won_by(id).filter(|_| is_tolerable)
}

fn is_stalled(activity: &RaftActivity) -> bool {
    activity.writing_for() > Some(HEARTBEATS_DURING_WRITE_MAX)
}
