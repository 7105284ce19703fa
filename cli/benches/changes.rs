//! Changes a cluster of real processes under load, and measures the duration and the effect on a
//! client.
//!
//! `cargo bench -p stemedb --bench changes -- --help` lists the changes. The nodes are processes on
//! loopback, with the usual certificates and TLS. The client alternates reads and writes in an open
//! loop, and never retries. Latency during a change is compared with quiet periods before and after
//! it in the same run. The nodes and the client share the cores.

#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    reason = "a benchmark that cannot go on stops"
)]
#![allow(
    unreachable_pub,
    reason = "modules that several targets include are public in all of them"
)]

#[path = "changes/bare.rs"]
mod bare;
mod load;
#[path = "../tests/support/mod.rs"]
mod support;

use clap::{Parser, ValueEnum};
use load::claims::{self, SignedClaim};
use load::import;
use load::open_loop::{READ, SentRequest, SteadyRequests, WRITE, latencies};
use load::report::{BenchReport, FigureTarget};
use load::{ADVISORIES, BenchForm, ms, now, sleep_until};
use serde_json::Value;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};
use support::cluster::{ProcessCluster, until};

/// Number of claims imported at a time.
const PART: usize = 10_000;
/// Length of the quiet period before and after a change.
const QUIET: Duration = Duration::from_secs(15);
/// Seconds of load for which claims are signed in advance.
const LASTS_SECONDS: u64 = 400;
/// Sequence number of the client's first claim, above those of all preloaded claims.
const WRITTEN: u64 = 1 << 41;
/// Interval between checks for full replication. It is long because each check contacts every node.
const LOOK: Duration = Duration::from_millis(250);
/// Time covered by one line of `--timeline` output.
const SLICE: Duration = Duration::from_millis(500);
/// Target time for a returning node to catch up, in seconds.
const REJOIN_SECONDS_MAX: f64 = 10.0;
/// Interval between the incremental backups that follow the first backup.
const BACKUP_EVERY: Duration = Duration::from_secs(5);
const BACKUPS: usize = 4;
/// Target duration of a cluster change at 100K records, in seconds.
const CHANGE_SECONDS_MAX: f64 = 30.0;
/// Target ratio of the p99 latency during a change to the p99 latency in a quiet period.
const SLOWER_MAX: f64 = 1.5;

/// Changes clusters under load, and measures the duration and the effect on a client
#[derive(Debug, Parser)]
struct ChangesArguments {
    /// Measure only this change
    #[arg(long)]
    only: Option<Part>,
    /// Number of times each change is repeated
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// Number of preloaded records (`grow` and `seal` ignore it)
    #[arg(long, default_value_t = 100_000)]
    records: u64,
    /// The client's requests per second
    #[arg(long, default_value_t = 500)]
    rate: u32,
    /// `repair.bytes_per_second` of all nodes
    #[arg(long, value_name = "BYTES")]
    pace: Option<String>,
    /// Prints the 50th and 99th percentile of latency for each half second of a change
    #[arg(long)]
    timeline: bool,
    #[command(flatten)]
    form: BenchForm,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// One node with the claims of `examples/advisories` grows to three; the client uses only the
    /// first node
    Grow,
    /// One of three nodes is killed and loses its data; a new node replaces it
    Replace,
    /// A fourth node joins three
    Add,
    /// One of four nodes hands over all its records
    Drain,
    /// One of four nodes is dead, and the others restore its copies
    Remove,
    /// One of three nodes is down while a tenth of the records are written, then returns
    Rejoin,
    /// Three nodes back up all their records to a folder, then the new ones every five seconds
    Backup,
    /// The cost of certificates, TLS and encrypted gossip, measured on in-process nodes
    Seal,
}

