//! Tests the control planes of several nodes: elections, commands, kills, cuts, and determinism.

#![allow(clippy::expect_used, reason = "a test fails by panicking")]

mod group;
mod slow_links;

use cluster::NodeId;
use cluster::control::{CommandOutcome, VOTERS_MAX};
use group::{MS, RaftGroup, SECOND, SeenLeaders, numbered, run};
use node_raft::ProposeError;
use sim::chance::SimRng;
use sim::world::DiskTiming;
use std::time::Duration;
use storage::disk::DiskCrash;
use tokio::time::sleep;

#[test]
fn three_nodes_elect_a_leader_and_apply_the_same_commands() {
    run(1, async {
        let group = RaftGroup::found(1, 3).await;
        for number in 0..50 {
            assert_eq!(
                group.propose(&numbered(number)).await,
                Ok(CommandOutcome::Changed)
            );
        }
        group.until("settled", SECOND, RaftGroup::is_settled).await;
        group.check(&mut SeenLeaders::default());
        let leader = group.leader().unwrap();
        let follower = group
            .nodes()
            .into_iter()
            .find(|node| *node != leader)
            .unwrap();
        let refused = group.control(follower).propose(&numbered(99), SECOND).await;
        assert_eq!(
            refused,
            Err(ProposeError::NotLeader(Some(leader))),
            "the error names the leader"
        );
    });
}

#[test]
fn founding_again_changes_nothing() {
    run(2, async {
        let group = RaftGroup::found(2, 3).await;
        for node in group.nodes() {
            group
                .control(node)
                .initialize(&group.nodes())
                .await
                .unwrap();
        }
        sleep(SECOND).await;
        group.until("settled", SECOND, RaftGroup::is_settled).await;
        assert_eq!(group.state(NodeId(1)).history().changed, 1);
    });
}

#[test]
fn a_killed_leader_is_replaced_within_a_second() {
    let mut longest = Duration::ZERO;
    for seed in 0..30 {
        let took = run(seed, async {
            let mut group = RaftGroup::found(seed, 3).await;
            let leader = group.leader().unwrap();
            let mut leaders = SeenLeaders::default();
            group.kill(leader, DiskCrash::Torn(seed)).await;
            let took = group
                .until("led again", 5 * SECOND, |group| group.leader().is_some())
                .await;
            assert_eq!(
                group.propose(&numbered(seed)).await,
                Ok(CommandOutcome::Changed)
            );
            group.start(leader).await;
            group
                .until("settled", 5 * SECOND, RaftGroup::is_settled)
                .await;
            group.check(&mut leaders);
            took
        });
        longest = longest.max(took);
    }
    assert!(longest <= SECOND, "{longest:?}");
}

#[test]
fn after_a_power_loss_nodes_know_their_state_before_a_leader_is_elected() {
    for seed in 0..10 {
        run(seed, async {
            let mut group = RaftGroup::found(seed, 3).await;
            for number in 0..30 {
                group.propose(&numbered(number)).await.unwrap();
            }
            group.until("settled", SECOND, RaftGroup::is_settled).await;
            let before = group.state(NodeId(1));
            for node in group.nodes() {
                group.kill(node, DiskCrash::Torn(seed)).await;
            }
            for node in group.nodes() {
                group.start(node).await;
                assert_eq!(group.state(node), before, "node {node}");
            }
            group
                .until("led", 5 * SECOND, |group| group.leader().is_some())
                .await;
            assert_eq!(
                group.propose(&numbered(99)).await,
                Ok(CommandOutcome::Changed)
            );
        });
    }
}

#[test]
fn no_command_is_applied_until_the_quorum_is_back() {
    run(3, async {
        let mut group = RaftGroup::found(3, 3).await;
        let leader = group.leader().unwrap();
        for node in group.nodes() {
            if node != leader {
                group.kill(node, DiskCrash::DropUnsynced).await;
            }
        }
        assert_eq!(
            group.control(leader).propose(&numbered(1), SECOND).await,
            Err(ProposeError::Deadline)
        );
        assert_eq!(
            group.state(leader).history().changed,
            1,
            "the last state is still known"
        );
        for node in group.nodes() {
            if node != leader {
                group.start(node).await;
            }
        }
        assert!(matches!(
            group.propose(&numbered(2)).await,
            Ok(CommandOutcome::Changed)
        ));
        group
            .until("settled", 5 * SECOND, RaftGroup::is_settled)
            .await;
        group.check(&mut SeenLeaders::default());
    });
}

#[test]
fn an_isolated_node_with_elections_off_does_not_depose_the_leader() {
    run(4, async {
        let group = RaftGroup::found(4, 3).await;
        let leader = group.leader().unwrap();
        let follower = group
            .nodes()
            .into_iter()
            .find(|node| *node != leader)
            .unwrap();
        let term = group.metrics(leader).term;
        group.control(follower).allow_elections(false);
        group.set_side(follower, 1);
        sleep(20 * SECOND).await;
        assert_eq!(group.metrics(follower).term, term);
        group.set_side(follower, 0);
        group.control(follower).allow_elections(true);
        let back = group
            .until("settled", 5 * SECOND, RaftGroup::is_settled)
            .await;
        sleep(5 * SECOND).await;
        assert_eq!(
            (group.leader(), group.metrics(leader).term),
            (Some(leader), term),
            "the leader stays, {back:?}"
        );

        group.set_side(follower, 1);
        sleep(20 * SECOND).await;
        assert!(
            group.metrics(follower).term > term + 10,
            "openraft has no pre-vote"
        );
    });
}

