//! Import support for `stemedb merge`: reading a source's files once, mapping their rows before any
//! is signed, and replacing all earlier claims of the source with them.

use crate::input::ImportInput;
use crate::places::{ImportFile, ImportFiles};
use crate::plan_advice::in_plan_terms;
use crate::report::{ImportReport, ImportSummary};
use crate::table::{HeaderLine, ReadTable, TableOptions, TableReading, unfit};
use crate::units::is_unit;
use crate::{ImportCommand, ImportContext, ImportInputs, ImportOutput, lock, shares};
use common::failure::CommandFailure;
use common::progress::SharedProgress;
use intake::{
    CellCounts, ClaimedColumn, ColumnProfile, ColumnSurvey, ColumnType, Mapping, MappingFault,
    RowClaim, RowMapper, RowNaming, RowRefusal, Table, TableError, TableLayout,
};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::Path;
use std::sync::{Arc, Mutex};

/// The subjects under which some rows of a table are stored, in place of the one that the mapping
/// gives them. The first data row has the number 1.
pub type RowSubjects = BTreeMap<u64, Vec<String>>;

/// The merge that an import is a part of. Such an import prints only what needs attention.
#[derive(Clone, Debug)]
pub struct MergeScope {
    /// `--prune` covers all subjects with this prefix, not only those in the file.
    pub prefix: String,
    /// Sources that were removed from the merge. All their claims under `prefix` are pruned.
    pub former_sources: Vec<String>,
    /// The other subjects of rows, for each table of the source.
    pub subjects: Vec<RowSubjects>,
    /// The other subjects under which rows may have been erased.
    pub other_names: crate::OtherNames,
    /// Whether the database has had rows of the merge, so that some may be erased.
    pub has_run_before: bool,
    /// The predicates whose numbers keep their unit, since all files have the same.
    pub as_written: Vec<String>,
}

/// The tables of one source, which are read once and can be mapped any number of times.
#[derive(Debug)]
pub struct SourceTables {
    files: Vec<ImportFile>,
    /// The table of each file. There is at least one, which has no rows only if no file has any.
    tables: Vec<Table>,
    /// The hash of the file before it was read; `None` for a folder or a URL.
    pub hash: Option<blake3::Hash>,
}

/// One data row of a source, with its claims.
#[derive(Debug)]
pub struct MappedRow {
    /// The index of the row's table in [`SourceTables::names`].
    pub table: usize,
    /// The row's number among the data rows of its table, from 1.
    pub number: u64,
    /// The row's line in a text file, or its row number in other formats.
    pub place: u64,
    /// Whether the row meets the conditions of the mapping.
    pub is_kept: bool,
    /// The row's claims, or why it is refused.
    pub claims: Result<Vec<RowClaim>, RowRefusal>,
}

/// The result of importing one source of a merge.
#[derive(Debug)]
pub struct SourceImport {
    /// The counts of claims.
    pub summary: ImportSummary,
    /// How the cells of the source's tables were used.
    pub cells: CellCounts,
    /// The number of values that were converted to another unit.
    pub converted: u64,
    /// The subjects that were left out because an operator has erased them.
    pub erased: BTreeSet<String>,
}

/// A table's mapping and columns, read without a node or keys.
#[derive(Debug)]
pub struct TableDraft {
    /// The mapping from the merge plan, or else a guessed one.
    pub mapping: Mapping,
    /// The predicates named by the table's header, rows or mapping.
    pub columns: Vec<ClaimedColumn>,
    /// For each predicate, its profile in each of the tables.
    pub profiles: BTreeMap<String, Vec<ColumnProfile>>,
    /// The columns that are stored only in the `meta` of claims.
    pub note_columns: Vec<String>,
    /// Whether the file has a header with column names.
    pub has_header: bool,
    /// How the cells of the tables are used.
    pub cells: CellCounts,
}

