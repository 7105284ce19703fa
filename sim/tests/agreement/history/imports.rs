//! Draws the imports of a team's one table, whose columns are `name` and `price`.

use super::script::{IMPORTER, SUBJECTS, StepWriter, authors};
use model::editions::{ClaimArchive, ClaimRole, ContentDigest, EditionId, EditionMark, cell_of};
use model::record::{
    Brief, Edition, EditionDating, EditionLists, Import, ImportedRecords, KeptCells, Object,
    OpaqueKind as _, Predicate, PrunedCells, RetractionScope, Subject, TableEdition, Text,
};
use model::{Assertion, RecordId, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

const COLUMNS: [&str; 2] = ["name", "price"];
/// Both teams use this name for their table and their imports.
const TABLE: &str = "stock";

/// The imports of a team so far.
#[derive(Debug, Default)]
pub(super) struct ImportedTable {
    sequence: u64,
    /// The finished imports that are not undone, the oldest first.
    editions: Vec<ImportedEdition>,
    /// The values that only one claim each has had.
    pub(super) secrets: Vec<String>,
}

impl ImportedTable {
    /// The latest import that is finished and not undone.
    pub(super) fn latest(&self) -> Option<BegunImport> {
        self.editions.last().map(|it| it.import)
    }
}

#[derive(Clone, Debug)]
struct ImportedEdition {
    import: BegunImport,
    /// The value of each subject and column.
    cells: BTreeMap<(Subject, &'static str), Object>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct BegunImport {
    pub(super) id: RecordId,
    sequence: u64,
    date: Timestamp,
}

impl BegunImport {
    pub(super) fn edition(self) -> EditionId {
        EditionId::of(self.id, self.sequence)
    }
}

impl StepWriter<'_> {
    pub(super) fn import(&mut self) {
        self.edition(None, None);
    }

    pub(super) fn import_secret(&mut self) {
        let secret = format!("quillfeather{:?}{}x", self.team, self.past.table.sequence);
        self.past.table.secrets.push(secret.clone());
        self.edition(None, Some(Object::Text(Text::new(secret).unwrap())));
    }

    pub(super) fn prune(&mut self) {
        let row = self.chance.below(SUBJECTS);
        self.edition(Some(row), None);
    }

    /// Undoes the latest import, or sometimes an earlier one.
    pub(super) fn undo(&mut self) {
        let Some(latest) = self.past.table.editions.len().checked_sub(1) else {
            return;
        };
        let earlier = self.chance.index(latest);
        let place = self.one_of(&[latest, latest, earlier]);
        let undone = self.past.table.editions.remove(place).import;
        self.retract(&self.signer(IMPORTER), undone.id, RetractionScope::Global);
    }

    /// An import that is interrupted after its first claim.
    pub(super) fn unfinished_import(&mut self) {
        let import = self.begin_import();
        let claim = self.cell(import, 0, "name");
        self.store(&self.signer(IMPORTER), claim);
    }

    /// An import as before format version 4: its claim names no edition, and a list names it.
    pub(super) fn listed_import(&mut self) {
        let by = self.signer(IMPORTER);
        let import = self.begin_import();
        let subject = self.any_subject();
        let claim = self.claim(&by, &subject, "cost");
        let list = ImportedRecords {
            authors: authors(&by),
            timestamp: import.date,
            import: import.id,
            prefixes: [self.folder()].into(),
            part: 1,
            parts: 1,
            claims: [self.store(&by, claim)].into(),
            editions: BTreeSet::new(),
        };
        self.store(&by, list.into_opaque());
    }

    /// An edition as before format version 4, which gives an agent's claims a later date.
    pub(super) fn confirming_edition(&mut self) {
        let claim = self.earlier_claim();
        let by = self.signer_of(&claim);
        let date = self.tick();
        let edition = Edition {
            authors: authors(&by),
            timestamp: date,
            date,
            source_hash: None,
            prefix: Some(self.folder()),
            predicates: [claim.body().assertion().unwrap().predicate.clone()].into(),
            periods: [String::new()].into(),
            except: BTreeSet::new(),
        };
        self.store(&by, edition.into_opaque());
    }

    fn begin_import(&mut self) -> BegunImport {
        let by = self.signer(IMPORTER);
        self.past.table.sequence += 1;
        let sequence = self.past.table.sequence;
        let date = self.tick();
        let import = Import {
            authors: authors(&by),
            timestamp: date,
            sequence,
            name: Brief::new(format!("{TABLE}-{sequence}")).unwrap(),
            file: Brief::new(format!("{TABLE}.csv")).unwrap(),
            input: None,
        };
        let id = self.store(&by, import.into_opaque());
        BegunImport { id, sequence, date }
    }

    fn cell(&mut self, import: BegunImport, row: u64, column: &str) -> Assertion {
        let mut claim = self.claim(&self.signer(IMPORTER), &self.subject(row), column);
        claim.timestamp = import.date;
        claim.meta.set_mark(Some(EditionMark {
            edition: import.edition(),
            role: ClaimRole::Replaces,
        }));
        claim
    }

    /// Signs the cells that differ from the latest edition, and an edition that keeps the others.
    /// The file lacks the row `pruned`, and its first cell has the value `first`.
    fn edition(&mut self, pruned: Option<u64>, mut first: Option<Object>) {
        let by = self.signer(IMPORTER);
        let latest = self.past.table.editions.last().cloned();
        let import = self.begin_import();
        let mut cells = BTreeMap::new();
        let mut lacking = BTreeSet::new();
        let mut replaced = BTreeSet::new();
        for (row, column) in (0..SUBJECTS).flat_map(|row| COLUMNS.map(|it| (row, it))) {
            let mut claim = self.cell(import, row, column);
            claim.object = first.take().unwrap_or(claim.object);
            let key = cell_of(ClaimArchive::of(&claim).claim()).key();
            if pruned == Some(row) {
                lacking.insert(key);
                continue;
            }
            let cell = (claim.subject.clone(), column);
            cells.insert(cell.clone(), claim.object.clone());
            if latest.as_ref().and_then(|it| it.cells.get(&cell)) != Some(&claim.object) {
                self.store(&by, claim);
                replaced.insert(key);
            }
        }
        let signed = replaced.len() as u64;
        let edition = TableEdition {
            authors: authors(&by),
            timestamp: import.date,
            import: import.id,
            sequence: import.sequence,
            table: Brief::new(TABLE).unwrap(),
            follows: latest.map(|it| it.import.edition()),
            prefixes: [self.folder()].into(),
            dating: EditionDating::Dated(import.date),
            source_hash: None,
            adopts_until: None,
            keeping: KeptCells::Scope,
            pruning: pruned.map_or(PrunedCells::Listed, |_| PrunedCells::Scope),
            contents: ContentDigest([0; 16]),
            signed,
            earliest: (signed > 0).then_some(import.date),
            part: 1,
            parts: 1,
            lists: EditionLists {
                predicates: COLUMNS.map(|it| Predicate::new(it).unwrap()).into(),
                periods: [String::new()].into(),
                lacking,
                // An importer of an earlier release does not list them.
                replaced: Some(replaced).filter(|_| !self.one_in(3)),
                ..EditionLists::default()
            },
        };
        self.store(&by, edition.into_opaque());
        let editions = &mut self.past.table.editions;
        editions.push(ImportedEdition { import, cells });
    }
}
