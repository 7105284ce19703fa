//! Guesses the mappings of the files that are new to a plan, before anything is stored.
//!
//! Columns that hold the same get one predicate there. Aliases of predicates would hold for the
//! whole cluster, and would leave units and types as each file has them.

use super::columns::{ColumnValues, MergedColumn, name_columns, numeral};
use super::plan::{PlannedFile, TablePlace};
use super::plan_file::{PlanFile, stem};
use crate::alias::twins::is_overfull;
use importer::TableDraft;
use intake::{ClaimedColumn, MappedClaim, Mapping, RowNaming};
use matching::{RowTable, StatedCell, StatedValue};
use model::lens::POSITION_META_KEY;
use signing::key_folder::as_read;
use std::collections::BTreeMap;
use std::path::Path;
use terminal::console::{CommandConsole, SPINNER_TICK};
use terminal::failure::CommandFailure;
use terminal::text::harmless;

/// What is added to a plan.
pub(super) struct PlanDraft {
    pub(super) files: Vec<DraftedFile>,
    /// All predicates, in the order of the files.
    pub(super) columns: Vec<String>,
    merged: Vec<MergedColumn>,
}

/// A file that was read.
pub(super) struct DraftedFile {
    pub(super) file: PlannedFile,
    /// The mapping of any other is settled.
    pub(super) is_new: bool,
    pub(super) columns: Vec<ClaimedColumn>,
    /// By predicate.
    pub(super) values: BTreeMap<String, ColumnValues>,
}

/// Reads files into one table.
struct DraftReader<'a> {
    plan: &'a PlanFile,
    shared_key: &'a [String],
    table: RowTable,
    files: Vec<DraftedFile>,
}

impl PlanDraft {
    pub(super) fn of(
        plan: &PlanFile,
        new: Vec<TablePlace>,
        shared_key: &[String],
        console: &CommandConsole<'_>,
    ) -> Result<Self, CommandFailure> {
        let spinner = console.spinner("");
        spinner.enable_steady_tick(SPINNER_TICK);
        let table = RowTable::with_columns_apart();
        let mut reader = DraftReader {
            plan,
            shared_key,
            table,
            files: Vec::new(),
        };
        let planned = plan
            .plan
            .files
            .iter()
            .cloned()
            .map(|it| (it.place, Some(it.mapping)));
        for (place, mapping) in planned.chain(new.into_iter().map(|place| (place, None))) {
            spinner.set_message(harmless(&format!("reading {}", place.path)));
            reader.read(place, mapping)?;
        }
        let DraftReader {
            table, mut files, ..
        } = reader;
        let prefix = &plan.plan.settings.prefix;
        let keyed = files
            .iter()
            .filter(|it| it.file.mapping.subject.prefix() == prefix);
        if !shared_key.is_empty() && keyed.count() < files.len().min(2) {
            return Err(CommandFailure::Usage(harmless(&format!(
                "no two files have a column {}: give --on each of its names, comma-separated",
                shared_key.join(" or ")
            ))));
        }
        spinner.set_message("matching columns");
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

    /// What a person should check, a line each.
    pub(super) fn guesses(&self) -> Vec<String> {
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
            format!("{}: {header}the key is {key}{periods}", file.source())
        });
        files
            .chain(self.merged.iter().filter_map(|it| it.guess.clone()))
            .collect()
    }
}

impl DraftReader<'_> {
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
            if let Some(mut cell) = stated_cell(&claim) {
                let column = values.entry(cell.column.to_owned()).or_default();
                column.note(&cell);
                let position = claim.get("meta").and_then(|it| it.get(POSITION_META_KEY));
                column.has_lists |= position.is_some();
                if let StatedValue::Text(text) = cell.value {
                    cell.value = numeral(text).map_or(cell.value, StatedValue::Number);
                }
                self.table.add(cell);
            }
            !is_overfull(&self.table)
        })?;
        if is_overfull(&self.table) {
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
            is_new,
            columns: draft.columns,
            values,
        });
        Ok(())
    }

    /// The name of its file, and where that is taken, of its sheet or a number too.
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

fn stated_cell(claim: &MappedClaim) -> Option<StatedCell<'_>> {
    let text = |field: &str| claim.get(field)?.as_str();
    let value = claim.get("object")?.get("value")?;
    let truth = value.as_bool().map(|it| if it { "true" } else { "false" });
    let unit = claim
        .get("meta")
        .and_then(|it| it.get(model::comparison::UNIT_META_KEY)?.as_str());
    Some(StatedCell {
        source: text("source")?,
        subject: text("subject")?,
        column: text("predicate")?,
        period: ["valid_from", "valid_to"].map(|end| claim.get(end)?.as_i64()),
        value: value
            .as_f64()
            .map(StatedValue::Number)
            .or(value.as_str().or(truth).map(StatedValue::Text))?,
        unit: unit.unwrap_or_default(),
    })
}
