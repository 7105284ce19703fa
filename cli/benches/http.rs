//! A real node over HTTP on loopback: bulk import beside the limit of verification, group commit,
//! and lens queries.
//!
//! `cargo bench -p stemedb --bench http -- --help`. It prints ratios measured in one run: the
//! rounds of all measurements take turns, and medians are given with their spread.
//!
//! Node and clients share the cores, so the clients' part of the time is measured and printed too.
//! Nodes run on folders and ports of their own and end with the benchmark.

#![allow(clippy::unwrap_used, reason = "a benchmark that cannot go on stops")]
#![allow(
    unreachable_pub,
    reason = "modules that several targets include are public in all of them"
)]

mod load;
#[path = "../tests/support/mod.rs"]
mod support;

use clap::Parser;
use load::claims::{self, LoadQuestion, SignedClaim};
use load::import::{self, ImportRequests};
use load::limit::{self, BatchVerifier};
use load::report::{BenchReport, FigureTarget};
use load::{BenchForm, closed_loop, cores, disk, ms, open_loop, process, rate, scrape, start_node};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Single-record writes a round, into the node that the import filled.
const WRITTEN: u64 = 40_000;
/// Clients that write single records.
const CLIENTS: usize = 64;
/// How long the limit is measured in each round.
const LIMIT_TIME: Duration = Duration::from_secs(2);
/// Syncs of the disk in each round beside an idle node.
const SYNCS: u64 = 300;
/// Queries per second, and for how long a lens is asked.
const QUERIES_PER_SECOND: u32 = 1000;
const QUERY_TIME: Duration = Duration::from_secs(8);
/// Made claims for the queries: as many as the advisories hold.
const ASKED_ABOUT: u64 = 38_500;
/// The calls that are measured.
const CALLS: [(&str, &str); 3] = [
    ("authority", "/v1/query?lens=authority"),
    ("skeptic", "/v1/skeptic"),
    ("layered", "/v1/layered"),
];
/// The index engines.
const ENGINES: [&str; 2] = ["sled", "fjall"];

/// One node over HTTP: bulk import beside the limit of verification, single records, and lens
/// queries
#[derive(Debug, Parser)]
struct HttpArguments {
    /// How often writing is measured
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// Records in one bulk import
    #[arg(long, default_value_t = 100_000)]
    records: u64,
    /// Ask about the claims of this file (NDJSON, plain or `.gz`), not about made ones in the shape
    /// of the advisories
    #[arg(long, value_name = "FILE")]
    claims: Option<PathBuf>,
    #[command(flatten)]
    form: BenchForm,
}

fn main() {
    let HttpArguments {
        rounds,
        records,
        claims,
        form,
    } = HttpArguments::parse();
    let mut report = BenchReport::default();
    report.note(format!(
        "{} cores, shared by the node and its clients; medians (least to most)",
        cores()
    ));
    writing(&mut report, rounds, records);
    reading(&mut report, claims.as_deref());
    report.print(form.json);
}

/// What the rounds of one engine gave.
#[derive(Default)]
struct Rounds {
    import: Vec<f64>,
    import_share: Vec<f64>,
    core_share: Vec<f64>,
    node_us: Vec<f64>,
    client_us: Vec<f64>,
    writes: Vec<f64>,
    p50_ms: Vec<f64>,
    p99_ms: Vec<f64>,
    write_node_us: Vec<f64>,
    write_client_us: Vec<f64>,
    per_sync: Vec<f64>,
    sync_ms: Vec<f64>,
    sync_p99_ms: Vec<f64>,
    probe_idle_ms: Vec<f64>,
    probe_load_ms: Vec<f64>,
    probe_load_p99_ms: Vec<f64>,
    p99_syncs: Vec<f64>,
    p99_idle_syncs: Vec<f64>,
}

/// Claims for the import and for single writes, and the fastest verifier of them.
struct Input {
    imported: Vec<SignedClaim>,
    written: Vec<SignedClaim>,
    verifier: BatchVerifier,
}

