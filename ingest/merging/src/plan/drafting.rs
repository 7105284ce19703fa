//! Profiles the files of a plan, and guesses the mappings of the new ones. No I/O.
//!
//! Columns that hold the same attribute get one predicate in the plan. Predicate aliases are not
//! used, because they would apply to the whole cluster and would not reconcile units and types.

use super::columns::{MergedColumn, name_columns};
use super::file::{PlanFile, stem};
use super::foreign_keys::{
    KeyNames, NamedTable, PossibleReference, key_names, possible_references, split_by_role,
    split_off_own_ids,
};
use super::formats::standardise;
use super::look_ups;
use super::rivals::SeparateColumn;
use super::{
    MergePlan, MergeSettings, PlanAddition, PlanEntry, PlannedFile, RepeatedKeys, TablePlace,
    fields,
};
use crate::profile::cells::{HeldCell, HeldValue};
use crate::profile::column_values::ColumnValues;
use crate::profile::{InputRow, RowOmission, SourceProfile, SourceProfiler, SourceTally};
use crate::rows::key_reading::shown_order;
use crate::rows::source::{SourceRows, SourceThing};
use crate::rows::{KnownRows, fill, name_rows};
use common::failure::CommandFailure;
use common::text::harmless;
use dates::DateOrder;
use intake::{ClaimedColumn, ColumnProfile, PeriodRule, PredicateOrigin, RowNaming, is_id};
use matching::{JoinedNames, RowTable, StatedValue};
use model::record::Text;
use signing::key_folder::as_read;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The guessed mappings of new files and columns, to be added to a plan.
pub(super) struct PlanDraft {
    pub(super) files: Vec<DraftedFile>,
    /// All predicates, in the order of the files.
    pub(super) columns: Vec<String>,
    merged: Vec<MergedColumn>,
    /// Edits to the blocks of known files, apart from those of `merged`.
    entries: Vec<PlanEntry>,
    /// Whether two files list the same things by their ids.
    has_shared_ids: bool,
}

/// An input file of the merge, with its columns and their profiles.
#[derive(Debug)]
pub(super) struct DraftedFile {
    pub(super) file: PlannedFile,
    /// The file's index in the plan, starting at 0.
    pub(super) number: usize,
    pub(super) is_new: bool,
    pub(super) columns: Vec<ClaimedColumn>,
    note_columns: Vec<String>,
    /// What decides the type of each predicate, for each table of the file.
    pub(super) profiles: BTreeMap<String, Vec<ColumnProfile>>,
    /// The units, formats and a sample of the file's values, for each predicate.
    pub(super) values: BTreeMap<String, ColumnValues>,
    pub(super) tally: SourceTally,
    rows: Vec<InputRow>,
}

/// Profiles the files of a plan by its mappings, and then the `new` ones by guessed mappings.
/// `key_names` has an entry for each file, and matters only for the new ones.
pub(super) fn survey_files(
    plan: &PlanFile,
    new: Vec<TablePlace>,
    key_names: &[KeyNames],
) -> Result<Vec<DraftedFile>, CommandFailure> {
    let planned = plan.plan.files.iter();
    let planned = planned.map(|it| (it.place.clone(), Some(&it.mapping)));
    let places = planned.chain(new.into_iter().map(|place| (place, None)));
    let mut profiler = SourceProfiler::default();
    let mut files = Vec::<DraftedFile>::new();
    for ((mut place, mapping), tables) in places.zip(&plan.sources) {
        let prefix = &plan.plan.settings.prefix;
        let keys = files.iter().map(|it| it.file.shared_key(prefix));
        let earlier_keys = Vec::from_iter(keys.filter(|it| !it.is_empty()));
        let names = key_names.get(files.len());
        let naming = RowNaming {
            prefix,
            source: &free_source_name(&place, &files),
            shared_key: names.map_or(&[], |it| &it.shared),
            earlier_keys: &earlier_keys,
            is_key_strict: plan.plan.settings.keys_by_value,
            id_name: names.and_then(|it| it.of_id.as_deref()),
        };
        let SourceProfile {
            draft,
            values,
            rows,
        } = profiler.profile(tables, mapping, naming)?;
        place.header = place.header.or((!draft.has_header).then_some(0));
        if mapping.is_none() {
            place.repeated_keys = Some(RepeatedKeys::Apart);
            place.row_numbers = draft.mapping.subject.columns().next().is_none();
        }
        files.push(DraftedFile {
            file: PlannedFile {
                place,
                mapping: draft.mapping,
            },
            number: files.len(),
            is_new: mapping.is_none(),
            columns: draft.columns,
            note_columns: draft.note_columns,
            profiles: draft.profiles,
            values,
            tally: SourceTally::of(draft.cells, &rows),
            rows,
        });
    }
    Ok(files)
}

