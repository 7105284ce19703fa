//! Joins the exact copies of a row like the row itself.
//!
//! A copy keeps a row of its own. It is not matched, since it would be a rival of its original, and
//! neither would be joined.

use super::KnownRows;
use super::crosswalk::JOINED_BY_PERSON;
use super::source::SourceRows;
use crate::aliases::{AliasKind, names};
use matching::{JoinedNames, ProposedAlias};
use std::collections::{BTreeMap, BTreeSet};

/// Stands between a key and the number of a copy that is set aside.
const COPY_MARK: &str = "~copy";

/// The key that a copy had before it was set aside; any other key is its own.
pub(super) fn original_key(key: &str) -> &str {
    let parts = key.rsplit_once(COPY_MARK);
    let parts = parts.filter(|(_, number)| number.parse::<u64>().is_ok());
    parts.map_or(key, |(original, _)| original)
}

/// Gives copies keys of their own where a shared key repeats in several files, so that the
/// originals can be paired. The first copies of two files then have the same key, and so on.
pub(super) fn set_aside(files: &mut [SourceRows]) {
    if files.iter().all(|it| it.copies.is_empty()) {
        return;
    }
    let mut repeating_files = BTreeMap::<_, usize>::new();
    let keyed = files.iter().filter(|it| it.shares_subjects);
    for (key, _) in keyed
        .flat_map(SourceRows::key_counts)
        .filter(|(_, count)| *count > 1)
    {
        *repeating_files.entry(key.to_owned()).or_default() += 1;
    }
    for file in files {
        for (index, number) in file.copies.values().flat_map(|it| it.iter().zip(1..)) {
            if let Some(thing) = file.things.get_mut(*index)
                && repeating_files.get(&thing.key) > Some(&1)
            {
                thing.key = format!("{}{COPY_MARK}{number}", thing.key);
                thing.first_subject.clone_from(&thing.key);
                thing.subject.clone_from(&thing.key);
            }
        }
    }
}

/// Keeps the copies in a file from being matched.
pub(super) fn hide(file: &mut SourceRows) {
    for index in file.copies.values().flatten() {
        if let Some(thing) = file.things.get_mut(*index) {
            thing.cells.clear();
        }
    }
}

/// Adds the pairs of the hidden copies. Those of joined rows are joined in their order, and each
/// looks up the partners of its original, including those that a person has confirmed.
pub(super) fn follow_originals(
    files: &[SourceRows],
    known: &KnownRows,
    joins: &mut Vec<ProposedAlias>,
    look_ups: &mut Vec<ProposedAlias>,
) {
    let mut copies = BTreeMap::new();
    for file in files.iter().filter(|it| !it.shares_subjects) {
        let subject = |index: &usize| Some(file.things.get(*index)?.subject.as_str());
        copies.extend(file.copies.iter().filter_map(|(original, all)| {
            Some((
                subject(original)?,
                Vec::from_iter(all.iter().filter_map(subject)),
            ))
        }));
    }
    if copies.is_empty() {
        return;
    }
    let copies_of = |subject: &str| copies.get(subject).into_iter().flatten().copied();
    let refused = BTreeSet::from_iter(names(&known.refused, AliasKind::Subject));
    let like = |pair: &ProposedAlias, [from, to]: [&str; 2]| {
        let is_refused = refused.contains(&[from, to]) || refused.contains(&[to, from]);
        (!is_refused).then(|| ProposedAlias {
            from: from.to_owned(),
            to: to.to_owned(),
            ..pair.clone()
        })
    };
    for pair in look_ups.clone() {
        look_ups.extend(copies_of(&pair.to).filter_map(|it| like(&pair, [&pair.from, it])));
    }
    let confirmed = || names(&known.joined, AliasKind::Subject);
    // A copy that a person has joined to a row takes no other partner.
    let settled = BTreeSet::from_iter(confirmed().flatten());
    let mut originals = joins.clone();
    originals.extend(confirmed().map(|[from, to]| ProposedAlias {
        from: from.to_owned(),
        to: to.to_owned(),
        score: 1.0,
        reason: JOINED_BY_PERSON.to_owned(),
    }));
    let groups: JoinedNames = originals.iter().map(|it| [&*it.from, &*it.to]).collect();
    let mut seen = BTreeSet::new();
    let mut firsts = BTreeMap::new();
    for pair in &originals {
        let sides = [[&pair.to, &pair.from], [&pair.from, &pair.to]];
        for [original, partner] in sides.into_iter().filter(|[it, _]| seen.insert(*it)) {
            let open = copies_of(original).filter(|it| !settled.contains(it));
            for (place, copy) in open.enumerate() {
                let first = *firsts.entry((groups.root(original), place)).or_insert(copy);
                match first == copy {
                    true => look_ups.extend(like(pair, [partner, copy])),
                    false => joins.extend(like(pair, [copy, first])),
                }
            }
        }
    }
}
