//! Looks up rows by the columns that the plan names under `looked_up_by`.
//!
//! Those columns alone decide between the two files, since their rows describe different kinds of
//! things, and any other likeness is chance.

use super::KnownRows;
use super::shared_key::KeyCase;
use super::source::{SourceRows, SourceThing};
use crate::aliases::{AliasKind, names};
use matching::{ProposedAlias, StatedValue};
use std::collections::{BTreeMap, BTreeSet};

/// The look-ups that the plan asks for.
#[derive(Default)]
pub(super) struct PlannedLookUps {
    pub(super) pairs: Vec<ProposedAlias>,
    /// The ids that name several rows of a file, and so none of them.
    pub(super) ambiguous: BTreeSet<String>,
    /// For each two files of which one refers to the other: the subjects of the latter, and the
    /// prefix of the former.
    decided: Vec<(BTreeSet<String>, String)>,
}

/// The rows of a file that is looked up, by their ids. An id that several rows have names none.
struct RowsById<'f> {
    case: KeyCase,
    as_written: BTreeMap<String, Option<&'f str>>,
    by_value: BTreeMap<String, Option<&'f str>>,
}

impl PlannedLookUps {
    pub(super) fn of(files: &[SourceRows], known: &KnownRows) -> Self {
        let refused = BTreeSet::from_iter(names(&known.refused, AliasKind::Subject));
        let mut this = Self::default();
        for target in files.iter().filter(|it| !it.looked_up_by.is_empty()) {
            let predicates = &target.looked_up_by;
            let rows = RowsById::of(target);
            let others = files.iter().filter(|it| it.source != target.source);
            for file in others.filter(|it| refers(it, predicates)) {
                let subjects = target.things.iter().flat_map(|it| it.stored_under());
                this.decided
                    .push((subjects.cloned().collect(), file.prefix.clone()));
                for (id, to) in ids(file.things.iter(), predicates) {
                    let Some(found) = rows.get(&id) else {
                        continue;
                    };
                    let Some(from) = found else {
                        this.ambiguous.insert(id.join("/"));
                        continue;
                    };
                    let is_refused = refused.contains(&[from, to]) || refused.contains(&[to, from]);
                    this.pairs.extend((!is_refused).then(|| ProposedAlias {
                        from: from.to_owned(),
                        to: to.to_owned(),
                        score: 1.0,
                        reason: format!("same: {}", predicates.join(", ")),
                    }));
                }
            }
        }
        this
    }

    /// Whether the plan decides between the files of a pair, so that matching does not.
    pub(super) fn overrules(&self, pair: &ProposedAlias) -> bool {
        self.decided.iter().any(|(targets, prefix)| {
            let is_between =
                |one: &str, other: &str| targets.contains(one) && other.starts_with(prefix);
            is_between(&pair.from, &pair.to) || is_between(&pair.to, &pair.from)
        })
    }
}

impl<'f> RowsById<'f> {
    fn of(file: &'f SourceRows) -> Self {
        let copies = BTreeSet::from_iter(file.copies.values().flatten());
        let originals = file
            .things
            .iter()
            .enumerate()
            .filter(|(at, _)| !copies.contains(at));
        let ids = Vec::from_iter(ids(originals.map(|(_, it)| it), &file.looked_up_by));
        let written = Vec::from_iter(ids.iter().map(|(id, _)| id.join("/")));
        let case = KeyCase::of(written.iter().map(String::as_str));
        let mut this = Self {
            case,
            as_written: BTreeMap::new(),
            by_value: BTreeMap::new(),
        };
        for (id, subject) in ids {
            let value = this.value_of(&id);
            for entry in [
                this.as_written.entry(id.join("\0")),
                this.by_value.entry(value),
            ] {
                entry.and_modify(|it| *it = None).or_insert(Some(subject));
            }
        }
        this
    }

    fn get(&self, id: &[String]) -> Option<Option<&'f str>> {
        let written = self.as_written.get(&id.join("\0"));
        written
            .or_else(|| self.by_value.get(&self.value_of(id)))
            .copied()
    }

    fn value_of(&self, id: &[String]) -> String {
        Vec::from_iter(id.iter().map(|it| self.case.value_of(it))).join("\0")
    }
}

/// Whether a file has ids under `predicates`, and they do not name its own rows.
fn refers(file: &SourceRows, predicates: &[String]) -> bool {
    let is_key = file.key_predicates == BTreeSet::from_iter(predicates.iter().cloned());
    let are_own = is_key && file.key_counts().values().all(|it| *it == 1);
    !(file.shares_subjects || are_own || file.looked_up_by == predicates)
        && ids(file.things.iter(), predicates).next().is_some()
}

/// The values of `predicates` in each thing that has them all, with the thing's subject.
fn ids<'f>(
    things: impl Iterator<Item = &'f SourceThing>,
    predicates: &[String],
) -> impl Iterator<Item = (Vec<String>, &'f str)> {
    things.filter_map(move |SourceThing { cells, subject, .. }| {
        let value = |predicate: &String| {
            let cell = cells.iter().find(|it| *it.predicate == **predicate)?;
            Some(match cell.value.stated() {
                StatedValue::Text(text) => text.to_owned(),
                StatedValue::Number(number) => number.to_string(),
            })
        };
        Some((
            predicates.iter().map(value).collect::<Option<_>>()?,
            subject.as_str(),
        ))
    })
}
