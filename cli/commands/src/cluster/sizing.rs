//! `stemedb cluster sizing`: estimates the hardware that a cluster needs, from measured costs.
//!
//! [`WorkCosts`] holds the measurements and [`needs`] the formulas. docs/reference/sizing.md says
//! how each cost was measured, and a test keeps it in sync with the code. The command warns when an
//! estimate goes beyond the measured range.

use comfy_table::{Cell, CellAlignment};
use serde_json::json;
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::grouped;

/// Maximum planned CPU utilisation. The rest is headroom for bursts, repair and the loss of another
/// node.
const BUSY_MAX: f64 = 0.5;
/// The largest number of records per node with which the costs were measured.
const MEASURED_RECORDS_MAX: f64 = 10e6;
const SECONDS_A_DAY: f64 = 86_400.0;
const DAYS_A_MONTH: f64 = 30.0;
const MIB: f64 = 1_048_576.0;

/// Measured resource costs of writes, queries and stored records.
#[derive(Clone, Copy, Debug)]
struct WorkCosts {
    /// CPU time to receive, verify and forward a write, without its copies, in microseconds.
    write_us: f64,
    /// CPU time to receive, verify, log and index one copy, in microseconds.
    copy_us: f64,
    /// CPU time of a query on a question with few claims, in microseconds.
    query_us: f64,
    /// Memory of an empty node, and the extra memory per record, in bytes.
    memory_base: f64,
    memory_record: f64,
    /// Extra bytes of memory for buffers, caches and the text index at the peak of an import.
    memory_indexing: f64,
    /// By how many bytes a record is shorter in the log than as JSON.
    log_saving: f64,
    /// Bytes per record in the index, the text index and the audit log.
    index_record: f64,
    /// Bytes of disk for a cell of an imported table, in the log and all indexes.
    table_cell: f64,
    /// Network overhead per copy of a record, beyond its canonical bytes.
    wire_copy: f64,
    /// Network bytes of a query and its response, per claim in the answer.
    wire_query: f64,
}

/// Costs measured with the default build and settings.
const MEASURED: WorkCosts = WorkCosts {
    write_us: 465.0,
    copy_us: 30.0,
    query_us: 200.0,
    memory_base: 65.0 * MIB,
    memory_record: 28.0,
    memory_indexing: 380.0 * MIB,
    log_saving: 220.0,
    index_record: 525.0,
    table_cell: 340.0,
    wire_copy: 150.0,
    wire_query: 900.0,
};

/// The workload of the cluster.
#[derive(Clone, Debug, clap::Args)]
pub struct SizingCommand {
    /// How many records there will be
    #[arg(long, value_name = "NUMBER")]
    assertions: u64,
    /// Peak queries per second
    #[arg(long, value_name = "NUMBER", default_value_t = 100)]
    query_rate: u32,
    /// Peak writes per second
    #[arg(long, value_name = "NUMBER", default_value_t = 10)]
    ingest_rate: u32,
    /// Copies of each record [default: 2, or 1 for a single node]
    #[arg(long, value_name = "COPIES", value_parser = clap::value_parser!(u32).range(1..=5))]
    replication: Option<u32>,
    /// How many nodes share the work
    #[arg(
        long,
        value_name = "NUMBER",
        default_value_t = 3,
        value_parser = clap::value_parser!(u32).range(1..=1_000)
    )]
    nodes: u32,
    /// How many zones share the nodes equally, to plan for the loss of one and for the traffic
    /// between them
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(2..=1_000))]
    zones: Option<u32>,
    /// The length of a record in bytes, as JSON
    #[arg(long, value_name = "BYTES", default_value_t = 600)]
    record_bytes: u32,
    /// The records are cells of imported tables, with short values
    #[arg(long)]
    tables: bool,
    /// The disk size of each node in GB, to estimate when it fills up
    #[arg(long, value_name = "GB")]
    disk: Option<u32>,
}

/// One estimated per-node requirement, with its formula.
#[derive(Debug)]
struct SizingFigure {
    what: &'static str,
    value: f64,
    unit: &'static str,
    formula: String,
}

