//! Measures a node's memory, disk use, restart time and cost per write and query at 10K, 100K and
//! 1M records, with both index engines.
//!
//! See `cargo bench -p stemedb --bench scale -- --help`. Claims are signed in batches on the node's
//! machine. Rates exclude the signing time, but signing still loads the machine, so only disk use
//! and restart times have targets. Cost is the node's CPU time, which other processes hardly
//! affect.

#![allow(clippy::unwrap_used, reason = "a benchmark that cannot go on stops")]
#![allow(
    unreachable_pub,
    reason = "modules that several targets include are public in all of them"
)]

mod load;
#[path = "../tests/support/mod.rs"]
mod support;

use clap::Parser;
use load::import;
use load::open_loop::{SteadyRequests, UNPACED};
use load::report::{BenchReport, FigureTarget};
use load::{BenchForm, claims, mib, now, process, rate, sleep_until};
use std::path::Path;
use std::time::Duration;
use storage::index::IndexEngine;
use support::{NodeServer, copy_folder};

/// Record counts at which the node is measured.
const SIZES: [u64; 3] = [10_000, 100_000, 1_000_000];
/// Number of claims signed and sent per batch.
const PART: u64 = 25_000;
/// Number of claims sent just before SIGKILL.
const LATE_RECORDS: u64 = 5_000;
const LATE: u64 = 1 << 40;
/// Number of sequential requests over which the cost per request is averaged.
const ALONE: u64 = 5_000;
const ALONE_FROM: u64 = 1 << 41;
/// A node counts as idle once it uses less than 5 % of a core for this long. The benchmark waits at
/// most [`REST_WAIT_MAX`] for that.
const REST: Duration = Duration::from_millis(500);
const REST_WAIT_MAX: Duration = Duration::from_secs(120);
/// The index engines to measure.
const ENGINES: [IndexEngine; 2] = [IndexEngine::Sled, IndexEngine::Fjall];

/// Measures a growing node's memory, disk use, restart time, and cost per write and query
#[derive(Debug, Parser)]
struct ScaleArguments {
    /// Number of records to grow the node to
    #[arg(long, default_value_t = 1_000_000)]
    records: u64,
    /// Measure only this index engine
    #[arg(long)]
    engine: Option<IndexEngine>,
    #[command(flatten)]
    form: BenchForm,
}

fn main() {
    let ScaleArguments {
        records: most,
        engine: only,
        form,
    } = ScaleArguments::parse();
    let mut report = BenchReport::default();
    report.note("memory is VmRSS and VmHWM; disk use is relative to the records' canonical bytes");
    for engine in only.map_or_else(|| ENGINES.to_vec(), |only| vec![only]) {
        grow(&mut report, engine, most);
    }
    report.print(form.json);
}

/// Fills one node up to `most` records, and measures it at each of `SIZES` on the way.
fn grow(report: &mut BenchReport, engine: IndexEngine, most: u64) {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let mut node = start(&data, engine).0;
    let mut records = 0;
    let mut canonical = 0;
    let sizes = SIZES.into_iter().filter(|size| *size < most).chain([most]);
    for size in sizes {
        let mut sent = 0;
        let mut sending = Duration::ZERO;
        let mut spent = Duration::ZERO;
        while records < size {
            let claims = claims::made(records..(records + PART).min(size));
            canonical += u64::try_from(claims::canonical_length(&claims)).unwrap();
            let before = process::core_time(Some(node.pid()));
            sending += import::send(&claims, &node.url);
            spent += process::core_time(Some(node.pid())).saturating_sub(before);
            sent += claims.len();
            records += u64::try_from(claims.len()).unwrap();
        }
        let cost = spent / u32::try_from(sent).unwrap();
        let own = Look {
            engine,
            size,
            canonical,
            import: rate(sent, sending),
            cost,
            largest: size == most,
        };
        node = own.look(report, node, &data);
    }
    drop(node);
}

/// A measuring point: one index engine at one record count.
struct Look {
    engine: IndexEngine,
    size: u64,
    canonical: u64,
    import: f64,
    /// The node's CPU time per record imported since the previous size.
    cost: Duration,
    /// True at the largest size. Only there does disk use have a target, since preallocated
    /// segments dominate a small node.
    largest: bool,
}

