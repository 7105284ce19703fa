//! Turns the matched pairs into aliases and look-ups.
//!
//! A merged row is shown under one of its subjects, its id. It keeps the id that it had, even if
//! the row from which the id came is gone.

use super::references::FileLink;
use super::source::SourceRows;
use crate::aliases::{AliasKind, NamePair};
use matching::{JoinedNames, ProposedAlias};
use std::collections::{BTreeMap, BTreeSet};

/// The subjects that have cells, each with the indexes of the files that state them.
pub(super) struct StoredSubjects<'a>(BTreeMap<&'a str, BTreeSet<usize>>);

/// The ids that rows had before this run.
pub(super) struct FormerIds<'a> {
    /// The id of each subject that an alias of the merge joined to another.
    pub(super) of_joined: BTreeMap<&'a str, &'a str>,
    /// Whether a subject had cells.
    pub(super) existed: &'a dyn Fn(&str) -> bool,
}

/// The rows that are joined one to one, by this merge or by people.
pub(super) struct RowGroups<'a> {
    files: &'a [SourceRows],
    subjects: StoredSubjects<'a>,
    by_people: &'a JoinedNames,
    /// The subjects that the merge joins. Each stands for those that people have joined to it.
    by_merge: JoinedNames,
}

impl<'a> RowGroups<'a> {
    /// Joins the pairs, which come best first. Two values of the shared key are never joined.
    pub(super) fn of(
        files: &'a [SourceRows],
        by_people: &'a JoinedNames,
        pairs: &mut Vec<ProposedAlias>,
    ) -> Self {
        let mut subjects = BTreeMap::<_, BTreeSet<_>>::new();
        for (index, file) in files.iter().enumerate() {
            for subject in file.things.iter().flat_map(|it| it.stored_under()) {
                subjects.entry(subject.as_str()).or_default().insert(index);
            }
        }
        let mut this = Self {
            files,
            subjects: StoredSubjects(subjects),
            by_people,
            by_merge: JoinedNames::default(),
        };
        // A pair joins two groups under its second name.
        let mut keyed = BTreeSet::new();
        pairs.retain(|pair| {
            let [from, to] =
                [&pair.from, &pair.to].map(|it| keyed.contains(it) || this.is_keyed(it));
            keyed.extend((from && !to).then(|| pair.to.clone()));
            !(from && to)
        });
        this.by_merge = pairs.iter().map(|it| [&*it.from, &*it.to]).collect();
        this
    }

    /// Whether a subject is built from the shared key.
    pub(super) fn is_keyed(&self, subject: &str) -> bool {
        self.files_of(subject).any(|it| it.is_keyed)
    }

