//! When a voter may stand for election.
//!
//! All nodes keep one pace, whatever their disks: a leader sends heartbeats at the same interval,
//! also during a sync, and a candidate waits for votes that are being synced. A slow disk only ever
//! makes its own node stand later. So it never delays an election among the other nodes, and a
//! leader whose disk stalls gives way to a faster node, but not to an equally slow one.
//!
//! A node that lacks committed entries cannot win, so it never stands: its candidacy would only
//! depose the leader that is sending it those entries.

use super::{HEARTBEAT_EVERY, LEADER_GONE_AFTER, REMOTE_HEARTBEAT_EVERY, call_allowance};
use crate::id::{Millis, NodeId};

/// How long a candidate waits for outstanding votes, or for a voter with a longer log to stand.
const CANDIDATE_WAIT: Millis = Millis(5_000);
/// How long a voter leaves its candidate to collect the other votes.
const SUPPORTER_WAIT: Millis = Millis(2_000);
/// The longest delay that a node's own disk adds before it deposes a leader.
const FOLLOWER_HANDICAP_MAX: Millis = Millis(10_000);
/// The longest delay that a node's own disk adds while there is no leader.
const LEADERLESS_HANDICAP_MAX: Millis = Millis(1_000);
/// How many elections in a row a node may lose before it backs off.
const CANDIDACIES_FREE: u32 = 4;
/// The first backoff of a candidate, and how often it doubles.
const BACKOFF_MIN: Millis = Millis(250);
const BACKOFF_DOUBLINGS_MAX: u32 = 5;

/// A node's part in the latest election that it knows of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ElectionRole {
    /// The node has won.
    Leader,
    /// The node knows that another node has won.
    Follower,
    /// The node stands, and some voters have yet to answer.
    Candidate,
    /// The node stood, and a voter with a longer log refused. Standing again would only raise the
    /// term that this voter has to overtake.
    Behind,
    /// The node has voted for another node.
    Supporter,
    /// The node knows no leader, and waits for nobody.
    Unattached,
}

/// The recent votes and log writes of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VoterActivity {
    /// The term of the node's latest vote.
    pub term: u64,
    /// The node's part in the election of that term.
    pub role: ElectionRole,
    /// How often the node has stood since it last knew a leader.
    pub candidacies: u32,
    /// The time since the last write to the control log ended; `None` during a write.
    pub idle: Option<Millis>,
    /// How long the last write took.
    pub last_write: Millis,
}

/// The facts that decide whether a node that sees a quorum may stand for election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ElectionView {
    /// The node that would stand.
    pub node: NodeId,
    /// The node's recent votes and log writes.
    pub activity: VoterActivity,
    /// The time since the node last heard from a leader.
    pub silence: Millis,
    /// The round-trip time to the farthest member; zero on a LAN.
    pub farthest: Millis,
    /// Whether the leader may have remote followers.
    pub may_be_remote: bool,
    /// Whether the leader is alive and may run a release that paces heartbeats by its own disk.
    pub leader_has_own_pace: bool,
    /// Whether the node knows of a committed entry beyond the end of its log.
    pub lacks_committed: bool,
}

impl ElectionView {
    /// Whether the node may stand now. Raft's own election timeout must have passed as well.
    pub fn may_stand(&self) -> bool {
        if self.lacks_committed {
            return false;
        }
        // A node hears nothing while it writes, so every wait begins after its last write.
        let Some(idle) = self.activity.idle else {
            return false;
        };
        let wait = match self.activity.role {
            ElectionRole::Leader => return false,
            ElectionRole::Follower => return idle.min(self.silence) >= self.patience(),
            ElectionRole::Candidate | ElectionRole::Behind => CANDIDATE_WAIT,
            ElectionRole::Supporter => SUPPORTER_WAIT,
            ElectionRole::Unattached => Millis(0),
        };
        let handicap = self.activity.last_write.min(LEADERLESS_HANDICAP_MAX);
        idle >= wait + handicap + self.election_time() + backoff(self.activity.candidacies)
    }

