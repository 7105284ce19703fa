//! Raft's voters and learners, which the leader keeps in step with the members of the cluster.
//!
//! A change of voters takes two entries. Between them it is **joint**: both the old and the new set
//! must agree to everything. If the leader dies there, the change stays joint, and the cluster
//! survives only as long as both sets do. So the next leader finishes it.

use crate::types::Raft;
use cluster::NodeId;
use cluster::control::{ControlState, voters};
use cluster::timing::VOTERS_DEADLINE;
use openraft::error::{ClientWriteError, RaftError};
use openraft::{ChangeMembers, EmptyNode, RaftMetrics, ServerState};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// Maximum number of entries by which a learner may lag when it is promoted to voter.
const LAG_OF_A_VOTER_MAX: u64 = 64;
/// How often to check whether a learner has caught up, and to retry a failed change.
const VOTERS_EVERY: Duration = Duration::from_millis(500);

/// While this node is the leader, makes every cluster member a learner or a voter, and removes
/// nodes that are no longer members.
pub(crate) async fn keep(raft: Raft, mut state: watch::Receiver<Arc<ControlState>>) {
    let mut metrics = raft.server_metrics();
    loop {
        let due = due(&raft.metrics().borrow(), &state.borrow_and_update());
        metrics.mark_unchanged();
        if let Some(due) = due {
            match timeout(VOTERS_DEADLINE, change(&raft, due)).await {
                Ok(Ok(())) => {}
                Ok(Err(error)) => {
                    tracing::debug!(%error, "cannot change the voters yet")
                }
                Err(_elapsed) => {
                    tracing::debug!("a change of voters is not committed yet")
                }
            }
        }
        let changed = tokio::select! {
            biased;
            changed = metrics.changed() => changed,
            changed = state.changed() => changed,
            () = tokio::time::sleep(VOTERS_EVERY) => Ok(()),
        };
        if changed.is_err() {
            return;
        }
    }
}

/// A change of the nodes that take part in Raft.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum VoterChange {
    Follow(u64),
    Vote(BTreeSet<u64>),
    Leave(BTreeSet<u64>),
}

/// Returns the next membership change, or `None` if none is needed or this node is not the leader.
pub(crate) fn due(
    metrics: &RaftMetrics<u64, EmptyNode>,
    state: &ControlState,
) -> Option<VoterChange> {
    let members = state
        .members()
        .filter(|_| metrics.state == ServerState::Leader)?;
    let seated = metrics.membership_config.membership();
    if let Some(missing) = members
        .keys()
        .find(|node| seated.get_node(&node.0).is_none())
    {
        return Some(VoterChange::Follow(missing.0));
    }
    let last = metrics.last_log_index.unwrap_or(0);
    let has_log = |node: NodeId| {
        let matched = metrics
            .replication
            .as_ref()
            .and_then(|all| all.get(&node.0).copied().flatten());
        matched.is_some_and(|matched| matched.index + LAG_OF_A_VOTER_MAX >= last)
    };
    let now: BTreeSet<_> = seated.voter_ids().map(NodeId).collect();
    let wanted = voters(state, &now, has_log);
    // During a joint change, `now` is the union of both sets. It can equal `wanted` although the
    // change is unfinished.
    let is_joint = seated.get_joint_config().len() > 1;
    #[cfg(feature = "planted")]
    let is_joint = is_joint && !planted::is(planted::PlantedBug::VotersLeftHalfChanged);
    if (wanted != now || is_joint) && !wanted.is_empty() {
        return Some(VoterChange::Vote(
            wanted.into_iter().map(|node| node.0).collect(),
        ));
    }
    let gone = seated
        .learner_ids()
        .filter(|node| !members.contains_key(&NodeId(*node)));
    Some(VoterChange::Leave(gone.collect()))
        .filter(|change| *change != VoterChange::Leave(BTreeSet::new()))
}

async fn change(
    raft: &Raft,
    due: VoterChange,
) -> Result<(), RaftError<u64, ClientWriteError<u64, EmptyNode>>> {
    match due {
        VoterChange::Follow(node) => raft.add_learner(node, EmptyNode {}, false).await?,
        VoterChange::Vote(voters) => {
            raft.change_membership(ChangeMembers::ReplaceAllVoters(voters), true)
                .await?
        }
        VoterChange::Leave(gone) => {
            raft.change_membership(ChangeMembers::RemoveNodes(gone), true)
                .await?
        }
    };
    Ok(())
}
