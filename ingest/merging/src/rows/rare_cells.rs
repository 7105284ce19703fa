//! Recognises a row of the earlier edition by the cells that only it had.

use crate::profile::cells::{HeldCell, HeldValue};
use std::collections::{BTreeMap, BTreeSet};

/// The earlier rows of one file, indexed by their cells.
pub(super) struct RareCells<'a> {
    /// The row that has each cell; `None` if several have it.
    owners: BTreeMap<&'a HeldCell, Option<EarlierRow<'a>>>,
    /// The predicates of the file's key.
    key: &'a BTreeSet<String>,
}

#[derive(Clone, Copy)]
struct EarlierRow<'a> {
    subject: &'a str,
    cells: &'a [HeldCell],
}

/// An earlier row that a present row resembles.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RowLikeness<'a> {
    pub(super) equal_cells: usize,
    pub(super) subject: &'a str,
}

/// Whether a cell is the number of its row. A file may number its rows anew.
pub(super) fn is_row_number(cell: &HeldCell, key: &BTreeSet<String>) -> bool {
    key.len() == 1 && key.contains(&*cell.predicate) && !is_text(cell)
}

/// Counts the cells of a row that an earlier row had too, except for its number.
pub(super) fn equal_cells(
    cells: &[HeldCell],
    before: &[HeldCell],
    key: &BTreeSet<String>,
) -> usize {
    let before = BTreeSet::from_iter(before);
    let own = cells.iter().filter(|it| !is_row_number(it, key));
    own.filter(|it| before.contains(it)).count()
}

impl<'a> RareCells<'a> {
    pub(super) fn of(
        rows: impl Iterator<Item = (&'a String, &'a Vec<HeldCell>)>,
        key: &'a BTreeSet<String>,
    ) -> Self {
        let mut owners = BTreeMap::new();
        for (subject, cells) in rows {
            for cell in cells.iter().filter(|it| !key.contains(&*it.predicate)) {
                let row = Some(EarlierRow { subject, cells });
                owners
                    .entry(cell)
                    .and_modify(|it| *it = None)
                    .or_insert(row);
            }
        }
        Self { owners, key }
    }

    /// The earlier row that alone had some of these cells, and had most of the others.
    pub(super) fn likeliest(&self, cells: &[HeldCell]) -> Option<RowLikeness<'a>> {
        let has_number = cells.iter().any(|it| is_row_number(it, self.key));
        // A text is enough. Figures may pass to another row, as ranks do, and never outweigh a
        // name.
        let mut votes = BTreeMap::new();
        for cell in cells {
            if let Some(Some(row)) = self.owners.get(cell) {
                let (_, count) = votes.entry(row.subject).or_insert((row, 0));
                *count += if is_text(cell) {
                    2
                } else {
                    usize::from(has_number)
                };
            }
        }
        let all = cells.len() - usize::from(has_number);
        let voted = votes.into_values().filter(|(_, count)| *count >= 2);
        let likenesses = voted.filter_map(|(row, _)| {
            let equal_cells = equal_cells(cells, row.cells, self.key);
            let has_all_texts =
                || (cells.iter().filter(|it| is_text(it))).all(|it| row.cells.contains(it));
            let subject = row.subject;
            (2 * equal_cells > all || has_all_texts() && cells.iter().any(is_text)).then_some(
                RowLikeness {
                    equal_cells,
                    subject,
                },
            )
        });
        likenesses.max()
    }
}

fn is_text(cell: &HeldCell) -> bool {
    matches!(cell.value, HeldValue::Text(_))
}
