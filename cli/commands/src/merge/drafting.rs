//! Reads the files of a plan before anything is stored, and guesses the mappings of the new ones.
//!
//! Columns that hold the same attribute get one predicate in the plan. Predicate aliases are not
//! used, because they would apply to the whole cluster and would not reconcile units and types.

use super::column_values::{ColumnValues, quantity};
use super::columns::{MergedColumn, name_columns};
use super::plan::{PlanEntry, PlannedFile, TablePlace, fields};
use super::plan_file::{PlanFile, stem};
use crate::alias::twins::is_overfull;
use importer::TableDraft;
use intake::{
    ClaimedColumn, MappedClaim, Mapping, PREDICATES_SURVEYED_MAX, PredicateOrigin, RowNaming,
    parsed_text,
};
use matching::{RowTable, StatedCell, StatedValue};
use model::lens::POSITION_META_KEY;
use serde_json::Value;
use signing::key_folder::as_read;
use std::collections::BTreeMap;
use std::path::Path;
use terminal::console::{CommandConsole, SPINNER_TICK};
use terminal::failure::CommandFailure;
use terminal::text::harmless;

/// The guessed mappings of new files and columns, to be added to a plan.
pub(super) struct PlanDraft {
    pub(super) files: Vec<DraftedFile>,
    /// All predicates, in the order of the files.
    pub(super) columns: Vec<String>,
    merged: Vec<MergedColumn>,
}

/// An input file of the merge, with its columns and their profiles.
pub(super) struct DraftedFile {
    pub(super) file: PlannedFile,
    /// The file's index in the plan, starting at 0.
    pub(super) number: usize,
    pub(super) is_new: bool,
    pub(super) columns: Vec<ClaimedColumn>,
    note_columns: Vec<String>,
    /// The profile of the file's values for each predicate.
    pub(super) values: BTreeMap<String, ColumnValues>,
}

/// Reads and profiles a merge's input files, in the order of the plan.
struct DraftReader<'a> {
    plan: &'a PlanFile,
    shared_key: &'a [String],
    /// Collects the files' cells, to find columns that hold the same attribute. `None` if columns
    /// need not be matched.
    table: Option<&'a mut RowTable>,
    files: Vec<DraftedFile>,
}

/// Reads and profiles all files, using the plan's mappings.
pub(super) fn survey_files(
    plan: &PlanFile,
    console: &CommandConsole<'_>,
) -> Result<Vec<DraftedFile>, CommandFailure> {
    let reader = DraftReader {
        plan,
        shared_key: &[],
        table: None,
        files: Vec::new(),
    };
    reader.read_all(Vec::new(), console)
}

impl DraftedFile {
    pub(super) fn entry(&self, keys: &[&str], value: impl Into<toml_edit::Value>) -> PlanEntry {
        PlanEntry {
            file: self.number,
            keys: keys.iter().map(|it| (*it).to_owned()).collect(),
            value: Some(value.into()),
        }
    }

    /// Returns edits to the merge plan that add `key = value` to this column's mapping rules,
    /// except where `key` is already set.
    pub(super) fn column_entries(
        &self,
        column: &ClaimedColumn,
        key: &str,
        value: &str,
    ) -> Vec<PlanEntry> {
        let mapping = &self.file.mapping;
        let (table, rules) = match column.origin {
            PredicateOrigin::Columns | PredicateOrigin::Measure => ("columns", &mapping.columns),
            PredicateOrigin::Rows => ("predicates", &mapping.predicates),
        };
        let entry = |it: &String| self.entry(&[table, it, key], value);
        let is_open = |it: &&String| {
            rules
                .get(*it)
                .is_none_or(|rule| !fields(rule).contains_key(key))
        };
        column.names.iter().filter(is_open).map(entry).collect()
    }

    /// For a file whose rows name their predicates, returns plan edits that remove the mapping to
    /// `predicate` from names that no longer occur. If such a name reappears alongside its
    /// replacement, it is matched again.
    pub(super) fn release_predicate(&self, predicate: &str) -> Vec<PlanEntry> {
        let rules = self.file.mapping.predicates.iter();
        let former = rules.filter(|(_, rule)| rule.predicate.as_deref() == Some(predicate));
        let removal = |name: &str| PlanEntry {
            file: self.number,
            keys: ["predicates", name, "predicate"].map(str::to_owned).into(),
            value: None,
        };
        former.map(|(name, _)| removal(name)).collect()
    }

