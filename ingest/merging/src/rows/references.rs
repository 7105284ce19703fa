//! Looks up rows by the column that the plan names under `looked_up_by`.
//!
//! That column alone decides between the two files, since their rows describe different kinds of
//! things, and any other likeness is chance.

use super::KnownRows;
use super::shared_key::key_value;
use super::source::{SourceRows, SourceThing};
use crate::aliases::{AliasKind, names};
use matching::{ProposedAlias, StatedValue};
use std::collections::{BTreeMap, BTreeSet};

/// The look-ups that the plan asks for.
#[derive(Default)]
pub(super) struct PlannedLookUps {
    pub(super) pairs: Vec<ProposedAlias>,
    /// The subject prefixes of each two files of which one refers to the other.
    prefixes: Vec<[String; 2]>,
}

impl PlannedLookUps {
    pub(super) fn of(files: &[SourceRows], known: &KnownRows) -> Self {
        let refused = BTreeSet::from_iter(names(&known.refused, AliasKind::Subject));
        let own = || files.iter().filter(|it| !it.shares_subjects);
        let mut this = Self::default();
        for (target, predicate) in own().filter_map(|it| Some((it, it.looked_up_by.as_ref()?))) {
            // An id that several rows have names none of them.
            let mut by_id = BTreeMap::new();
            for (id, subject) in ids(target, predicate) {
                by_id
                    .entry(id)
                    .and_modify(|it| *it = None)
                    .or_insert(Some(subject));
            }
            for file in own().filter(|it| it.source != target.source && refers(it, predicate)) {
                this.prefixes
                    .push([target, file].map(|it| it.prefix.clone()));
                this.pairs
                    .extend(ids(file, predicate).filter_map(|(id, to)| {
                        let from = (*by_id.get(&id)?)?;
                        let is_refused =
                            refused.contains(&[from, to]) || refused.contains(&[to, from]);
                        (!is_refused).then(|| ProposedAlias {
                            from: from.to_owned(),
                            to: to.to_owned(),
                            score: 1.0,
                            reason: format!("same: {predicate}"),
                        })
                    }));
            }
        }
        this
    }

    /// Whether the plan decides between the files of a pair, so that matching does not.
    pub(super) fn overrules(&self, pair: &ProposedAlias) -> bool {
        let has = |prefix: &String| pair.from.starts_with(prefix) || pair.to.starts_with(prefix);
        self.prefixes.iter().any(|both| both.iter().all(has))
    }
}

/// Whether a file has ids under `predicate`, and they do not name its own rows.
fn refers(file: &SourceRows, predicate: &str) -> bool {
    let are_own =
        file.key_predicates.iter().eq([predicate]) && file.key_counts().values().all(|it| *it == 1);
    !are_own
        && file.looked_up_by.as_deref() != Some(predicate)
        && ids(file, predicate).next().is_some()
}

/// Each thing's value for a predicate, with its subject.
fn ids<'f>(file: &'f SourceRows, predicate: &'f str) -> impl Iterator<Item = (String, &'f str)> {
    file.things
        .iter()
        .filter_map(move |SourceThing { cells, subject, .. }| {
            let cell = cells.iter().find(|it| &*it.predicate == predicate)?;
            let id = match cell.value.stated() {
                StatedValue::Text(text) => key_value(text),
                StatedValue::Number(number) => key_value(&number.to_string()),
            };
            Some((id, subject.as_str()))
        })
}
