//! Says which rows of the resolved table look up which, and which columns they take. No I/O.
//!
//! A row looks up the row that its own resolved cell names. So the database's decisions, aliases
//! and periods apply to look-ups as to any other cell.
//!
//! A person may join a customer to one order. That row then has the columns of both files, and her
//! other orders take only those of hers.

use super::MatchedRows;
use super::references::FileLink;
use std::collections::{BTreeMap, BTreeSet};

/// Indexes of files in the plan.
type FileSet = BTreeSet<usize>;

/// A row of the table that the database has resolved.
pub trait ResolvedRow {
    /// The subject under which the database shows the row.
    fn subject(&self) -> &str;
    /// The name of the row's period; empty if it has none.
    fn period(&self) -> &str;
    /// The text of the row's cell for a predicate, unless that is empty.
    fn text(&self, predicate: &str) -> Option<String>;
}

/// A row that another looks up.
#[derive(Debug)]
pub struct TakenRow {
    /// The row's index in the table.
    pub index: usize,
    /// The files whose columns it passes on.
    files: FileSet,
}

/// The look-ups among the rows of a table.
#[derive(Debug)]
pub struct LookedUpRows {
    /// For each row, the rows that it looks up, the nearest first. `None` if the row is shown only
    /// within others.
    pub by_host: Vec<Option<Vec<TakenRow>>>,
    /// For each column of any file, the files that pass it on.
    passing_files: BTreeMap<String, FileSet>,
}

/// Follows the look-ups of a table's rows. It names each group of joined subjects by its root.
struct LookUpSearch<'t, Row> {
    matched: &'t MatchedRows,
    rows: &'t [Row],
    /// The index of each row, by its group and its period.
    indexes: BTreeMap<[&'t str; 2], usize>,
    /// The files that state cells of each group.
    files: BTreeMap<&'t str, FileSet>,
    /// The rows that matching has found for each group, each as its file and its subject.
    found: BTreeMap<&'t str, Vec<(usize, &'t str)>>,
}

/// The look-ups of one row so far. It takes at most one row from each file.
struct HostRow<'t, Row> {
    row: &'t Row,
    files: FileSet,
    taken: Vec<TakenRow>,
}

impl MatchedRows {
    /// Whether any row is stored once, and may be shown in the rows that look it up.
    pub fn has_references(&self) -> bool {
        !self.references.is_empty() || !self.links.is_empty()
    }

    /// Finds the look-ups among the `rows` of the table, and keeps them for the crosswalk.
    pub fn look_up_in(&mut self, rows: &[impl ResolvedRow]) -> LookedUpRows {
        let by_host = LookUpSearch::of(self, rows).by_host();
        self.references = self.shown_references(rows, &by_host);
        let mut passing_files = BTreeMap::<_, FileSet>::new();
        for (place, file) in self.files.iter().enumerate() {
            for predicate in &file.predicates {
                let files = passing_files.entry(self.columns.root(predicate).to_owned());
                let is_passed = file.passed_predicates().any(|it| it == predicate);
                files.or_default().extend(is_passed.then_some(place));
            }
        }
        LookedUpRows {
            by_host,
            passing_files,
        }
    }

    /// Maps each looked-up subject to those in whose rows the table shows it.
    fn shown_references(
        &self,
        rows: &[impl ResolvedRow],
        by_host: &[Option<Vec<TakenRow>>],
    ) -> BTreeMap<String, Vec<String>> {
        let root = |subject| self.groups.root(subject);
        let mut shown = BTreeMap::<_, BTreeMap<_, _>>::new();
        for (host, taken) in rows.iter().map(ResolvedRow::subject).zip(by_host) {
            for TakenRow { index, files } in taken.iter().flatten() {
                let target = rows.get(*index).map_or("", |it| root(it.subject()));
                for file in files {
                    let hosts = shown.entry((*file, target)).or_default();
                    hosts.insert(root(host), host);
                }
            }
        }
        let mut references = BTreeMap::new();
        for (file, subject) in self.stored_subjects() {
            let Some(mut hosts) = shown.remove(&(file, root(subject))) else {
                continue;
            };
            // The crosswalk finds the reason of a look-up by the subject that made it.
            for host in self.references.get(subject).into_iter().flatten() {
                if root(host) == root(subject) || hosts.contains_key(root(host)) {
                    hosts.insert(root(host), host);
                }
            }
            let subjects = hosts.values().map(|it| (*it).to_owned());
            references.insert(subject.to_owned(), subjects.collect());
            shown.insert((file, root(subject)), hosts);
        }
        references
    }

    /// Yields each subject that has cells, with the index of a file that states them.
    fn stored_subjects(&self) -> impl Iterator<Item = (usize, &str)> {
        self.files.iter().enumerate().flat_map(|(place, file)| {
            let subjects = file.things.iter().flat_map(|it| it.stored_under());
            subjects.map(move |it| (place, it.as_str()))
        })
    }
}

impl LookedUpRows {
    /// Whether a row passes on its cell for a predicate. It passes on one that no file has, such as
    /// a decided one.
    pub fn passes(&self, row: &TakenRow, predicate: &str) -> bool {
        let passing = self.passing_files.get(predicate);
        passing.is_none_or(|it| !it.is_disjoint(&row.files))
    }
}