    /// Builds a notice that names the columns which only annotate other values, and so are left out
    /// of the merged table. `None` if the file has none.
    pub(super) fn left_out(&self) -> Option<String> {
        let (source, names) = (self.file.source(), self.note_columns.join(", "));
        (!names.is_empty())
            .then(|| format!("{source}: notes on its values, not in the table: {names}"))
    }

    /// Whether `column` has values but no predicate in the plan yet.
    pub(super) fn is_new_column(&self, column: &ClaimedColumn) -> bool {
        (self.is_new || !column.is_planned) && self.values.contains_key(&column.predicate)
    }
}

impl PlanDraft {
    pub(super) fn of(
        plan: &PlanFile,
        new: Vec<TablePlace>,
        named_key: &[String],
        console: &CommandConsole<'_>,
    ) -> Result<Self, CommandFailure> {
        let prefix = &plan.plan.settings.prefix;
        let planned_key = plan
            .plan
            .files
            .iter()
            .filter_map(|it| it.shared_key(prefix));
        let shared_key = &Vec::from_iter(
            named_key
                .iter()
                .cloned()
                .chain(planned_key.map(str::to_owned)),
        );
        let mut table = RowTable::with_columns_apart();
        let reader = DraftReader {
            plan,
            shared_key,
            table: Some(&mut table),
            files: Vec::new(),
        };
        let mut files = reader.read_all(new, console)?;
        let keyed = files
            .iter()
            .filter(|it| it.file.mapping.subject.prefix() == prefix);
        if !named_key.is_empty() && keyed.count() < files.len().min(2) {
            return Err(CommandFailure::Usage(harmless(&format!(
                "no two files have a column {}: give --on each of its names, comma-separated",
                named_key.join(" or ")
            ))));
        }
        let spinner = console.spinner("matching columns");
        spinner.enable_steady_tick(SPINNER_TICK);
        let merged = name_columns(&mut files, table.group_columns());
        spinner.finish_and_clear();
        files.retain(|it| it.is_new);
        let columns = merged.iter().map(|it| it.predicate.clone()).collect();
        Ok(Self {
            files,
            columns,
            merged,
        })
    }

    /// Plan entries for the predicates of new columns in existing files, and for guessed units.
    pub(super) fn into_entries(self) -> Vec<PlanEntry> {
        let entries = self.merged.into_iter().flat_map(|column| {
            let units = column.units.into_iter().flat_map(|it| it.entries);
            column.entries.into_iter().chain(units)
        });
        entries.collect()
    }

    /// Describes the guesses about the merge's input files, such as their key columns, one per
    /// line, for the user to check.
    pub(super) fn guesses(&self, prefix: &str) -> Vec<String> {
        let files = self.files.iter().map(|DraftedFile { file, .. }| {
            let key = Vec::from_iter(file.mapping.subject.columns()).join(" + ");
            let header = if file.place.header == Some(0) {
                "no header; "
            } else {
                ""
            };
            let periods = file
                .mapping
                .period
                .as_ref()
                .map_or("", |_| "; values have periods");
            let shared = file.shared_key(prefix).map_or("", |_| "shared ");
            format!(
                "{}: {header}the {shared}key is {key}{periods}",
                file.source()
            )
        });
        files
            .chain(self.merged.iter().filter_map(|it| it.guess.clone()))
            .chain(
                self.merged
                    .iter()
                    .flat_map(|it| &it.units)
                    .map(|it| it.guess.clone()),
            )
            .collect()
    }
}

