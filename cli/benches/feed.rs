//! Benchmarks the feed of a real cluster with many subscribers, killing one node halfway through.
//!
//! See `cargo bench -p stemedb --bench feed -- --help`. Three nodes run on loopback. The first
//! phase measures delivery latency: claims are written to one node, one at a time, and awaited at
//! every node.
//!
//! In the second phase, subscribers spread over the nodes follow all records. Halfway through the
//! writes the first node is killed permanently, and its subscribers resume from their last cursor
//! at the next node. The run ends when every subscriber has every id.
//!
//! Nodes, writers and subscribers share the cores, and every record travels once to every
//! subscriber.

#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    reason = "a benchmark that cannot go on stops"
)]
#![allow(
    unreachable_pub,
    reason = "modules that several targets include are public in all of them"
)]

mod load;
#[path = "../tests/support/mod.rs"]
mod support;

use clap::Parser;
use load::claims::{self, SignedClaim};
use load::import;
use load::report::{BenchReport, FigureTarget};
use load::{BenchForm, now, rate, sleep_until};
use std::io::{BufRead, BufReader};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;
use stemedb_client::NodeClient;
use support::cluster::ProcessCluster;

/// Number of claims used to measure delivery latency.
const AWAITED: u64 = 200;
/// Read timeout of the feed, longer than any pause of a live node.
const SILENCE: Duration = Duration::from_secs(20);
/// Target p99 latency from a write to its delivery to a subscriber, in milliseconds.
const LATENCY_MS_MAX: f64 = 100.0;
/// The bytes that precede the id in a record's feed line.
const RECORD: &[u8] = b"{\"id\":\"";

/// Measures the feed of three nodes with many subscribers, killing one node halfway through
#[derive(Debug, Parser)]
struct FeedArguments {
    /// Number of records to write
    #[arg(long, default_value_t = 20_000)]
    records: u64,
    /// Number of subscribers
    #[arg(long, default_value_t = 100)]
    subscribers: usize,
    #[command(flatten)]
    form: BenchForm,
}

fn main() {
    let FeedArguments {
        records,
        subscribers,
        form,
    } = FeedArguments::parse();
    let mut report = BenchReport::default();
    report.note(format!(
        "{} cores, shared by nodes, writers and subscribers",
        load::cores()
    ));
    latencies(&mut report);
    fail_over(&mut report, &claims::made(0..records), subscribers);
    report.print(form.json);
}

/// Opens a node's feed as NDJSON at the cursor `from`; `None` if the request fails.
fn lines(node: &NodeClient, from: &str) -> Option<impl BufRead + use<>> {
    let parameters = [("from", from.to_owned()), ("format", "ndjson".to_owned())];
    Some(BufReader::with_capacity(
        1 << 16,
        node.listen("/v1/feed", &parameters, SILENCE).ok()?,
    ))
}

/// Extracts the record id, in hex, from a feed line; `None` if the line is not a record.
fn id(line: &[u8]) -> Option<&[u8]> {
    line.strip_prefix(RECORD)?.get(..64)
}

/// Returns the id of a claim in hex.
fn id_of(claim: &SignedClaim) -> Vec<u8> {
    let mut id = Vec::new();
    model::hex::push(&claim.id.0, &mut id);
    id
}

/// Measures the time from writing a claim at one node to its delivery by each node's feed.
fn latencies(report: &mut BenchReport) {
    let cluster = ProcessCluster::start(3);
    let claims = claims::made(1 << 40..(1 << 40) + AWAITED);
    let mut feeds: Vec<_> = cluster
        .clients
        .iter()
        .map(|node| lines(node, "now").unwrap())
        .collect();
    let mut line = Vec::new();
    for feed in &mut feeds {
        // Once the first cursor has arrived, every later record is delivered.
        feed.read_until(b'\n', &mut line).unwrap();
    }
    let mut taken: Vec<Vec<f64>> = vec![Vec::new(); feeds.len()];
    for claim in &claims {
        let begun = now();
        let wanted = id_of(claim);
        cluster.clients[0]
            .post("/v1/assert", &[], "application/json", &claim.line)
            .unwrap()
            .taken()
            .unwrap();
        for (feed, taken) in feeds.iter_mut().zip(&mut taken) {
            loop {
                line.clear();
                feed.read_until(b'\n', &mut line).unwrap();
                if id(&line) == Some(&wanted) {
                    break;
                }
            }
            taken.push(begun.elapsed().as_secs_f64() * 1e3);
        }
    }
    for (node, mut taken) in taken.into_iter().enumerate() {
        taken.sort_by(f64::total_cmp);
        let name = if node == 0 {
            "a claim sent to the same node"
        } else {
            "a claim sent to another node"
        };
        report.add(
            "latency",
            format!("{name}, median"),
            &[taken[taken.len() / 2]],
            "ms",
        );
        let late = taken[taken.len() * 99 / 100];
        report.judge(
            "latency",
            format!("{name}, p99"),
            &[late],
            "ms",
            FigureTarget::AtMost(LATENCY_MS_MAX),
        );
    }
    cluster.stop();
}

