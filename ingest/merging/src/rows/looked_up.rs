//! Says which rows of the database look up which, and which columns they take from them.
//!
//! A person may join a customer to one order. That row then has the columns of both files, and her
//! other orders take only those of hers.

use super::MatchedRows;
use std::collections::{BTreeMap, BTreeSet};

/// The look-ups among the rows of the database, by the subjects under which it shows them.
#[derive(Debug, Default)]
pub struct LookedUpRows<'t> {
    /// For each row that looks up others, those rows, each with the files in which it is looked up.
    by_host: BTreeMap<&'t str, BTreeMap<&'t str, BTreeSet<usize>>>,
    /// For each column of any file, the files that pass it on.
    passing_files: BTreeMap<&'t str, BTreeSet<usize>>,
}

impl MatchedRows {
    /// The look-ups among the rows that the database shows under the subjects `ids`.
    pub fn looked_up_rows<'t>(&'t self, ids: impl Iterator<Item = &'t str>) -> LookedUpRows<'t> {
        let ids = BTreeMap::from_iter(ids.map(|id| (self.groups.root(id), id)));
        let id = |subject: &String| ids.get(self.groups.root(subject)).copied();
        let mut rows = LookedUpRows::default();
        for (place, file) in self.files.iter().enumerate() {
            for predicate in &file.predicates {
                let column = self.columns.root(predicate);
                let is_passed = file.passed_predicates().any(|it| it == predicate);
                let files = rows.passing_files.entry(column).or_default();
                files.extend(is_passed.then_some(place));
            }
            for subject in file.things.iter().flat_map(|it| it.stored_under()) {
                let hosts = self.references.get(subject).into_iter().flatten();
                for (host, target) in hosts.filter_map(|host| id(host).zip(id(subject))) {
                    let targets = rows.by_host.entry(host).or_default();
                    targets.entry(target).or_default().insert(place);
                }
            }
        }
        rows
    }
}

impl<'t> LookedUpRows<'t> {
    /// The rows that any row looks up.
    pub fn targets(&self) -> BTreeSet<&'t str> {
        (self.by_host.values().flat_map(BTreeMap::keys).copied()).collect()
    }

    /// Whether a looked-up row is joined to a row that looks it up, and so is a row of the table.
    pub fn is_own_host(&self, id: &str) -> bool {
        self.by_host.get(id).is_some_and(|it| it.contains_key(id))
    }

    /// Yields the rows that `host` looks up, each with a test of whether it takes the column of a
    /// predicate. It takes one that no file has, such as a decided one.
    pub fn of(&self, host: &str) -> impl Iterator<Item = (&'t str, impl Fn(&str) -> bool)> {
        let targets = self.by_host.get(host).into_iter().flatten();
        targets.map(move |(target, files)| {
            let takes = move |predicate: &str| {
                let passing = self.passing_files.get(predicate);
                passing.is_none_or(|it| !it.is_disjoint(files))
            };
            (*target, takes)
        })
    }
}