impl SizingCommand {
    /// Prints the estimated hardware that each node needs for the workload.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Usage`] if there are fewer nodes than copies, or the zones cannot have
    /// equally many nodes.
    pub fn run(&self, console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
        self.check().map_err(CommandFailure::Usage)?;
        let (mut needs, records) = self.needs(&MEASURED);
        if let Some(zones) = self.zones {
            needs.extend(self.needs_without_a_zone(zones, &MEASURED));
            needs.push(self.traffic_across(zones, &MEASURED));
        }
        if console.is_json {
            let needs = needs.iter().map(|need| {
                (
                    need.what.to_owned(),
                    json!({"value": need.value, "unit": need.unit}),
                )
            });
            let per_zone = self.zones.map(|zones| {
                json!({"nodes": self.nodes / zones, "copies_max": self.copies().div_ceil(zones)})
            });
            return Ok(console.json(&json!({
                "records_per_node": records,
                "per_node": needs.collect::<serde_json::Map<_, _>>(),
                "per_zone": per_zone,
            }))?);
        }
        let mut table = console.table(&["Each node", "", "", "Calculation"]);
        for SizingFigure {
            what,
            value,
            unit,
            formula,
        } in &needs
        {
            let value = Cell::new(rounded(*value)).set_alignment(CellAlignment::Right);
            table.add_row([Cell::new(what), value, Cell::new(unit), Cell::new(formula)]);
        }
        console.line(table.trim_fmt())?;
        if let Some(zones) = self.zones {
            console.line(self.layout(zones))?;
        }
        if records > MEASURED_RECORDS_MAX {
            let words = "No node was measured with so many records: add nodes, or measure your own \
                         hardware.";
            console.line(console.paint(TextTone::Warning, words))?;
        }
        Ok(())
    }

    /// The number of copies of each record.
    fn copies(&self) -> u32 {
        self.replication.unwrap_or(self.nodes.min(2))
    }

    fn check(&self) -> Result<(), String> {
        if self.nodes < self.copies() {
            return Err(format!(
                "{} copies need at least as many --nodes",
                self.copies()
            ));
        }
        match self.zones {
            Some(zones) if !self.nodes.is_multiple_of(zones) => Err(format!(
                "{zones} zones cannot share {} nodes equally; for a witness see \
                 docs/guide/sizing.md, or try --nodes {}",
                self.nodes,
                self.nodes.next_multiple_of(zones)
            )),
            Some(_) | None => Ok(()),
        }
    }

    /// Returns the per-node requirements, and the number of records per node.
    fn needs(&self, costs: &WorkCosts) -> (Vec<SizingFigure>, f64) {
        let copies = f64::from(self.copies());
        let nodes = f64::from(self.nodes);
        let writes = f64::from(self.ingest_rate);
        let queries = f64::from(self.query_rate);
        let bytes = f64::from(self.record_bytes);
        #[expect(clippy::cast_precision_loss, reason = "an estimate")]
        let records = self.assertions as f64 * copies / nodes;
        let write_us = costs.write_us + copies * costs.copy_us;
        let in_log = (bytes - costs.log_saving).max(0.0);
        let (on_disk, parts) = match self.tables {
            true => (costs.table_cell, costs.table_cell.to_string()),
            false => (
                in_log + costs.index_record,
                format!(
                    "({in_log} in the log + {} in the indexes)",
                    costs.index_record
                ),
            ),
        };
        let mut needs = vec![
            SizingFigure {
                what: "cores",
                value: (writes * write_us + queries * costs.query_us) / 1e6 / nodes / BUSY_MAX,
                unit: "",
                formula: format!(
                    "({writes} writes/s x ({} + {copies} copies x {}) us + {queries} questions/s \
                     x {} us) / {nodes} nodes, busy {} % of the time",
                    costs.write_us,
                    costs.copy_us,
                    costs.query_us,
                    BUSY_MAX * 100.0
                ),
            },
            SizingFigure {
                what: "memory",
                value: (costs.memory_base + costs.memory_indexing + records * costs.memory_record)
                    / MIB,
                unit: "MiB",
                formula: format!(
                    "{} MiB + {} MiB while indexing + {} records x {} bytes; twice this memory \
                     lets the system cache the index",
                    costs.memory_base / MIB,
                    costs.memory_indexing / MIB,
                    rounded(records),
                    costs.memory_record
                ),
            },
            SizingFigure {
                what: "disk",
                value: records * on_disk / 1e9,
                unit: "GB",
                formula: format!("{} records x {parts} bytes", rounded(records)),
            },
            SizingFigure {
                what: "network",
                value: (writes * (copies + 1.0) * (bytes + costs.wire_copy)
                    + queries * costs.wire_query)
                    * 8.0
                    / 1e6
                    / nodes,
                unit: "Mbit/s",
                formula: format!(
                    "({writes} writes/s x ({copies} copies + 1) x ({bytes} + {}) + {queries} \
                     questions/s x {}) bytes / {nodes} nodes",
                    costs.wire_copy, costs.wire_query
                ),
            },
            SizingFigure {
                what: "growth",
                value: writes * copies / nodes * on_disk * SECONDS_A_DAY / 1e9,
                unit: "GB/day",
                formula: format!(
                    "{writes} writes/s x {copies} copies / {nodes} nodes x {on_disk} bytes, if \
                     sustained all day"
                ),
            },
        ];
        let value_of = |what| {
            needs
                .iter()
                .find(|need| need.what == what)
                .map_or(0.0, |need| need.value)
        };
        let full = self.disk.map(f64::from).map(|disk| SizingFigure {
            what: "full after",
            value: (disk * 0.8 - value_of("disk")).max(0.0) / value_of("growth"),
            unit: "days",
            formula: format!(
                "until 80 % of {disk} GB are taken; `stemedb cluster doctor` warns earlier"
            ),
        });
        needs.extend(full.filter(|need| need.value.is_finite()));
        (needs, records)
    }