fn main() {
    let arguments = &ChangesArguments::parse();
    let ChangesArguments {
        only,
        rounds,
        records,
        rate,
        timeline,
        ..
    } = *arguments;
    let mut report = BenchReport::default();
    let is_meant = |part: Part| only.is_none_or(|only| only == part);
    report.note(format!(
        "{} cores, shared by nodes and client; {rounds} rounds",
        load::cores()
    ));
    report.note(format!("{rate} requests a second"));
    let writes = u64::from(rate) * LASTS_SECONDS / 2;
    let written = claims::made(WRITTEN..WRITTEN + writes);
    if is_meant(Part::Grow) {
        let (held, questions) = claims::of_file(Path::new(ADVISORIES));
        let requests = SteadyRequests::of(&questions, &written);
        let made: Vec<_> = (0..rounds)
            .map(|_| grow(arguments, &held, &requests))
            .collect();
        show(&mut report, timeline, "one node becomes three", &made, None);
    }
    if only.is_none_or(|only| ![Part::Grow, Part::Seal].contains(&only)) {
        let held = claims::made(0..records);
        let questions = claims::distinct((0..records).map(claims::made_question));
        let requests = SteadyRequests::of(&questions, &written);
        for part in Part::value_variants().iter().copied() {
            let (section, change): (_, fn(_, _, _) -> _) = match part {
                _ if !is_meant(part) => continue,
                Part::Replace => ("a lost disk is replaced", replace),
                Part::Add => ("a fourth node joins three", add),
                Part::Drain => ("one of four nodes is drained", drain),
                Part::Remove => ("one of four nodes dies and is removed", remove),
                Part::Rejoin => ("a node that was away comes back", rejoin),
                Part::Grow | Part::Backup | Part::Seal => continue,
            };
            let seconds_max = match part == Part::Rejoin {
                true => REJOIN_SECONDS_MAX,
                false => CHANGE_SECONDS_MAX,
            };
            let made = Vec::from_iter((0..rounds).map(|_| change(arguments, &held, &requests)));
            show(&mut report, timeline, section, &made, Some(seconds_max));
        }
        if is_meant(Part::Backup) {
            let further = claims::made(WRITTEN + writes..WRITTEN + 2 * writes);
            let further = SteadyRequests::of(&questions, &further);
            let made = (0..rounds).map(|_| back_up(arguments, &held, [&requests, &further]));
            let (first, later): (Vec<_>, Vec<_>) = made.unzip();
            show(
                &mut report,
                timeline,
                "the first, full backup",
                &first,
                None,
            );
            show(&mut report, timeline, "incremental backups", &later, None);
        }
    }
    if is_meant(Part::Seal) {
        bare::compare(&mut report, rounds);
    }
    report.print(arguments.form.json);
}

/// The timing of one cluster change, and the requests that the client sent around it.
struct Made {
    sent: Vec<SentRequest>,
    before: Range<Instant>,
    during: Range<Instant>,
    after: Range<Instant>,
    /// Time until the command reported completion.
    command: Duration,
}

/// Runs `make` under client load and waits for full replication, with a quiet period before and
/// after.
fn change(
    arguments: &ChangesArguments,
    cluster: &mut ProcessCluster,
    requests: &SteadyRequests,
    asked: &[usize],
    make: impl FnOnce(&mut ProcessCluster),
) -> Made {
    let urls = cluster.urls();
    let urls: Vec<_> = asked.iter().map(|node| urls[*node].clone()).collect();
    let (sent, (before, during, after, command)) =
        requests.send_during(&urls, arguments.rate, || {
            let begun = now() + Duration::from_secs(1);
            let commanded = begun + QUIET;
            sleep_until(commanded);
            make(cluster);
            let command = commanded.elapsed();
            until("nothing lacks a copy", || {
                at_rest_but_for_the_client(cluster).inspect_err(|_| sleep_until(now() + LOOK))
            });
            let whole = now();
            sleep_until(whole + QUIET);
            (begun..commanded, commanded..whole, whole..now(), command)
        });
    Made {
        sent,
        before,
        during,
        after,
        command,
    }
}

/// Checks that no record is known to be under-replicated and no hint is pending. The count cannot
/// be exact while a client keeps writing to every partition, but the change command itself waits
/// until all owners have the existing records.
fn at_rest_but_for_the_client(cluster: &ProcessCluster) -> Result<(), String> {
    let glance = cluster.glance(0)?;
    let rests = glance["hints_pending"] == 0 && glance["under_replicated"]["records"] == 0;
    if rests {
        Ok(())
    } else {
        Err(glance.to_string())
    }
}

fn grow(arguments: &ChangesArguments, held: &[SignedClaim], requests: &SteadyRequests) -> Made {
    let mut cluster = prepare(arguments, 3);
    cluster.init(0);
    cluster.run(0);
    until("it is ready", || cluster.ready(0));
    import::send(held, &cluster.urls()[0]);
    let joining = [1, 2].map(|node| run_to_join(&mut cluster, node));
    let made = change(arguments, &mut cluster, requests, &[0], |cluster| {
        joining
            .iter()
            .for_each(|name| done(cluster, &["node", "join", name]));
    });
    cluster.stop();
    made
}

fn replace(arguments: &ChangesArguments, held: &[SignedClaim], requests: &SteadyRequests) -> Made {
    let mut cluster = prepare(arguments, 3);
    (0..3).for_each(|node| cluster.run(node));
    until("three are one cluster", || cluster.whole_of(3));
    fill(&cluster, held);
    let old = name_of(&cluster, 2);
    cluster.kill(2);
    std::fs::remove_dir_all(cluster.data_dir(2)).unwrap();
    let new = run_to_join(&mut cluster, 2);
    let made = change(arguments, &mut cluster, requests, &[0, 1], |cluster| {
        done(cluster, &["node", "replace", &old, &new])
    });
    cluster.stop();
    made
}

