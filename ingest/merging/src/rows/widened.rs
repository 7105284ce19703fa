//! Counts the cells in which one file's single value becomes part of another file's list.
//!
//! A lens takes such a value for agreement with the list, so the table marks no dispute.

use super::source::SourceRows;
use crate::profile::cells::HeldCell;
use matching::JoinedNames;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// The cells of the predicates that have lists in some files and none in others.
#[derive(Debug, Default)]
pub(super) struct MixedCells {
    /// The items of the lists, each with the subject of its row.
    items: Vec<(String, HeldCell)>,
    singles: Vec<(String, HeldCell)>,
}

impl MixedCells {
    pub(super) fn of(files: &[SourceRows]) -> Self {
        let listed = Vec::from_iter(files.iter().map(|file| {
            let items = file.things.iter().flat_map(|it| items(&it.cells));
            BTreeSet::from_iter(items.map(|it| &it.predicate))
        }));
        let all = BTreeSet::from_iter(listed.iter().flatten());
        let mut this = Self::default();
        for (file, listed) in files.iter().zip(&listed).filter(|_| !all.is_empty()) {
            for thing in &file.things {
                let placed = |cell: &HeldCell| {
                    Vec::from_iter(
                        thing
                            .stored_under()
                            .iter()
                            .map(|it| (it.clone(), cell.clone())),
                    )
                };
                let is_single = |it: &&HeldCell| {
                    all.contains(&&it.predicate) && !listed.contains(&it.predicate)
                };
                this.singles
                    .extend(thing.cells.iter().filter(is_single).flat_map(placed));
                this.items.extend(items(&thing.cells).flat_map(placed));
            }
        }
        this
    }

    /// For each predicate, the number of merged cells whose list has a single value in it.
    pub(super) fn widened(&self, groups: &JoinedNames) -> BTreeMap<String, u64> {
        let [items, singles] = [&self.items, &self.singles].map(|cells| {
            BTreeSet::from_iter(
                cells
                    .iter()
                    .map(|(subject, cell)| (groups.root(subject), cell)),
            )
        });
        let places = items.intersection(&singles);
        let places = places.map(|(row, cell)| (row, Rc::clone(&cell.predicate), cell.period));
        let mut counts = BTreeMap::new();
        for (_, predicate, _) in BTreeSet::from_iter(places) {
            *counts.entry(predicate.to_string()).or_default() += 1;
        }
        counts
    }
}

/// The values that share their cell with another.
fn items(cells: &[HeldCell]) -> impl Iterator<Item = &HeldCell> {
    let lists =
        cells.chunk_by(|one, next| one.predicate == next.predicate && one.period == next.period);
    lists
        .filter(|it| it.len() > 1 && it.iter().any(|item| Some(item) != it.first()))
        .flatten()
}
