//! Finds the other subjects under which a source's rows may have been erased. No I/O.
//!
//! The node knows an erasure only by the subject that a row had then. A row's subject also depends
//! on the other rows and files, so it can change while the row's own line does not.

use super::copies::original_key;
use super::identity::EarlierRows;
use super::source::{SourceRows, SourceThing, without_number};
use importer::OtherNames;
use std::collections::{BTreeMap, BTreeSet};

/// Other subjects, by the subject under which a row is stored.
type SubjectNames = BTreeMap<String, BTreeSet<String>>;

/// The other subjects of one source's rows.
#[derive(Debug, Default)]
pub(crate) struct FormerSubjects {
    /// The subjects that a row may have had, if the database lacks its present subject.
    of_new_rows: SubjectNames,
    /// The subject that a row's own spelling of its key gives, and the subjects of rows it copies.
    written: SubjectNames,
    /// The subjects that a stored row may have had. They may also have been those of other rows.
    of_stored_rows: SubjectNames,
}

impl FormerSubjects {
    /// `earlier` has the subjects that the database has.
    pub(crate) fn of(rows: &SourceRows, earlier: &EarlierRows) -> Self {
        let repeats = rows.copies.iter().flat_map(|(original, copies)| {
            let original = rows.things.get(*original);
            copies.iter().filter_map(move |it| Some((*it, original?)))
        });
        let repeats = BTreeMap::from_iter(repeats);
        let is_stored = |subject: &str| earlier.0.contains_key(subject);
        let mut this = Self::default();
        for (at, thing) in rows.things.iter().enumerate() {
            let written = Some(&thing.written_key).filter(|_| !rows.has_row_numbers);
            let as_written = |subject: &str| respelled(thing, subject, written);
            let spellings =
                |subject: &str| respelled(thing, subject, thing.other_keys.iter().chain(written));
            for subject in thing.stored_under() {
                let names = match is_stored(subject) {
                    true => &mut this.of_stored_rows,
                    false => &mut this.of_new_rows,
                };
                note(names, subject, spellings(subject));
                if let Some(original) = repeats.get(&at) {
                    note(names, subject, spellings(&original.subject));
                }
                note(&mut this.written, subject, as_written(subject));
                if !thing.hosts.is_empty() {
                    note(&mut this.written, subject, as_written(&thing.key));
                    let names = match is_stored(&thing.key) {
                        true => &mut this.of_stored_rows,
                        false => &mut this.written,
                    };
                    note(names, subject, spellings(&thing.key));
                }
            }
        }
        this
    }

    /// The subjects under which an import must check the claims.
    pub(crate) fn to_check(&self) -> OtherNames {
        let mut of_rows = self.written.clone();
        for (subject, names) in &self.of_new_rows {
            note(&mut of_rows, subject, names.iter().cloned());
        }
        let mut of_values = SubjectNames::new();
        for (subject, names) in &self.of_stored_rows {
            let is_checked = |name| of_rows.get(subject).is_some_and(|it| it.contains(name));
            let others = names.iter().filter(|it| !is_checked(*it));
            note(&mut of_values, subject, others.cloned());
        }
        let listed = |all: SubjectNames| {
            BTreeMap::from_iter(
                all.into_iter()
                    .map(|(it, names)| (it, Vec::from_iter(names))),
            )
        };
        OtherNames {
            of_rows: listed(of_rows),
            of_values: listed(of_values),
        }
    }

    /// The subjects of the new rows that had one of the `erased` subjects.
    pub(crate) fn renamed_from(&self, erased: &BTreeSet<String>) -> Vec<String> {
        let renamed = (self.of_new_rows.iter()).filter(|(_, it)| !it.is_disjoint(erased));
        renamed.map(|(subject, _)| subject.clone()).collect()
    }
}

/// `subject`, and what it would be with each of the `keys` in place of that of the `thing`.
fn respelled<'k>(
    thing: &SourceThing,
    subject: &str,
    keys: impl IntoIterator<Item = &'k String>,
) -> Vec<String> {
    let key = original_key(&thing.key);
    let has_key = subject == key || original_key(without_number(subject)) == key;
    let others = keys.into_iter().filter(|it| has_key && *it != key);
    let others = others.map(|it| subject.replacen(key, it, 1));
    others.chain([subject.to_owned()]).collect()
}

fn note(all: &mut SubjectNames, subject: &str, names: impl IntoIterator<Item = String>) {
    for name in names.into_iter().filter(|it| it != subject) {
        all.entry(subject.to_owned()).or_default().insert(name);
    }
}
