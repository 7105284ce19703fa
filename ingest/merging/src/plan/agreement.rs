//! Decides how the files of a plan are read, so that equal values agree. No I/O.
//!
//! Every run decides this again from all files, since a new file or edition may be the first to
//! contain a list or a leading zero. Existing entries of the plan are never changed.

use super::drafting::DraftedFile;
use super::formats::common_format;
use super::{MergePlan, MergeSettings, PlanAddition, PlannedFile, inline_rule};
use crate::profile::column_values::ColumnValues;
use dates::Period;
use importer::SourceTables;
use intake::{ClaimedColumn, ColumnProfile, ColumnRule, ColumnType, DUMPED_NULL};
use std::collections::{BTreeMap, BTreeSet};

/// One predicate, and the merge's input files that have values for it, in the order of the plan.
struct PredicateFiles<'a> {
    predicate: &'a str,
    files: Vec<FileValues<'a>>,
}

/// One file's column and values for a predicate.
struct FileValues<'a> {
    file: &'a DraftedFile,
    values: &'a ColumnValues,
    column: &'a ClaimedColumn,
    /// The column's rule, with the predicate's type from the plan as a default.
    rule: ColumnRule,
}

/// When a file gains a column for a new period, such as another year, returns plan edits that map
/// it like the columns of the earlier periods.
pub(super) fn new_periods(files: &[DraftedFile]) -> Vec<PlanAddition> {
    let mut additions = Vec::new();
    for file in files {
        let source = file.file.source();
        let rules = file.file.mapping.rules_of_new_periods(&file.columns);
        additions.extend(rules.into_iter().map(|(column, rule)| PlanAddition {
            guess: format!("{column} in {source} is read like the columns of other periods"),
            entries: vec![file.entry(&["columns", column], inline_rule(&rule))],
        }));
    }
    additions
}

/// Guesses list separators and missing-value markers. They change how cells are parsed, so the
/// files must be read again with them before types are decided.
pub(super) fn cell_formats(files: &[DraftedFile]) -> Vec<PlanAddition> {
    let marks = files.iter().filter_map(dumped_null);
    let predicates = by_predicate(files);
    marks
        .chain(predicates.iter().flat_map(PredicateFiles::separators))
        .collect()
}

/// Lets a file end a range like `2015-2020` where 2020 begins, if another file shows that it does.
/// For a season like `2019/20`, the season before or after it shows that too. This holds for this
/// run only. Returns whether it changes any file.
pub(super) fn set_range_ends(sources: &[SourceTables], plan: &mut MergePlan) -> bool {
    let files = plan.files.iter().zip(sources);
    let ranges = Vec::from_iter(files.map(|(it, tables)| it.mapping.ranges(tables.first_table())));
    let shown = ranges.iter().filter(|it| it.shares_ends);
    let shown = BTreeSet::from_iter(shown.flat_map(|it| &it.certain));
    let is_season = |it: &&Period| it.end.year() - it.start.year() == 1;
    let seasons = ranges.iter().flat_map(|it| &it.certain).filter(is_season);
    let seasons = BTreeSet::from_iter(seasons);
    let meets =
        |one: &Period| (seasons.iter()).any(|it| it.start == one.end || it.end == one.start);
    for (file, own) in plan.files.iter_mut().zip(&ranges) {
        let mut all = own.certain.iter().chain(&own.possible);
        file.mapping.shares_ends =
            !own.shares_ends && all.any(|it| shown.contains(it) || (is_season(&it) && meets(it)));
    }
    plan.files.iter().any(|it| it.mapping.shares_ends)
}

/// Sets the types that give booleans, dates and phone numbers one format in all files, for this run
/// only. Returns whether it set any.
pub(super) fn set_formats(files: &[DraftedFile], plan: &mut MergePlan) -> bool {
    let mut has_any = false;
    for group in by_predicate(files) {
        let Some(format) = group.format(&plan.settings) else {
            continue;
        };
        for FileValues { file, .. } in group.untyped() {
            if let Some(PlannedFile { mapping, .. }) = plan.files.get_mut(file.number) {
                let types = mapping.types.get_or_insert_default();
                types.insert(group.predicate.to_owned(), format);
                has_any = true;
            }
        }
    }
    has_any
}

/// Finds the columns that must be read as text. Text loses no information, so this choice is saved
/// in the plan.
pub(super) fn text_types(files: &[DraftedFile], settings: &MergeSettings) -> Vec<PlanAddition> {
    let mut additions = Vec::new();
    for group in by_predicate(files)
        .iter()
        .filter(|it| it.is_text() && it.format(settings).is_none())
    {
        let predicate = group.predicate;
        let entries = group
            .untyped()
            .filter(|it| it.values.depends_on_type())
            .flat_map(|it| it.file.column_entries(it.column, "type", "text"));
        let entries = Vec::from_iter(entries);
        additions.extend((!entries.is_empty()).then(|| PlanAddition {
            guess: format!("{predicate} is text in all files, also where it has only digits"),
            entries,
        }));
    }
    additions
}

