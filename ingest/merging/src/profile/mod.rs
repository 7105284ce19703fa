//! Maps the rows of a merge's files to cells before anything is stored, and profiles their columns.
//! No I/O.

pub(crate) mod cells;
pub(crate) mod column_values;

use cells::{HeldCell, HeldValue, SharedNames};
use column_values::ColumnValues;
use common::failure::CommandFailure;
use host::text_input::composed;
use importer::{MappedRow, SourceTables, TableDraft, in_plan_terms};
use intake::{CellCounts, Mapping, PREDICATES_SURVEYED_MAX, RowClaim, RowNaming};
use matching::{CELLS_MAX, SUBJECTS_MAX};
use model::lens::POSITION_META_KEY;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// One data row of an input file.
#[derive(Debug)]
pub(crate) struct InputRow {
    /// The index of the row's table among those of its source.
    pub(crate) table: usize,
    /// The row's number among the data rows of its table, from 1.
    pub(crate) number: u64,
    pub(crate) line: u64,
    pub(crate) content: Result<RowContent, RowOmission>,
}

/// What a row states.
#[derive(Debug)]
pub(crate) struct RowContent {
    /// The subject that the plan's template gives the row.
    pub(crate) key: String,
    pub(crate) cells: Vec<HeldCell>,
}

/// Why a row states nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RowOmission {
    Filtered,
    WithoutValue,
    /// The row cannot be read. Holds what was expected.
    Refused(String),
}

/// The rows of one source, and the profiles of its columns.
#[derive(Debug)]
pub(crate) struct SourceProfile {
    pub(crate) draft: TableDraft,
    /// The profile of the source's values for each predicate.
    pub(crate) values: BTreeMap<String, ColumnValues>,
    pub(crate) rows: Vec<InputRow>,
}

/// What a source states, in numbers that outlast its rows.
#[derive(Debug, Default)]
pub(crate) struct SourceTally {
    pub(crate) cells: CellCounts,
    /// The number of numbers for each predicate and written unit.
    pub(crate) numbers: BTreeMap<[Rc<str>; 2], u64>,
}

impl SourceTally {
    pub(crate) fn of(cells: CellCounts, rows: &[InputRow]) -> Self {
        let mut numbers = BTreeMap::new();
        let held = rows
            .iter()
            .flat_map(|it| &it.content)
            .flat_map(|it| &it.cells);
        for cell in held.filter(|it| matches!(it.value, HeldValue::Number(_))) {
            let names = [&cell.predicate, &cell.unit].map(Rc::clone);
            *numbers.entry(names).or_default() += 1;
        }
        Self { cells, numbers }
    }
}

/// Profiles sources one after another, up to the size that can be matched.
#[derive(Default)]
pub(crate) struct SourceProfiler {
    names: SharedNames,
    subjects: usize,
    cells: usize,
}

impl SourceProfiler {
    /// Profiles a source by its `planned` mapping, or else by a guessed one.
    pub(crate) fn profile(
        &mut self,
        tables: &SourceTables,
        planned: Option<&Mapping>,
        naming: RowNaming<'_>,
    ) -> Result<SourceProfile, CommandFailure> {
        let mut values = BTreeMap::new();
        let mut rows = Vec::new();
        // A series has many rows for one subject.
        let mut subjects = BTreeSet::new();
        let before = self.subjects;
        let draft = tables.draft(planned, naming, |row| {
            let content = self.content(&row, &mut values);
            if let Ok(content) = &content {
                subjects.insert(*blake3::hash(content.key.as_bytes()).as_bytes());
                self.subjects = before + subjects.len();
                self.cells += content.cells.len();
            }
            rows.push(InputRow {
                table: row.table,
                number: row.number,
                line: row.place,
                content,
            });
            self.has_room() && rows.len() <= CELLS_MAX
        })?;
        if !self.has_room() || rows.len() > CELLS_MAX {
            return Err(CommandFailure::Refused(
                "the files have more rows or cells than can be matched: merge them in parts, or \
                 use `stemedb import` with a key that they share"
                    .to_owned(),
            ));
        }
        Ok(SourceProfile {
            draft,
            values,
            rows,
        })
    }

    fn has_room(&self) -> bool {
        self.subjects <= SUBJECTS_MAX && self.cells <= CELLS_MAX
    }

    fn content(
        &mut self,
        row: &MappedRow,
        values: &mut BTreeMap<String, ColumnValues>,
    ) -> Result<RowContent, RowOmission> {
        let claims = row.claims.as_ref().map_err(|refusal| {
            let expected = in_plan_terms(refusal.expected);
            RowOmission::Refused(format!("{}: expected {expected}", refusal.field))
        })?;
        let Some(key) = claims.first().and_then(RowClaim::subject) else {
            return Err(match row.is_kept {
                true => RowOmission::WithoutValue,
                false => RowOmission::Filtered,
            });
        };
        let mut cells = Vec::with_capacity(claims.len());
        for claim in claims {
            let Some(cell) = HeldCell::of(claim, &mut self.names) else {
                continue;
            };
            if values.len() < PREDICATES_SURVEYED_MAX && !values.contains_key(&*cell.predicate) {
                values.insert(cell.predicate.to_string(), ColumnValues::default());
            }
            if let Some(column) = values.get_mut(&*cell.predicate) {
                column.note(&cell, claim.value().is_some_and(Value::is_boolean));
                column.array_items += u64::from(claim.meta(POSITION_META_KEY).is_some());
            }
            cells.push(cell);
        }
        Ok(RowContent {
            key: composed(key),
            cells,
        })
    }
}