impl SourceTables {
    /// Reads a file, folder, archive or URL. `may_read` is asked about each file before it is
    /// opened.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if there is no table, or one cannot be read.
    pub fn read(
        path: &Path,
        options: &TableOptions,
        progress: &SharedProgress,
        mut may_read: impl FnMut(&Path) -> Result<(), CommandFailure>,
    ) -> Result<Self, CommandFailure> {
        let hash = file_hash(path);
        let found = ImportFiles::of(path, &Arc::default(), progress)?;
        let mut this = Self {
            files: Vec::new(),
            tables: Vec::new(),
            hash,
        };
        let mut empty = None;
        let mut options = options.clone();
        for file in found.files.iter().filter(|_| found.stream.is_none()) {
            may_read(&file.name)?;
            let mut layout = options.layout(&file.name, options.planned.as_ref());
            // Later files are read like the first.
            if let Some(first) = this.tables.first() {
                layout.is_mapped = true;
                (layout.named).extend(first.columns.iter().map(ToString::to_string));
            }
            if let Some(table) = read_table(file, &layout)? {
                if table.rows_ahead() == 0 {
                    empty = Some((file.clone(), table));
                    continue;
                }
                let is_headless = this.tables.is_empty() && !table.has_header;
                options.header = options.header.or(is_headless.then_some(HeaderLine(None)));
                this.files.push(file.clone());
                this.tables.push(table);
            }
        }
        if let Some((file, table)) = empty.filter(|_| this.tables.is_empty()) {
            this.files.push(file);
            this.tables.push(table);
        }
        match this.tables.is_empty() {
            false => Ok(this),
            true => Err(CommandFailure::Refused(format!(
                "{} is not a file with a table: use `stemedb import` for streams, claims and \
                 graphs",
                path.display()
            ))),
        }
    }

    /// Whether any of the files has a row.
    pub fn has_rows(&self) -> bool {
        self.first_table().rows_ahead() > 0
    }

    /// The name of each table's file.
    pub fn names(&self) -> impl Iterator<Item = &Path> {
        self.files.iter().map(|it| it.name.as_path())
    }

    /// The table from which the source's mapping is guessed.
    pub fn first_table(&self) -> &Table {
        self.first().1
    }

    /// Maps the rows by the `planned` mapping, or else by a guessed one, and passes them to `take`
    /// until that returns false.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the mapping does not fit a table.
    pub fn draft(
        &self,
        planned: Option<&Mapping>,
        naming: RowNaming<'_>,
        mut take: impl FnMut(MappedRow) -> bool,
    ) -> Result<TableDraft, CommandFailure> {
        let all = || {
            self.files
                .iter()
                .zip(&self.tables)
                .filter(|_| self.has_rows())
        };
        let unfit = |fault, (file, table): (&ImportFile, &Table)| {
            let mut failure = unfit(fault, table, &file.name);
            if let (CommandFailure::Refused(why), Some(_)) = (&mut failure, planned) {
                why.push_str("\nIf the column is gone or renamed, change its line in the plan.");
            }
            if let CommandFailure::Usage(why) = &mut failure {
                *why = in_plan_terms(why);
            }
            failure
        };
        let first = self.first();
        let mapping = match planned {
            Some(mapping) => mapping.clone(),
            None => Mapping::guess_for_merge(first.1, naming).map_err(|it| unfit(it, first))?,
        };
        let mut survey = ColumnSurvey::new(&mapping);
        for one in all() {
            survey.separate(one.1).map_err(|it| unfit(it, one))?;
        }
        if let Some(column) = survey.absent_column().filter(|_| self.has_rows()) {
            return Err(unfit(MappingFault::NoColumn(column.to_owned()), first));
        }
        let mut note_columns = BTreeSet::new();
        let mut profiles = BTreeMap::<_, Vec<_>>::new();
        let mut cells = CellCounts::default();
        for (index, one @ (_, table)) in all().enumerate() {
            let known = planned.map_or(Ok(()), |it| it.must_know_units(table));
            let mapper = known.and_then(|()| RowMapper::new(&survey.add(table)?, table, is_unit));
            let mut mapper = mapper.map_err(|it| unfit(it, one))?;
            for (predicate, profile) in mapper.profiles() {
                profiles
                    .entry(predicate.to_owned())
                    .or_default()
                    .push(profile);
            }
            decide_evident_types(&mut mapper);
            note_columns.extend(mapper.mapping().note_columns(table));
            if !map_rows(index, table, &mut mapper).all(&mut take) {
                break;
            }
            cells.add(mapper.counts());
        }
        Ok(TableDraft {
            mapping,
            columns: survey.into_columns(),
            profiles,
            note_columns: note_columns.into_iter().collect(),
            has_header: first.1.has_header,
            cells,
        })
    }

