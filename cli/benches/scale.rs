//! A node as it grows: memory, disk, restart, and the cost of a write and a question, at 10K, 100K
//! and 1M records, with both engines.
//!
//! `cargo bench -p stemedb --bench scale -- --help`. Claims are signed a part at a time, beside the
//! node, so rates here include nothing but sending, but the machine is warmer than in the other
//! benchmark; only memory, disk and restarts are judged. Cost is the CPU time of the node's
//! process, which other processes hardly affect.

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

/// The sizes at which is looked.
const SIZES: [u64; 3] = [10_000, 100_000, 1_000_000];
/// Claims that are signed and sent at a time.
const PART: u64 = 25_000;
/// Claims that are sent right before SIGKILL, and the number of the first, beyond all others.
const LATE_RECORDS: u64 = 5_000;
const LATE: u64 = 1 << 40;
/// Requests of one client, one after the other, by which the cost of each is measured; and the
/// number of the first claim in them.
const ALONE: u64 = 5_000;
const ALONE_FROM: u64 = 1 << 41;
/// A node rests once it takes less than a twentieth of a core for so long; it is waited for at most
/// [`REST_WAIT_MAX`].
const REST: Duration = Duration::from_millis(500);
const REST_WAIT_MAX: Duration = Duration::from_secs(120);
/// The engines.
const ENGINES: [IndexEngine; 2] = [IndexEngine::Sled, IndexEngine::Fjall];

/// Measures a node as it grows: memory, disk, a restart, a write, a question
#[derive(Debug, Parser)]
struct ScaleArguments {
    /// The largest size
    #[arg(long, default_value_t = 1_000_000)]
    records: u64,
    /// One engine of the index in place of both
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
    report.note("VmRSS and VmHWM of the node; disk against the canonical bytes of what it holds");
    for engine in only.map_or_else(|| ENGINES.to_vec(), |only| vec![only]) {
        grow(&mut report, engine, most);
    }
    report.print(form.json);
}

/// Fills one node up to `most` records and looks at it at each size.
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

/// A node of one engine at one size.
struct Look {
    engine: IndexEngine,
    size: u64,
    canonical: u64,
    import: f64,
    /// What a record of the last part cost the node, in core time.
    cost: Duration,
    /// Whether disk use is judged: preallocated segments are most of a small node.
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
        add("import of the last part", self.import, "records/s");
        add("core time a record of it", us(self.cost), "us");
        add(
            "until it rests after the import",
            rests(&node).as_secs_f64(),
            "s",
        );
        let (write, question) = self.alone(&node);
        add("core time a single write", us(write), "us");
        add("core time a question", us(question), "us");
        add("resident memory", mib(memory.now), "MiB");
        add("resident memory, most", mib(memory.most), "MiB");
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
                name("disk over canonical bytes"),
                &[ratio],
                "times",
                FigureTarget::AtMost(3.0),
            ),
            false => report.add(
                section,
                name("disk over canonical bytes"),
                &[ratio],
                "times",
            ),
        }
        // Of a copy: after a kill a node compares its index with the log for a long time, which
        // later measurements should not pay for.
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

    /// How long a start takes after SIGKILL while claims are imported.
    fn killed(&self, data: &Path) -> Duration {
        let (node, _) = start(data, self.engine);
        let late = LATE + self.size;
        import::send(&claims::made(late..late + LATE_RECORDS), &node.url);
        node.kill();
        start(data, self.engine).1
    }

    /// The cost of a write and of a question for one client that waits for each answer.
    fn alone(&self, node: &NodeServer) -> (Duration, Duration) {
        let from = ALONE_FROM + self.size;
        let writes = SteadyRequests::writes(&claims::made(from..from + ALONE), 1);
        let questions = (0..ALONE).map(|number| claims::made_question(number * self.size / ALONE));
        let queries = SteadyRequests::queries(&Vec::from_iter(questions));
        (cost(node, &writes), cost(node, &queries))
    }
}

/// Waits until the node has done what an import leaves behind, such as merging tables, and returns
/// how long that took.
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

/// Starts a node, and how long it took until it was ready.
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
