//! Tracks Raft's votes and log writes as they happen.
//!
//! openraft does nothing else while it waits for its log, and does not update its metrics. So the
//! store and the network report here, and no reader of this state ever waits for the disk.

use super::types::Vote;
use cluster::NodeId;
use cluster::timing::{CONTROL_LOG_HUNG_AFTER, ElectionRole, VoterActivity};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// The [`RaftActivity`] of a node. Clones share it.
pub(super) type SharedActivity = watch::Sender<RaftActivity>;

/// The latest vote of a node, and its writes to the control log.
#[derive(Debug)]
pub(super) struct RaftActivity {
    /// The latest vote. It may still be on its way to the disk.
    vote: Vote,
    ballot: BallotProgress,
    /// How often the node has stood since it last knew a leader.
    pub(super) candidacies: u32,
    /// The number of writes in progress. A snapshot may be saved beside another write.
    writes: usize,
    /// When a write last ended, or began on an idle log.
    progress_at: Instant,
    last_write: Duration,
}

/// The events of an election since the node's latest vote.
#[derive(Debug, Default)]
struct BallotProgress {
    /// The number of voters that this node has asked.
    asked: usize,
    /// The number of those requests that were answered or failed.
    ended: usize,
    /// Whether a voter has a longer log than this node.
    is_behind: bool,
    /// Whether this node granted the vote, and did not just hear of it.
    is_granted: bool,
}

impl RaftActivity {
    pub(super) fn shared() -> SharedActivity {
        watch::Sender::new(Self {
            vote: Vote::default(),
            ballot: BallotProgress::default(),
            candidacies: 0,
            writes: 0,
            progress_at: Instant::now(),
            last_write: Duration::ZERO,
        })
    }

    pub(super) fn begin_write(&mut self) {
        if self.writes == 0 {
            self.progress_at = Instant::now();
        }
        self.writes += 1;
    }

    pub(super) fn end_write(&mut self) {
        self.writes -= 1;
        self.last_write = self.progress_at.elapsed();
        self.progress_at = Instant::now();
    }

    pub(super) fn adopt_vote(&mut self, vote: Vote) {
        self.vote = vote;
        self.ballot = BallotProgress::default();
        if vote.committed {
            self.candidacies = 0;
        }
    }

    pub(super) fn begin_vote_request(&mut self, vote: Vote) {
        if vote == self.vote {
            self.candidacies += u32::from(self.ballot.asked == 0);
            self.ballot.asked += 1;
        }
    }

    pub(super) fn end_vote_request(&mut self, vote: Vote, is_behind: bool) {
        if vote == self.vote {
            self.ballot.ended += 1;
            self.ballot.is_behind |= is_behind;
        }
    }

    pub(super) fn grant_vote(&mut self, vote: Vote) {
        self.ballot.is_granted |= vote == self.vote;
    }

    /// How long the write in progress has taken so far, if there is one.
    pub(super) fn writing_for(&self) -> Option<Duration> {
        (self.writes > 0).then(|| self.progress_at.elapsed())
    }

    pub(super) fn is_hung(&self) -> bool {
        self.writing_for() >= Some(CONTROL_LOG_HUNG_AFTER)
    }

    /// Whether `vote` is still the latest, and the node could have learnt of a later one.
    pub(super) fn stands_by(&self, vote: Vote) -> bool {
        vote == self.vote && !self.is_hung()
    }

    /// The latest vote, if a quorum has granted it to `node`.
    pub(super) fn vote_won_by(&self, node: NodeId) -> Option<Vote> {
        (self.vote.committed && self.vote.leader_id.node_id == node.0).then_some(self.vote)
    }

    /// Summarises the activity for the election rule of this node, whose id is `node`.
    pub(super) fn summary(&self, node: NodeId) -> VoterActivity {
        let role = if self.vote_won_by(node).is_some() {
            ElectionRole::Leader
        } else if self.vote.committed {
            ElectionRole::Follower
        } else if self.ballot.is_granted {
            ElectionRole::Supporter
        } else if self.ballot.is_behind {
            ElectionRole::Behind
        } else if self.ballot.ended < self.ballot.asked {
            ElectionRole::Candidate
        } else {
            ElectionRole::Unattached
        };
        VoterActivity {
            term: self.vote.leader_id.term,
            role,
            candidacies: self.candidacies,
            idle: (self.writes == 0).then(|| self.progress_at.elapsed().into()),
            last_write: self.last_write.into(),
        }
    }
}