fn add(arguments: &ChangesArguments, held: &[SignedClaim], requests: &SteadyRequests) -> Made {
    let mut cluster = prepare(arguments, 4);
    for node in 0..3 {
        cluster.set(node, "STEMEDB_BOOTSTRAP_EXPECT", "3");
        cluster.run(node);
    }
    until("three are one cluster", || cluster.whole_of(3));
    fill(&cluster, held);
    let new = run_to_join(&mut cluster, 3);
    let made = change(arguments, &mut cluster, requests, &[0, 1, 2], |cluster| {
        done(cluster, &["node", "join", &new])
    });
    cluster.stop();
    made
}

fn drain(arguments: &ChangesArguments, held: &[SignedClaim], requests: &SteadyRequests) -> Made {
    leave(arguments, held, requests, "drain")
}

fn remove(arguments: &ChangesArguments, held: &[SignedClaim], requests: &SteadyRequests) -> Made {
    leave(arguments, held, requests, "remove")
}

/// Drains the last of four nodes, or kills and removes it, depending on `how`.
fn leave(
    arguments: &ChangesArguments,
    held: &[SignedClaim],
    requests: &SteadyRequests,
    how: &str,
) -> Made {
    let mut cluster = prepare(arguments, 4);
    (0..4).for_each(|node| cluster.run(node));
    until("four are one cluster", || cluster.whole_of(4));
    fill(&cluster, held);
    let name = name_of(&cluster, 3);
    if how == "remove" {
        cluster.kill(3);
    }
    let made = change(arguments, &mut cluster, requests, &[0, 1, 2], |cluster| {
        done(cluster, &["node", how, &name])
    });
    cluster.stop();
    made
}

fn rejoin(arguments: &ChangesArguments, held: &[SignedClaim], requests: &SteadyRequests) -> Made {
    let mut cluster = prepare(arguments, 3);
    (0..3).for_each(|node| cluster.run(node));
    until("three are one cluster", || cluster.whole_of(3));
    let (before, meanwhile) = held.split_at(held.len() / 10 * 9);
    fill(&cluster, before);
    cluster.kill(2);
    let url = cluster.urls()[0].clone();
    import::send(meanwhile, &url);
    let made = change(arguments, &mut cluster, requests, &[0, 1], |cluster| {
        cluster.run(2);
        until("it is ready", || cluster.ready(2));
    });
    cluster.stop();
    made
}

/// Measures the first, full backup and then the incremental ones.
fn back_up(
    arguments: &ChangesArguments,
    held: &[SignedClaim],
    [requests, further]: [&SteadyRequests; 2],
) -> (Made, Made) {
    let mut cluster = prepare(arguments, 3);
    let backups = tempfile::tempdir().unwrap();
    for node in 0..3 {
        cluster.set(
            node,
            "STEMEDB_BACKUP_ADDRESS",
            backups.path().to_str().unwrap(),
        );
        cluster.set(node, "STEMEDB_BACKUP_EVERY_MS", "86400s"); // only on request
        cluster.run(node);
    }
    until("three are one cluster", || cluster.whole_of(3));
    fill(&cluster, held);
    let order = |cluster: &mut ProcessCluster| {
        std::thread::scope(|scope| {
            for admin in &cluster.admins {
                scope.spawn(|| {
                    let answer = admin
                        .post("/v1/admin/backup", &[], "application/json", b"")
                        .unwrap();
                    assert!(
                        answer.is_success(),
                        "{}",
                        String::from_utf8_lossy(&answer.body)
                    );
                });
            }
        });
    };
    let first = change(arguments, &mut cluster, requests, &[0, 1, 2], order);
    let later = change(arguments, &mut cluster, further, &[0, 1, 2], |cluster| {
        for _ in 0..BACKUPS {
            let next = now() + BACKUP_EVERY;
            order(cluster);
            sleep_until(next);
        }
    });
    cluster.stop();
    (first, later)
}

/// Configures a cluster with the repair rate of `--pace`, without starting it.
fn prepare(arguments: &ChangesArguments, nodes: usize) -> ProcessCluster {
    let mut cluster = ProcessCluster::prepare(nodes);
    if let Some(pace) = &arguments.pace {
        (0..nodes)
            .for_each(|node| cluster.set(node, "STEMEDB_REPAIR_BYTES_PER_SECOND", pace.as_str()));
    }
    cluster
}

/// Imports `held` through the first node and waits for full replication. Then compacts every node,
/// since the hints stored during the import are garbage by then.
fn fill(cluster: &ProcessCluster, held: &[SignedClaim]) {
    let url = &cluster.urls()[0];
    held.chunks(PART).for_each(|part| {
        import::send(part, url);
    });
    until("the import has come to rest", || cluster.replicated());
    for admin in &cluster.admins {
        // The request fails on a node that is down.
        drop(admin.post("/v1/admin/compact", &[], "application/json", b""));
    }
}