fn writing(report: &mut BenchReport, rounds: usize, imported: u64) {
    let imported_claims = claims::made(0..imported);
    let written = claims::made(imported..imported + WRITTEN);
    let (verifier, best) = limit::fastest(&imported_claims);
    for (tried, per_second) in best {
        report.add(
            "verification",
            format!("{}, batches of {}", tried.name, tried.batch),
            &[per_second],
            "per second",
        );
    }
    let input = Input {
        imported: imported_claims,
        written,
        verifier,
    };
    let mut limits = Vec::new();
    let mut limit_us = Vec::new();
    let mut dry = Vec::new();
    let mut dry_share = Vec::new();
    let mut measure = || {
        let before = process::core_time(None);
        let per_second = limit::measure(input.verifier, &input.imported, LIMIT_TIME);
        limits.push(per_second);
        let spent = process::core_time(None) - before;
        limit_us.push(spent.as_secs_f64() * 1e6 / (per_second * LIMIT_TIME.as_secs_f64()));
        (
            per_second,
            limit_us.iter().copied().fold(f64::INFINITY, f64::min),
        )
    };
    let mut engines = ENGINES.map(|engine| (engine, Rounds::default()));
    for _ in 0..rounds {
        // Before and after each pair of imports, so that a drift of the machine shows and cancels
        // out.
        let (before, _) = measure();
        let unstored = dry_round(&input);
        engines
            .iter_mut()
            .for_each(|(engine, own)| write_round(engine, &input, own));
        let (after, least_us) = measure();
        dry.push(unstored);
        dry_share.push(200.0 * unstored / (before + after));
        for (_, own) in &mut engines {
            own.import_share
                .push(200.0 * own.import.last().unwrap() / (before + after));
            own.core_share.push(
                100.0 * least_us / (own.node_us.last().unwrap() + own.client_us.last().unwrap()),
            );
        }
    }
    report.add(
        "verification",
        format!(
            "the limit: {}, batches of {}",
            verifier.name, verifier.batch
        ),
        &limits,
        "per second",
    );
    report.add(
        "verification",
        "core time of the limit",
        &limit_us,
        "us/signature",
    );
    report.add(
        "verification",
        "bulk import of which nothing is stored",
        &dry,
        "records/s",
    );
    report.add("verification", "share of the limit", &dry_share, "%");
    let bytes = claims::canonical_length(&input.imported) / input.imported.len();
    report.note(format!(
        "bulk import: {imported} made claims of {bytes} canonical bytes in the mean, {rounds} \
         rounds"
    ));
    for (engine, own) in &engines {
        show(report, engine, own);
    }
}

/// How many records a second a node takes that stores nothing: what no index and no log could
/// better.
fn dry_round(input: &Input) -> f64 {
    let folder = tempfile::tempdir().unwrap();
    let node = start_node(&folder.path().join("data"), "fjall");
    let taken = rate(
        input.imported.len(),
        ImportRequests::dry(&input.imported, &node.url).send(&node.url),
    );
    assert!(node.terminate().success());
    taken
}

fn write_round(engine: &str, input: &Input, own: &mut Rounds) {
    let folder = tempfile::tempdir().unwrap();
    let node = start_node(&folder.path().join("data"), engine);
    let pid = Some(node.pid());
    let import = ImportRequests::of(&input.imported, &node.url);
    let spent = || (process::core_time(pid), process::core_time(None));
    let per_record = |then: Duration, now: Duration, count: usize| {
        (now - then).as_secs_f64() * 1e6 / count as f64
    };

    let before = spent();
    own.import
        .push(rate(input.imported.len(), import.send(&node.url)));
    let after = spent();
    own.node_us
        .push(per_record(before.0, after.0, input.imported.len()));
    own.client_us
        .push(per_record(before.1, after.1, input.imported.len()));
    drop(import);

    let idle = disk::syncs(folder.path(), SYNCS);
    let counts = || {
        [
            "stemedb_commit_records",
            "stemedb_wal_fsync_latency_seconds",
        ]
        .map(|it| scrape::histogram(&node.url, it))
    };
    let [commits, syncs] = counts();
    let before = spent();
    let (probe, writes) = disk::syncs_beside(folder.path(), || {
        closed_loop::write(&input.written, CLIENTS, &node.url)
    });
    let after = spent();
    let [commits_after, syncs_after] = counts();
    let commits = commits_after.since(&commits);
    let syncs = syncs_after.since(&syncs);
    own.writes.push(writes.per_second);
    own.write_node_us
        .push(per_record(before.0, after.0, input.written.len()));
    own.write_client_us
        .push(per_record(before.1, after.1, input.written.len()));
    own.p50_ms.push(ms(&writes.latency_us, 0.50));
    own.p99_ms.push(ms(&writes.latency_us, 0.99));
    own.per_sync.push(commits.mean());
    own.sync_ms.push(syncs.mean() * 1e3);
    own.sync_p99_ms.push(syncs.at_most(0.99) * 1e3);
    own.probe_idle_ms.push(idle.mean() / 1e3);
    own.probe_load_ms.push(probe.mean() / 1e3);
    own.probe_load_p99_ms.push(ms(&probe, 0.99));
    own.p99_syncs
        .push(ms(&writes.latency_us, 0.99) / (syncs.mean() * 1e3));
    own.p99_idle_syncs
        .push(ms(&writes.latency_us, 0.99) / (idle.mean() / 1e3));
    assert!(node.terminate().success());
}

