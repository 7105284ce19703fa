//! Finds the columns that refer to the rows of another file, as the `customer_id` of an order
//! refers to the `id` of a customer. No I/O.
//!
//! Values alone never prove a reference, since any two files may number their rows from 1.

use super::drafting::DraftedFile;
use crate::rows::source::SourceRows;
use intake::{Table, is_id, is_same_name};
use matching::SourceColumn;
use std::collections::{BTreeMap, BTreeSet};

/// One file of a merge, before its key is chosen.
pub(super) struct NamedTable<'a> {
    /// The name of the file without its extension, or of its sheet.
    pub(super) name: String,
    pub(super) table: &'a Table,
}

/// The names that one file uses for keys.
#[derive(Debug, Default)]
pub(super) struct KeyNames {
    /// The names that the columns of the shared key may have in this file.
    pub(super) shared: Vec<String>,
    /// The name by which another file refers to this file's `id`.
    pub(super) of_id: Option<String>,
    /// Whether the shared key refers to another file, while this file has an id of its own.
    pub(super) has_foreign_key: bool,
    role: Option<ReferenceRole>,
}

/// The side that a file has where many rows refer to one. Files with different roles describe
/// different kinds of things.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ReferenceRole {
    Referring,
    /// Holds the name of the referring column.
    ReferredToBy(String),
}

/// A column that has the `id`s of another file, or the same numbers by chance.
pub(super) struct PossibleReference<'a> {
    column: &'a str,
    from: &'a str,
    to: &'a str,
    /// Whether the column is named after the file that it refers to.
    is_named: bool,
    /// Whether it is so named, and its file has other things: it repeats ids, or has its own.
    is_plain: bool,
}

impl KeyNames {
    /// Notes that this file looks up rows. Unless it does so beside the shared key, it builds its
    /// subjects from a key of its own.
    pub(super) fn note_referring(&mut self, is_beside_key: bool) {
        self.shared.retain(|_| is_beside_key);
        self.role.get_or_insert(ReferenceRole::Referring);
    }

    /// Notes that another file looks up this one's rows, by the columns that `label` stands for.
    pub(super) fn note_looked_up(&mut self, label: String) {
        self.role = Some(ReferenceRole::ReferredToBy(label));
    }
}

impl<'a> PossibleReference<'a> {
    /// The referring column, if the rows of the first file plainly refer to those of the second.
    pub(super) fn column_between(&self, [from, to]: [&NamedTable<'_>; 2]) -> Option<&'a str> {
        (self.is_plain && self.from == from.name && self.to == to.name).then_some(self.column)
    }

    /// Whether this is a plain reference to a file that the `shared` key is not meant for. With
    /// `--on id,customer_id`, the `id` of a product is no part of that key. With `--on id` it is.
    pub(super) fn is_beside(
        &self,
        shared: &[String],
        is_one_named_column: bool,
        files: &[NamedTable<'_>],
    ) -> bool {
        let is_of_key = shared.iter().any(|it| is_same_name(it, self.column));
        let is_other_kind = |target: &NamedTable<'_>| match target.columns_among(shared)[..] {
            [] => true,
            [only] => is_same_name(only, "id") && !is_one_named_column,
            _ => target.foreign_key(files, shared).is_some(),
        };
        let mut targets = files.iter().filter(|it| it.name == self.to);
        self.is_plain && !is_of_key && targets.any(is_other_kind)
    }

    /// Says how to join the files by this column.
    pub(super) fn advice(&self) -> String {
        let Self {
            column, from, to, ..
        } = self;
        format!("if {column} in {from} is the id in {to}, use --on id,{column} and a new plan")
    }
}

/// Lists the columns like `customer_id` whose values are mostly in another file's `id`. Those that
/// are named after that file come first.
///
/// Without a shared key, a file that repeats none of the ids may list the same things, unless it
/// has ids of its own and does not resemble the other file.
pub(super) fn possible_references<'a>(
    files: &'a [NamedTable<'a>],
    has_shared_key: bool,
) -> Vec<PossibleReference<'a>> {
    let mut found = Vec::new();
    for to in files.iter().filter(|it| it.column("id").is_some()) {
        for from in files {
            let columns = from.table.columns.iter();
            for column in columns.filter(|it| is_id(it) && to.column(it).is_none()) {
                if let Some(thing) = letters(column).strip_suffix("id")
                    && to
                        .unique_values("id")
                        .is_some_and(|it| from.is_mostly_in(column, &it))
                {
                    let is_named = to.is_named_after(thing);
                    let has_own_things = from.unique_values(column).is_none()
                        || from.column("id").is_some() && (has_shared_key || !from.resembles(to));
                    found.push(PossibleReference {
                        column,
                        from: &from.name,
                        to: &to.name,
                        is_named,
                        is_plain: is_named && has_own_things,
                    });
                }
            }
        }
    }
    found.sort_by_key(|it| !it.is_named);
    found
}

