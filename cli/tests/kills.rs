//! Repeatedly kills nodes of a real cluster with SIGKILL while clients write, and checks that no
//! acknowledged write is lost.
//!
//! One writer per node writes continuously, retrying with [`commands::demo::FailoverClient`]. A
//! random node is killed and later restarted; the next kill waits until all nodes are back. At the
//! end, every acknowledged claim must be readable from every node and stored on both its owners.
//! The test prints how long writers saw errors after each kill.
//!
//! `CLUSTER_KILLS` sets the number of kills. `CLUSTER_SEED` replays a run's random choices, but not
//! the timing of the kills.

use crate::support::cluster::{ProcessCluster, until};
use crate::support::{TestRng, number};
use commands::demo::{AcknowledgedClaim, DemoHistory, read_back, write_while};
use host::clock::{NodeClock as _, SystemClock};
use host::stop::StopRequest;
use std::collections::BTreeMap;
use std::thread;
use std::time::Duration;

const NODES: usize = 3;
/// Default number of kills, for a run of about 20 seconds.
const KILLS: u64 = 4;
/// Upper bound on the time that a killed node stays down.
const DEAD_MS_MAX: usize = 1_000;
/// Upper bound on the time that all nodes stay up between kills.
const WELL_MS_MAX: usize = 500;
/// Maximum number of distinct write errors to print.
const REASONS_SHOWN: usize = 8;

#[test]
#[ignore = "a slow variant"]
fn nothing_acknowledged_is_lost_while_nodes_are_killed_again_and_again() {
    let kills = number("CLUSTER_KILLS").unwrap_or(KILLS);
    let mut chance = TestRng(number("CLUSTER_SEED").unwrap_or(1));
    let mut cluster = ProcessCluster::start(NODES);
    let clock = SystemClock::start();
    let rest = StopRequest::default();
    let mut killed = Vec::new();
    let mut back = Vec::new();
    let (history, ()) = write_while(&cluster.urls(), &clock, || {
        for _ in 0..kills {
            rest.wait(chance.millis(WELL_MS_MAX));
            let victim = chance.below(NODES);
            killed.push(clock.monotonic());
            cluster.kill(victim);
            rest.wait(chance.millis(DEAD_MS_MAX));
            let started = clock.monotonic();
            cluster.run(victim);
            until("the node that was killed is back", || cluster.whole());
            back.push(clock.monotonic() - started);
        }
        Ok(())
    })
    .unwrap();
    until("nothing lacks a copy", || cluster.rested());

    println!(
        "{kills} kills, {} records acknowledged",
        history.acknowledged.len()
    );
    println!(
        "attempts: {}, failed: {}",
        history.attempts,
        history.failed_attempts.len()
    );
    println!(
        "writes that failed after three more attempts: {}",
        history.failed_writes
    );
    println!(
        "errors were seen after a kill for {}",
        spread(windows(&history, &killed))
    );
    println!("a node was back {} after its start", spread(back));
    reasons(&history)
        .iter()
        .for_each(|(why, times)| println!("  {times} times: {why}"));
    assert!(
        history.acknowledged.len() as u64 > kills && history.failed_attempts.len() as u64 >= kills
    );
    assert_eq!(
        history.copies_min,
        Some(2),
        "every acknowledgement stood for two disks"
    );
    all_is_read_at_every_node(&cluster, &history.acknowledged);
    all_is_on_two_disks(&cluster, &history.acknowledged);
    cluster.stop();
}

/// Returns, for each kill, the time from that kill to the last failed write before the next kill.
fn windows(history: &DemoHistory, killed: &[Duration]) -> Vec<Duration> {
    let until = killed.iter().skip(1).copied().chain([Duration::MAX]);
    let window = |(kill, next): (&Duration, Duration)| {
        let failed = history
            .failed_attempts
            .iter()
            .map(|attempt| attempt.at)
            .filter(|at| (*kill..next).contains(at));
        failed.max().map_or(Duration::ZERO, |at| at - *kill)
    };
    killed.iter().zip(until).map(window).collect()
}

/// Formats the median, p99 and maximum of `times`.
fn spread(mut times: Vec<Duration>) -> String {
    times.sort_unstable();
    let at = |percent: usize| times[(times.len() * percent).div_ceil(100).max(1) - 1].as_millis();
    format!(
        "{} ms (p50), {} ms (p99), {} ms (max)",
        at(50),
        at(99),
        at(100)
    )
}

/// Returns the writers' most common errors with their counts, most frequent first.
fn reasons(history: &DemoHistory) -> Vec<(&str, usize)> {
    let mut reasons = BTreeMap::<&str, usize>::new();
    history
        .failed_attempts
        .iter()
        .for_each(|attempt| *reasons.entry(&attempt.why).or_default() += 1);
    let mut reasons: Vec<_> = reasons.into_iter().collect();
    reasons.sort_by_key(|(_, times)| std::cmp::Reverse(*times));
    reasons.truncate(REASONS_SHOWN);
    reasons
}

fn all_is_read_at_every_node(cluster: &ProcessCluster, acknowledged: &[AcknowledgedClaim]) {
    thread::scope(|scope| {
        for client in cluster.clients.chunks(1) {
            scope.spawn(move || {
                let checked = read_back(acknowledged, client, &StopRequest::default(), |_| {});
                assert_eq!(
                    (checked.lost, checked.unanswered),
                    (vec![], vec![]),
                    "at {}",
                    client[0].url()
                );
                assert_eq!(checked.found, acknowledged.len());
            });
        }
    });
}

fn all_is_on_two_disks(cluster: &ProcessCluster, acknowledged: &[AcknowledgedClaim]) {
    let held: Vec<_> = (0..NODES).map(|node| cluster.own_records(node)).collect();
    for record in acknowledged {
        let id = record.id.to_string();
        assert_eq!(
            held.iter().filter(|held| held.contains(&id)).count(),
            2,
            "{id} is on both its owners' disks"
        );
    }
}
