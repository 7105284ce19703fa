//! Puts the stale rows of a file back among its others. No I/O.
//!
//! A file with a refused line prunes nothing, so the rows that it now lacks stay in the database.
//! Such a row still has its key and its look-ups, and keeps its joins. It gets no new join.

use super::identity::EarlierRows;
use super::source::{SourceRows, SourceThing, without_number};
use super::{KnownRows, copies, name_rows};
use crate::aliases::{AliasKind, names};
use crate::plan::MergeSettings;
use crate::profile::RowContent;
use crate::profile::cells::HeldCell;
use matching::{JoinedNames, ProposedAlias};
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
            file.add_stale(stale_rows(stored, &named, place, known));
        }
    }
}

/// Gives the stale rows the joins of the last run, since their cells may be too old to match. A
/// stale row is left out if a new row of its file has taken its place.
pub(super) fn keep_joins(
    files: &mut [SourceRows],
    known: &KnownRows,
    joins: &mut Vec<ProposedAlias>,
) {
    if known.unpruned.is_empty() {
        return;
    }
    let former = names(known.own.keys().chain(&known.joined), AliasKind::Subject);
    let former: JoinedNames = former.collect();
    let stale = stale_subjects(files);
    let places = files_by_group(files, &JoinedNames::default());
    let held = stale.iter().flat_map(|subject| {
        let own = places.get(subject).into_iter().flatten();
        own.map(|file| (former.root(subject), *file))
    });
    let held = BTreeSet::from_iter(held);
    // A row that the last run has left alone is only a look-alike, unless its match is certain.
    let intrudes = |row: &String, partner: &str| {
        let mut own = places.get(row).into_iter().flatten();
        known.earlier.0.contains_key(row)
            && !former.joins([row, partner])
            && own.any(|file| held.contains(&(former.root(partner), *file)))
    };
    joins.retain(|it| {
        it.score >= 1.0 || !(intrudes(&it.from, &it.to) || intrudes(&it.to, &it.from))
    });

    let found = joins.iter().map(|it| [&*it.from, &*it.to]);
    let groups: JoinedNames = found
        .chain(names(&known.joined, AliasKind::Subject))
        .collect();
    let places = files_by_group(files, &groups);
    let refused = names(&known.refused, AliasKind::Subject).filter(|it| former.joins(*it));
    let leaving = BTreeSet::from_iter(refused.map(|[from, _]| from));
    let mut succeeded = BTreeSet::new();
    for pair in known.own.keys() {
        let sides = [&pair.from, &pair.to];
        let is_open = sides.iter().any(|it| stale.contains(*it))
            && !groups.joins([&pair.from, &pair.to])
            && !leaving.contains(&*pair.from)
            && !known.refused.contains(&pair.reversed());
        match sides.map(|it| places.get(groups.root(it)).filter(|_| is_open)) {
            [Some(one), Some(other)] if one.is_disjoint(other) => joins.push(ProposedAlias {
                from: pair.from.clone(),
                to: pair.to.clone(),
                score: 1.0,
                reason: "joined in an earlier run".to_owned(),
            }),
            [Some(_), Some(_)] => {
                succeeded.extend(sides.into_iter().filter(|it| stale.contains(*it)))
            }
            _ => {}
        }
    }
    for file in files {
        file.remove_stale(|it| succeeded.contains(&it.subject));
    }
}

/// The subjects that only stale rows have.
fn stale_subjects(files: &[SourceRows]) -> BTreeSet<String> {
    let things = || files.iter().flat_map(|it| &it.things);
    let stale = things().filter(|it| it.is_stale);
    let mut subjects = BTreeSet::from_iter(stale.map(|it| it.subject.clone()));
    for present in things().filter(|it| !it.is_stale) {
        subjects.remove(&present.subject);
    }
    subjects
}

/// The indexes of the files that have a row in each of the `groups`, by its root.
fn files_by_group(files: &[SourceRows], groups: &JoinedNames) -> BTreeMap<String, BTreeSet<usize>> {
    let mut places = BTreeMap::<_, BTreeSet<_>>::new();
    for (place, file) in files.iter().enumerate() {
        for thing in &file.things {
            let root = groups.root(&thing.subject).to_owned();
            places.entry(root).or_default().insert(place);
        }
    }
    places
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
    let others = named.iter().enumerate().filter(|(at, _)| *at != place);
    let counts = others.flat_map(|(_, it)| it.key_counts());
    let repeated = BTreeSet::from_iter(counts.filter(|(_, count)| *count > 1).map(|(key, _)| key));
    let mut stale = Vec::new();
    for (row, subjects) in alike {
        // Equal cells are the copies of one row if another file has several rows for them.
        let whole = subjects.iter().filter_map(|it| known.earlier.0.get(*it));
        let is_set_aside = subjects.iter().any(|it| copies::original_key(it) != *it);
        let are_copies = BTreeSet::from_iter(whole.map(BTreeSet::from_iter)).len() > 1
            || (repeated.contains(row.0) && !is_set_aside);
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