    /// Imports the tables as `command` says, which must have a planned mapping and a merge.
    ///
    /// # Errors
    ///
    /// Fails like [`ImportCommand::run`].
    pub fn import(
        &self,
        command: &ImportCommand,
        context: ImportContext<'_>,
        output: &mut dyn ImportOutput,
    ) -> Result<SourceImport, CommandFailure> {
        let client = &command.guarded(context.client);
        let open = |at: usize, output: &mut dyn ImportOutput| {
            let Some((file, table)) = self.files.get(at).zip(self.tables.get(at)) else {
                return Ok(None);
            };
            let subjects = command.merge.as_ref().and_then(|it| it.subjects.get(at));
            let rows = table.rows_ahead();
            let read = ReadTable {
                table: table.copy(),
                rows_ahead: rows,
                progress: (Arc::new(rows.into()), Some(rows)),
                subjects: subjects.cloned().unwrap_or_default(),
            };
            let reading = TableReading {
                path: &file.name,
                has_others: self.files.len() > 1,
                node: Some(client),
                progress: context.progress,
            };
            command.table.claims_of(read, reading, output)
        };
        let report = Mutex::new(ImportReport::default());
        let mut summary = ImportSummary::default();
        if let Some(input) = open(0, output)? {
            let inputs = ImportInputs {
                first: (self.first().0, input),
                others: self.files.get(1..).unwrap_or_default(),
                open_other: &|at, output| open(at + 1, output),
                report: &report,
                digest: shares::input_digest(command, &self.files),
                stop: Arc::default(),
                admin: None,
            };
            summary = command.import(inputs, ImportContext { client, ..context }, output)?;
        }
        let mut report = lock(&report);
        Ok(SourceImport {
            summary,
            cells: command.table.cell_counts(),
            converted: report.converted,
            erased: std::mem::take(&mut report.erased_subjects),
        })
    }

    fn first(&self) -> (&ImportFile, &Table) {
        let first = self.files.first().zip(self.tables.first());
        first.unwrap_or_else(|| unreachable!("a source has a table"))
    }
}

/// Maps the rows of the source's table number `index`, including those that hold no data.
fn map_rows(
    index: usize,
    table: &Table,
    mapper: &mut RowMapper,
) -> impl Iterator<Item = MappedRow> {
    let mut counter = table.row_counter();
    let rows = table.copy().rows().map_while(Result::ok);
    let mut rows = rows.filter(|row| row.left_out.is_none()).peekable();
    std::iter::from_fn(move || {
        let next_line = rows.peek().map_or(u64::MAX, |row| row.place);
        if let Some((number, place)) = counter.next_passed_over(next_line) {
            return Some(MappedRow {
                table: index,
                number,
                place,
                is_kept: true,
                claims: Ok(Vec::new()),
            });
        }
        let row = rows.next()?;
        Some(MappedRow {
            table: index,
            number: counter.number(row.place),
            place: row.place,
            is_kept: mapper.keeps(&row),
            claims: mapper.row_claims(&row),
        })
    })
}

/// Types a column as text where the table's own values make that evident.
fn decide_evident_types(mapper: &mut RowMapper) {
    for proposal in mapper.text_proposals() {
        if proposal.reason.is_evident() {
            mapper.decide(&proposal.predicate, ColumnType::Text);
        }
    }
}

/// Hashes a file that has all its data in itself. An open SQLite database has a log beside it.
fn file_hash(path: &Path) -> Option<blake3::Hash> {
    let mut log = path.canonicalize().ok()?.into_os_string();
    log.push("-wal");
    let is_whole = path.is_file() && !Path::new(&log).exists();
    let file = is_whole.then(|| File::open(path))?.ok()?;
    Some(blake3::Hasher::new().update_reader(file).ok()?.finalize())
}

/// Reads a file as a table; `None` if it holds claims or an RDF graph.
fn read_table(file: &ImportFile, layout: &TableLayout) -> Result<Option<Table>, CommandFailure> {
    let name = file.name.display();
    let refused =
        |error: TableError| CommandFailure::Refused(in_plan_terms(&format!("{name}: {error}")));
    let mut input = ImportInput::open(&file.path)?;
    let unreadable = |error| CommandFailure::of(format!("cannot read {name}"), &error);
    if !input.is_table(true).map_err(unreadable)? {
        let is_blank = input.next_line().map_err(unreadable)?.is_none();
        return Ok(is_blank.then(Table::without_rows));
    }
    let (table, _) = match input.into_table(layout) {
        Err(error) if error.is_empty_table() => return Ok(Some(Table::without_rows())),
        read => read.map_err(refused)?,
    };
    let mut table = table.read_whole().map_err(refused)?;
    table.add_late_columns();
    Ok(Some(table).filter(|it| !it.has_claims()))
}

#[test]
fn an_open_database_has_no_hash() {
    let folder = tempfile::tempdir().unwrap();
    let has_hash = ["a.db", "a.db-wal"].map(|name| {
        std::fs::write(folder.path().join(name), "pages").unwrap();
        file_hash(&folder.path().join("a.db")).is_some()
    });
    assert_eq!(has_hash, [true, false]);
}
