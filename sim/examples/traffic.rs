//! Measures the network cost of a write by the number of nodes: messages and bytes, not time.
//!
//! `cargo run --release -p sim --example traffic -- [--seed 0]`. Clusters of 1, 3, 5 and 9 nodes
//! run three equally long phases: no writes, clients that write one claim after the other to any
//! node, and many writes at once. The cost of a write is the traffic beyond that of the idle phase.
//! The run is simulated, so a seed gives the same figures on every machine.

use clap::Parser;
use comfy_table::{CellAlignment, Table, presets};
use sim::client::Workload;
use sim::cluster::ClusterShape;
use sim::run::{RunFailure, SimRun};
use sim::trace::SimTime;
use sim::world::PassedTraffic;
use std::time::Duration;

const NODES: [usize; 4] = [1, 3, 5, 9];
/// Duration of each measured phase.
const COUNTED: Duration = Duration::from_secs(10);
/// Timeout for the cluster to become ready. It then settles for `REST`.
const READY_MAX: Duration = Duration::from_secs(60);
const REST: Duration = Duration::from_secs(10);
/// Mean time between one client's writes under light load; `MANY` is for heavy load.
const FEW: Duration = Duration::from_millis(50);
const MANY: Duration = Duration::from_millis(2);

/// Measures the network cost of a write, by the number of nodes.
#[derive(Debug, Parser)]
struct TrafficArguments {
    /// The seed of all random choices.
    #[arg(long, default_value_t = 0)]
    seed: u64,
}

#[expect(clippy::print_stdout, reason = "a benchmark reports to a person")]
fn main() -> Result<(), RunFailure> {
    let TrafficArguments { seed } = TrafficArguments::parse();
    let mut table = Table::new();
    table.load_style(presets::ASCII_MARKDOWN);
    table.set_header([
        "nodes",
        "idle packets/s per node",
        "bytes/s per node",
        "writes/s",
        "packets per write",
        "bytes per write",
        "writes/s",
        "packets per write",
        "bytes per write",
    ]);
    for nodes in NODES {
        let mut row = vec![nodes.to_string()];
        for every in [FEW, MANY] {
            let TrafficCost {
                quiet,
                writes,
                passed,
            } = measure(nodes, every, seed)?;
            let seconds = COUNTED.as_secs();
            if every == FEW {
                row.extend(
                    [quiet.packets, quiet.bytes].map(|all| per(all, seconds * nodes as u64)),
                );
            }
            row.push(per(writes, seconds));
            row.extend(
                [(passed.packets, quiet.packets), (passed.bytes, quiet.bytes)]
                    .map(|(all, quiet)| per(all.saturating_sub(quiet), writes)),
            );
        }
        table.add_row(row);
    }
    table
        .column_iter_mut()
        .for_each(|column| column.set_cell_alignment(CellAlignment::Right));
    println!("{table}");
    Ok(())
}

/// Traffic in two phases of equal length: `quiet` without writes, and `passed` while `writes`
/// writes were acknowledged.
struct TrafficCost {
    quiet: PassedTraffic,
    writes: u64,
    passed: PassedTraffic,
}

fn measure(nodes: usize, every: Duration, seed: u64) -> Result<TrafficCost, RunFailure> {
    let workload = Workload {
        every,
        ..Workload::default()
    };
    let mut run = SimRun::new(
        ClusterShape {
            nodes,
            workload,
            ..ClusterShape::default()
        },
        Vec::new(),
        seed,
        SimTime::default(),
    );
    run.start_all(READY_MAX)?;
    run.pass(REST)?;
    let quiet = count(&mut run)?;
    run.cluster.set_writing(true);
    run.pass(Duration::from_secs(1))?;
    let before = run.cluster.history().acknowledged(0).len();
    let passed = count(&mut run)?;
    let writes = (run.cluster.history().acknowledged(0).len() - before) as u64;
    Ok(TrafficCost {
        quiet,
        writes,
        passed,
    })
}

fn count(run: &mut SimRun) -> Result<PassedTraffic, RunFailure> {
    let before = run.cluster.passed();
    run.pass(COUNTED)?;
    let after = run.cluster.passed();
    Ok(PassedTraffic {
        packets: after.packets - before.packets,
        bytes: after.bytes - before.bytes,
    })
}

fn per(all: u64, parts: u64) -> String {
    format!("{:.1}", all as f64 / parts.max(1) as f64)
}