#[test]
fn a_node_that_missed_much_takes_a_snapshot() {
    run(5, async {
        let mut group = RaftGroup::found(5, 3).await;
        let leader = group.leader().unwrap();
        let follower = group
            .nodes()
            .into_iter()
            .find(|node| *node != leader)
            .unwrap();
        group.kill(follower, DiskCrash::DropUnsynced).await;
        for number in 0..100 {
            group.propose(&numbered(number)).await.unwrap();
        }
        group.start(follower).await;
        group
            .until("settled", 10 * SECOND, RaftGroup::is_settled)
            .await;
        group.check(&mut SeenLeaders::default());
        assert!(
            group
                .metrics(follower)
                .snapshot_index
                .is_some_and(|index| index > 50),
            "{:?}",
            group.metrics(follower)
        );
        let state = group.state(follower);
        group.kill(follower, DiskCrash::DropUnsynced).await;
        group.start(follower).await;
        assert_eq!(group.state(follower), state, "the follower keeps its state");
    });
}

#[test]
fn of_seven_founders_five_vote_and_two_follow() {
    run(6, async {
        let group = RaftGroup::found(6, 7).await;
        let all_seated = |group: &RaftGroup| {
            let metrics = group.metrics(NodeId(7));
            metrics.voters.len() == VOTERS_MAX && metrics.learners == [NodeId(6), NodeId(7)].into()
        };
        group.until("seated", 5 * SECOND, all_seated).await;
        group.propose(&numbered(1)).await.unwrap();
        group
            .until("settled", 5 * SECOND, RaftGroup::is_settled)
            .await;
        group.check(&mut SeenLeaders::default());
    });
}

#[test]
fn nodes_whose_disks_sync_in_a_quarter_of_a_second_keep_their_leader() {
    let sync = Duration::from_millis(250);
    let timing = DiskTiming {
        sync_min: sync,
        sync_max: sync,
        ..DiskTiming::ORDINARY
    };
    for seed in 0..5 {
        run(seed, async {
            let group = RaftGroup::found_on(seed, 3, timing).await;
            let leader = group.leader().unwrap();
            let mut leaders = SeenLeaders::default();
            let term = group.metrics(leader).term;
            for number in 0..60 {
                group
                    .control(leader)
                    .propose(&numbered(number), 10 * SECOND)
                    .await
                    .ok();
                sleep(SECOND).await;
                group.check(&mut leaders);
            }
            assert_eq!(
                (group.leader(), group.metrics(leader).term),
                (Some(leader), term),
                "seed {seed}: {:?}",
                leaders.0
            );
        });
    }
}

/// Proposes commands under random kills, restarts, cuts and message loss, then lets the group
/// settle. Returns the event log.
async fn bad_day(seed: u64) -> Vec<String> {
    let mut group = RaftGroup::found(seed, 3).await;
    let mut chance = SimRng::of(seed).branch("day", 0);
    let mut leaders = SeenLeaders::default();
    let mut log = Vec::new();
    let mut acknowledged = 1;
    let mut unknown = 0;
    for number in 0..60 {
        let node = NodeId(1 + chance.below(3));
        match (chance.below(6), group.running().contains(&node)) {
            (0, true) => group.kill(node, DiskCrash::Torn(chance.draw())).await,
            (0 | 1, false) => group.start(node).await,
            (2, _) => group.set_side(node, chance.below(2)),
            (3, _) => group.set_loss(chance.below(3) * 50),
            _ => {}
        }
        let done = group.propose(&numbered(number)).await;
        log.push(format!(
            "{:?} {number}: {done:?} {:?}",
            group.elapsed(),
            group.leader()
        ));
        match done {
            Ok(outcome) => acknowledged += u64::from(outcome == CommandOutcome::Changed),
            Err(_) => unknown += 1,
        }
        for _ in 0..chance.below(300) {
            sleep(MS).await;
            group.check(&mut leaders);
        }
    }
    group.set_loss(0);
    for node in group.nodes() {
        group.set_side(node, 0);
        if !group.running().contains(&node) {
            group.start(node).await;
        }
    }
    let rest = group
        .until("settled", 10 * SECOND, RaftGroup::is_settled)
        .await;
    group.check(&mut leaders);
    let changed = group.state(NodeId(1)).history().changed;
    assert!(
        (acknowledged..=acknowledged + unknown).contains(&changed),
        "{changed}: {acknowledged} and perhaps {unknown}"
    );
    log.push(format!(
        "settled after {rest:?}, {changed} changes, leaders {:?}",
        leaders.0
    ));
    log
}

#[test]
fn under_faults_no_acknowledged_command_is_lost_and_states_never_diverge() {
    for seed in 0..10 {
        let log = run(seed, bad_day(seed));
        assert!(log.len() > 60, "seed {seed}");
    }
}

#[test]
fn the_same_seed_gives_the_same_run_under_faults() {
    for seed in [1, 2] {
        let one = run(seed, bad_day(seed));
        let other = run(seed, bad_day(seed));
        for (line, again) in one.iter().zip(&other) {
            assert_eq!(line, again, "seed {seed}");
        }
    }
    assert_ne!(run(1, bad_day(1)), run(2, bad_day(2)));
}