    /// Per-node requirements after a zone is lost and the other zones have taken over its work and
    /// copies.
    fn needs_without_a_zone(&self, zones: u32, costs: &WorkCosts) -> Vec<SizingFigure> {
        let nodes = self.nodes - self.nodes / zones;
        let replication = self.copies().min(nodes);
        let rest = Self {
            replication: Some(replication),
            nodes,
            ..*self
        };
        let figures = rest.needs(costs).0.into_iter().filter_map(|need| {
            let what = match need.what {
                "cores" => "cores, a zone lost",
                "memory" => "memory, a zone lost",
                "disk" => "disk, a zone lost",
                _ => return None,
            };
            let formula = format!("as above, with --nodes {nodes} --replication {replication}");
            Some(SizingFigure {
                what,
                formula,
                ..need
            })
        });
        figures.collect()
    }

    /// Estimates cross-zone traffic. A record crosses once for each other zone with an owner. A
    /// query crosses only if the zone that receives it has no owner.
    fn traffic_across(&self, zones: u32, costs: &WorkCosts) -> SizingFigure {
        let owning_share = f64::from(self.copies().min(zones)) / f64::from(zones);
        let crossings = owning_share * f64::from(zones - 1);
        let remote_share = 1.0 - owning_share;
        let nodes = f64::from(self.nodes);
        let writes = f64::from(self.ingest_rate);
        let queries = f64::from(self.query_rate);
        let bytes = f64::from(self.record_bytes);
        let bytes_per_s = writes * crossings * (bytes + costs.wire_copy)
            + queries * remote_share * costs.wire_query;
        SizingFigure {
            what: "to other zones",
            value: bytes_per_s / nodes * SECONDS_A_DAY * DAYS_A_MONTH / 1e9,
            unit: "GB/month",
            formula: format!(
                "({writes} writes/s x {crossings:.2} zones x ({bytes} + {}) + {queries} \
                 questions/s x {remote_share:.2} x {}) bytes / {nodes} nodes, if sustained for \
                 {DAYS_A_MONTH} days",
                costs.wire_copy, costs.wire_query
            ),
        }
    }

    /// Describes the nodes and copies per zone, and any weakness of that layout.
    fn layout(&self, zones: u32) -> String {
        let weakness = if self.copies() == 1 {
            "\nWith one copy, losing a zone loses its records."
        } else if zones == 2 {
            "\nWith two zones, writes stop when one is lost: add a witness in a third."
        } else if self.copies() < zones {
            "\nWith fewer copies than zones, some queries wait for another zone."
        } else {
            ""
        };
        format!(
            "Each zone has {} of the nodes, and at most {} of a record's copies.{weakness}",
            self.nodes / zones,
            self.copies().div_ceil(zones)
        )
    }
}

