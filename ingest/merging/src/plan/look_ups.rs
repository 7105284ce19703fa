//! Finds the files whose rows look up those of another file, as orders look up customers. No I/O.

use super::MergeSettings;
use super::drafting::DraftedFile;
use super::foreign_keys::{KeyNames, NamedTable, PossibleReference, letters};
use crate::rows::shared_key::are_many_repeats;
use intake::is_id;
use matching::SourceColumn;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// A file whose rows refer to those of another. Files are given by their indexes in the plan.
#[derive(Clone)]
pub(super) struct FileLookUp {
    pub(super) from: usize,
    pub(super) to: usize,
    links: Vec<LinkedColumns>,
    /// Whether the looked-up file has no part in the shared key, which the other may then keep.
    pub(super) is_beside_key: bool,
}

/// A column that refers to another file, and the column of that file which has the same values.
#[derive(Clone)]
struct LinkedColumns {
    /// What the columns have in common with those of other look-ups that get the same predicate.
    label: String,
    /// The names of the referring column and of the other.
    names: [String; 2],
}

/// One file, as its table and its mapping describe it.
struct SurveyedTable<'a> {
    table: &'a NamedTable<'a>,
    drafted: &'a DraftedFile,
    /// The columns of the shared key.
    key: Vec<&'a str>,
    /// Whether the file has an id of its own beside the shared key.
    has_own_id: bool,
}

