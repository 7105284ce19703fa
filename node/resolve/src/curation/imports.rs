//! A register of all imports, built from this node's copy of the global partition.
//!
//! It says what was stored. Whether an import is undone depends on curators and keys, and is looked
//! up for each request.

use crate::error::ContextError;
use crate::incremental_cache::{IncrementalCache, IncrementalValue};
use model::editions::EditionId;
use model::record::{Import, ImportedRecords, OpaqueKind as _, Subject, TableEdition};
use model::{AgentId, RecordId, Stamp};
use plans::ImportPlace;
use std::collections::{BTreeMap, BTreeSet};
use storage::log::LogPosition;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{ReadError, StoreReader};
use storage::stored::StoredRecord;

/// The index lists of the three kinds that describe imports.
const LISTS: [ReferenceAnchor; 3] = [
    ReferenceAnchor::list(Import::LIST.unwrap()),
    ReferenceAnchor::list(TableEdition::LIST.unwrap()),
    ReferenceAnchor::list(ImportedRecords::LIST.unwrap()),
];
/// Maximum number of cached imports, each of which takes about 2 KB. A larger register is read anew
/// for each request.
const CACHED_MAX: usize = 1_000_000;

/// Keeps the register between requests, so that each reads only the new records.
#[derive(Debug)]
pub struct ImportCache(IncrementalCache<(), ImportRegister>);

/// The stored imports.
#[derive(Debug, Default)]
pub struct ImportRegister {
    /// The `Import` records by id.
    pub shares: BTreeMap<RecordId, KnownShare>,
    /// The ids of each import's `Import` records.
    pub imports: BTreeMap<ImportPlace, BTreeSet<RecordId>>,
    /// The sequence and the id of each key's latest `Import` record.
    pub latest: BTreeMap<AgentId, (u64, RecordId)>,
    /// The distinct sets of prefixes of each key's finished imports.
    pub tables: BTreeMap<AgentId, BTreeSet<BTreeSet<Subject>>>,
    /// For each stem, the numbers that follow it in names, with the `Import` records of each.
    numbers: BTreeMap<String, BTreeSet<(u64, RecordId)>>,
    /// The records that complete each import, in the order of their part numbers. The signer is
    /// part of the key, so that nobody completes another's import.
    endings: BTreeMap<(RecordId, AgentId), Vec<ImportEnding>>,
    /// For each of `LISTS`, the log position at which to resume reading.
    from: [LogPosition; 3],
    damaged: BTreeSet<LogPosition>,
}

/// An `Import` record with one author.
#[derive(Debug)]
pub struct KnownShare {
    /// The key that signed the record.
    pub agent: AgentId,
    /// The body of the record.
    pub import: Import,
    /// When the record was accepted.
    pub received_at: Stamp,
}

/// The summary of one part of a table edition, or of a list of imported records.
#[derive(Debug)]
pub struct ImportEnding {
    /// The id of the record.
    pub id: RecordId,
    part: u64,
    /// How many parts the edition or list has.
    pub parts: u64,
    /// The prefixes of the subjects that the import covers.
    pub prefixes: BTreeSet<Subject>,
    /// Whether this is an edition or a list, with its details.
    pub kind: EndingKind,
}

/// The details of an [`ImportEnding`].
#[derive(Debug)]
pub enum EndingKind {
    /// A table edition.
    Edition {
        /// The name of the table.
        table: String,
        /// The edition that this one replaces.
        follows: Option<EditionId>,
        /// The number of claims in the whole edition.
        signed: u64,
    },
    /// A list of imported records.
    List {
        /// The number of records in this part.
        records: u64,
        /// Whether the import also stored editions.
        has_editions: bool,
    },
}

impl Default for ImportCache {
    fn default() -> Self {
        Self(IncrementalCache::with(1, CACHED_MAX))
    }
}

impl ImportCache {
    /// Brings the register up to date, and returns the result of calling `read` on it.
    pub fn read<T>(
        &self,
        reader: &StoreReader,
        read: impl Fn(&ImportRegister) -> Result<T, ContextError>,
    ) -> Result<T, ContextError> {
        let is_usable = (|_: &ImportRegister| true, |_: &ImportRegister| false);
        let if_whole = |register: &ImportRegister| match register.damaged.first() {
            Some(position) => Err(ContextError::Damaged(position.to_string())),
            None => read(register),
        };
        (self.0).ask(reader, &(), is_usable, ImportRegister::catch_up, if_whole)?
    }
}

