//! Draws the imports of a team's one table, whose columns are `name` and `price`.

use super::script::{IMPORTER, SUBJECTS, StepWriter, authors};
use model::editions::{ClaimRole, ContentDigest, EditionId, EditionMark};
use model::record::{
    Brief, ClaimCell, Edition, EditionDating, EditionLists, Import, ImportedRecords, KeptCells,
    Object, OpaqueKind as _, Predicate, PrunedCells, RetractionScope, Subject, TableEdition,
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
}

#[derive(Clone, Debug)]
struct ImportedEdition {
    import: BegunImport,
    /// The value of each subject and column.
    cells: BTreeMap<(Subject, &'static str), Object>,
}

#[derive(Clone, Copy, Debug)]
struct BegunImport {
    id: RecordId,
    sequence: u64,
    date: Timestamp,
}

impl BegunImport {
    fn edition(self) -> EditionId {
        EditionId::of(self.id, self.sequence)
    }
}

impl StepWriter<'_> {
    pub(super) fn import(&mut self) {
        self.edition_without(None);
    }

    pub(super) fn prune(&mut self) {
        let row = self.chance.below(SUBJECTS);
        self.edition_without(Some(row));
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
    fn edition_without(&mut self, pruned: Option<u64>) {
        let by = self.signer(IMPORTER);
        let latest = self.past.table.editions.last().cloned();
        let import = self.begin_import();
        let mut cells = BTreeMap::new();
        let mut lacking = BTreeSet::new();
        let mut signed = 0;
        for (row, column) in (0..SUBJECTS).flat_map(|row| COLUMNS.map(|it| (row, it))) {
            let claim = self.cell(import, row, column);
            if pruned == Some(row) {
                let cell = ClaimCell {
                    subject: claim.subject.as_str(),
                    predicate: column,
                    period: "",
                };
                lacking.insert(cell.key());
                continue;
            }
            let cell = (claim.subject.clone(), column);
            cells.insert(cell.clone(), claim.object.clone());
            if latest.as_ref().and_then(|it| it.cells.get(&cell)) != Some(&claim.object) {
                self.store(&by, claim);
                signed += 1;
            }
        }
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
                ..EditionLists::default()
            },
        };
        self.store(&by, edition.into_opaque());
        let editions = &mut self.past.table.editions;
        editions.push(ImportedEdition { import, cells });
    }
}