fn name_of(cluster: &ProcessCluster, node: usize) -> String {
    let mut name = None;
    until("the node says who it is", || {
        let health = cluster.clients[node]
            .get("/v1/health", &[])
            .map_err(|failure| failure.to_string())?;
        let health: Value =
            serde_json::from_slice(&health.body).map_err(|error| error.to_string())?;
        name = health["node_id"].as_str().map(ToOwned::to_owned);
        name.as_ref().map(drop).ok_or_else(|| "no name".to_owned())
    });
    name.unwrap()
}

/// Starts a node that waits to join, and returns its name once the first node has discovered it.
fn run_to_join(cluster: &mut ProcessCluster, node: usize) -> String {
    cluster.unset(node, "STEMEDB_BOOTSTRAP_EXPECT");
    cluster.run(node);
    let name = name_of(cluster, node);
    until("it is seen to wait", || {
        let list = cluster.done(0, &["node", "list"]);
        if list.contains(&format!("stemedb node join {name}")) {
            Ok(())
        } else {
            Err(list)
        }
    });
    name
}

fn done(cluster: &ProcessCluster, arguments: &[&str]) {
    cluster.done(0, arguments);
}

/// Prints latency for each half second, from one second before the change to two seconds after it.
fn print_times(made: &Made) {
    let mut from = made.during.start - 2 * SLICE;
    let to = made.during.end + 4 * SLICE;
    while from < to {
        let all = latencies(&made.sent, &(from..from + SLICE), None);
        let [p50, p99] = [0.5, 0.99].map(|share| ms(&all, share));
        let since = from
            .saturating_duration_since(made.during.start)
            .as_secs_f64();
        eprintln!("{since:5.1} s: p50 {p50:6.2} ms, p99 {p99:6.2} ms");
        from += SLICE;
    }
}

fn show(
    report: &mut BenchReport,
    timeline: bool,
    section: &'static str,
    made: &[Made],
    seconds_max: Option<f64>,
) {
    if timeline {
        made.iter().for_each(print_times);
    }
    let mut add = |name: &str, unit, target: Option<FigureTarget>, value: &dyn Fn(&Made) -> f64| {
        let rounds: Vec<_> = made.iter().map(value).collect();
        match target {
            Some(target) => report.judge(section, name, &rounds, unit, target),
            None => report.add(section, name, &rounds, unit),
        }
    };
    let seconds = |during: &Range<Instant>| during.end.duration_since(during.start).as_secs_f64();
    let failed = |made: &Made| {
        made.sent
            .iter()
            .filter(|sent| sent.failure.is_some())
            .count() as f64
    };
    add("requests", "", None, &|made| made.sent.len() as f64);
    add(
        "failed requests",
        "",
        Some(FigureTarget::AtMost(0.0)),
        &failed,
    );
    add("time until the command ends", "s", None, &|made| {
        made.command.as_secs_f64()
    });
    add(
        "time until fully replicated",
        "s",
        seconds_max.map(FigureTarget::AtMost),
        &|made| seconds(&made.during),
    );
    for (what, kind) in [
        ("reads and writes", None),
        ("reads", Some(READ)),
        ("writes", Some(WRITE)),
    ] {
        let ms = |made: &Made, within: &Range<Instant>, share| {
            ms(&latencies(&made.sent, within, kind), share)
        };
        for (name, share) in [("p50", 0.5), ("p99", 0.99)] {
            add(&format!("{what}, {name} before"), "ms", None, &|made| {
                ms(made, &made.before, share)
            });
            add(&format!("{what}, {name} during"), "ms", None, &|made| {
                ms(made, &made.during, share)
            });
            add(&format!("{what}, {name} after"), "ms", None, &|made| {
                ms(made, &made.after, share)
            });
        }
        let target = kind.is_none().then_some(FigureTarget::AtMost(SLOWER_MAX));
        let ratio = |made: &Made, quiet: &Range<Instant>| {
            ms(made, &made.during, 0.99) / ms(made, quiet, 0.99)
        };
        add(
            &format!("{what}, p99 during / before"),
            "times",
            target,
            &|made| ratio(made, &made.before),
        );
        add(
            &format!("{what}, p99 during / after"),
            "times",
            target,
            &|made| ratio(made, &made.after),
        );
    }
    let failed = made
        .iter()
        .flat_map(|made| made.sent.iter().map(|sent| (sent, made.during.start)));
    let failed = failed
        .filter_map(|(sent, begun)| sent.failure.as_deref().map(|why| (sent.due, begun, why)));
    failed.take(5).for_each(|(due, begun, why)| {
        let since = due.saturating_duration_since(begun).as_secs_f64()
            - begun.saturating_duration_since(due).as_secs_f64();
        eprintln!("failed {since:.1} s after the command: {why}");
    });
}
