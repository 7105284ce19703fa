//! Disks are corrupted while clients write: first one frame on one node, then different frames on
//! every node. Each node loses a row of several claims among them.
//!
//! Only the scrubber notices, since the sums that owners compare still agree. Meanwhile another
//! owner serves the damaged records, and in the end they must be intact on every disk. In half of
//! the runs a node is killed before it can repair itself, and opens a damaged log.

use super::change::until_found;
use super::rows::write_rows;
use super::{Scenario, three_nodes};
use crate::client::HttpRequest;
use crate::cluster::ClusterShape;
use crate::invariants::{OnDisk, StoredRow, of_a_cluster, rows_on};
use crate::run::{RunFailure, SimRun};
use model::RecordId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use storage::store::IdLookup;

/// How fast the scrubber reads logs, in bytes a second. A log of this scenario takes less than a
/// second.
const SCRUB_BYTES_PER_SECOND: u64 = 1 << 20;
/// How long clients write before the first damage.
const BEFORE: Duration = Duration::from_secs(4);
/// How many frames of each node are damaged.
const FRAMES: usize = 5;
/// How many of the last frames stay intact. Damage at the very end of a log is covered by the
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
    write_rows(run)?;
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
        all.push((node, rot(run, node, FRAMES, &mut damaged)?));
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

/// Corrupts one byte in each of `frames` frames on a node's disk, and returns the ids of their
/// records. The last frame is a row of several claims, unless it is the only one.
fn rot(
    run: &mut SimRun,
    node: usize,
    frames: usize,
    damaged: &mut BTreeSet<RecordId>,
) -> Result<Vec<RecordId>, RunFailure> {
    let mut ids = Vec::new();
    for number in 1..=frames {
        let claims_min = if number == FRAMES { 2 } else { 1 };
        let row = until_found(run, "a node has a frame to damage", HEALED_MAX, |run| {
            let mut rows = intact_rows(run, node, damaged)?;
            rows.retain(|row| row.ids.len() >= claims_min);
            let chosen = (!rows.is_empty()).then(|| rows.swap_remove(run.chance.index(rows.len())));
            Ok(chosen.ok_or_else(|| format!("node {node} has none with {claims_min} records")))
        })?;
        run.cluster.disk(node).rot(&row.file, row.offset);
        must_be_unreadable(run, node, &row.ids)?;
        damaged.extend(&row.ids);
        ids.extend(row.ids);
    }
    Ok(ids)
}

/// The frames of a node that may be damaged without losing a record. None of their records is in
/// `damaged`, since another node may have lost it already.
fn intact_rows(
    run: &SimRun,
    node: usize,
    damaged: &BTreeSet<RecordId>,
) -> Result<Vec<StoredRow>, RunFailure> {
    let mut rows = rows_on(run.cluster.disk(node)).map_err(|error| violated(error.to_string()))?;
    let mut times: BTreeMap<RecordId, u32> = BTreeMap::new();
    for id in rows.iter().flat_map(|row| &row.ids) {
        *times.entry(*id).or_default() += 1;
    }
    rows.truncate(rows.len().saturating_sub(LAST_WHOLE));
    // A record that was written again, for example with other signatures, is read from its last
    // place.
    let is_fit = |id: &RecordId| times.get(id) == Some(&1) && !damaged.contains(id);
    rows.retain(|row| row.ids.iter().all(is_fit));
    Ok(rows)
}

fn must_be_unreadable(run: &SimRun, node: usize, ids: &[RecordId]) -> Result<(), RunFailure> {
    let read = OnDisk::read(run.cluster.disk(node)).map_err(|error| violated(error.to_string()))?;
    match ids
        .iter()
        .find(|id| matches!(read.get(id), Ok(IdLookup::Found(_))))
    {
        None => Ok(()),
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