impl DraftReader<'_> {
    fn read_all(
        mut self,
        new: Vec<TablePlace>,
        console: &CommandConsole<'_>,
    ) -> Result<Vec<DraftedFile>, CommandFailure> {
        let spinner = console.spinner("");
        spinner.enable_steady_tick(SPINNER_TICK);
        let planned = self.plan.plan.files.iter().cloned();
        let planned = planned.map(|it| (it.place, Some(it.mapping)));
        for (place, mapping) in planned.chain(new.into_iter().map(|place| (place, None))) {
            spinner.set_message(harmless(&format!("reading {}", place.path)));
            self.read(place, mapping)?;
        }
        spinner.finish_and_clear();
        Ok(self.files)
    }

    fn read(
        &mut self,
        mut place: TablePlace,
        mapping: Option<Mapping>,
    ) -> Result<(), CommandFailure> {
        let is_new = mapping.is_none();
        let naming = RowNaming {
            prefix: &self.plan.plan.settings.prefix,
            source: &self.free_source_name(&place),
            shared_key: self.shared_key,
        };
        let mut values = BTreeMap::<_, ColumnValues>::new();
        let path = self.plan.resolve(&place.path);
        let draft = TableDraft::read(&path, &place.options(mapping), naming, |claim| {
            let Some(cell) = stated_cell(&claim) else {
                return true;
            };
            if values.len() < PREDICATES_SURVEYED_MAX || values.contains_key(cell.column) {
                let column = values.entry(cell.column.to_owned()).or_default();
                column.note(&cell, claimed_value(&claim).is_some_and(Value::is_boolean));
                let position = claim.get("meta").and_then(|it| it.get(POSITION_META_KEY));
                column.has_arrays |= position.is_some();
            }
            self.table.as_mut().is_none_or(|table| {
                add_parsed(table, cell);
                !is_overfull(table)
            })
        })?;
        if self.table.as_deref().is_some_and(is_overfull) {
            return Err(CommandFailure::Refused(
                "the files have more rows or cells than can be matched: merge them in parts, or \
                 use `stemedb import` with a key that they share"
                    .to_owned(),
            ));
        }
        place.header = place.header.or((!draft.has_header).then_some(0));
        let file = PlannedFile {
            place,
            mapping: draft.mapping,
        };
        self.files.push(DraftedFile {
            file,
            number: self.files.len(),
            is_new,
            columns: draft.columns,
            note_columns: draft.note_columns,
            values,
        });
        Ok(())
    }

    /// Picks an unused source name: the file's stem, followed by the sheet or a number if
    /// necessary.
    fn free_source_name(&self, place: &TablePlace) -> String {
        let name = stem(Path::new(&place.path));
        let sheet = place.sheet.iter().map(|it| stem(Path::new(it)));
        let longer = sheet.chain((2..).map(|number: u32| number.to_string()));
        let mut names = [name.clone()]
            .into_iter()
            .chain(longer.map(|it| format!("{name}-{it}")));
        let is_free = |name: &String| {
            self.files
                .iter()
                .all(|it| as_read(it.file.source()) != *name)
        };
        names.find(is_free).unwrap_or_default()
    }
}

/// Adds a cell to `table`, parsing text as a number, boolean, date or quantity so that it matches
/// typed values in other files.
fn add_parsed(table: &mut RowTable, cell: StatedCell<'_>) {
    let StatedValue::Text(text) = cell.value else {
        return table.add(cell);
    };
    if let Some(value) = parsed_text(text).as_ref().and_then(stated_value) {
        table.add(StatedCell { value, ..cell });
    } else if let Some((number, unit)) = &quantity(text) {
        let value = StatedValue::Number(*number);
        table.add(StatedCell {
            value,
            unit,
            ..cell
        });
    } else {
        table.add(cell);
    }
}

fn stated_cell(claim: &MappedClaim) -> Option<StatedCell<'_>> {
    let text = |field: &str| claim.get(field)?.as_str();
    let unit = claim
        .get("meta")
        .and_then(|it| it.get(model::comparison::UNIT_META_KEY)?.as_str());
    Some(StatedCell {
        source: text("source")?,
        subject: text("subject")?,
        column: text("predicate")?,
        period: ["valid_from", "valid_to"].map(|end| claim.get(end)?.as_i64()),
        value: stated_value(claimed_value(claim)?)?,
        unit: unit.unwrap_or_default(),
    })
}

fn claimed_value(claim: &MappedClaim) -> Option<&Value> {
    claim.get("object")?.get("value")
}

fn stated_value(value: &Value) -> Option<StatedValue<'_>> {
    let truth = value.as_bool().map(|it| if it { "true" } else { "false" });
    let text = value.as_str().or(truth).map(StatedValue::Text);
    value.as_f64().map(StatedValue::Number).or(text)
}
