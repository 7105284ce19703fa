//! Disks are corrupted while clients write: first one record on one node, then different records on
//! every node.
//!
//! Only the scrubber notices, since the sums that owners compare still agree. Meanwhile another
//! owner serves the damaged records, and in the end they must be intact on every disk. In half of
//! the runs a node is killed before it can repair itself, and opens a damaged log.

use super::change::until_found;
use super::{Scenario, three_nodes};
use crate::client::HttpRequest;
use crate::cluster::ClusterShape;
use crate::invariants::{OnDisk, of_a_cluster, places_on};
use crate::run::{RunFailure, SimRun};
use model::RecordId;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;
use storage::log::CELL_STRIDE;
use storage::store::IdLookup;

/// How fast the scrubber reads logs, in bytes a second. A log of this scenario takes less than a
/// second.
const SCRUB_BYTES_PER_SECOND: u64 = 1 << 20;
/// How long clients write before the first damage.
const BEFORE: Duration = Duration::from_secs(4);
/// How many records of each node are damaged.
const RECORDS: usize = 5;
/// How many of the last records stay intact. Damage at the very end of a log is covered by the
/// crash tests of the log.
const LAST_WHOLE: usize = 50;
/// How long the repair of all records may take.
const HEALED_MAX: Duration = Duration::from_secs(20);
/// The invariant that is violated if a record is not served or not repaired.
const WHOLE: &str = "what_is_damaged_is_served_by_others_and_made_whole";

pub(super) const SCENARIO: Scenario = Scenario {
    name: "disks_rot",
    about: "a record is corrupted on one disk, then different records on every disk",
    shape,
    faults,
    liveness_max: Duration::from_secs(30),
    invariants: of_a_cluster,
};

fn shape() -> ClusterShape {
    ClusterShape {
        settings: |settings, _| settings.scrub_bytes_per_second = SCRUB_BYTES_PER_SECOND,
        ..three_nodes()
    }
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass(BEFORE)?;
    let mut damaged = BTreeSet::new();
    let one = run.any_node();
    let first = rot(run, one, 1, &mut damaged)?;
    are_served(run, &first)?;
    until_whole(run, &[(one, first)])?;
    knows_of_nothing_damaged(run, one)?;
    let nodes = run.staying();
    let mut all = Vec::new();
    for node in nodes {
        all.push((node, rot(run, node, RECORDS, &mut damaged)?));
    }
    let is_killed = run.chance.below(2) == 0;
    if is_killed {
        let node = run.any_node();
        run.cluster.kill(node);
        run.fault();
        run.pass_up_to_seconds(3)?;
        run.cluster.start(node);
        run.until_ready(SCENARIO.liveness_max)?;
    } else {
        all.iter().try_for_each(|(_, ids)| are_served(run, ids))?;
    }
    until_whole(run, &all)
}

/// Corrupts one byte in each of `records` records on a node's disk, and returns their ids. Skips
/// records that are already in `damaged`.
fn rot(
    run: &mut SimRun,
    node: usize,
    records: usize,
    damaged: &mut BTreeSet<RecordId>,
) -> Result<Vec<RecordId>, RunFailure> {
    let disk = run.cluster.disk(node).clone();
    let places = places_on(&disk).map_err(|error| violated(error.to_string()))?;
    let mut times: BTreeMap<RecordId, u32> = BTreeMap::new();
    places
        .iter()
        .for_each(|(id, ..)| *times.entry(*id).or_default() += 1);
    // A record that was written again, for example with other signatures, is read from its last
    // place.
    let once = |place: &&(RecordId, PathBuf, usize)| times.get(&place.0) == Some(&1);
    // Damage to a row takes all its claims, and another node may have lost one of them already.
    let alone = places
        .chunk_by(|(.., one), (.., next)| *next == one + CELL_STRIDE as usize)
        .filter(|row| row.len() == 1);
    let mut places: Vec<_> = alone
        .flatten()
        .filter(once)
        .rev()
        .skip(LAST_WHOLE)
        .cloned()
        .collect();
    let mut ids = Vec::new();
    while ids.len() < records {
        if places.is_empty() {
            return Err(violated(format!(
                "node {node} has too few records to damage"
            )));
        }
        let (id, path, offset) = places.swap_remove(run.chance.index(places.len()));
        if damaged.insert(id) && disk.rot(&path, offset) {
            ids.push(id);
        }
    }
    let read = OnDisk::read(&disk).map_err(|error| violated(error.to_string()))?;
    match ids
        .iter()
        .find(|id| matches!(read.get(id), Ok(IdLookup::Found(_))))
    {
        None => Ok(ids),
        Some(id) => Err(violated(format!(
            "{id} can be read on node {node} though a byte of it was changed"
        ))),
    }
}

/// Checks that every node serves the records `ids` without waiting for a repair.
fn are_served(run: &mut SimRun, ids: &[RecordId]) -> Result<(), RunFailure> {
    let questions = run.staying().into_iter().flat_map(|node| {
        ids.iter()
            .map(move |id| (node, HttpRequest::get(format!("/v1/records/{id}"))))
    });
    let answers = run.ask_all(questions.collect())?;
    match answers
        .into_iter()
        .find(|answer| answer.as_ref().map_or(true, |answer| answer.status != 200))
    {
        None => Ok(()),
        Some(answer) => Err(violated(format!(
            "a record that is damaged on one node is answered with {answer:?}"
        ))),
    }
}

/// Waits until each damaged record is intact again on its node's disk.
fn until_whole(run: &mut SimRun, all: &[(usize, Vec<RecordId>)]) -> Result<(), RunFailure> {
    until_found(run, "all records are repaired", HEALED_MAX, |run| {
        for (node, ids) in all {
            let disk = run
                .cluster
                .on_disk(*node)
                .map_err(|error| violated(error.to_string()))?;
            for id in ids {
                if !matches!(disk.get(id), Ok(IdLookup::Found(_))) {
                    return Ok(Err(format!("{id} on node {node}")));
                }
            }
        }
        Ok(Ok(()))
    })
}

/// Waits until the node reports no damaged record. A read from all owners may have repaired the
/// record before the scrubber reached it.
fn knows_of_nothing_damaged(run: &mut SimRun, node: usize) -> Result<(), RunFailure> {
    until_found(run, "the node reports no damage", HEALED_MAX, |run| {
        let metrics = run
            .ask_admin(node, HttpRequest::get("/metrics"))?
            .map(|answer| answer.text())
            .unwrap_or_default();
        let samples: Vec<_> = metrics
            .lines()
            .filter(|line| line.starts_with("stemedb_damaged_records "))
            .collect();
        Ok(if samples == ["stemedb_damaged_records 0"] {
            Ok(())
        } else {
            Err(format!("{samples:?}"))
        })
    })
}

fn violated(detail: String) -> RunFailure {
    RunFailure::Violated {
        invariant: WHOLE,
        detail,
    }
}