/// Formats a number with two decimals below 10, one below 100, and none from 100 on.
fn rounded(value: f64) -> String {
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "it is not negative, and far below 2^53"
    )]
    match value {
        value if value >= 100.0 => grouped(value.round() as u64),
        value if value >= 10.0 => format!("{value:.1}"),
        value => format!("{value:.2}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sizing(assertions: u64, nodes: u32) -> SizingCommand {
        let disk = Some(100);
        SizingCommand {
            assertions,
            query_rate: 1_000,
            ingest_rate: 100,
            replication: None,
            nodes,
            zones: None,
            record_bytes: 600,
            tables: false,
            disk,
        }
    }

    fn value(sizing: &SizingCommand, what: &str) -> f64 {
        sizing
            .needs(&MEASURED)
            .0
            .into_iter()
            .find(|need| need.what == what)
            .unwrap()
            .value
    }

    #[test]
    fn doubling_the_nodes_halves_cores_disk_network_and_growth_of_each() {
        let three = sizing(10_000_000, 3);
        let six = sizing(10_000_000, 6);
        for what in ["cores", "disk", "network", "growth"] {
            assert!(
                (value(&three, what) / value(&six, what) - 2.0).abs() < 1e-9,
                "{what}"
            );
        }
        let memory = value(&six, "memory");
        assert!((memory..2.0 * memory).contains(&value(&three, "memory")));
        assert!(value(&six, "full after") > 2.0 * value(&three, "full after"));
    }

    #[test]
    fn memory_and_disk_cover_those_of_the_benchmark_of_cells() {
        for (millions, peak_mib, gb) in [
            (1, 382.0, 0.336),
            (2, 462.0, 0.66),
            (5, 551.0, 1.59),
            (10, 577.0, 3.2),
        ] {
            let node = SizingCommand {
                tables: true,
                ..sizing(millions * 1_000_000, 2)
            };
            for (what, measured) in [("memory", peak_mib), ("disk", gb)] {
                let advised = value(&node, what);
                assert!(
                    (measured..1.25 * measured).contains(&advised),
                    "{millions}: {advised}"
                );
            }
        }
    }

    #[test]
    fn six_nodes_that_lose_one_of_three_zones_need_as_much_as_four() {
        let lost = sizing(10_000_000, 6).needs_without_a_zone(3, &MEASURED);
        assert_eq!(lost.len(), 3);
        for (need, what) in lost.iter().zip(["cores", "memory", "disk"]) {
            assert!(
                (need.value - value(&sizing(10_000_000, 4), what)).abs() < 1e-9,
                "{what}"
            );
        }
    }

    #[test]
    fn a_record_crosses_once_a_zone_and_a_question_only_without_a_local_copy() {
        // 75 kB/s are written, and 900 kB/s are read.
        for (replication, zones, kb_per_s) in [(3, 3, 150.0), (4, 2, 75.0), (2, 3, 400.0)] {
            let cluster = SizingCommand {
                replication: Some(replication),
                ..sizing(1, 6)
            };
            let gb = cluster.traffic_across(zones, &MEASURED).value * 6.0;
            assert!(
                (gb - kb_per_s * 2.592).abs() < 1e-6,
                "{replication} in {zones}: {gb}"
            );
        }
    }

    #[test]
    fn a_single_node_keeps_one_copy_unless_more_are_asked_for() {
        let alone = sizing(1_000, 1);
        assert_eq!((alone.check(), alone.copies()), (Ok(()), 1));
        let twice = SizingCommand {
            replication: Some(2),
            ..alone
        };
        assert!(twice.check().is_err());
    }

    #[test]
    fn unequal_zones_are_refused_with_a_number_that_fits() {
        let check = |nodes| {
            SizingCommand {
                zones: Some(3),
                ..sizing(1, nodes)
            }
            .check()
        };
        assert_eq!(check(6), Ok(()));
        assert!(check(2).unwrap_err().ends_with("--nodes 3"));
        assert!(check(7).unwrap_err().ends_with("--nodes 9"));
    }

    #[test]
    fn the_page_shows_the_costs_that_are_reckoned_with() {
        let page = std::fs::read_to_string("../../docs/reference/sizing.md").unwrap();
        let WorkCosts {
            write_us,
            copy_us,
            query_us,
            memory_record,
            log_saving,
            table_cell,
            index_record,
            wire_copy,
            wire_query,
            ..
        } = MEASURED;
        let bases = [MEASURED.memory_base, MEASURED.memory_indexing]
            .map(|bytes| format!("{} MiB", bytes / MIB));
        let bytes = [
            memory_record,
            log_saving,
            table_cell,
            index_record,
            wire_copy,
            wire_query,
        ]
        .map(|bytes| format!("{bytes} bytes"));
        let times = [write_us, copy_us, query_us].map(|us| format!("{us} us"));
        for cost in bases.iter().chain(&bytes).chain(&times) {
            assert!(
                page.contains(&format!("| {cost} |")),
                "docs/reference/sizing.md lacks {cost}"
            );
        }
    }
}