    /// Decides under which rows the looked-up rows are stored. Returns the hosts of each subject
    /// that has any, and leaves only the pairs that took effect. With `as_whole`, a joined row is
    /// looked up with all its members, even if several are of one file.
    pub(super) fn hosts(
        &self,
        pairs: &mut Vec<ProposedAlias>,
        as_whole: bool,
    ) -> BTreeMap<String, Vec<String>> {
        if pairs.is_empty() {
            return BTreeMap::new();
        }
        let mut members = BTreeMap::<_, Vec<_>>::new();
        let mut files = BTreeMap::<_, BTreeSet<usize>>::new();
        for (subject, own) in &self.subjects.0 {
            members
                .entry(self.root(subject))
                .or_default()
                .push((*subject, own));
            files
                .entry(self.root(subject).to_owned())
                .or_default()
                .extend(own);
        }
        let mut hosts = BTreeMap::<String, Vec<String>>::new();
        pairs.retain(|ProposedAlias { from, to, .. }| {
            let mut has_effect = false;
            let before = files.get(self.root(to)).filter(|_| as_whole).cloned();
            let looked_up = members.get(self.root(from)).into_iter().flatten();
            // A person may have joined a customer and a product to one order.
            let kind = self.kind_of(from);
            // If she is joined to another order, that order's shipment is not hers.
            let of_target = files.get(self.root(from));
            let has_sibling = before
                .as_ref()
                .zip(of_target)
                .is_some_and(|(a, b)| !a.is_disjoint(b));
            let looked_up = looked_up.filter(|(it, _)| match kind.zip(self.kind_of(it)) {
                Some((one, other)) => one == other,
                None => !has_sibling || it == from,
            });
            for (subject, own) in looked_up.filter(|_| !(self.is_keyed(from) && self.is_keyed(to)))
            {
                // A row takes one row from each file.
                let present = files.entry(self.root(to).to_owned()).or_default();
                if before.as_ref().unwrap_or(present).is_disjoint(own) {
                    present.extend(*own);
                    hosts
                        .entry((*subject).to_owned())
                        .or_default()
                        .push(to.clone());
                    has_effect = true;
                }
            }
            has_effect
        });
        // A row stays with its group unless all of the group has moved.
        for group in members.values() {
            if !group
                .iter()
                .all(|(subject, _)| hosts.contains_key(*subject))
            {
                for (subject, _) in group {
                    (hosts.get_mut(*subject).into_iter())
                        .for_each(|it| it.push((*subject).to_owned()));
                }
            }
        }
        // A host may itself be looked up, as a customer is by orders while a country is by her.
        for _ in 1..self.files.len() {
            let before = hosts.clone();
            for all in hosts.values_mut() {
                let further = |host| {
                    before
                        .get(host)
                        .map_or(std::slice::from_ref(host), Vec::as_slice)
                };
                *all = Vec::from_iter(BTreeSet::from_iter(all.iter().flat_map(further).cloned()));
            }
        }
        hosts
    }

    /// Keeps a row that has the id of one of its hosts, as a shipment has that of its order, from
    /// the hosts with other ids.
    pub(super) fn leave_to_owners(&self, hosts: &mut BTreeMap<String, Vec<String>>) {
        let mut ids = BTreeMap::new();
        for file in self.files.iter().filter(|_| !hosts.is_empty()) {
            for thing in &file.things {
                let id = (file.id_column.as_deref()).zip(thing.key.strip_prefix(&file.prefix));
                ids.extend(id.map(|it| (&thing.subject, it)));
            }
        }
        for (subject, all) in hosts {
            let Some(own @ (column, _)) = ids.get(subject) else {
                continue;
            };
            if all
                .iter()
                .any(|it| it != subject && ids.get(it) == Some(own))
            {
                all.retain(|it| ids.get(it).is_none_or(|id| id == own || id.0 != *column));
            }
        }
    }

    /// Takes out of `hosts` the subjects that need no copies, since their hosts can refer to them.
    /// Their row must have no periods, unless the `links` to it change over time. Its members with
    /// other hosts must have other columns, which `columns` gives their preferred names.
    pub(super) fn take_references(
        &self,
        hosts: &mut BTreeMap<String, Vec<String>>,
        columns: &JoinedNames,
        links: &[FileLink],
    ) -> BTreeMap<String, Vec<String>> {
        let is_series = |file: &usize| {
            self.files.get(*file).is_some_and(|it| it.has_periods)
                && !links.iter().any(|it| it.to == *file && it.changes)
        };
        let mut rows = BTreeMap::from_iter(hosts.keys().map(|it| (self.root(it), Vec::new())));
        for subject in self.subjects.0.keys().filter(|_| !hosts.is_empty()) {
            if let Some(members) = rows.get_mut(self.root(subject)) {
                members.push(*subject);
            }
        }
        let stays = |subject: &String| hosts.get(subject).is_none_or(|all| all.contains(subject));
        let needs_copies = |subject: &str, members: &[&str]| {
            let own = hosts.get(subject);
            let mut others = members.iter().filter(|it| hosts.get(**it) != own);
            let mut files = self.subjects.0.get(subject).into_iter().flatten();
            files.any(is_series)
                || own.is_some_and(|all| {
                    !all.iter().all(stays)
                        || others.any(|it| self.share_column(subject, it, columns))
                })
        };
        rows.retain(|_, members| members.iter().any(|it| needs_copies(it, members)));
        let copied = BTreeSet::from_iter(rows.into_keys().map(str::to_owned));
        hosts
            .extract_if(.., |subject, _| !copied.contains(self.root(subject)))
            .collect()
    }