/// Chooses the key names of each file. `shared` has all names of the shared key's columns.
pub(super) fn key_names(
    files: &[NamedTable<'_>],
    shared: &[String],
    references: &[PossibleReference<'_>],
) -> Vec<KeyNames> {
    let foreign = Vec::from_iter(files.iter().map(|it| it.foreign_key(files, shared)));
    // The first name becomes the key's predicate, and `customer_id` says more than `id`.
    let all = foreign.iter().flatten().map(|it| (*it).to_owned());
    let all = Vec::from_iter(all.chain(shared.iter().cloned()));
    let repeated_key = (files.iter().zip(&foreign))
        .find_map(|(file, foreign)| foreign.filter(|it| file.unique_values(it).is_none()));
    let plain = || references.iter().filter(|it| it.is_plain);
    let referring = files.iter().zip(&foreign).filter(|(_, it)| it.is_some());
    let referring = Vec::from_iter(referring.map(|(file, _)| file.name.as_str()));
    let names = files.iter().zip(&foreign).map(|(file, foreign)| {
        let is_referring = foreign.is_some() || plain().any(|it| it.from == file.name);
        let referred_by = plain().find(|it| it.to == file.name).map(|it| it.column);
        let role = match referred_by.or(repeated_key.filter(|_| !is_referring)) {
            Some(column) => Some(ReferenceRole::ReferredToBy(column.to_owned())),
            None => is_referring.then_some(ReferenceRole::Referring),
        };
        let reference = references
            .iter()
            .find(|it| it.is_named && it.to == file.name);
        // The `id` of an order's shipment is no customer's either.
        let refers_to_referring =
            plain().any(|it| it.from == file.name && referring.contains(&it.to));
        KeyNames {
            shared: match foreign {
                Some(name) => vec![(*name).to_owned()],
                None if referred_by.is_some() || refers_to_referring => Vec::new(),
                None => all.clone(),
            },
            of_id: reference.map(|it| it.column.to_owned()),
            has_foreign_key: foreign.is_some(),
            role,
        }
    });
    names.collect()
}

/// Takes each file's own `id` out of a group in which another column, like `customer_id`, is
/// plainly meant for other things. Numbers from 1 agree by chance.
pub(super) fn split_off_own_ids(
    mut group: Vec<SourceColumn>,
    files: &[DraftedFile],
    tables: &[NamedTable<'_>],
) -> Vec<Vec<SourceColumn>> {
    let written = |column: &SourceColumn| {
        let file = files.iter().find(|it| it.file.source() == column.source)?;
        let claimed = file.columns.iter().find(|it| it.predicate == column.name)?;
        Some((tables.get(file.number)?, letters(claimed.names.first()?)))
    };
    let members = Vec::from_iter(group.iter().filter_map(written));
    // Under the name that a plan has made up for another file's own id, like `crm_id`, it would
    // look like a reference to that file.
    let is_made_up = |it: &SourceColumn| it.name == format!("{}_id", it.source.replace('-', "_"));
    let is_for_one_file = group.iter().any(is_made_up) && members.iter().all(|(_, it)| it == "id");
    let apart = group.extract_if(.., |column| {
        if is_for_one_file {
            return column.name == "id";
        }
        written(column).is_some_and(|(own, name)| {
            let is_for_others = |(holder, name): &(&NamedTable<'_>, String)| {
                let thing = name.strip_suffix("id").filter(|it| !it.is_empty());
                thing.is_some_and(|thing| {
                    let is_other_kind =
                        |it: &NamedTable<'_>| it.is_named_after(thing) && !it.resembles(own);
                    !own.is_named_after(thing)
                        && (own.has_id_of(holder) || tables.iter().any(is_other_kind))
                })
            };
            name == "id" && members.iter().any(is_for_others)
        })
    });
    let apart = Vec::from_iter(apart.map(|it| vec![it]));
    [group].into_iter().chain(apart).collect()
}

/// Splits a group of matched columns by the roles of their files, unless it is the key that links
/// them. The `created_at` of an order is not that of its customer.
pub(super) fn split_by_role(
    mut group: Vec<SourceColumn>,
    files: &[SourceRows],
    names: &[KeyNames],
) -> Vec<Vec<SourceColumn>> {
    let file_of = |column: &SourceColumn| {
        files
            .iter()
            .zip(names)
            .find(|(file, _)| file.source == column.source)
    };
    let is_link = |column: &SourceColumn| {
        file_of(column).is_some_and(|(file, names)| {
            (file.is_keyed || names.of_id.is_some()) && file.key_predicates.contains(&column.name)
        })
    };
    if group.iter().any(is_link) {
        // Keys are equal by their values, however they are written.
        group.iter_mut().for_each(|it| it.differences.clear());
        return vec![group];
    }
    let role = |column: &SourceColumn| file_of(column)?.1.role.as_ref();
    let default = group.iter().filter_map(role).max();
    let mut parts = BTreeMap::<_, Vec<_>>::new();
    for column in group {
        parts
            .entry(role(&column).or(default))
            .or_default()
            .push(column);
    }
    parts.into_values().collect()
}

impl NamedTable<'_> {
    /// If this file has two of the `names`, and one is its own id while the other refers to a file
    /// that has only the former, returns the latter.
    fn foreign_key(&self, files: &[Self], names: &[String]) -> Option<&str> {
        let [one, other] = self.columns_among(names).try_into().ok()?;
        files.iter().find_map(|target| {
            let [id] = target.columns_among(names).try_into().ok()?;
            let own = self.column(id)?;
            let foreign = if own == one { other } else { one };
            self.unique_values(own)?;
            let refers = letters(foreign).ends_with(&letters(id)) && is_id(foreign)
                || self.is_mostly_in(foreign, &target.values(id).collect());
            refers.then_some(foreign)
        })
    }

    /// Whether this file has a column that is named after the other, like `order_id`.
    fn has_id_of(&self, other: &Self) -> bool {
        let mut ids = self.table.columns.iter().filter(|it| is_id(it));
        ids.any(|it| {
            letters(it)
                .strip_suffix("id")
                .is_some_and(|it| !it.is_empty() && other.is_named_after(it))
        })
    }

    /// Whether the files share, outside of their ids, the name of a column or several texts.
    fn resembles(&self, other: &Self) -> bool {
        let texts = |file: &Self| {
            let values = file.plain_columns().flat_map(|it| file.values(it));
            BTreeSet::from_iter(values.filter(|it| it.contains(char::is_alphabetic)))
        };
        self.plain_columns().any(|it| other.column(it).is_some())
            || texts(self).intersection(&texts(other)).count() > 1
    }

    fn plain_columns(&self) -> impl Iterator<Item = &str> {
        let columns = self.table.columns.iter().map(|it| &**it);
        columns.filter(|it| !is_id(it))
    }

    pub(super) fn column(&self, name: &str) -> Option<&str> {
        let mut columns = self.table.columns.iter().map(|it| &**it);
        columns.find(|it| is_same_name(it, name))
    }

    fn columns_among(&self, names: &[String]) -> Vec<&str> {
        let columns = self.table.columns.iter().map(|it| &**it);
        columns
            .filter(|it| names.iter().any(|name| is_same_name(it, name)))
            .collect()
    }

    pub(super) fn values(&self, name: &str) -> impl Iterator<Item = String> {
        let texts = self
            .column(name)
            .into_iter()
            .flat_map(|it| self.table.texts(it));
        texts.map(|it| without_groups(it.trim_start_matches('0')).to_lowercase())
    }

    /// The values of a column; `None` if one of them repeats.
    pub(super) fn unique_values(&self, name: &str) -> Option<BTreeSet<String>> {
        let mut seen = BTreeSet::new();
        self.values(name).all(|it| seen.insert(it)).then_some(seen)
    }

    pub(super) fn is_mostly_in(&self, name: &str, ids: &BTreeSet<String>) -> bool {
        let votes = self
            .values(name)
            .map(|it| if ids.contains(&it) { 1 } else { -1 });
        votes.sum::<i64>() > 0
    }

    /// Whether the file's name is `thing` or its plural.
    pub(super) fn is_named_after(&self, thing: &str) -> bool {
        let name = letters(&self.name);
        matches!(name.strip_prefix(thing), Some("" | "s" | "es"))
            || thing
                .strip_suffix('y')
                .is_some_and(|it| name == format!("{it}ies"))
    }
}

/// Removes the marks from a number like `1.000`, whose digits may be in groups of three.
fn without_groups(text: &str) -> String {
    let is_group = |it: &str| it.len() == 3 && it.bytes().all(|it| it.is_ascii_digit());
    match text.split([',', '.']).skip(1).all(is_group) {
        true => text.replace([',', '.'], ""),
        false => text.to_owned(),
    }
}

pub(super) fn letters(name: &str) -> String {
    name.to_lowercase()
        .replace(|it: char| !it.is_alphabetic(), "")
}
