//! `under_replicated` is exact at rest.
//!
//! The number in `GET /v1/admin/status` of any node is compared with the disks. A record is
//! under-replicated if an owner of its partition or a hint holds it, and some owner does not. If
//! all nodes are up, the number must become exact within [`REST_MAX`]. If a node never comes back,
//! the number may be marked as a lower bound, and must be one. It is never 0 while a record is
//! under-replicated.
//!
//! `cluster::accounting` defines the number.

use super::standing::PlacedNodes;
use super::{Invariant, InvariantVerdict};
use crate::client::{HttpAnswer, HttpRequest};
use crate::run::{RunFailure, SimRun};
use cluster::NodeId;
use cluster::placement::homes;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Timeout for `under_replicated` to become exact.
const REST_MAX: Duration = Duration::from_secs(30);
/// Interval between status requests.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// Checks the reported number of under-replicated records against the disks.
#[derive(Debug, Default)]
pub struct UnderReplicatedIsExactAtRest;

impl Invariant for UnderReplicatedIsExactAtRest {
    fn name(&self) -> &'static str {
        "under_replicated_is_exact_at_rest"
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        for node in run.staying() {
            let begun = run.cluster.elapsed();
            loop {
                let answer = run.ask_admin(node, HttpRequest::get("/v1/admin/status"))?;
                let verdict = counted(run).and_then(|counted| {
                    let status = answer.map_err(|lost| lost.to_string())?;
                    is_right(&status, counted, run.staying().len() == run.cluster.nodes())
                });
                if verdict.is_ok() {
                    break;
                }
                if run.cluster.elapsed() - begun >= REST_MAX {
                    return Ok(verdict.map_err(|what| format!("node {node}: {what}")));
                }
                run.pass(LOOK_EVERY)?;
            }
        }
        Ok(Ok(()))
    }
}

fn is_right(status: &HttpAnswer, counted: u64, all_there: bool) -> InvariantVerdict {
    let json = status.json();
    let reported = json
        .pointer("/cluster/under_replicated")
        .cloned()
        .unwrap_or_default();
    let records = reported.get("records").and_then(serde_json::Value::as_u64);
    let exact = reported
        .get("is_exact")
        .and_then(serde_json::Value::as_bool);
    match (records, exact) {
        (Some(records), Some(true)) if records == counted => Ok(()),
        (Some(records), Some(false))
            if !all_there && records <= counted && (records > 0) == (counted > 0) =>
        {
            Ok(())
        }
        (_, _) => Err(format!(
            "under_replicated is {reported}, but the disks show {counted}"
        )),
    }
}

/// Counts the under-replicated records by reading the disks.
fn counted(run: &SimRun) -> Result<u64, String> {
    let placed = PlacedNodes::of(&run.cluster, &run.staying())?;
    let read = |(id, node): (&NodeId, &usize)| {
        run.cluster
            .on_disk(*node)
            .map(|disk| (*id, disk))
            .map_err(|error| error.to_string())
    };
    let disks = placed
        .nodes
        .iter()
        .map(read)
        .collect::<Result<BTreeMap<_, _>, _>>()?;
    let mut short = 0;
    for home in homes() {
        let owners = placed.table.owners(home);
        let mut held = BTreeSet::new();
        let mut by_owner = BTreeMap::new();
        for (id, disk) in &disks {
            held.extend(
                disk.hints(home)
                    .map_err(|error| error.to_string())?
                    .iter()
                    .map(|hint| hint.id()),
            );
            let elements = disk.elements(home).map_err(|error| error.to_string())?;
            let ids: BTreeSet<_> = elements.into_iter().map(|element| element.id).collect();
            if owners.contains(id) {
                held.extend(ids.iter().copied());
                by_owner.insert(*id, ids);
            }
        }
        let everywhere = |id: &&model::RecordId| {
            owners
                .iter()
                .all(|owner| by_owner.get(owner).is_some_and(|ids| ids.contains(*id)))
        };
        short += held.len() - held.iter().filter(everywhere).count();
    }
    u64::try_from(short).map_err(|error| error.to_string())
}