    /// Whether a file of `other` has a column that `subject` passes on to the rows that look it up.
    fn share_column(&self, subject: &str, other: &str, columns: &JoinedNames) -> bool {
        let mut passed = self.files_of(subject).flat_map(|file| {
            let is_key = |it: &&String| file.key_predicates.contains(*it);
            file.passed_predicates().filter(move |it| !is_key(it))
        });
        passed.any(|own| {
            let mut others = self.files_of(other).flat_map(|it| &it.predicates);
            others.any(|it| columns.root(it) == columns.root(own))
        })
    }

    /// The predicates by which the plan has other rows refer to `subject`, if there are any.
    fn kind_of(&self, subject: &str) -> Option<&[String]> {
        let mut kinds = self.files_of(subject).map(|it| it.looked_up_by.as_slice());
        kinds.find(|it| !it.is_empty())
    }

    /// The number of subjects that several files state.
    pub(super) fn shared_subjects(&self) -> u64 {
        self.subjects.0.values().filter(|it| it.len() > 1).count() as u64
    }

    /// The aliases that show each row under its id. `is_stored` says whether a subject has cells
    /// after the look-ups. Also returns, for each row whose id is not its first subject, that
    /// subject with the id.
    pub(super) fn aliases(
        &self,
        former: &FormerIds<'_>,
        is_stored: impl Fn(&str) -> bool,
    ) -> (BTreeSet<NamePair>, BTreeMap<String, String>) {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for (subject, files) in self.subjects.0.iter().filter(|(it, _)| is_stored(it)) {
            let rank = (!self.is_keyed(subject), files.first());
            groups
                .entry(self.root(subject))
                .or_default()
                .push((rank, *subject));
        }
        let mut aliases = BTreeSet::new();
        let mut kept = BTreeMap::new();
        let mut inherited = BTreeSet::new();
        for (root, mut group) in groups {
            group.sort_unstable();
            let subjects = Vec::from_iter(group.into_iter().map(|(_, subject)| subject));
            let is_gone =
                |id: &str| !self.subjects.0.contains_key(id) && self.by_people.root(id) == id;
            let ids = subjects.iter().filter_map(|subject| {
                let own = (former.existed)(subject).then_some(*subject);
                former.of_joined.get(subject).copied().or(own)
            });
            let mut ids = ids.filter(|id| self.root(id) == root || is_gone(id));
            let id = ids.find(|id| self.root(id) == root || inherited.insert(*id));
            let first = subjects.first().copied().unwrap_or(root);
            let id = self.by_people.root(id.unwrap_or(first));
            if id != self.by_people.root(first) {
                kept.insert(first.to_owned(), id.to_owned());
            }
            let others = subjects.iter().map(|it| self.by_people.root(it));
            aliases.extend(others.filter(|it| *it != id).map(|from| NamePair {
                kind: AliasKind::Subject,
                from: from.to_owned(),
                to: id.to_owned(),
            }));
        }
        (aliases, kept)
    }

    /// The files that state `subject`.
    fn files_of(&self, subject: &str) -> impl Iterator<Item = &SourceRows> {
        let files = self.subjects.0.get(subject).into_iter().flatten();
        files.filter_map(|it| self.files.get(*it))
    }

    /// One subject that stands for the whole group of `subject`.
    fn root<'s>(&'s self, subject: &'s str) -> &'s str {
        self.by_merge.root(self.by_people.root(subject))
    }
}
