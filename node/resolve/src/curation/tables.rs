//! Summarises the editions of a source by table, for its next import.

use super::editions::EditionLookup;
use crate::curation::GlobalView;
use crate::error::ContextError;
use api_types::answer::{ErasedFiles, TableHead};
use model::AgentId;
use model::editions::{EditionId, EditionLineage, SourceEditions};
use model::erasure::{ErasedFile, ErasureNote, table_note};
use model::record::{EditionLists, Subject, TableEdition};
use std::collections::{BTreeMap, BTreeSet};

/// A table that has an edition in force.
#[derive(Debug)]
pub struct SourceTable {
    /// The latest edition in force. Its lists have only the predicates.
    pub head: TableEdition,
    /// The widest prefix of an edition in force that covers the first prefix of `head`.
    pub widest: String,
}

/// The tables of `author`, the one with the latest edition first. `view` must not be narrowed to a
/// subject.
pub fn tables_of(view: GlobalView<'_>, author: AgentId) -> Result<Vec<SourceTable>, ContextError> {
    let editions = EditionLookup::default().of(view, author)?;
    let mut places = BTreeMap::<&str, usize>::new();
    let mut tables = Vec::<SourceTable>::new();
    for edition in editions.lineage.editions().rev() {
        let place = places.get(edition.table.as_str());
        let known = place.and_then(|place| tables.get_mut(*place));
        let is_news = known.as_ref().is_none_or(|it| it.is_widened_by(edition));
        if !is_news || is_withdrawn(view, author, edition)? {
            continue;
        }
        if let Some(table) = known {
            first_prefix(edition).clone_into(&mut table.widest);
        } else {
            places.insert(edition.table.as_str(), tables.len());
            tables.push(SourceTable::of(edition));
        }
    }
    Ok(tables)
}

/// The files of `author` that may have the values of an erased import, among the tables whose
/// prefixes are `visible`.
pub fn erased_files_of(
    view: GlobalView<'_>,
    author: AgentId,
    visible: impl Fn(&BTreeSet<Subject>) -> bool,
) -> Result<ErasedFiles, ContextError> {
    let lineage = &EditionLookup::default().of(view, author)?.lineage;
    let mut files = ErasedFiles::default();
    let mut seen = BTreeSet::new();
    // The contents that the user has allowed since.
    let mut allowed = BTreeSet::new();
    for edition in with_claims(lineage)
        .rev()
        .filter(|it| visible(&it.prefixes))
    {
        let is_erased = lineage.notes.erased.contains(&edition.id());
        if seen.insert(&edition.table) {
            let hash = table_note(edition.id());
            if is_erased || view.reader.erasure_notes(|notes| notes.has_hash(hash)) {
                files.tables.push(edition.table.to_string());
            } else {
                allowed.insert(edition.contents);
            }
        }
        if is_erased && !allowed.contains(&edition.contents) {
            files.contents.push(edition.contents.to_string());
        }
    }
    // A restore to an earlier time has left only the notes of these imports.
    let is_lost = |file: &&ErasedFile| lineage.editions().all(|it| it.sequence != file.sequence);
    for file in lineage.notes.files.iter().rev().filter(is_lost) {
        let mut later = with_claims(lineage).filter(|it| it.sequence > file.sequence);
        if later.all(|it| TableEdition::table_hash(it.table.as_str()) != file.table) {
            files.tables.push(TableEdition::table_of_hash(file.table));
        }
        if allowed.iter().all(|it| !it.0.starts_with(&file.contents)) {
            let start = u64::from_be_bytes(file.contents);
            files.contents.push(format!("{start:016x}"));
        }
    }
    Ok(files)
}

/// The editions whose files had any claim of the source. One that only prunes a source that has
/// left a merge allows no erased data.
fn with_claims(lineage: &EditionLineage) -> impl DoubleEndedIterator<Item = &TableEdition> {
    (lineage.editions()).filter(|it| !it.lists.predicates.is_empty())
}

/// The notes by which imports recognise the file of an `edition` by `signer` once it is erased.
pub fn notes_on_file(
    view: GlobalView<'_>,
    signer: AgentId,
    edition: EditionId,
) -> Result<Vec<ErasureNote>, ContextError> {
    let author = view.standing.identities.identity(signer);
    let lineage = &EditionLookup::default().of(view, author)?.lineage;
    let Some(own) = lineage.edition(edition) else {
        return Ok(Vec::new());
    };
    let last = with_claims(lineage).rev().find(|it| it.table == own.table);
    let later = last.map(TableEdition::id).filter(|it| *it != edition);
    let of_later = later.map(|it| ErasureNote::Hash(table_note(it)));
    let of_own = ErasureNote::file(signer, own);
    Ok(of_later.into_iter().chain([of_own]).collect())
}

/// The latest edition in force of the table whose name has this hash.
pub(crate) fn head_of(editions: &mut SourceEditions<'_>, hash: [u8; 32]) -> Option<EditionId> {
    let lineage = editions.lineage;
    let mut names = lineage.editions().rev().map(|it| it.table.as_str());
    editions.head(names.find(|name| TableHead::name_hash(name) == hash)?)
}

impl SourceTable {
    fn of(edition: &TableEdition) -> Self {
        let lists = EditionLists {
            predicates: edition.lists.predicates.clone(),
            ..EditionLists::default()
        };
        Self {
            head: TableEdition {
                lists,
                ..edition.clone()
            },
            widest: first_prefix(edition).to_owned(),
        }
    }

    fn is_widened_by(&self, edition: &TableEdition) -> bool {
        let prefix = first_prefix(edition);
        prefix.len() < self.widest.len() && self.widest.starts_with(prefix)
    }
}

/// Whether the import of an edition, or the source that it names, is retracted for all its rows.
fn is_withdrawn(
    view: GlobalView<'_>,
    author: AgentId,
    edition: &TableEdition,
) -> Result<bool, ContextError> {
    for record in [edition.import].into_iter().chain(edition.source_hash) {
        if EditionLookup::table_undone_by(view, author, record, &edition.prefixes)?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The first prefix of an edition; empty if the edition covers all subjects.
fn first_prefix(edition: &TableEdition) -> &str {
    edition.prefixes.first().map_or("", Subject::as_str)
}
