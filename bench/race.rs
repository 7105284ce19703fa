//! Compares StemeDB with PostgreSQL and etcd, in turn: the same claims, machine and durability.
//!
//! `cargo bench -p stemedb --bench race -- --help` names the parts. PostgreSQL 15 and etcd are
//! those of Debian: `apt-get install postgresql-15 etcd-server`. Everything listens on loopback, is
//! started here and ends with this program.
//!
//! Nodes keep their index in fjall. Clients of every store are driven by one thread of this
//! program, in a closed loop. Rounds take turns, and ratios are taken within one.

#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    reason = "a benchmark that cannot go on stops"
)]
#![allow(
    unreachable_pub,
    reason = "modules that several targets include are public in all of them"
)]

mod etcd;
mod limits;
#[path = "../cli/benches/load/mod.rs"]
mod load;
mod postgres;
#[path = "../cli/tests/support/mod.rs"]
mod support;

use clap::{Parser, ValueEnum};
use etcd::Etcd;
use limits::Idle;
use load::claims::{self, LoadQuestion, SignedClaim};
use load::closed_loop::{Client, HttpClient, Seen, drive, requests};
use load::import;
use load::report::{BenchReport, FigureTarget};
use load::{ADVISORIES, BenchForm, cores, disk, limit, mib, now, process, sleep_until, wire};
use postgres::{Commit, INSERT, Postgres, Row};
use std::collections::BTreeMap;
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;
use support::cluster::ProcessCluster;

const STEMEDB: &str = "StemeDB";
/// Clients that write, and clients that ask.
const WRITERS: usize = 64;
const READERS: usize = 16;
/// The length of a value with which a claim has 1 KB.
const VALUE_BYTES: usize = 730;
/// Questions with so many rivals each, and how many are asked in a round.
const CONTESTED: u64 = 200;
const RIVALS: u64 = 100;
const ASKED: usize = 10_000;
/// So long everybody rests before the next one is measured.
const REST: Duration = Duration::from_secs(1);
/// Claims that are made and sent at a time where many are held.
const MADE: u64 = 50_000;

/// The same claims to StemeDB, to PostgreSQL and to etcd, in turn
#[derive(Debug, Parser)]
struct RaceArguments {
    /// One part; without it all but `memory`, which takes minutes
    #[arg(long)]
    only: Option<Part>,
    /// The number of rounds; each store has one turn in a round
    #[arg(long, default_value_t = 5)]
    rounds: usize,
    /// Claims that each store is given in each round
    #[arg(long, default_value_t = 20_000)]
    writes: usize,
    /// Records of the part `memory`
    #[arg(long, default_value_t = 1_000_000)]
    records: u64,
    #[command(flatten)]
    form: BenchForm,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// Durable writes of single records by 64 clients: three nodes with two copies, PostgreSQL with
    /// a synchronous standby, three members of etcd. Clients of PostgreSQL and etcd check the
    /// signature of what they write; a node does so itself
    Copies,
    /// One node, one PostgreSQL, and a server that does nothing
    Alone,
    /// `authority` and `skeptic` over 100 rival claims, beside equivalent SQL, with brief answers
    /// and with full ones
    Questions,
    /// The resources that a node and PostgreSQL use with many records
    Memory,
}

fn main() {
    let RaceArguments {
        only,
        rounds,
        writes,
        records,
        form,
    } = RaceArguments::parse();
    assert!(
        postgres::is_there() && etcd::is_there(),
        "first: apt-get install postgresql-15 etcd-server"
    );
    let is_meant = |part: Part| only.map_or(part != Part::Memory, |only| only == part);
    let folder = tempfile::Builder::new()
        .permissions(std::fs::Permissions::from_mode(0o755))
        .tempdir()
        .unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    let mut report = BenchReport::default();
    report.note(format!(
        "{} cores, shared by stores and clients; {rounds} rounds; medians (least to most)",
        cores()
    ));
    runtime.block_on(async {
        let mut race = Race {
            report: &mut report,
            folder: folder.path(),
            rounds,
            writes,
        };
        if is_meant(Part::Copies) {
            race.copies().await;
        }
        if is_meant(Part::Alone) {
            race.alone().await;
        }
        if is_meant(Part::Questions) {
            race.questions().await;
        }
        if is_meant(Part::Memory) {
            race.memory(records).await;
        }
    });
    report.print(form.json);
}

struct Race<'a> {
    report: &'a mut BenchReport,
    folder: &'a Path,
    rounds: usize,
    writes: usize,
}

/// What one store did in all rounds, by its name.
type Results = BTreeMap<&'static str, Vec<Seen>>;

