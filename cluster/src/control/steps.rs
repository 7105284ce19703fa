//! The steps from the present placement table to the goal. Each is a table in which few homes are
//! in transit.
//!
//! A home moves in two steps. First its new owners are joining, and its former owners are leaving.
//! Both take writes, and reads go to the nodes that held the home before. Once every owner has all
//! records that each reader holds, the move ends. Until then the home stays as it is, even if the
//! goal changes: it first completes the move.

use crate::id::{NodeId, TableEpoch};
use crate::placement::{HomeMove, PlacementTable, TableError, homes};
use model::Home;
use std::collections::{BTreeMap, BTreeSet};

/// The most homes that are in transit at once.
pub const HOMES_IN_TRANSIT_MAX: usize = 64;

/// The table after `table` on the way to `goal`; `None` if there is nothing to do now.
///
/// `taken` are the homes in transit of which every owner has all records that each reader holds. A
/// node that stores nothing yet gets a home only if it is in `there`: a node that was just admitted
/// has to find its cluster first. If `paused`, no home starts to move, and those in transit arrive.
///
/// # Errors
///
/// [`TableError`], but never for tables that the control plane accepted.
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

/// How many homes are not yet where `goal` has them, or still in transit.
pub fn left(table: &PlacementTable, goal: &PlacementTable) -> usize {
    homes()
        .filter(|home| table.transit(*home).is_some() || is_away(table, goal, *home))
        .count()
}

/// The table without a removed node. A node that was leaving one of its homes stays an owner, since
/// it holds all of that home. `None` if no other node holds all of one of its homes: without the
/// node, records of that home would be lost.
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