impl Look {
    /// Reports on the running `node`, then on a restart after a clean stop and one after SIGKILL.
    fn look(&self, report: &mut BenchReport, node: NodeServer, data: &Path) -> NodeServer {
        let name = |what: &str| format!("{}, {} records: {what}", self.engine, self.size);
        let section = self.engine.as_str();
        let memory = process::memory(Some(node.pid()));
        let mut add =
            |what: &str, value: f64, unit| report.add(section, name(what), &[value], unit);
        add("import rate", self.import, "records/s");
        add("CPU time per imported record", us(self.cost), "us");
        add(
            "time until idle after the import",
            rests(&node).as_secs_f64(),
            "s",
        );
        let (write, question) = self.alone(&node);
        add("CPU time per single write", us(write), "us");
        add("CPU time per query", us(question), "us");
        add("resident memory", mib(memory.now), "MiB");
        add("peak resident memory", mib(memory.most), "MiB");
        let part = |part: &str| folder_bytes(&data.join(part));
        let log = part("wal");
        let index = part("db");
        add("canonical bytes", mib(self.canonical), "MiB");
        add("log", mib(log), "MiB");
        add("index while running", mib(index), "MiB");
        assert!(node.terminate().success());
        let log = part("wal");
        let index = part("db");
        let ratio = (log + index) as f64 / self.canonical as f64;
        add("index after a clean stop", mib(index), "MiB");
        match self.largest {
            true => report.judge(
                section,
                name("disk use / canonical bytes"),
                &[ratio],
                "times",
                FigureTarget::AtMost(3.0),
            ),
            false => report.add(
                section,
                name("disk use / canonical bytes"),
                &[ratio],
                "times",
            ),
        }
        // Use a copy: after a kill, the node spends a long time checking its index against the log,
        // which would distort later measurements.
        let copy = data.with_extension("copy");
        copy_folder(data, &copy);
        let killed = self.killed(&copy);
        std::fs::remove_dir_all(copy).unwrap();
        let (node, clean) = start(data, self.engine);
        report.judge(
            section,
            name("restart after a clean stop"),
            &[clean.as_secs_f64()],
            "s",
            FigureTarget::AtMost(5.0),
        );
        let memory = process::memory(Some(node.pid()));
        report.add(
            section,
            name("resident memory after the restart"),
            &[mib(memory.now)],
            "MiB",
        );
        report.judge(
            section,
            name("restart after SIGKILL"),
            &[killed.as_secs_f64()],
            "s",
            FigureTarget::AtMost(5.0),
        );
        node
    }

    /// Measures the restart time after a SIGKILL that directly follows an import.
    fn killed(&self, data: &Path) -> Duration {
        let (node, _) = start(data, self.engine);
        let late = LATE + self.size;
        import::send(&claims::made(late..late + LATE_RECORDS), &node.url);
        node.kill();
        start(data, self.engine).1
    }

    /// Measures the node's CPU time per write and per query, with one sequential client.
    fn alone(&self, node: &NodeServer) -> (Duration, Duration) {
        let from = ALONE_FROM + self.size;
        let writes = SteadyRequests::writes(&claims::made(from..from + ALONE), 1);
        let questions = (0..ALONE).map(|number| claims::made_question(number * self.size / ALONE));
        let queries = SteadyRequests::queries(&Vec::from_iter(questions));
        (cost(node, &writes), cost(node, &queries))
    }
}

/// Waits for the background work after an import, such as merging tables, and returns how long it
/// took.
fn rests(node: &NodeServer) -> Duration {
    let begun = now();
    while begun.elapsed() < REST_WAIT_MAX {
        let before = process::core_time(Some(node.pid()));
        sleep_until(now() + REST);
        if process::core_time(Some(node.pid())).saturating_sub(before) < REST / 20 {
            break;
        }
    }
    begun.elapsed()
}

/// The node's mean CPU time for each of [`ALONE`] requests.
fn cost(node: &NodeServer, requests: &SteadyRequests) -> Duration {
    let before = process::core_time(Some(node.pid()));
    requests.send_all(&node.url, UNPACED).unwrap();
    process::core_time(Some(node.pid())).saturating_sub(before) / u32::try_from(ALONE).unwrap()
}

/// Starts a node, and returns it with the time that it took to become ready.
fn start(data: &Path, engine: IndexEngine) -> (NodeServer, Duration) {
    let begun = now();
    (load::start_node(data, engine.as_str()), begun.elapsed())
}

/// The total size of the files in a folder and below it. Missing files and folders count as empty.
fn folder_bytes(folder: &Path) -> u64 {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    entries
        .map(|entry| match entry.metadata() {
            Ok(found) if found.is_dir() => folder_bytes(&entry.path()),
            Ok(found) => found.len(),
            Err(_) => 0,
        })
        .sum()
}

fn us(time: Duration) -> f64 {
    time.as_secs_f64() * 1e6
}