impl IncrementalValue for ImportRegister {
    fn size(&self) -> usize {
        self.shares.len().max(self.endings.len())
    }
}

impl ImportRegister {
    /// The name for a new import: `stem` with a number above those of the imports that are visible.
    pub fn next_name(
        &self,
        stem: &str,
        is_visible: impl Fn(RecordId, &KnownShare) -> bool,
    ) -> String {
        let highest_first = self.numbers.get(stem).into_iter().flatten().rev();
        let next = highest_first
            .filter(|(_, id)| self.shares.get(id).is_some_and(|it| is_visible(*id, it)))
            .find_map(|(number, _)| number.checked_add(1));
        format!("{stem}-{}", next.unwrap_or(1))
    }

    /// The stored parts of the record with which `agent` completed the import `id`.
    pub fn endings(&self, id: RecordId, agent: AgentId) -> &[ImportEnding] {
        self.endings.get(&(id, agent)).map_or(&[], Vec::as_slice)
    }

    fn catch_up(&mut self, reader: &StoreReader) -> Result<(), ReadError> {
        let mut positions = self.from;
        for (list, from) in LISTS.into_iter().zip(&mut positions) {
            let mut take = |record: StoredRecord| self.take(&record);
            let relation = ReferenceKind::Opaque;
            let visited = reader.visit_referring(list, relation, *from, Stamp::MAX, &mut take)?;
            *from = visited.next;
            self.damaged.extend(visited.damaged);
        }
        self.from = positions;
        Ok(())
    }

    fn take(&mut self, record: &StoredRecord) {
        let id = record.id();
        let &[agent] = record.agents().as_slice() else {
            return;
        };
        if let Some(import) = record.view::<Import>() {
            let share = KnownShare {
                agent,
                import,
                received_at: record.stamp(),
            };
            self.add_share(id, share);
        } else if let Some(edition) = record.view::<TableEdition>() {
            let ending = ImportEnding {
                id,
                part: edition.part,
                parts: edition.parts,
                prefixes: edition.prefixes,
                kind: EndingKind::Edition {
                    table: edition.table.as_str().to_owned(),
                    follows: edition.follows,
                    signed: edition.signed,
                },
            };
            self.add_ending(edition.import, agent, ending);
        } else if let Some(list) = record.view::<ImportedRecords>() {
            let ending = ImportEnding {
                id,
                part: list.part,
                parts: list.parts,
                prefixes: list.prefixes,
                kind: EndingKind::List {
                    records: (list.claims.len() + list.editions.len()) as u64,
                    has_editions: !list.editions.is_empty(),
                },
            };
            self.add_ending(list.import, agent, ending);
        }
    }

    fn add_share(&mut self, id: RecordId, share: KnownShare) {
        let name = share.import.name.as_str();
        if let Some((stem, number)) = name.rsplit_once('-')
            && let Ok(number) = number.parse::<u64>()
        {
            let numbers = self.numbers.entry(stem.to_owned()).or_default();
            numbers.insert((number, id));
        }
        let order = (share.import.sequence, id);
        let latest = self.latest.entry(share.agent).or_insert(order);
        *latest = order.max(*latest);
        self.imports.entry(share.place()).or_default().insert(id);
        self.shares.insert(id, share);
    }

    /// Of two records with the same part number, the one with the smaller id is kept.
    fn add_ending(&mut self, import: RecordId, agent: AgentId, ending: ImportEnding) {
        let tables = self.tables.entry(agent).or_default();
        tables.insert(ending.prefixes.clone());
        let parts = self.endings.entry((import, agent)).or_default();
        match parts.binary_search_by_key(&ending.part, |it| it.part) {
            Err(place) => parts.insert(place, ending),
            Ok(place) => {
                if let Some(known) = parts.get_mut(place).filter(|it| ending.id < it.id) {
                    *known = ending;
                }
            }
        }
    }
}

impl KnownShare {
    /// Whether both shares name the same file, as those of one import do.
    pub fn has_file_of(&self, other: &Self) -> bool {
        self.import.file == other.import.file
    }

    /// The place in the history of the import that this share belongs to.
    pub fn place(&self) -> ImportPlace {
        ImportPlace {
            timestamp: self.import.timestamp,
            name: self.import.name.as_str().to_owned(),
        }
    }
}