    /// How long a follower bears its leader's silence.
    fn patience(&self) -> Millis {
        let silence_max = leader_silence_max(self.farthest, self.may_be_remote)
            .max(LEADER_GONE_AFTER * u64::from(self.leader_has_own_pace));
        silence_max + (self.activity.last_write * 2).min(FOLLOWER_HANDICAP_MAX)
    }

    /// The time that an election spends on the network: two to six round trips. It differs by node
    /// and term, so that rivals fall out of step.
    fn election_time(&self) -> Millis {
        let seed = [self.node.0.to_be_bytes(), self.activity.term.to_be_bytes()];
        let [draw, ..] = *blake3::hash(seed.as_flattened()).as_bytes();
        self.farthest * 2 + Millis(self.farthest.0 * u64::from(draw) / 64)
    }
}

/// How long a follower goes without a heartbeat before it may stand for election: five heartbeats,
/// and one call that is lost. If the leader may have remote followers, three of its heartbeats.
pub fn leader_silence_max(farthest: Millis, may_be_remote: bool) -> Millis {
    let remote = REMOTE_HEARTBEAT_EVERY * 3 * u64::from(may_be_remote);
    (Millis::from(HEARTBEAT_EVERY) * 5).max(remote) + farthest + call_allowance(farthest)
}

/// The extra wait after this many lost elections, so that even the slowest one gets to finish.
fn backoff(candidacies: u32) -> Millis {
    let doublings = candidacies.checked_sub(CANDIDACIES_FREE + 1);
    doublings.map_or(Millis(0), |doublings| {
        BACKOFF_MIN * (1 << doublings.min(BACKOFF_DOUBLINGS_MAX))
    })
}

#[cfg(test)]
mod tests {
    use super::ElectionRole::*;
    use super::*;

    /// A node that has long heard no leader, and is writing to its log.
    fn view(role: ElectionRole, last_write_ms: u64) -> ElectionView {
        ElectionView {
            node: NodeId(1),
            activity: VoterActivity {
                term: 1,
                role,
                candidacies: 0,
                idle: None,
                last_write: Millis(last_write_ms),
            },
            silence: Millis(100_000),
            farthest: Millis(0),
            may_be_remote: false,
            leader_has_own_pace: false,
            lacks_committed: false,
        }
    }

    /// How long after the end of its write the node stands.
    fn wait_ms(mut view: ElectionView) -> Option<u64> {
        assert!(!view.may_stand(), "during the write");
        (0..20_000).find(|ms| {
            view.activity.idle = Some(Millis(*ms));
            view.may_stand()
        })
    }

    #[test]
    fn a_slower_follower_stands_later_and_one_that_hears_its_leader_never() {
        let waits = [1, 170, 4_000, 100_000].map(|ms| wait_ms(view(Follower, ms)));
        assert_eq!(waits, [252, 590, 8_250, 10_250].map(Some));
        let mut led = view(Follower, 1);
        led.silence = Millis(100);
        assert_eq!(wait_ms(led), None);
        assert_eq!(wait_ms(view(Leader, 1)), None);
    }

    #[test]
    fn a_node_that_lacks_committed_entries_never_stands() {
        for role in [Follower, Candidate, Behind, Supporter, Unattached] {
            let mut behind = view(role, 0);
            behind.lacks_committed = true;
            assert_eq!(wait_ms(behind), None);
        }
    }

    #[test]
    fn a_live_leader_of_an_earlier_release_may_keep_its_slowest_pace() {
        let mut follower = view(Follower, 0);
        follower.leader_has_own_pace = true;
        assert_eq!(wait_ms(follower), Some(5_000));
    }

    #[test]
    fn a_fast_node_leaves_slow_ones_the_time_to_finish_an_election() {
        let waits = [Candidate, Behind, Supporter, Unattached].map(|role| wait_ms(view(role, 0)));
        assert_eq!(waits, [5_000, 5_000, 2_000, 0].map(Some));
    }

    #[test]
    fn a_candidate_backs_off_only_after_several_terms_and_within_a_limit() {
        let waits = [0, 4, 5, 6, 10, u32::MAX].map(|terms| backoff(terms).0);
        assert_eq!(waits, [0, 0, 250, 500, 8_000, 8_000]);
    }
}