impl<'t, Row: ResolvedRow> LookUpSearch<'t, Row> {
    fn of(matched: &'t MatchedRows, rows: &'t [Row]) -> Self {
        let root = |subject| matched.groups.root(subject);
        let names = rows.iter().map(|it| [root(it.subject()), it.period()]);
        let mut this = Self {
            matched,
            rows,
            indexes: names.zip(0..).collect(),
            files: BTreeMap::new(),
            found: BTreeMap::new(),
        };
        for (file, subject) in matched.stored_subjects() {
            this.files.entry(root(subject)).or_default().insert(file);
            for host in matched.references.get(subject).into_iter().flatten() {
                let found = this.found.entry(root(host)).or_default();
                found.push((file, subject));
            }
        }
        this
    }

    fn text(&self, row: &Row, predicate: &str) -> Option<String> {
        row.text(self.matched.columns.root(predicate))
    }

    fn by_host(&self) -> Vec<Option<Vec<TakenRow>>> {
        let all = Vec::from_iter(self.rows.iter().map(|row| self.taken_by(row)));
        // Rows that look up only each other stay in the table.
        let inner = self.taken_whole(all.iter());
        let outer = all.iter().enumerate().filter(|(at, _)| !inner.contains(at));
        let hidden = self.taken_whole(outer.map(|(_, taken)| taken));
        let all = all.into_iter().enumerate();
        all.map(|(at, taken)| (!hidden.contains(&at)).then_some(taken))
            .collect()
    }

    /// The indexes of the rows from which these hosts take the columns of all files.
    fn taken_whole<'h>(&self, hosts: impl Iterator<Item = &'h Vec<TakenRow>>) -> BTreeSet<usize> {
        let mut taken = BTreeMap::<_, FileSet>::new();
        for TakenRow { index, files } in hosts.flatten() {
            taken.entry(*index).or_default().extend(files);
        }
        taken.retain(|index, files| {
            (self.rows.get(*index)).is_some_and(|row| *files == self.files_of(row.subject()))
        });
        taken.into_keys().collect()
    }

    fn files_of(&self, subject: &str) -> FileSet {
        let files = self.files.get(self.matched.groups.root(subject));
        files.cloned().unwrap_or_default()
    }

    fn taken_by(&self, row: &'t Row) -> Vec<TakenRow> {
        let own = self.files_of(row.subject());
        let mut host = HostRow {
            row,
            files: own.clone(),
            taken: Vec::new(),
        };
        self.follow_links(row, &own, &mut host);
        let found = self.found.get(self.matched.groups.root(row.subject()));
        for (file, subject) in found.into_iter().flatten() {
            let is_linked = |link: &FileLink| link.to == *file && host.files.contains(&link.from);
            if !self.matched.links.iter().any(is_linked) {
                self.take(&[(*file, subject)], &mut host);
            }
        }
        host.taken
    }

    /// Lets `host` take the rows to which these `files` of `row` refer. An id is the one that the
    /// table shows, which may be that of a nearer row.
    fn follow_links(&self, row: &Row, files: &FileSet, host: &mut HostRow<'t, Row>) {
        let taken = host.taken.iter().filter_map(|it| self.rows.get(it.index));
        let nearest_first = Vec::from_iter([host.row].into_iter().chain(taken));
        let shown = |name: &String| {
            let mut rows = nearest_first.iter().filter(|it| !self.is_own_id(it, name));
            rows.find_map(|it| self.text(it, name))
        };
        let is_refused = |row: &Row, target: &str| {
            let pair = [row.subject(), target].map(|it| self.matched.groups.root(it).to_owned());
            self.matched.refused.contains(&pair)
        };
        let links = self.matched.links.iter();
        let targets = links
            .filter(|it| files.contains(&it.from))
            .filter_map(|link| {
                let id = link
                    .predicates
                    .iter()
                    .map(shown)
                    .collect::<Option<Vec<_>>>()?;
                let target = link.row_of(&id)?;
                let is_taken = !is_refused(row, target) && !is_refused(host.row, target);
                is_taken.then_some((link.to, target))
            });
        self.take(&Vec::from_iter(targets), host);
    }

    /// Whether `row` has only an id of its own under a predicate. A plan may use one predicate for
    /// the ids of several kinds of things.
    fn is_own_id(&self, row: &Row, predicate: &String) -> bool {
        let MatchedRows { files, links, .. } = self.matched;
        let own = self.files_of(row.subject());
        let refers = |it: &FileLink| own.contains(&it.from) && it.predicates.contains(predicate);
        let mut own_files = own.iter().filter_map(|it| files.get(*it));
        own_files.any(|it| it.key_predicates.contains(predicate)) && !links.iter().any(refers)
    }

    /// Lets `host` take rows, each given by its file and its subject, and then those that they look
    /// up. It takes the row of its own period, or else the undated one.
    fn take(&self, targets: &[(usize, &str)], host: &mut HostRow<'t, Row>) {
        let kind = |file: &usize| {
            let predicates = self.matched.files.get(*file).map(|it| &it.looked_up_by);
            predicates.filter(|it| !it.is_empty())
        };
        let mut further = Vec::new();
        for (file, subject) in targets {
            let group = self.matched.groups.root(subject);
            let index = |period| self.indexes.get(&[group, period]).copied();
            let index = index(host.row.period()).or_else(|| index(""));
            let all = self.files_of(subject);
            let mut files = &all - &host.files;
            // A customer may be joined to another order, and so to its product and its shipment.
            files.retain(|it| match kind(file).zip(kind(it)) {
                Some((one, other)) => one == other,
                None => it == file || all.is_disjoint(&host.files),
            });
            if let Some(index) = index.filter(|_| files.contains(file)) {
                host.files.extend(&files);
                further.extend(self.rows.get(index).map(|row| (row, files.clone())));
                host.taken.push(TakenRow { index, files });
            }
        }
        for (row, files) in further {
            self.follow_links(row, &files, host);
        }
    }
}
