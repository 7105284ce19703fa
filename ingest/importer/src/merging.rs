//! Import support for `stemedb merge`: reading a file's claims before any is signed, and replacing
//! all earlier claims of a source with a file.

use crate::input::ImportInput;
use crate::places::{ImportFile, ImportFiles};
use crate::table::{HeaderLine, TableOptions, unfit};
use crate::units::is_unit;
use intake::{
    ClaimedColumn, ColumnSurvey, ColumnType, MappedClaim, Mapping, MappingFault, RowMapper,
    RowNaming, Table, TableError,
};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use terminal::failure::CommandFailure;

/// The merge that an import is a part of. Such an import prints only what needs attention.
#[derive(Clone, Debug)]
pub struct MergeScope {
    /// `--prune` covers all subjects with this prefix, not only those in the file.
    pub prefix: String,
    /// Sources that were removed from the merge. All their claims under `prefix` are pruned.
    pub former_sources: Vec<String>,
}

/// A table's mapping and columns, read without a node or keys.
#[derive(Debug)]
pub struct TableDraft {
    /// The mapping from the merge plan, or else a guessed one.
    pub mapping: Mapping,
    /// The predicates named by the table's header, rows or mapping.
    pub columns: Vec<ClaimedColumn>,
    /// The columns that are stored only in the `meta` of claims.
    pub note_columns: Vec<String>,
    /// Whether the file has a header with column names.
    pub has_header: bool,
}

impl TableDraft {
    /// Reads a file, folder or archive, and passes its claims to `take` until that returns false.
    /// Unreadable rows are skipped; the import reports them later.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if there is no table, or the mapping does not fit it.
    pub fn read(
        path: &Path,
        options: &TableOptions,
        naming: RowNaming<'_>,
        mut take: impl FnMut(MappedClaim) -> bool,
    ) -> Result<Self, CommandFailure> {
        let found = ImportFiles::of(path, &Arc::default())?;
        let no_table = || {
            CommandFailure::Refused(format!(
                "{} is not a file with a table: use `stemedb import` for streams, claims and \
                 graphs",
                path.display()
            ))
        };
        let mut files = found.files.iter().filter(|_| found.stream.is_none());
        let first = tables(files.by_ref(), options).next();
        let (first_file, first) = first.ok_or_else(no_table)?;
        let first = first?;
        let unfit = |fault, table: &Table, file: &ImportFile| {
            let mut failure = unfit(fault, table, &file.name);
            if let (CommandFailure::Refused(why), Some(_)) = (&mut failure, &options.planned) {
                why.push_str("\nIf the column is gone or renamed, change its line in the plan.");
            }
            failure
        };
        let unfit_first = |fault| unfit(fault, &first, first_file);
        let mapping = match options.planned.clone() {
            Some(mapping) => mapping,
            None => Mapping::guess_for_merge(&first, naming).map_err(unfit_first)?,
        };
        let has_header = first.has_header;
        let later_options = TableOptions {
            planned: Some(mapping.clone()),
            header: options.header.or((!has_header).then_some(HeaderLine(None))),
            ..options.clone()
        };
        let later = || tables(files.clone(), &later_options);
        let mut survey = ColumnSurvey::new(&mapping);
        survey.separate(&first).map_err(unfit_first)?;
        for (file, table) in later() {
            let table = table?;
            survey
                .separate(&table)
                .map_err(|it| unfit(it, &table, file))?;
        }
        if let Some(column) = survey.absent_column() {
            return Err(unfit_first(MappingFault::NoColumn(column.to_owned())));
        }
        let mut note_columns = BTreeSet::new();
        for (file, table) in [(first_file, Ok(first))].into_iter().chain(later()) {
            let table = table?;
            if let Some(planned) = &options.planned {
                planned
                    .must_know_units(&table)
                    .map_err(|it| unfit(it, &table, file))?;
            }
            let mapper = survey.add(&table).and_then(|it| typed_mapper(&it, &table));
            let mut mapper = mapper.map_err(|it| unfit(it, &table, file))?;
            note_columns.extend(mapper.mapping().note_columns(&table));
            let rows = table.rows().map_while(Result::ok);
            if !rows
                .flat_map(|row| mapper.claims(&row).unwrap_or_default())
                .all(&mut take)
            {
                break;
            }
        }
        Ok(Self {
            mapping,
            columns: survey.into_columns(),
            note_columns: note_columns.into_iter().collect(),
            has_header,
        })
    }
}

/// Builds a mapper that types a column as text where the table's own values make that evident.
fn typed_mapper(mapping: &Mapping, table: &Table) -> Result<RowMapper, MappingFault> {
    let mut mapper = RowMapper::new(mapping, table, is_unit)?;
    for proposal in mapper.text_proposals() {
        if proposal.reason.is_evident() {
            mapper.decide(&proposal.predicate, ColumnType::Text);
        }
    }
    Ok(mapper)
}

/// Lazily reads the tables among `files`, one at a time.
fn tables<'a>(
    files: impl Iterator<Item = &'a ImportFile>,
    options: &TableOptions,
) -> impl Iterator<Item = (&'a ImportFile, Result<Table, CommandFailure>)> {
    files.filter_map(|file| Some((file, read_table(file, options).transpose()?)))
}

/// Reads a file as a table; `None` if it is empty, or holds claims or an RDF graph.
fn read_table(file: &ImportFile, options: &TableOptions) -> Result<Option<Table>, CommandFailure> {
    let name = file.name.display();
    let refused = |error: TableError| CommandFailure::Refused(format!("{name}: {error}"));
    let mut input = ImportInput::open(&file.path)?;
    let is_table = input.is_table(true);
    if !is_table.map_err(|error| CommandFailure::of(format!("cannot read {name}"), &error))? {
        return Ok(None);
    }
    let layout = options.layout(&file.name, options.planned.as_ref());
    let (table, _) = input.into_table(&layout).map_err(refused)?;
    let (mut table, _) = table.read_ahead(u64::MAX).map_err(refused)?;
    table.add_late_columns();
    Ok(Some(table).filter(|it| !it.has_claims()))
}