impl Race<'_> {
    /// Two copies on two disks, or what comes nearest to it.
    async fn copies(&mut self) {
        let cluster = found();
        let urls = cluster.urls();
        let postgres = Postgres::start(&self.folder.join("pair"), free_ports(), true);
        let etcd = Etcd::start(
            &self.folder.join("etcd"),
            &[free_ports(), free_ports(), free_ports()],
        )
        .await;
        let mut remote_write = postgres.connect(WRITERS, Commit::RemoteWrite, INSERT).await;
        let mut on = postgres.connect(WRITERS, Commit::On, INSERT).await;
        let mut members = etcd.connect(WRITERS);
        for (section, claims) in [
            (
                "two copies, claims of 1 KB",
                claims::made_of(0..self.needed(2), VALUE_BYTES),
            ),
            (
                "two copies, the advisories",
                claims::of_file(Path::new(ADVISORIES)).0,
            ),
        ] {
            let mut results = Results::new();
            for part in claims
                .chunks(claims.len() / self.rounds / 2)
                .take(self.rounds * 2)
                .collect::<Vec<_>>()
                .chunks(2)
            {
                let one = part[0];
                let other = part[1];
                let mut stemedb = HttpClient::connect(&urls, WRITERS).await;
                measure(&mut results, STEMEDB, &mut stemedb, &requests(one)).await;
                measure(
                    &mut results,
                    "PostgreSQL, remote_write: one on disk, one in memory",
                    &mut remote_write,
                    &rows(one),
                )
                .await;
                measure(
                    &mut results,
                    "PostgreSQL, on: both on disk",
                    &mut on,
                    &rows(other),
                )
                .await;
                measure(
                    &mut results,
                    "etcd, two of three on disk",
                    &mut members,
                    one,
                )
                .await;
            }
            self.show(section, &results);
            self.judge(
                section,
                &results,
                (
                    STEMEDB,
                    "PostgreSQL, remote_write: one on disk, one in memory",
                ),
                1.0,
            );
        }
        cluster.stop();
    }

    /// One node, one PostgreSQL, and the limits of the machine.
    async fn alone(&mut self) {
        let claims = claims::made_of(0..self.needed(1), VALUE_BYTES);
        let node = load::start_node(&self.folder.join("node"), "fjall");
        let postgres = Postgres::start(&self.folder.join("one"), free_ports(), false);
        let idle = Idle::start();
        let mut sessions = postgres.connect(WRITERS, Commit::Local, INSERT).await;
        let (verifier, _) = limit::fastest(&claims);
        let mut results = Results::new();
        let mut syncs = Vec::new();
        let mut verified = Vec::new();
        let mut bytes = Vec::new();
        for part in claims.chunks(claims.len() / self.rounds).take(self.rounds) {
            let mut stemedb = HttpClient::connect(std::slice::from_ref(&node.url), WRITERS).await;
            measure(&mut results, STEMEDB, &mut stemedb, &requests(part)).await;
            measure(&mut results, "PostgreSQL", &mut sessions, &rows(part)).await;
            let mut nothing = HttpClient::connect(std::slice::from_ref(&idle.url), WRITERS).await;
            measure(
                &mut results,
                "axum that does nothing",
                &mut nothing,
                &requests(part),
            )
            .await;
            syncs.push(1e6 / disk::syncs(self.folder, 1_000).mean());
            verified.push(limit::measure(verifier, part, Duration::from_secs(1)));
            bytes.push(limits::loopback() / f64::from(1 << 20));
        }
        let section = "one node, claims of 1 KB";
        self.show(section, &results);
        self.judge(section, &results, (STEMEDB, "PostgreSQL"), 1.0);
        self.judge(section, &results, (STEMEDB, "axum that does nothing"), 0.5);
        self.report.add(
            "limits of the machine",
            "fdatasync of 48 KiB, one after the other",
            &syncs,
            "/s",
        );
        self.report.add(
            "limits of the machine",
            "signatures verified, all cores",
            &verified,
            "/s",
        );
        self.report.add(
            "limits of the machine",
            "one connection on loopback",
            &bytes,
            "MiB/s",
        );
    }

    /// The two lenses that cost most, over many rivals.
    async fn questions(&mut self) {
        let (claims, questions) = claims::contested(CONTESTED, RIVALS);
        let node = load::start_node(&self.folder.join("asked"), "fjall");
        import::send(&claims, &node.url);
        let postgres = Postgres::start(&self.folder.join("questions"), free_ports(), false);
        drive(
            &mut postgres.connect(WRITERS, Commit::Local, INSERT).await,
            &rows(&claims),
        )
        .await;
        postgres.sql("vacuum analyze claims");
        let asked: Vec<LoadQuestion> = questions.iter().cycle().take(ASKED).cloned().collect();
        for (lens, sql) in [
            ("authority", include_str!("authority.sql")),
            ("skeptic", include_str!("skeptic.sql")),
        ] {
            let requests = |detail: &str| -> Vec<_> {
                let call = format!("/v1/query?lens={lens}&detail={detail}");
                let ask = |question: &LoadQuestion| wire::get(&node.url, &question.path(&call));
                asked.iter().map(ask).collect()
            };
            let brief = requests("brief");
            let full = requests("full");
            let mut sessions = postgres.connect(READERS, Commit::Local, sql).await;
            let mut results = Results::new();
            for _ in 0..self.rounds {
                let mut stemedb =
                    HttpClient::connect(std::slice::from_ref(&node.url), READERS).await;
                measure(&mut results, STEMEDB, &mut stemedb, &brief).await;
                measure(&mut results, "PostgreSQL", &mut sessions, &asked).await;
                measure(&mut results, "StemeDB, in full", &mut stemedb, &full).await;
            }
            let section = if lens == "authority" {
                "authority over 100 rivals"
            } else {
                "skeptic over 100 rivals"
            };
            self.show(section, &results);
            self.judge(section, &results, (STEMEDB, "PostgreSQL"), 3.0);
            self.judge(section, &results, ("StemeDB, in full", "PostgreSQL"), 3.0);
        }
    }

    /// What is resident after an import.
    async fn memory(&mut self, records: u64) {
        let node = load::start_node(&self.folder.join("large"), "fjall");
        let postgres = Postgres::start(&self.folder.join("large-pg"), free_ports(), false);
        let mut sessions = postgres.connect(WRITERS, Commit::Local, INSERT).await;
        for begin in (0..records).step_by(usize::try_from(MADE).unwrap()) {
            let claims = claims::made_of(begin..(begin + MADE).min(records), VALUE_BYTES);
            import::send(&claims, &node.url);
            drive(&mut sessions, &rows(&claims)).await;
        }
        let section = "memory after an import";
        let own = mib(process::memory(Some(node.pid())).now);
        let theirs = mib(postgres.memory());
        self.report.add(
            section,
            format!("StemeDB, {records} records"),
            &[own],
            "MiB",
        );
        self.report
            .add(section, "PostgreSQL, shared and private", &[theirs], "MiB");
        self.report.judge(
            section,
            "StemeDB over PostgreSQL",
            &[own / theirs],
            "",
            FigureTarget::AtMost(0.5),
        );
    }

    /// How many claims all rounds need, with so many parts in each.
    fn needed(&self, parts: usize) -> u64 {
        u64::try_from(self.writes * parts * self.rounds).unwrap()
    }

    fn show(&mut self, section: &'static str, results: &Results) {
        for (name, seen) in results {
            let figure = |of: fn(&Seen) -> f64| seen.iter().map(of).collect::<Vec<_>>();
            self.report
                .add(section, *name, &figure(|seen| seen.per_second), "/s");
            self.report
                .add(section, "  median", &figure(|seen| ms(seen, 0.5)), "ms");
            self.report
                .add(section, "  p99", &figure(|seen| ms(seen, 0.99)), "ms");
        }
    }

    /// How StemeDB does beside another one, in the same rounds.
    fn judge(
        &mut self,
        section: &'static str,
        results: &Results,
        (own, other): (&str, &str),
        least: f64,
    ) {
        let ratios = |of: fn(&Seen) -> f64| {
            results[own]
                .iter()
                .zip(&results[other])
                .map(|(own, other)| of(own) / of(other))
                .collect::<Vec<_>>()
        };
        let rates = ratios(|seen| seen.per_second);
        self.report.judge(
            section,
            format!("{own} over {other}"),
            &rates,
            "times",
            FigureTarget::AtLeast(least),
        );
        let late = ratios(|seen| ms(seen, 0.99));
        self.report.judge(
            section,
            "  their p99s",
            &late,
            "times",
            FigureTarget::AtMost(1.0 / least),
        );
    }
}

/// Has clients do their work, after everybody has rested.
async fn measure<W, C: Client<W>>(
    results: &mut Results,
    name: &'static str,
    clients: &mut [C],
    work: &[W],
) {
    sleep_until(now() + REST);
    results
        .entry(name)
        .or_default()
        .push(drive(clients, work).await);
}

fn rows(claims: &[SignedClaim]) -> Vec<Row> {
    claims.iter().map(Row::of).collect()
}

/// Three nodes with the engine that is advised for large ones. As they share the cores, each has
/// one thread for its clients and peers.
fn found() -> ProcessCluster {
    ProcessCluster::start_with(
        3,
        &[
            ("STEMEDB_INDEX_ENGINE", "fjall"),
            ("TOKIO_WORKER_THREADS", "1"),
        ],
    )
}

/// Two free ports.
fn free_ports() -> [u16; 2] {
    let bound = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    bound.map(|listener| listener.local_addr().unwrap().port())
}

fn ms(seen: &Seen, share: f64) -> f64 {
    load::ms(&seen.latency_us, share)
}
