//! Records leave the logs after they were backed up, while clients write: two nodes join and take
//! partitions, the same claims rot on all their owners, the logs are converted to rows, and whole
//! rows rot. A record is erased too. Each time, compaction rewrites the segments.
//!
//! If the added nodes make backups, a restore is complete in the end. If they make none, every node
//! and every restore must say that it is not.

use super::change::{ask_for, join, until_found, until_settled, until_shown};
use super::erased_while_an_owner_is_away::{until_erased, write};
use super::rows::write_rows;
use super::upgrade::until_all_go_by;
use super::{LIVENESS_MAX, Scenario};
use crate::client::{HttpRequest, Workload};
use crate::cluster::{BACKUP_ADDRESS, ClusterShape};
use crate::invariants::{
    ARestoreHasWhatEarlierBackupsHad, Invariant, OneClusterOnly, RESTORED_EVERY, StoredRow, rows_on,
};
use crate::run::{RunFailure, SimRun};
use cluster::control::VersionRange;
use model::RecordId;
use node::settings::Settings;
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;

const FOUNDERS: [usize; 3] = [0, 1, 2];
const ALL: [usize; 5] = [0, 1, 2, 3, 4];
/// How many frames of each founder rot each time.
const FRAMES: usize = 2;
/// The invariant that is violated if the completeness of the backups is misjudged.
const JUDGED: &str = "backups_are_complete_or_everything_says_that_they_are_not";

pub(super) const OUTLAST_THEIR_LOGS: Scenario = Scenario {
    name: "backups_outlast_their_logs",
    about: "backed-up records move to added nodes, rot on all owners and are converted; a restore \
            keeps them",
    shape: || shape(|settings, _| make_backups(settings)),
    faults: |run| faults(run, true),
    liveness_max: LIVENESS_MAX,
    invariants,
};

pub(super) const LACK_ADDED_NODES: Scenario = Scenario {
    name: "added_nodes_make_no_backups",
    about: "like backups_outlast_their_logs, but the added nodes make no backups; all say so",
    shape: || {
        shape(|settings, node| {
            make_backups(settings);
            if !FOUNDERS.contains(&node) {
                settings.backup_address.clear();
            }
        })
    },
    faults: |run| faults(run, false),
    liveness_max: LIVENESS_MAX,
    invariants,
};

fn shape(settings: fn(&mut Settings, usize)) -> ClusterShape {
    ClusterShape {
        nodes: ALL.len(),
        founders: FOUNDERS.len(),
        clients: 1,
        // Every restore verifies all records, so there must not be many.
        workload: Workload {
            every: Duration::from_millis(100),
            ..Workload::default()
        },
        settings,
        ..ClusterShape::default()
    }
}

fn make_backups(settings: &mut Settings) {
    settings.backup_address = BACKUP_ADDRESS.to_owned();
    settings.backup_every_ms = 500;
    settings.bootstrap_compatible = true;
}

fn invariants() -> Vec<Box<dyn Invariant>> {
    vec![
        Box::new(ARestoreHasWhatEarlierBackupsHad::default()),
        Box::new(OneClusterOnly),
    ]
}

fn faults(run: &mut SimRun, do_all_back_up: bool) -> Result<(), RunFailure> {
    run.pass(RESTORED_EVERY)?;
    for node in FOUNDERS.len()..ALL.len() {
        join(run, &FOUNDERS, node)?;
    }
    until_settled(run, &ALL)?;
    until_shown(run, "partitions_not_backed_up", !do_all_back_up)?;

    rot_after_a_backup(run, 1)?;
    let newest = VersionRange::SHIPPED.max.0;
    ask_for(run, &ALL, &json!({"change": "activate", "version": newest}))?;
    until_all_go_by(run, &ALL, newest)?;
    compact(run)?;

    let erased = write(run, 0)?;
    write_rows(run)?;
    rot_after_a_backup(run, 2)?;
    until_erased(run, &ALL, &erased, &["erased", "already_erased"])?;
    compact(run)?;
    run.pass(RESTORED_EVERY)?;

    let gaps = run.cluster.restore(0).map_err(violated)?.report.gaps;
    if gaps.is_empty() == do_all_back_up {
        return Ok(());
    }
    Err(violated(format!("the restore reports the gaps {gaps:?}")))
}

/// Chooses frames of at least `claims_min` claims on the founders, and waits until a restore has
/// seen them. Then damages every frame with one of these claims, on all nodes.
fn rot_after_a_backup(run: &mut SimRun, claims_min: usize) -> Result<(), RunFailure> {
    let mut chosen = BTreeSet::<RecordId>::new();
    for node in FOUNDERS {
        let what = "a node has frames to damage";
        let mut rows = until_found(run, what, LIVENESS_MAX, |run| {
            let mut rows = rows(run, node)?;
            rows.retain(|row| row.ids.len() >= claims_min);
            Ok((Some(rows).filter(|it| it.len() >= FRAMES)).ok_or_else(|| format!("node {node}")))
        })?;
        for _ in 0..FRAMES {
            chosen.extend(rows.swap_remove(run.chance.index(rows.len())).ids);
        }
    }
    run.pass(RESTORED_EVERY + Duration::from_secs(2))?;
    for node in ALL {
        let rows = rows(run, node)?.into_iter();
        for row in rows.filter(|row| row.ids.iter().any(|id| chosen.contains(id))) {
            run.cluster.disk(node).rot(&row.file, row.offset);
        }
    }
    Ok(())
}

fn rows(run: &SimRun, node: usize) -> Result<Vec<StoredRow>, RunFailure> {
    rows_on(run.cluster.disk(node)).map_err(|error| RunFailure::Broken(error.to_string()))
}

/// Has every node seal its open segment, and rewrite the segments that are due.
fn compact(run: &mut SimRun) -> Result<(), RunFailure> {
    for node in ALL {
        until_found(run, "a node compacts its log", LIVENESS_MAX, |run| {
            let answer = run.ask_admin(node, HttpRequest::post("/v1/admin/compact", Vec::new()))?;
            Ok(match answer {
                Ok(answer) if answer.status == 200 => Ok(()),
                other => Err(format!("{other:?}")),
            })
        })?;
    }
    Ok(())
}

fn violated(detail: String) -> RunFailure {
    RunFailure::Violated {
        invariant: JUDGED,
        detail,
    }
}
