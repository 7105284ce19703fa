//! Shared parts of the node benchmarks: claims to send, reports, and statistics of a process.
//!
//! The benchmarks use the load generator of `stemedb cluster bench`. Requests are signed before
//! timing starts, and are sent to the built binary over loopback.

#![allow(dead_code, reason = "each benchmark uses its part")]

pub mod claims;
pub mod import;
pub mod open_loop;
pub mod process;
pub mod report;
pub mod wire;

use crate::support::NodeServer;
use hdrhistogram::Histogram;
use std::path::Path;
use std::time::{Duration, Instant};

/// Path of the claims in `examples/advisories`.
pub const ADVISORIES: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../examples/advisories/advisories.ndjson.gz"
);

/// Starts a node with this index engine, and waits until it is ready.
pub fn start_node(data_dir: &Path, engine: &str) -> NodeServer {
    let node = NodeServer::start(data_dir, &["--index-engine", engine]);
    import::wait_until_ready(&node.url);
    node
}

/// A quantile of latencies, in milliseconds.
pub fn ms(latency_us: &Histogram<u64>, quantile: f64) -> f64 {
    latency_us.value_at_quantile(quantile) as f64 / 1e3
}

/// Converts bytes to MiB.
pub fn mib(bytes: u64) -> f64 {
    bytes as f64 / f64::from(1 << 20)
}

/// Reads the monotonic clock.
#[expect(clippy::disallowed_methods, reason = "a benchmark measures time")]
pub fn now() -> Instant {
    Instant::now()
}

/// Waits until `moment`; returns at once if it has passed.
#[expect(
    clippy::disallowed_methods,
    reason = "an open loop sends at set times, and probes leave pauses"
)]
pub fn sleep_until(moment: Instant) {
    std::thread::sleep(moment.saturating_duration_since(now()));
}

/// Converts a count over `elapsed` to a rate per second.
pub fn rate(count: usize, elapsed: Duration) -> f64 {
    count as f64 / elapsed.as_secs_f64()
}

/// Returns the number of cores available to this process.
pub fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, std::num::NonZero::get)
}

/// The options of every benchmark.
#[derive(Debug, clap::Args)]
pub struct BenchForm {
    /// Print one JSON object, for programs
    #[arg(long)]
    pub json: bool,
    /// The flag that `cargo bench` passes to every benchmark
    #[arg(long, hide = true)]
    bench: bool,
}