/// Picks an unused source name: the file's stem, followed by the sheet or a number if necessary.
fn free_source_name(place: &TablePlace, files: &[DraftedFile]) -> String {
    let name = stem(Path::new(&place.path));
    let sheet = place.sheet.iter().map(|it| stem(Path::new(it)));
    let longer = sheet.chain((2..).map(|number: u32| number.to_string()));
    let mut names = [name.clone()]
        .into_iter()
        .chain(longer.map(|it| format!("{name}-{it}")));
    let is_free = |name: &String| files.iter().all(|it| as_read(it.file.source()) != *name);
    names.find(is_free).unwrap_or_default()
}

impl DraftedFile {
    /// Takes the file's rows.
    pub(super) fn take_rows(&mut self, settings: &MergeSettings) -> SourceRows {
        let mut rows = SourceRows::of(&self.file, settings, std::mem::take(&mut self.rows));
        rows.key_parts = self.key_parts();
        let mut profiles = self.profiles.values().flatten();
        let kept = self.file.place.key_date_order;
        rows.date_order = kept.or_else(|| profiles.find_map(ColumnProfile::date_order));
        rows.key_predicates = rows.key_parts.iter().flatten().cloned().collect();
        rows
    }

    /// Whether a line cannot be read, or has a cell that no claim can hold.
    pub(super) fn has_refused_rows(&self) -> bool {
        let is_too_long = |cell: &HeldCell| match &cell.value {
            HeldValue::Text(text) => text.len() > Text::BYTES_MAX,
            HeldValue::Number(_) => false,
        };
        self.rows.iter().any(|row| match &row.content {
            Ok(content) => content.cells.iter().any(is_too_long),
            Err(omission) => matches!(omission, RowOmission::Refused(_)),
        })
    }

    /// The key of each row that has one. Exact copies of a row count once.
    pub(super) fn keys(&self) -> Vec<&str> {
        let keyless = self.file.mapping.keyless_subject();
        let rows = self.rows.iter().filter_map(|it| it.content.as_ref().ok());
        let rows = rows.filter(|it| keyless.as_ref() != Some(&it.key));
        let distinct = BTreeSet::from_iter(rows.map(|it| (it.key.as_str(), &it.cells)));
        distinct.into_iter().map(|(key, _)| key).collect()
    }

    /// Writes down the order of day and month that the shared key or the ids of a look-up show. A
    /// later edition may not show it, and its rows must keep their subjects and their joins.
    pub(super) fn key_date_order(&self, plan: &MergePlan) -> Option<PlanAddition> {
        let PlannedFile { place, mapping } = &self.file;
        let settings = &plan.settings;
        if mapping.date_order.is_some() || settings.is_before_0_4() {
            return None;
        }
        let rows = self.rows.iter().filter_map(|it| it.content.as_ref().ok());
        let count = self.file.shared_key(&settings.prefix).len();
        let keys = (rows.clone()).filter_map(|it| it.key.strip_prefix(&settings.prefix));
        let links = plan.files.iter().flat_map(|it| it.place.link_predicates());
        let links = BTreeSet::from_iter(links);
        let cells = rows.filter(|_| !links.is_empty()).flat_map(|it| &it.cells);
        let ids = cells.filter(|it| links.contains(&*it.predicate));
        let ids = ids.filter_map(|it| match it.value.stated() {
            StatedValue::Text(text) => Some(text),
            StatedValue::Number(_) => None,
        });
        let shown = shown_order(keys.flat_map(|it| it.splitn(count, '/')).chain(ids));
        let (order, first) = match shown.filter(|_| shown != place.key_date_order)? {
            DateOrder::Dmy => ("dmy", "day"),
            DateOrder::Mdy => ("mdy", "month"),
        };
        Some(PlanAddition {
            guess: format!("the keys of {} have the {first} first", self.file.source()),
            entries: vec![self.entry(&["key_date_order"], order)],
        })
    }