/// Delivery counters, summed over all subscribers.
#[derive(Default)]
struct ReceivedCounts {
    first: AtomicU64,
    again: AtomicU64,
    moves: AtomicU64,
    done: AtomicUsize,
}

fn fail_over(report: &mut BenchReport, claims: &[SignedClaim], subscribers: usize) {
    // fjall needs less memory than sled.
    let mut cluster = ProcessCluster::start_with(3, &[("STEMEDB_INDEX_ENGINE", "fjall")]);
    let mut ids: Vec<_> = claims.iter().map(id_of).collect();
    ids.sort_unstable();
    let nodes = cluster.clients.clone();
    let received = ReceivedCounts::default();
    let ids = &ids;
    let begun = now();
    let (written, complete) = std::thread::scope(|scope| {
        for number in 0..subscribers {
            let nodes = &nodes;
            let received = &received;
            scope.spawn(move || subscribe(nodes, number, ids, received));
        }
        let urls = cluster.urls();
        let (early, late) = claims.split_at(claims.len() / 2);
        import::send(early, &urls[1]);
        cluster.kill(0);
        import::send(late, &urls[2]);
        let written = begun.elapsed();
        while received.done.load(Ordering::Relaxed) < subscribers {
            sleep_until(now() + Duration::from_millis(10));
        }
        (written, begun.elapsed())
    });
    let counted = |count: &AtomicU64| count.load(Ordering::Relaxed);
    let first = counted(&received.first);
    let again = counted(&received.again);
    assert_eq!(
        first,
        claims.len() as u64 * subscribers as u64,
        "every subscriber has every id"
    );
    report.note(format!(
        "{} records, {subscribers} subscribers, one of three nodes killed in the middle: every \
         subscriber had every id; {} resumed at another node",
        claims.len(),
        counted(&received.moves),
    ));
    let seconds = |time: Duration| time.as_secs_f64();
    report.add(
        "fail-over",
        "time to write all records",
        &[seconds(written)],
        "s",
    );
    report.add(
        "fail-over",
        "time until all subscribers have all records",
        &[seconds(complete)],
        "s",
    );
    let delivered = usize::try_from(first + again).unwrap();
    report.add(
        "fail-over",
        "records delivered",
        &[rate(delivered, complete)],
        "/s",
    );
    report.add(
        "fail-over",
        "duplicates, relative to first deliveries",
        &[again as f64 / first as f64 * 100.0],
        "%",
    );
    drop(cluster);
}

/// Follows the feed until all `ids` have arrived, moving to the next node if the connection breaks.
fn subscribe(nodes: &[NodeClient], number: usize, ids: &[Vec<u8>], received: &ReceivedCounts) {
    let mut has = vec![false; ids.len()];
    let mut left = ids.len();
    let mut cursor = "start".to_owned();
    let mut line = Vec::new();
    for node in (0..nodes.len()).cycle().skip(number % nodes.len()) {
        let Some(mut feed) = lines(&nodes[node], &cursor) else {
            continue;
        };
        loop {
            line.clear();
            if feed
                .read_until(b'\n', &mut line)
                .is_ok_and(|length| length > 0)
            {
                if let Some(at) = id(&line)
                    .and_then(|id| ids.binary_search_by(|other| other.as_slice().cmp(id)).ok())
                {
                    let is_new = !std::mem::replace(&mut has[at], true);
                    left -= usize::from(is_new);
                    if is_new {
                        &received.first
                    } else {
                        &received.again
                    }
                    .fetch_add(1, Ordering::Relaxed);
                } else if let Some(rest) = line.strip_prefix(b"{\"cursor\":\"") {
                    let end = rest.iter().position(|byte| *byte == b'"').unwrap();
                    cursor = String::from_utf8(rest[..end].to_vec()).unwrap();
                }
            } else {
                received.moves.fetch_add(1, Ordering::Relaxed);
                break;
            }
            if left == 0 {
                received.done.fetch_add(1, Ordering::Relaxed);
                return;
            }
        }
    }
}
