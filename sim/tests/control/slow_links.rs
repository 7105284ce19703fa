//! Tests followers behind slow links. They stand for election as soon as Raft's timer allows, as
//! those of earlier releases do, so only the leader's heartbeats keep it in place.

use super::group::{MS, RaftGroup, SECOND, numbered, run};
use cluster::NodeId;
use cluster::control::{
    AuthorityRuling, CommandOutcome, ControlCommand, FormatVersion, LIFELONG_SINCE, TimedRuling,
};
use model::{AgentId, Stamp};
use std::ops::Range;
use storage::disk::DiskCrash;
use tokio::time::{Instant, sleep};

/// The rulings of one command.
const BATCH: u64 = 4_000;

/// Three voters, of which `away` is down and has missed the start of the others' logs.
struct Absence {
    group: RaftGroup,
    leader: NodeId,
    other: NodeId,
    away: NodeId,
    term: u64,
    state_bytes: usize,
}

/// A command that blocks an agent for each of these numbers.
fn rulings(numbers: Range<u64>) -> ControlCommand {
    let ruling = |number: u64| {
        let at = Stamp::new(1_800_000_000_000 + number, 0).unwrap();
        let mut key = [7; 32];
        key[..8].copy_from_slice(&number.to_be_bytes());
        let ruling = AuthorityRuling::Block(AgentId(key), at);
        TimedRuling { at, ruling }
    };
    ControlCommand::Inherit(numbers.map(ruling).collect())
}

/// Three voters that may inherit rulings, with the leader first.
async fn found(seed: u64) -> (RaftGroup, [NodeId; 3]) {
    let group = RaftGroup::found(seed, 3).await;
    for version in 2..=LIFELONG_SINCE.0 {
        let activate = ControlCommand::Activate(FormatVersion(version));
        group.propose(&activate).await.unwrap();
    }
    group.until("settled", SECOND, RaftGroup::is_settled).await;
    let mut nodes = Vec::from_iter(group.nodes());
    nodes.sort_by_key(|node| Some(*node) != group.leader());
    (group, nodes.try_into().unwrap())
}

impl Absence {
    async fn with_rulings(seed: u64, count: u64) -> Self {
        let (mut group, [leader, other, away]) = found(seed).await;
        group.kill(away, DiskCrash::DropUnsynced).await;
        for first in (0..count).step_by(usize::try_from(BATCH).unwrap()) {
            let outcome = group.propose(&rulings(first..first + BATCH)).await;
            assert_eq!(outcome, Ok(CommandOutcome::Changed));
        }
        let ruled_at = group.metrics(leader).last_index;
        let mut numbers = 0..;
        while group.metrics(leader).snapshot_index < ruled_at {
            let command = numbered(numbers.next().unwrap());
            group.propose(&command).await.unwrap();
        }
        // The leader gives up any older snapshot that it has been offering.
        sleep(45 * SECOND).await;
        Self {
            term: group.metrics(leader).term,
            state_bytes: group.state(leader).encode().len(),
            group,
            leader,
            other,
            away,
        }
    }

    async fn end(&mut self, mbit_per_second: usize) {
        self.group.set_speed(self.away, mbit_per_second);
        self.group.start(self.away).await;
    }

    /// Waits until the voter has caught up, and checks that it took no election and one snapshot.
    async fn until_caught_up(&self) {
        let Self { group, away, .. } = self;
        (group.until("settled", 120 * SECOND, RaftGroup::is_settled)).await;
        assert_eq!(group.metrics(*away).term, self.term, "no election");
        assert!(group.state(*away) == group.state(self.leader));
        let sent = group.bytes_sent_to(*away).await;
        let once = self.state_bytes..self.state_bytes * 3 / 2;
        assert!(once.contains(&sent), "{sent} bytes, not {once:?}");
    }
}

#[test]
fn a_slow_snapshot_leaves_the_leader_in_place_and_is_sent_once_while_commands_go_on() {
    run(1, async {
        let mut absence = Absence::with_rulings(1, 2 * BATCH).await;
        // With these rulings, a snapshot is due every 500 commands.
        for number in 0..400 {
            absence.group.propose(&numbered(number)).await.unwrap();
        }
        absence.end(1).await;
        let Absence { group, away, .. } = &absence;
        sleep(SECOND).await;
        assert!(group.control(*away).snapshot_received() > Some(0));
        for number in 400..550 {
            group.propose(&numbered(number)).await.unwrap();
        }
        assert!(group.control(*away).snapshot_received().is_some());
        absence.until_caught_up().await;
        assert_eq!(group.control(*away).snapshot_received(), None);
    });
}

#[test]
fn a_leader_that_needs_the_returning_voter_commits_once_its_snapshot_has_arrived() {
    run(2, async {
        let mut absence = Absence::with_rulings(2, BATCH).await;
        (absence.group.kill(absence.other, DiskCrash::KeepAll)).await;
        absence.end(1).await;
        sleep(SECOND).await;
        let leader = absence.group.control(absence.leader);
        assert!(leader.snapshots_sent().contains_key(&absence.away));
        let outcome = leader.propose(&numbered(9_999), 10 * SECOND).await;
        assert_eq!(outcome, Ok(CommandOutcome::Changed));
        absence.until_caught_up().await;
    });
}

#[test]
fn a_snapshot_resumes_after_an_outage_and_starts_again_after_a_restart() {
    run(3, async {
        let mut absence = Absence::with_rulings(3, BATCH).await;
        absence.end(1).await;
        sleep(SECOND).await;
        (absence.group.kill(absence.away, DiskCrash::KeepAll)).await;
        absence.end(1).await;
        let Absence { group, away, .. } = &absence;
        let is_under_way =
            |group: &RaftGroup| group.control(*away).snapshot_received() > Some(120_000);
        group.until("under way", 10 * SECOND, is_under_way).await;
        group.control(*away).allow_elections(false);
        group.set_side(*away, 1);
        sleep(15 * SECOND).await;
        group.set_side(*away, 0);
        absence.until_caught_up().await;
    });
}

#[test]
fn a_large_entry_reaches_a_slow_follower_without_an_election() {
    run(4, async {
        let (group, [leader, _, slow]) = found(4).await;
        let term = group.metrics(leader).term;
        group.set_speed(slow, 1);
        group.propose(&rulings(0..BATCH)).await.unwrap();
        let took = (group.until("settled", 10 * SECOND, RaftGroup::is_settled)).await;
        assert!(took > 1_000 * MS, "longer than any election timeout");
        assert_eq!(group.metrics(slow).term, term);
    });
}

#[test]
#[ignore = "a slow variant"]
fn a_million_rulings_reach_a_voter_over_10_mbit_per_second() {
    run(5, async {
        let mut absence = Absence::with_rulings(5, 1_000_000).await;
        let began = Instant::now();
        absence.end(10).await;
        absence.until_caught_up().await;
        eprintln!("{} bytes in {:?}", absence.state_bytes, began.elapsed());
    });
}