fn show(report: &mut BenchReport, engine: &'static str, own: &Rounds) {
    let section = if engine == "sled" {
        "writing, sled"
    } else {
        "writing, fjall"
    };
    report.add(
        section,
        "bulk import, POST /v1/records",
        &own.import,
        "records/s",
    );
    report.judge(
        section,
        "share of the limit",
        &own.import_share,
        "%",
        FigureTarget::AtLeast(70.0),
    );
    report.add(
        section,
        "share of the limit, by core time",
        &own.core_share,
        "%",
    );
    report.add(section, "core time of the node", &own.node_us, "us/record");
    report.add(
        section,
        "core time of the clients",
        &own.client_us,
        "us/record",
    );
    report.add(
        section,
        "64 clients, POST /v1/assert",
        &own.writes,
        "writes/s",
    );
    report.add(section, "latency, median", &own.p50_ms, "ms");
    report.add(section, "latency, p99", &own.p99_ms, "ms");
    report.judge(
        section,
        "records per fsync",
        &own.per_sync,
        "",
        FigureTarget::AtLeast(20.0),
    );
    report.judge(
        section,
        "p99 over the node's mean fsync",
        &own.p99_syncs,
        "fsyncs",
        FigureTarget::AtMost(10.0),
    );
    report.add(
        section,
        "p99 over the mean fsync of an idle disk",
        &own.p99_idle_syncs,
        "fsyncs",
    );
    report.add(section, "fsync of the node, mean", &own.sync_ms, "ms");
    report.add(
        section,
        "fsync of the node, p99 at most",
        &own.sync_p99_ms,
        "ms",
    );
    report.add(
        section,
        "fsync beside the idle node, mean",
        &own.probe_idle_ms,
        "ms",
    );
    report.add(
        section,
        "fsync beside the loaded node, mean",
        &own.probe_load_ms,
        "ms",
    );
    report.add(
        section,
        "fsync beside the loaded node, p99",
        &own.probe_load_p99_ms,
        "ms",
    );
    report.add(
        section,
        "core time of the node",
        &own.write_node_us,
        "us/write",
    );
    report.add(
        section,
        "core time of the clients",
        &own.write_client_us,
        "us/write",
    );
}

fn reading(report: &mut BenchReport, file: Option<&Path>) {
    let (claims, questions) = match file {
        Some(path) => {
            report.note("queries: about the claims of a file");
            claims::of_file(path)
        }
        None => {
            report.note("queries: about made claims in the shape of the advisories");
            (
                claims::made(0..ASKED_ABOUT),
                claims::distinct((0..ASKED_ABOUT).map(claims::made_question)),
            )
        }
    };
    report.note(format!(
        "queries: {} claims, {} questions, open loop, latency from the time due",
        claims.len(),
        questions.len()
    ));
    for engine in ENGINES {
        read(report, engine, &claims, &questions);
    }
}

fn read(
    report: &mut BenchReport,
    engine: &'static str,
    claims: &[SignedClaim],
    questions: &[LoadQuestion],
) {
    let section = if engine == "sled" {
        "1,000 queries a second, sled"
    } else {
        "1,000 queries a second, fjall"
    };
    let folder = tempfile::tempdir().unwrap();
    let node = start_node(&folder.path().join("data"), engine);
    import::send(claims, &node.url);
    for (name, path) in CALLS {
        let latency = open_loop::ask(questions, path, QUERIES_PER_SECOND, QUERY_TIME, &node.url);
        report.add(
            section,
            format!("{name}, median"),
            &[ms(&latency, 0.50)],
            "ms",
        );
        report.judge(
            section,
            format!("{name}, p99"),
            &[ms(&latency, 0.99)],
            "ms",
            FigureTarget::AtMost(10.0),
        );
        report.add(
            section,
            format!("{name}, p99.9"),
            &[ms(&latency, 0.999)],
            "ms",
        );
    }
    assert!(node.terminate().success());
}
