//! At rest the owners of a partition hold equal sets of (id, stamp, signatures), and no node holds
//! a record that it should not.
//!
//! Owners are those of the newest placement table. A node must not hold records of a partition that
//! it does not own, even if it once did. It must not hold hints either, unless an owner of their
//! partition never comes back. Even then, every owner that is up has the hinted records. The
//! cluster gets [`REST_MAX`] of simulated time to converge.
//!
//! Every node stores the global partition, and holds the same records in it as its owners.
//!
//! This holds because an acknowledged record reaches every owner, and all owners merge by one rule:
//! the smaller stamp and the smaller signatures win.

use super::standing::PlacedNodes;
use super::{Invariant, InvariantVerdict, OnDisk};
use crate::run::{RunFailure, SimRun};
use cluster::NodeId;
use cluster::placement::homes;
use model::Home;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use storage::store::HomeElement;

/// Timeout for the owners to converge.
const REST_MAX: Duration = Duration::from_secs(30);
/// Interval between checks of the disks.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// Checks that each partition's owners converge, and that other nodes drop their copies.
#[derive(Debug, Default)]
pub struct OwnersAgreeAtRest;

impl Invariant for OwnersAgreeAtRest {
    fn name(&self) -> &'static str {
        "owners_agree_at_rest"
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        let placed = match PlacedNodes::of(&run.cluster, &run.staying()) {
            Ok(placed) => placed,
            Err(missing) => return Ok(Err(missing)),
        };
        let begun = run.cluster.elapsed();
        loop {
            let verdict = look(run, &placed);
            if verdict.is_ok() || run.cluster.elapsed() - begun >= REST_MAX {
                return Ok(verdict);
            }
            run.pass(LOOK_EVERY)?;
        }
    }
}

fn look(run: &SimRun, placed: &PlacedNodes) -> InvariantVerdict {
    let read = |(id, node): (&NodeId, &usize)| {
        run.cluster
            .on_disk(*node)
            .map(|disk| (*id, disk))
            .map_err(|error| format!("node {node}: {error}"))
    };
    let disks = placed
        .nodes
        .iter()
        .map(read)
        .collect::<Result<BTreeMap<_, _>, _>>()?;
    homes().try_for_each(|home| look_at(home, placed, &disks))
}

fn look_at(
    home: Home,
    placed: &PlacedNodes,
    disks: &BTreeMap<NodeId, Arc<OnDisk>>,
) -> InvariantVerdict {
    let owners = placed.table.owners(home);
    let all_there = owners.iter().all(|owner| disks.contains_key(owner));
    let mut first: Option<(NodeId, Vec<HomeElement>)> = None;
    let mut kept = Vec::new();
    for (id, disk) in disks {
        let elements = disk.elements(home).map_err(|error| error.to_string())?;
        let hints = disk.hints(home).map_err(|error| error.to_string())?;
        if all_there && !hints.is_empty() {
            return Err(format!(
                "{id} still keeps {} hints of partition {home:?}, whose owners are all up",
                hints.len()
            ));
        }
        kept.extend(hints.into_iter().map(|hint| (*id, hint.id())));
        if !owners.contains(id) && home != Home::GLOBAL {
            // A former owner keeps the tombstones of erased records.
            let records = elements.iter().filter(|element| !element.erased).count();
            if records > 0 {
                return Err(format!(
                    "{id} holds {records} records of partition {home:?}, which it does not own"
                ));
            }
            continue;
        }
        let (other, known) = first.get_or_insert_with(|| (*id, elements.clone()));
        if let Some(differs) = difference(known, &elements) {
            return Err(format!(
                "in partition {home:?}, {other} has {} records and {id} has {}: {differs}",
                known.len(),
                elements.len()
            ));
        }
    }
    let Some((owner, elements)) = first else {
        return Ok(());
    };
    let known: BTreeSet<_> = elements.iter().map(|element| element.id).collect();
    match kept.iter().find(|(_, hint)| !known.contains(hint)) {
        Some((keeper, hint)) => Err(format!(
            "{keeper} keeps the hint {hint} of partition {home:?}, which {owner} does not have"
        )),
        None => Ok(()),
    }
}

/// The first element that is in one list and not in the other.
fn difference(one: &[HomeElement], other: &[HomeElement]) -> Option<String> {
    let lacks = |some: &[HomeElement], others: &[HomeElement]| {
        some.iter()
            .find(|element| !others.contains(element))
            .copied()
    };
    let differs = (one != other).then(|| lacks(one, other).or_else(|| lacks(other, one)))?;
    Some(differs.map_or_else(
        || "another order".to_owned(),
        |element| format!("{} {}", element.id, element.stamp),
    ))
}
