//! The steps from the current placement table to the goal. Each is a table in which few partitions
//! are in transit.
//!
//! A partition moves in two steps. First its new owners are joining, and its former owners are
//! leaving. Both take writes, and reads go to the nodes that held the partition before. Once every
//! owner has all records of every reader, the move ends. A move that has begun is completed even if
//! the goal changes.

use crate::id::{NodeId, TableEpoch};
use crate::placement::{HomeMove, PlacementTable, TableError, homes};
use model::Home;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of partitions in transit at once.
pub const HOMES_IN_TRANSIT_MAX: usize = 64;

/// The table after `table` on the way to `goal`; `None` if there is nothing to do now.
///
/// `taken` lists the partitions in transit in which every owner has all records of every reader. A
/// node that stores nothing yet gets a partition only if it is in `there`: a newly admitted node
/// has to find its cluster first. If `paused`, no new move starts, but moves in progress finish.
///
/// # Errors
///
/// [`TableError`] if the resulting table is invalid, which cannot happen with tables that the
/// control plane accepted.
pub fn next(
    table: &PlacementTable,
    goal: &PlacementTable,
    taken: &BTreeSet<Home>,
    there: &BTreeSet<NodeId>,
    paused: bool,
) -> Result<Option<PlacementTable>, TableError> {
    let stores = table.nodes();
    let may_set_out = |home: &Home| {
        goal.owners(*home)
            .iter()
            .all(|node| stores.contains(node) || there.contains(node))
    };
    let mut moves: BTreeMap<Home, HomeMove> = table.moves().clone();
    moves.retain(|home, _| !taken.contains(home));
    let mut owners: Vec<_> = homes().map(|home| table.owners(home).to_vec()).collect();
    let room = if paused {
        0
    } else {
        HOMES_IN_TRANSIT_MAX.saturating_sub(moves.len())
    };
    let waiting =
        homes().filter(|home| table.transit(*home).is_none() && is_away(table, goal, *home));
    for home in waiting.filter(may_set_out).take(room) {
        let now = set(table.owners(home));
        let then = set(goal.owners(home));
        moves.insert(
            home,
            HomeMove {
                joining: &then - &now,
                leaving: &now - &then,
            },
        );
        if let Some(list) = owners.get_mut(usize::from(home.number())) {
            *list = goal.owners(home).to_vec();
        }
    }
    let next = PlacementTable::new(TableEpoch(table.epoch().0 + 1), owners)?.in_transit(moves)?;
    let moved = next.moves() != table.moves();
    Ok(moved.then_some(next))
}

/// Number of partitions that are in transit or not yet placed as in `goal`.
pub fn left(table: &PlacementTable, goal: &PlacementTable) -> usize {
    homes()
        .filter(|home| table.transit(*home).is_some() || is_away(table, goal, *home))
        .count()
}

/// Returns the table without the removed node `gone`. A node that was leaving one of the affected
/// partitions becomes an owner again, since it has a complete copy. `None` if `gone` has the only
/// complete copy of a partition.
pub fn without(table: &PlacementTable, gone: NodeId) -> Option<PlacementTable> {
    let mut owners = Vec::new();
    let mut moves = BTreeMap::new();
    for home in homes() {
        let mut list = table.owners(home).to_vec();
        let mut transit = table.transit(home).cloned().unwrap_or_default();
        transit.leaving.remove(&gone);
        if list.contains(&gone) {
            list.retain(|node| *node != gone);
            list.extend(std::mem::take(&mut transit.leaving));
        }
        transit.joining.remove(&gone);
        if list.len() == transit.joining.len() && transit.leaving.is_empty() {
            return None;
        }
        owners.push(list);
        if transit != HomeMove::default() {
            moves.insert(home, transit);
        }
    }
    PlacementTable::new(TableEpoch(table.epoch().0 + 1), owners)
        .ok()?
        .in_transit(moves)
        .ok()
}

fn is_away(table: &PlacementTable, goal: &PlacementTable, home: Home) -> bool {
    let now = table.owners(home);
    let then = goal.owners(home);
    now != then && set(now) != set(then)
}

fn set(owners: &[NodeId]) -> BTreeSet<NodeId> {
    owners.iter().copied().collect()
}