    /// For each column of the key, the predicate that has its cells, if any does.
    fn key_parts(&self) -> Vec<Option<String>> {
        let predicate = |name: &str| {
            let mut columns = self.columns.iter();
            let column = columns.find(|it| it.names.iter().any(|it| it == name))?;
            Some(column.predicate.clone())
        };
        self.file.mapping.subject.columns().map(predicate).collect()
    }

    /// Whether `column` is part of a strict key, or of that by which the file is looked up.
    pub(super) fn has_in_key(&self, column: &ClaimedColumn) -> bool {
        let PlannedFile { place, mapping } = &self.file;
        let mut key = mapping.subject.columns().filter(|_| mapping.strict_key);
        key.any(|it| column.names.iter().any(|name| name == it))
            || place.link_predicates().any(|it| it == column.predicate)
    }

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
        plan: &mut PlanFile,
        new: Vec<TablePlace>,
        named_key: &[String],
    ) -> Result<Self, CommandFailure> {
        let settings = &plan.plan.settings;
        let prefix = &settings.prefix;
        let planned_key = plan.plan.files.iter().flat_map(|it| it.shared_key(prefix));
        let shared_key = named_key.iter().cloned().chain(
            planned_key
                .chain(referring_names(&plan.plan))
                .map(str::to_owned),
        );
        let shared_key = Vec::from_iter(shared_key);
        let places = plan.plan.files.iter().map(|it| &it.place).chain(&new);
        let tables = Vec::from_iter(places.zip(&plan.sources).map(|(place, tables)| NamedTable {
            name: stem(Path::new(place.sheet.as_ref().unwrap_or(&place.path))),
            table: tables.first_table(),
        }));
        let mut references = match settings.look_ups {
            true => possible_references(&tables, !shared_key.is_empty()),
            false => Vec::new(),
        };
        let is_one_named_column = plan.plan.files.is_empty() && shared_key.len() == 1;
        references.retain(|it| {
            shared_key.is_empty()
                || settings.look_ups_by_reference
                    && it.is_beside(&shared_key, is_one_named_column, &tables)
        });
        plan.key_advice =
            (references.first().filter(|_| shared_key.is_empty())).map(PossibleReference::advice);
        let mut names = key_names(&tables, &shared_key, &references);
        let mut files = survey_files(plan, new.clone(), &names)?;
        must_share_a_key(&files, prefix, named_key)?;
        let look_ups = look_ups::find(&tables, &files, &names, &references, settings);
        for (number, names) in names.iter_mut().enumerate() {
            for look_up in look_ups.iter().filter(|it| it.from == number) {
                names.note_referring(look_up.is_beside_key);
            }
            if let Some(look_up) = look_ups.iter().find(|it| it.to == number) {
                names.note_looked_up(look_up.label());
            }
        }
        look_ups::note_planned(&files, &look_ups, prefix, &mut names);
        if !shared_key.is_empty() && !look_ups.is_empty() {
            files.clear();
            files = survey_files(plan, new, &names)?;
        }
        let inherited = Vec::from_iter(files.iter().zip(&names).map(|(file, names)| {
            let mut planned = files.iter();
            let target = planned.find(|it| look_ups::adds_rows_to(file, it, prefix, names))?;
            target.file.place.looked_up_by.clone()
        }));
        let mut rows = Vec::from_iter(files.iter_mut().map(|it| it.take_rows(settings)));
        let has_shared_ids = has_shared_ids(&files, &rows);
        if settings.formats_by_value {
            standardise(&files, &mut rows);
        }
        name_rows(&mut rows, settings, &KnownRows::default());
        let mut table = RowTable::with_columns_apart();
        fill(&mut table, &mut rows, &JoinedNames::default());
        // Grouping needs the memory.
        rows.iter_mut().for_each(|it| it.things = Vec::new());
        let mut groups = table.group_columns(&mut plan.candidates);
        let links = look_ups::take_links(&look_ups, &files, &mut groups);
        let groups = (groups.into_iter()).flat_map(|it| split_off_own_ids(it, &files, &tables));
        let groups = groups.flat_map(|it| split_by_role(it, &rows, &names));
        let groups = groups.chain(links).collect();
        let planned = files
            .iter()
            .filter(|it| it.file.place.looked_up_by.is_some());
        let looked_up = planned
            .map(|it| it.number)
            .chain(look_ups.iter().map(|it| it.to));
        let looked_up = looked_up.collect();
        let merged = name_columns(&mut files, groups, &looked_up);
        let mut entries = Vec::new();
        for target in files
            .iter_mut()
            .filter(|it| it.file.place.looked_up_by.is_none())
        {
            let mut own = look_ups.iter().filter(|it| it.to == target.number);
            let predicates = own.find_map(|it| it.predicates(target));
            let predicates = predicates.or_else(|| inherited.get(target.number)?.clone());
            let planned = predicates.as_ref().filter(|_| !target.is_new);
            entries.extend(planned.map(|it| target.entry(&["looked_up_by"], it)));
            target.file.place.looked_up_by = predicates;
        }
        files.retain(|it| it.is_new);
        let columns = merged.iter().map(|it| it.predicate.clone()).collect();
        Ok(Self {
            files,
            columns,
            merged,
            entries,
            has_shared_ids,
        })
    }

    /// Plan entries for the predicates of new columns in existing files, and for guessed units.
    pub(super) fn into_entries(self) -> Vec<PlanEntry> {
        let entries = self.merged.into_iter().flat_map(|column| {
            let units = column.units.into_iter().flat_map(|it| it.entries);
            column.entries.into_iter().chain(units)
        });
        entries.chain(self.entries).collect()
    }

    /// The columns that resemble others, and stay apart.
    pub(super) fn separate_columns(&self) -> Vec<SeparateColumn> {
        self.merged
            .iter()
            .flat_map(|it| it.separate.clone())
            .collect()
    }

    /// Finds a column of dates by which the files are successive parts of one table: they have the
    /// same columns and no shared key or ids, and each has a period of its own.
    pub(super) fn dividing_column(&self, prefix: &str) -> Option<&String> {
        let (first, others) = self.files.split_first()?;
        let is_like = |it: &DraftedFile| {
            it.values.keys().eq(first.values.keys()) && it.file.shared_key(prefix).is_empty()
        };
        let is_dividing = |predicate: &&String| {
            let periods = self
                .files
                .iter()
                .map(|it| it.values.get(*predicate)?.period());
            let mut periods = periods.collect::<Option<Vec<_>>>().unwrap_or_default();
            periods.sort_unstable();
            !periods.is_empty()
                && periods
                    .array_windows()
                    .all(|[[_, end], [start, _]]| end < start)
        };
        let are_parts = !self.has_shared_ids && !others.is_empty() && others.iter().all(is_like);
        first.values.keys().filter(|_| are_parts).find(is_dividing)
    }

    /// Describes the guesses about the merge's input files, such as their key columns, one per
    /// line, for the user to check.
    pub(super) fn guesses(&self, prefix: &str) -> Vec<String> {
        let files = self.files.iter().map(|DraftedFile { file, .. }| {
            let key = match file.place.row_numbers {
                true => "the row's number".to_owned(),
                false => Vec::from_iter(file.mapping.subject.columns()).join(" + "),
            };
            let header = if file.place.header == Some(0) {
                "no header; "
            } else {
                ""
            };
            let periods = file
                .mapping
                .period
                .as_ref()
                .filter(|it| **it != PeriodRule::None)
                .map_or("", |_| "; values have periods");
            let by = file.place.looked_up_by.iter();
            let look_up = String::from_iter(by.map(|it| format!("; looked up by {it}")));
            let shared = file.shared_key(prefix).first().map_or("", |_| "shared ");
            format!(
                "{}: {header}the {shared}key is {key}{periods}{look_up}",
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

/// The names of the columns by which the plan's files look up a file with the shared key. They were
/// among the names of that key.
fn referring_names(plan: &MergePlan) -> impl Iterator<Item = &str> {
    let prefix = &plan.settings.prefix;
    let keyed = plan
        .files
        .iter()
        .filter(|it| !it.shared_key(prefix).is_empty());
    let links = BTreeSet::from_iter(keyed.flat_map(|it| it.place.link_predicates()));
    let referring = plan
        .files
        .iter()
        .filter(|it| it.shared_key(prefix).is_empty());
    let columns = referring.flat_map(|it| &it.mapping.columns);
    let linked = columns.filter(move |(_, rule)| {
        rule.predicate
            .as_deref()
            .is_some_and(|it| links.contains(it))
    });
    linked.map(|(name, _)| name.as_str())
}

/// Whether two files have an id as their key, and most ids of the shorter one are in the other.
fn has_shared_ids(files: &[DraftedFile], rows: &[SourceRows]) -> bool {
    let mut earlier = Vec::<BTreeMap<&str, &SourceThing>>::new();
    for (drafted, rows) in files.iter().zip(rows) {
        let PlannedFile { place, mapping } = &drafted.file;
        if place.row_numbers || !mapping.subject.columns().all(is_id) {
            continue;
        }
        let things = rows.things.iter();
        let by_id = things.filter_map(|it| Some((it.key.strip_prefix(rows.prefix.as_str())?, it)));
        let by_id = BTreeMap::from_iter(by_id);
        // Each file may number its rows anew. Such an id counts only if another cell is equal too.
        let are_row_numbers =
            (by_id.keys()).all(|id| id.parse::<usize>().is_ok_and(|it| it <= by_id.len()));
        for others in &earlier {
            let pairs = (by_id.iter()).filter_map(|(id, thing)| Some((*thing, *others.get(*id)?)));
            let same = pairs.filter(|(one, other)| {
                let equal = one.cells.iter().filter(|it| other.cells.contains(it));
                !are_row_numbers || equal.count() > 1
            });
            if 2 * same.count() > by_id.len().min(others.len()) {
                return true;
            }
        }
        earlier.push(by_id);
    }
    false
}

/// Fails unless at least two files have the key that the user named, each with all its columns.
fn must_share_a_key(
    files: &[DraftedFile],
    prefix: &str,
    named_key: &[String],
) -> Result<(), CommandFailure> {
    let mistake = |what: String| Err(CommandFailure::Usage(harmless(&what)));
    let keyed = files
        .iter()
        .filter(|it| it.file.mapping.subject.prefix() == prefix);
    // The plan's own files may share the key through a look-up.
    let has_new_file = files.iter().any(|it| it.is_new);
    if has_new_file && !named_key.is_empty() && keyed.clone().count() < files.len().min(2) {
        return mistake(format!(
            "no two files have a column {}: give --on each of its names, comma-separated",
            named_key.join(" or ")
        ));
    }
    let key = |it: &DraftedFile| Vec::from_iter(it.file.mapping.subject.columns()).join(" + ");
    let width = |it: &DraftedFile| it.file.mapping.subject.columns().count();
    let Some(first) = keyed.clone().next() else {
        return Ok(());
    };
    match keyed
        .into_iter()
        .find(|it| it.is_new && width(it) != width(first))
    {
        Some(other) => mistake(format!(
            "the key of {} would be {}, but that of {} would be {}: each file needs the same \
             number of the columns in --on",
            first.file.source(),
            key(first),
            other.file.source(),
            key(other)
        )),
        None => Ok(()),
    }
}
