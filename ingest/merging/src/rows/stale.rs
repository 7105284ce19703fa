//! Lets the stale rows of a file take part in matching. No I/O.
//!
//! A file with a refused line prunes nothing, so the rows that it now lacks stay in the database.
//! Such a row keeps its joins, its look-ups and its key only if it is matched like the others.

use super::identity::EarlierRows;
use super::source::{SourceRows, SourceThing, without_number};
use super::{KnownRows, copies, name_rows};
use crate::plan::MergeSettings;
use crate::profile::RowContent;
use crate::profile::cells::HeldCell;
use std::collections::{BTreeMap, BTreeSet};

/// A key, and the cells that one source has under it.
type RowPattern<'a> = (&'a str, BTreeSet<&'a HeldCell>);

/// Adds the stale rows to their files, as things that no input row describes.
pub(super) fn add(files: &mut [SourceRows], settings: &MergeSettings, known: &KnownRows) {
    if known.unpruned.is_empty() {
        return;
    }
    // Only the subjects of the present rows show which stored rows are stale.
    let mut named = files.to_vec();
    name_rows(&mut named, settings, known);
    for (place, file) in files.iter_mut().enumerate() {
        if let Some(stored) = known.unpruned.get(&file.source) {
            file.add_things(stale_rows(stored, &named, place, known));
        }
    }
}

/// Finds the `stored` rows that the file at `place` no longer has.
fn stale_rows(
    stored: &EarlierRows,
    named: &[SourceRows],
    place: usize,
    known: &KnownRows,
) -> Vec<RowContent> {
    let Some(file) = named.get(place) else {
        return Vec::new();
    };
    let is_own = |subject: &str| {
        let owners = named.iter().filter(|it| subject.starts_with(&it.prefix));
        owners.map(|it| &it.prefix).max() == Some(&file.prefix)
    };
    let renamed = known.kept.subjects.iter().filter(|_| !file.shares_subjects);
    let first_subjects = BTreeMap::from_iter(renamed.map(|(first, subject)| (subject, first)));
    let mut alike = BTreeMap::<RowPattern<'_>, Vec<&String>>::new();
    for (subject, cells) in stored.0.iter().filter(|(it, _)| is_own(it)) {
        let first = first_subjects.get(subject).copied().unwrap_or(subject);
        let key = copies::original_key(without_number(first));
        let subjects = alike.entry((key, BTreeSet::from_iter(cells))).or_default();
        subjects.push(subject);
    }
    let taken = BTreeSet::from_iter(file.things.iter().flat_map(SourceThing::stored_under));
    let present = BTreeSet::from_iter(file.things.iter().map(pattern));
    let mut stale = Vec::new();
    for (row, subjects) in alike {
        // Equal cells in rows that differ otherwise are the copies of one row.
        let whole = subjects.iter().filter_map(|it| known.earlier.0.get(*it));
        let are_copies = BTreeSet::from_iter(whole.map(BTreeSet::from_iter)).len() > 1;
        let free = subjects.iter().filter(|it| !taken.contains(*it)).count();
        let count = match free == subjects.len() && present.contains(&row) {
            true => 0, // the row has moved to another subject
            false if are_copies && file.shares_subjects => usize::from(free == subjects.len()),
            false => free,
        };
        let (key, cells) = row;
        stale.extend((0..count).map(|_| RowContent {
            key: key.to_owned(),
            cells: cells.iter().copied().cloned().collect(),
        }));
    }
    stale
}

fn pattern(thing: &SourceThing) -> RowPattern<'_> {
    let key = copies::original_key(&thing.key);
    (key, BTreeSet::from_iter(&thing.cells))
}