/// Sets types so that text is parsed as numbers, booleans or dates where other files have those.
/// This applies to this run only: saved in the plan, it would strip leading zeros from a later
/// edition. Returns a note for each column that loses a trailing zero.
pub(super) fn set_value_types(files: &[DraftedFile], plan: &mut MergePlan) -> Vec<String> {
    let mut guesses = Vec::new();
    for group in by_predicate(files).iter().filter(|it| !it.is_text()) {
        let predicate = group.predicate;
        for FileValues { file, values, .. } in group.untyped() {
            let Some(column_type) = group.value_type(values) else {
                continue;
            };
            if let Some(PlannedFile { mapping, .. }) = plan.files.get_mut(file.number) {
                let types = mapping.types.get_or_insert_default();
                types.insert(predicate.to_owned(), column_type);
            }
            if let Some(text) = &values.trailing_zero
                && group.planned_type().is_none()
            {
                let source = file.file.source();
                guesses.push(format!(
                    "{predicate} in {source}: {text:?} is a number, unless the plan gives its \
                     column type = \"text\""
                ));
            }
        }
    }
    guesses
}

fn dumped_null(file: &DraftedFile) -> Option<PlanAddition> {
    let mapping = &file.file.mapping;
    let is_kept = mapping.keep.iter().any(|it| it == DUMPED_NULL);
    let marks = mapping
        .missing
        .iter()
        .map(String::as_str)
        .chain([DUMPED_NULL]);
    (!is_kept && file.values.values().any(|it| it.has_dumped_null)).then(|| PlanAddition {
        guess: format!("{}: {DUMPED_NULL} is a missing value", file.file.source()),
        entries: vec![file.entry(&["missing"], toml_edit::Array::from_iter(marks))],
    })
}

fn by_predicate(files: &[DraftedFile]) -> Vec<PredicateFiles<'_>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for file in files {
        let types = file.file.mapping.types.as_ref();
        for column in &file.columns {
            let Some((predicate, values)) = file.values.get_key_value(&column.predicate) else {
                continue;
            };
            let mut rule = column.rule.clone();
            rule.column_type = rule.column_type.or_else(|| types?.get(predicate).copied());
            groups.entry(predicate).or_default().push(FileValues {
                file,
                values,
                column,
                rule,
            });
        }
    }
    let groups = groups.into_iter();
    groups
        .map(|(predicate, files)| PredicateFiles { predicate, files })
        .collect()
}

impl PredicateFiles<'_> {
    fn separators(&self) -> Vec<PlanAddition> {
        let lists = self.files.iter().filter(|it| {
            it.values.has_lists() || it.rule.separator.as_ref().is_some_and(|it| !it.is_empty())
        });
        let lists = Vec::from_iter(lists.map(|it| it.values));
        let addition = |it: &FileValues<'_>| {
            let sign = it.values.separator(&lists)?.to_string();
            let source = it.file.file.source();
            Some(PlanAddition {
                guess: format!(
                    "{} in {source} is a list, split at {sign:?}",
                    self.predicate
                ),
                entries: it.file.column_entries(it.column, "separator", &sign),
            })
        };
        let open = self.files.iter().filter(|it| it.rule.separator.is_none());
        open.filter_map(addition).collect()
    }

    /// Whether the predicate's values are codes, which must stay text even if they look like
    /// numbers.
    fn is_text(&self) -> bool {
        if self.any(|it| it.values.units().first.is_some() || it.rule.scale.is_some()) {
            return false;
        }
        if let Some(planned) = self.planned_type() {
            return planned == ColumnType::Text;
        }
        let profiles = self
            .files
            .iter()
            .flat_map(|it| it.file.profiles.get(self.predicate));
        let profiles = Vec::from_iter(profiles.flatten());
        let is_key = self.any(|it| it.file.has_in_key(it.column));
        (is_key && ColumnProfile::may_be_versions(&profiles))
            || ColumnProfile::is_text(self.predicate, &profiles)
    }

    /// The type that gives the predicate one format in all files, if it needs one.
    fn format(&self, settings: &MergeSettings) -> Option<ColumnType> {
        match self.planned_type() {
            planned @ Some(ColumnType::Boolean | ColumnType::Date | ColumnType::Phone) => planned,
            None if settings.formats_by_value => {
                let columns = Vec::from_iter(self.files.iter().map(|it| it.values));
                common_format(self.predicate, &columns)
            }
            Some(_) | None => None,
        }
    }

    /// Chooses the type for a column that has none in the plan. Not used for text predicates.
    fn value_type(&self, values: &ColumnValues) -> Option<ColumnType> {
        let has_numbers = self.any(|it| it.values.has_numbers);
        let converts = (values.has_numerals || values.has_mostly_quantities()) && has_numbers
            || values.has_spelled_booleans && self.any(|it| it.values.has_booleans)
            || values.has_spelled_days && self.any(|it| it.values.has_days());
        match self.planned_type() {
            Some(ColumnType::Number) if converts && !values.has_words => Some(ColumnType::Number),
            planned if converts && planned != Some(ColumnType::Mixed) => Some(ColumnType::Parsed),
            // Without an explicit type, the import would infer one from the claims of earlier runs.
            _ => (has_numbers && values.has_digits()).then_some(ColumnType::Mixed),
        }
    }

    /// The first type that the plan gives this predicate in any file. Files without a type follow
    /// it.
    fn planned_type(&self) -> Option<ColumnType> {
        self.files.iter().find_map(|it| it.rule.column_type)
    }

    fn untyped(&self) -> impl Iterator<Item = &FileValues<'_>> {
        self.files.iter().filter(|it| it.rule.column_type.is_none())
    }

    fn any(&self, has: impl Fn(&FileValues<'_>) -> bool) -> bool {
        self.files.iter().any(has)
    }
}