/// Lists the look-ups in which a new file takes part.
pub(super) fn find(
    tables: &[NamedTable<'_>],
    files: &[DraftedFile],
    names: &[KeyNames],
    references: &[PossibleReference<'_>],
    settings: &MergeSettings,
) -> Vec<FileLookUp> {
    let all = tables.iter().zip(files).zip(names);
    let all = all.map(|((table, drafted), names)| SurveyedTable {
        table,
        drafted,
        key: drafted.file.shared_key(&settings.prefix),
        has_own_id: names.has_foreign_key,
    });
    let all = Vec::from_iter(all);
    let mut found = Vec::new();
    for to in all.iter().filter(|it| it.has_row_for_each_thing()) {
        for from in all
            .iter()
            .filter(|it| it.drafted.number != to.drafted.number)
        {
            let by_reference = settings.look_ups && settings.look_ups_by_reference;
            let guessed = (by_reference && from.has_row_for_each_thing())
                .then(|| from.by_shared_key(to).or_else(|| from.by_equal_name(to)));
            let links = from.by_file_name(to, references).or(guessed.flatten());
            let links = links.filter(|_| from.drafted.is_new || to.drafted.is_new);
            found.extend(links.map(|links| FileLookUp {
                from: from.drafted.number,
                to: to.drafted.number,
                links,
                is_beside_key: by_reference && to.key.is_empty(),
            }));
        }
    }
    found.extend(of_other_parts(&found, &all));
    without_clashes(without_circles(found, files), files)
}

/// The look-ups of the files that have the same columns as a looked-up one, as the customers of
/// another region have. A bare `id` may be that of other things.
fn of_other_parts(found: &[FileLookUp], all: &[SurveyedTable<'_>]) -> Vec<FileLookUp> {
    let mut further = Vec::<FileLookUp>::new();
    for look_up in found.iter().filter(|it| it.is_beside_key) {
        let ([link], Some(target)) = (look_up.links.as_slice(), all.get(look_up.to)) else {
            continue;
        };
        let [_, id] = &link.names;
        for (to, part) in all.iter().enumerate().filter(|_| letters(id) != "id") {
            let is_known = |it: &FileLookUp| (it.from, it.to) == (look_up.from, to);
            if part.table.table.columns == target.table.table.columns
                && part.drafted.is_new
                && part.key.is_empty()
                && part.table.unique_values(id).is_some()
                && !found.iter().chain(&further).any(is_known)
            {
                further.push(FileLookUp {
                    to,
                    ..look_up.clone()
                });
            }
        }
    }
    further
}

/// Leaves out the look-ups that would give one row two ids in one column.
fn without_clashes(found: Vec<FileLookUp>, files: &[DraftedFile]) -> Vec<FileLookUp> {
    // The plan may have one predicate for the ids of customers and of products.
    let planned = |it: &FileLookUp| it.predicates(files.get(it.to).filter(|to| !to.is_new)?);
    let shares_predicate = |one: &FileLookUp, other: &FileLookUp| {
        one.from == other.from
            && one.label() != other.label()
            && planned(one).is_some_and(|it| Some(it) == planned(other))
    };
    // Both an order's customer and its product may have a country. The earlier file looks it up.
    let meet_in_a_row = |one: usize, other: usize| {
        found.iter().filter(|it| it.to == one).any(|first| {
            let mut beside = found.iter().filter(|it| it.from == first.from);
            beside.any(|it| it.to == other && it.label() != first.label())
        })
    };
    let is_looked_up_by = |to, from| found.iter().any(|it| (it.from, it.to) == (from, to));
    let comes_second = |one: &FileLookUp, other: &FileLookUp| {
        one.to == other.to
            && other.from < one.from
            && !is_looked_up_by(other.from, one.from)
            && !is_looked_up_by(one.from, other.from)
            && meet_in_a_row(one.from, other.from)
    };
    let clashes = |one| {
        found
            .iter()
            .any(|it| shares_predicate(one, it) || comes_second(one, it))
    };
    found.iter().filter(|it| !clashes(it)).cloned().collect()
}

/// Leaves out the look-ups that would close a circle, as that of a department's manager does if
/// employees look up departments. Those of longer files stay.
fn without_circles(mut found: Vec<FileLookUp>, files: &[DraftedFile]) -> Vec<FileLookUp> {
    let mut pairs = Vec::from_iter(found.iter().map(|it| [it.from, it.to]));
    pairs.sort_by_cached_key(|[from, _]| Reverse(files.get(*from).map(|it| it.keys().len())));
    let mut kept = BTreeSet::new();
    for [from, to] in pairs {
        let mut reached = BTreeSet::from([to]);
        for _ in files {
            let steps = kept
                .iter()
                .filter(|[from, _]: &&[_; 2]| reached.contains(from));
            reached.extend(Vec::from_iter(steps.map(|[_, to]| *to)));
        }
        kept.extend((!reached.contains(&from)).then_some([from, to]));
    }
    found.retain(|it| kept.contains(&[it.from, it.to]));
    found
}

/// Notes the roles that the plan's earlier look-ups give to its files, so that their new columns
/// stay apart as their first ones did. `found` are the look-ups of the new files.
pub(super) fn note_planned(
    files: &[DraftedFile],
    found: &[FileLookUp],
    prefix: &str,
    names: &mut [KeyNames],
) {
    let looked_up = files
        .iter()
        .filter(|it| it.file.place.looked_up_by.is_some());
    for target in looked_up {
        let predicates = Vec::from_iter(target.file.place.link_predicates());
        let own = letters(&predicates.concat());
        let is_alike = |it: &&FileLookUp| it.to == target.number || it.referring_letters() == own;
        let label = found
            .iter()
            .find(is_alike)
            .map_or(own.clone(), FileLookUp::label);
        for (file, names) in files.iter().zip(&mut *names) {
            let has_ids = !file.is_new && predicates.iter().all(|it| file.values.contains_key(*it));
            if file.number == target.number || adds_rows_to(file, target, prefix, names) {
                names.note_looked_up(label.clone());
            } else if has_ids && file.file.place.looked_up_by.is_none() {
                names.note_referring(false);
            }
        }
    }
}

/// Whether a new file lists the same things as a looked-up one of the plan, by their shared key.
pub(super) fn adds_rows_to(
    file: &DraftedFile,
    target: &DraftedFile,
    prefix: &str,
    names: &KeyNames,
) -> bool {
    let key = target.file.shared_key(prefix);
    let rules = &target.file.mapping.columns;
    let predicates = key.iter().map(|it| rules.get(*it)?.predicate.as_deref());
    file.is_new
        && !target.is_new
        && !key.is_empty()
        && predicates.eq(target.file.place.link_predicates().map(Some))
        && !file.file.shared_key(prefix).is_empty()
        && !names.has_foreign_key
        && file.file.mapping.has_row_for_each_thing()
        && !are_many_repeats(file.keys())
}

/// Takes the columns that link two files out of `groups`, and returns groups of just those.
pub(super) fn take_links(
    look_ups: &[FileLookUp],
    files: &[DraftedFile],
    groups: &mut [Vec<SourceColumn>],
) -> Vec<Vec<SourceColumn>> {
    let mut linked = BTreeMap::<_, Vec<_>>::new();
    for look_up in look_ups {
        for LinkedColumns { label, names } in &look_up.links {
            let sides = [look_up.from, look_up.to].map(|it| files.get(it));
            for (file, name) in sides.into_iter().flatten().zip(names) {
                let own = file.columns.iter().find(|it| it.names.contains(name));
                let is_own = |it: &mut SourceColumn| {
                    it.source == file.file.source()
                        && own.is_some_and(|own| own.predicate == it.name)
                };
                let taken = groups.iter_mut().flat_map(|it| it.extract_if(.., is_own));
                linked
                    .entry(label)
                    .or_default()
                    .extend(taken.map(|column| SourceColumn {
                        differences: Vec::new(),
                        ..column
                    }));
            }
        }
    }
    linked.into_values().collect()
}

impl FileLookUp {
    /// The predicates of the linked columns in `target`, as `looked_up_by` lists them.
    pub(super) fn predicates(&self, target: &DraftedFile) -> Option<String> {
        let rules = &target.file.mapping.columns;
        let predicates = self.links.iter().map(|link| {
            let [_, name] = &link.names;
            rules.get(name)?.predicate.as_deref()
        });
        Some(predicates.collect::<Option<Vec<_>>>()?.join(","))
    }

    /// The letters in the names of the referring columns.
    fn referring_letters(&self) -> String {
        self.links.iter().map(|it| letters(&it.names[0])).collect()
    }

    /// A name for the kind of rows that are looked up.
    pub(super) fn label(&self) -> String {
        self.links.iter().map(|it| it.label.as_str()).collect()
    }
}

impl SurveyedTable<'_> {
    fn has_row_for_each_thing(&self) -> bool {
        self.drafted.file.mapping.has_row_for_each_thing()
    }

    /// A column like `customer_id` refers to the `id` of a file like `customers.csv`.
    fn by_file_name(
        &self,
        to: &Self,
        references: &[PossibleReference<'_>],
    ) -> Option<Vec<LinkedColumns>> {
        let mut references = references.iter();
        let column = references.find_map(|it| it.column_between([self.table, to.table]))?;
        Some(vec![LinkedColumns::named([column, to.table.column("id")?])])
    }

    /// Many rows repeat a shared key that identifies the rows of the other file.
    fn by_shared_key(&self, to: &Self) -> Option<Vec<LinkedColumns>> {
        let [own, other] = [self, to].map(|it| it.drafted.keys());
        let is_event = self.has_own_id && BTreeSet::from_iter(&own).len() < own.len();
        let refers = self.drafted.is_new
            && !self.key.is_empty()
            && self.key.len() == to.key.len()
            && (is_event || are_many_repeats(own))
            && !to.has_own_id
            && !are_many_repeats(other);
        let pairs = self.key.iter().zip(&to.key).enumerate();
        let links = pairs.map(|(place, (own, other))| LinkedColumns {
            label: place.to_string(),
            names: [own, other].map(|it| (*it).to_owned()),
        });
        refers.then(|| links.collect())
    }

    /// Many rows repeat an id like `supplierID`, which the other file has once. If that file is
    /// named after the id, it is enough that this file has the shared key.
    fn by_equal_name(&self, to: &Self) -> Option<Vec<LinkedColumns>> {
        let columns = self.table.table.columns.iter();
        let columns = columns.filter(|it| to.key.is_empty() && !self.key.contains(&&***it));
        let ids = columns.filter(|it| is_id(it) && letters(it).len() > "id".len());
        let mut pairs = ids.filter_map(|own| {
            let mut others = to.table.table.columns.iter();
            Some([&**own, &**others.find(|it| letters(it) == letters(own))?])
        });
        let found = pairs.find(|[own, other]| {
            let thing = letters(own);
            let thing = thing.strip_suffix("id").unwrap_or(&thing);
            let is_named = to.table.is_named_after(thing) && !self.table.is_named_after(thing);
            let ids = match is_named && !are_many_repeats(to.table.values(other)) {
                true => Some(to.table.values(other).collect()),
                false => to.table.unique_values(other),
            };
            ids.is_some_and(|it| self.table.is_mostly_in(own, &it))
                && (is_named && !self.key.is_empty() || are_many_repeats(self.table.values(own)))
        });
        Some(vec![LinkedColumns::named(found?)])
    }
}

impl LinkedColumns {
    fn named(names: [&str; 2]) -> Self {
        Self {
            label: letters(names[0]),
            names: names.map(str::to_owned),
        }
    }
}
