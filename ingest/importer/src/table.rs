//! Tables for `stemedb import`: shows the meaning of their columns before anything is stored.

use super::guesses::TableGuesses;
use super::input::{ImportInput, InputLine, InputProgress};
use super::lock;
use super::merging::RowSubjects;
use super::plan_advice::in_plan_terms;
use super::units::is_unit;
use super::{FirstRows, ImportOutput, TablePreview};
use common::failure::CommandFailure;
use common::file::OutputFile;
use common::progress::SharedProgress;
use common::text::harmless;
use host::text_input;
use intake::{
    CellCounts, ColumnType, DateOrder, LegacyEncoding, Mapping, MappingFault, PeriodRule, RowClaim,
    RowCounter, RowMapper, ScaleFactor, Table, TableError, TableLayout, Template,
};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use stemedb_client::NodeClient;

/// Rows of a stream inspected before the first is sent. A stream may never end.
const STREAM_ROWS_AHEAD: u64 = 10_000;

/// How a table is read: CSV, a workbook, JSON with fields of its own, Markdown. Texts may name
/// columns in braces.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "Tables")]
pub struct TableOptions {
    /// The subject of a row, like 'drug://{Name}'
    #[arg(long, value_name = "TEXT", value_parser = template)]
    pub subject: Option<Template>,
    /// With a claim per row or a column per year: the predicate
    #[arg(long, value_name = "TEXT", value_parser = template)]
    pub predicate: Option<Template>,
    /// With one claim per row: the column of the value
    #[arg(long, value_name = "COLUMN", requires = "predicate")]
    pub value: Option<String>,
    /// The source, like 'Handbook' or '{Source}' [default: the file name]
    #[arg(long, value_name = "TEXT", value_parser = template)]
    pub source: Option<Template>,
    /// The publication date, like '{Updated}' or 2026-12-22
    #[arg(long, value_name = "TEXT", value_parser = template)]
    pub date: Option<Template>,
    /// When values hold: '{Year}', 2019, columns or none [default: guessed]
    #[arg(long, value_name = "TEXT", value_parser = period)]
    pub period: Option<PeriodRule>,
    /// The unit of numbers, like kg, 'Mass=kg' or '{Unit}'; repeatable
    #[arg(long, value_name = "[COLUMN=]UNIT", value_parser = unit)]
    pub unit: Vec<(Option<String>, Template)>,
    /// Multiplies a column's numbers, like 'Population=1000'; repeatable
    #[arg(long, value_name = "COLUMN=FACTOR", value_parser = scale)]
    pub scale: Vec<(String, ScaleFactor)>,
    /// A column's type: text, number or mixed, like 'Zip=text'; repeatable
    #[arg(long = "type", value_name = "COLUMN=TYPE", value_parser = column_type)]
    pub types: Vec<(String, ColumnType)>,
    /// How sure the source is, 0 to 1
    #[arg(long, value_name = "NUMBER")]
    pub confidence: Option<f64>,
    /// How to read 3/4/2026: dmy or mdy
    #[arg(long, value_name = "ORDER", value_parser = date_order)]
    pub date_order: Option<DateOrder>,
    /// The decimal mark, if 1,250 is ambiguous: point or comma
    #[arg(long = "decimal", value_name = "MARK", value_parser = is_comma)]
    pub decimal_comma: Option<bool>,
    /// The line with the column names, or none [default: detected]
    #[arg(long, value_name = "LINE", value_parser = header)]
    pub header: Option<HeaderLine>,
    /// The cell separator [default: comma, semicolon, tab or bar]
    #[arg(long, value_name = "CHARACTER", value_parser = separator)]
    pub separator: Option<u8>,
    /// The encoding of text, like windows-1251 [default: detected]
    #[arg(long, value_name = "NAME")]
    pub encoding: Option<LegacyEncoding>,
    /// A column's predicate, like 'Max dose (mg)=max_dose'; repeatable
    #[arg(long, value_name = "COLUMN=NAME", value_parser = pair)]
    pub column: Vec<(String, String)>,
    /// The separator of values in a cell, like 'Class=/'; repeatable
    #[arg(long, value_name = "COLUMN=TEXT", value_parser = pair)]
    pub list: Vec<(String, String)>,
    /// A column to read, or a pattern like 'Total*' or '201?'; repeatable
    #[arg(long, value_name = "COLUMN")]
    pub only: Vec<String>,
    /// A column to ignore, or a pattern; repeatable
    #[arg(long, value_name = "COLUMN")]
    pub skip: Vec<String>,
    /// The rows to read, like 'Type=Country*' or 'Year>=2000'; repeatable
    #[arg(long = "where", value_name = "CONDITION")]
    pub conditions: Vec<String>,
    /// An extra marker for a missing value, like -999; repeatable
    #[arg(long, value_name = "TEXT", allow_negative_numbers = true)]
    pub missing: Vec<String>,
    /// A missing-value marker to keep as a value, like -; repeatable
    #[arg(long, value_name = "TEXT")]
    pub keep: Vec<String>,
    /// The sheet, table or JSON list; `.` is the root
    #[arg(long, value_name = "NAME", visible_alias = "records")]
    pub sheet: Option<String>,
    /// The base of relative IRIs in RDF [default: the file's URL]
    #[arg(long, value_name = "IRI")]
    pub base: Option<String>,
    /// Reads these options from a file written by --save-mapping
    #[arg(long, value_name = "FILE")]
    pub mapping: Option<PathBuf>,
    /// A mapping from a merge plan, used instead of `--mapping`. Rows should have distinct
    /// subjects.
    #[arg(skip)]
    pub planned: Option<Mapping>,
    /// Whether text of an unknown encoding is read as Windows-1252, as older merge plans expect.
    #[arg(skip)]
    pub is_western: bool,
    /// Saves the column mapping for the next import
    #[arg(long, value_name = "FILE")]
    pub save_mapping: Option<PathBuf>,
    /// Accepts the guessed column mapping
    #[arg(long)]
    pub yes: bool,
    /// Whether the table holds gold standards. If it has a row for each value, it then needs no
    /// mapping, its subjects are used verbatim, and its sources and dates are ignored.
    #[arg(skip)]
    pub is_gold: bool,
    /// Counts of how the cells read so far were used. Clones share the counts.
    #[arg(skip)]
    pub cells: Arc<Mutex<CellCounts>>,
}

/// A table whose first rows have been read.
pub(super) struct ReadTable {
    pub(super) table: Table,
    /// The number of rows that were read ahead.
    pub(super) rows_ahead: u64,
    pub(super) progress: InputProgress,
    pub(super) subjects: RowSubjects,
}

/// The circumstances in which one file is read.
#[derive(Clone, Copy)]
pub(super) struct TableReading<'a> {
    pub(super) path: &'a Path,
    /// Whether the import has other files.
    pub(super) has_others: bool,
    pub(super) node: Option<&'a NodeClient>,
    pub(super) progress: &'a SharedProgress,
}

/// The number of the line that names the columns, if one does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeaderLine(pub Option<u64>);

fn header(text: &str) -> Result<HeaderLine, String> {
    match text.parse() {
        Ok(line) => Ok(HeaderLine(Some(line))),
        Err(_) if text == "none" => Ok(HeaderLine(None)),
        Err(_) => Err("expected the number of a line, or none".to_owned()),
    }
}

fn template(text: &str) -> Result<Template, String> {
    Template::parse(text).ok_or_else(|| "a brace is not closed".to_owned())
}

fn period(text: &str) -> Result<PeriodRule, String> {
    match text {
        "none" => Ok(PeriodRule::None),
        "columns" => Ok(PeriodRule::Columns),
        _ => template(text).map(PeriodRule::Rows),
    }
}

fn unit(text: &str) -> Result<(Option<String>, Template), String> {
    let (column, unit) = text.rsplit_once('=').unzip();
    Ok((column.map(str::to_owned), template(unit.unwrap_or(text))?))
}

fn scale(text: &str) -> Result<(String, ScaleFactor), String> {
    let (column, factor) = text.rsplit_once('=').ok_or("expected COLUMN=FACTOR")?;
    Ok((column.to_owned(), ScaleFactor::parse(factor)?))
}

fn column_type(text: &str) -> Result<(String, ColumnType), String> {
    let (column, column_type) = match text.rsplit_once('=') {
        Some((column, "text")) => (column, ColumnType::Text),
        Some((column, "number")) => (column, ColumnType::Number),
        Some((column, "mixed")) => (column, ColumnType::Mixed),
        Some(_) | None => return Err("expected COLUMN=text, number or mixed".to_owned()),
    };
    Ok((column.to_owned(), column_type))
}

fn date_order(word: &str) -> Result<DateOrder, String> {
    DateOrder::from_word(word).ok_or_else(|| "expected dmy or mdy".to_owned())
}

fn is_comma(word: &str) -> Result<bool, String> {
    match word {
        "comma" | "," => Ok(true),
        "point" | "." => Ok(false),
        _ => Err("expected point or comma".to_owned()),
    }
}

fn separator(text: &str) -> Result<u8, String> {
    match text.as_bytes() {
        [one] => Ok(*one),
        b"\\t" | b"tab" => Ok(b'\t'),
        _ => Err("expected one ASCII character".to_owned()),
    }
}

fn pair(text: &str) -> Result<(String, String), String> {
    let (column, value) = text.rsplit_once('=').ok_or("expected COLUMN=TEXT")?;
    Ok((column.to_owned(), value.to_owned()))
}

impl TableOptions {
    /// Returns the claims of an input, converting it if it is a table. A table whose mapping is an
    /// unconfirmed guess is only previewed, and yields `None`. So does a table without rows that
    /// has other files beside it.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if there is no table, or no such column;
    /// [`CommandFailure::Usage`] if a file of claims is to be read as a table.
    pub(super) fn open(
        &self,
        mut input: ImportInput,
        reading: TableReading<'_>,
        output: &mut dyn ImportOutput,
    ) -> Result<Option<ImportInput>, CommandFailure> {
        let path = reading.path;
        let file = path.display();
        let unreadable =
            |error: io::Error| CommandFailure::of(format!("cannot read {file}"), &error);
        if input.is_empty().map_err(unreadable)? {
            return Ok(Some(input));
        }
        if !input.is_table(self.is_mapped()).map_err(unreadable)? {
            if self.is_mapped() {
                let what = format!(
                    "{file} contains claims, not a table: claims need no --subject or \
                     --mapping"
                );
                return Err(CommandFailure::Usage(what));
            }
            let fills_in =
                self.source.is_some() || self.date.is_some() || self.confidence.is_some();
            if fills_in || self.date_order.is_some() || self.decimal_comma.is_some() {
                return Err(CommandFailure::Usage(format!(
                    "{file} contains claims, not a table: --source, --date, --confidence, \
                     --date-order and --decimal are for tables; --sources and --timestamp fill in \
                     what claims leave out"
                )));
            }
            self.refuse_shaping(path, true)?;
            return Ok(Some(input));
        }
        let refused = |error: TableError| CommandFailure::Refused(format!("{file}: {error}"));
        let saved = self.saved_mapping()?;
        let layout = self.layout(path, saved.as_ref());
        let (table, (consumed, bytes_total)) = match input.into_table(&layout) {
            Err(error) if reading.has_others && error.is_empty_table() => {
                self.notes_on(reading)("it has no rows, and adds nothing");
                return Ok(None);
            }
            read => read.map_err(refused)?,
        };
        let rows_max = bytes_total.map_or(STREAM_ROWS_AHEAD, |_| u64::MAX);
        let (table, rows_ahead) = table.read_ahead(rows_max).map_err(refused)?;
        let read = ReadTable {
            table,
            rows_ahead,
            progress: (consumed, bytes_total),
            subjects: RowSubjects::new(),
        };
        self.claims_of(read, reading, output)
    }

    /// Maps a table that is open to claims, or only previews it.
    pub(super) fn claims_of(
        &self,
        read: ReadTable,
        reading: TableReading<'_>,
        output: &mut dyn ImportOutput,
    ) -> Result<Option<ImportInput>, CommandFailure> {
        let ReadTable {
            mut table,
            rows_ahead,
            progress: (consumed, bytes_total),
            subjects,
        } = read;
        let TableReading { path, node, .. } = reading;
        let saved = self.saved_mapping()?;
        let tell = self.notes_on(reading);
        let renamed = std::mem::take(&mut table.renamed);
        table.left_out.iter().for_each(|note| tell(note));
        let name = path
            .file_name()
            .map(|name| name.to_string_lossy().into_owned());
        let name = name
            .filter(|name| name != "-")
            .unwrap_or_else(|| "input".to_owned());
        let name = name.split('.').next().unwrap_or_default();
        if table.has_claims() {
            self.refuse_shaping(path, false)?;
        }
        // A preview must work without a node.
        let mut guesses = TableGuesses::new(node.filter(|_| self.yes || self.is_mapped()));
        self.missing_braces(&table)
            .iter()
            .for_each(|note| tell(note));
        let mut mapping = self.mapping(saved, &table, name, &mut guesses)?;
        let mapper = RowMapper::new(&mapping, &table, is_unit);
        let mut trial = mapper.map_err(|why| unfit(why, &table, path))?;
        guesses.types(&mut mapping, &mut trial)?;
        let mut claims = TableClaims {
            mapper: trial.clone(),
            counts: Arc::clone(&self.cells),
            subjects,
            rows: table.row_counter(),
        };
        let doubts = match claims.subjects.is_empty() {
            true => trial.clone().doubts(&table),
            false => trial.doubts_about_columns(&table),
        };
        let notes = [guesses.notes(), doubts].concat();
        notes.iter().for_each(|note| tell(note));
        if let Some(path) = &self.save_mapping {
            let written = OutputFile::create(path, 0o644).and_then(|mut file| {
                file.write_all(mapping.to_toml().as_bytes())?;
                file.finish()
            });
            let failed =
                |error| CommandFailure::of(format!("cannot write {}", path.display()), &error);
            written.map_err(failed)?;
        }
        // This table's number and date formats are not saved: the next table may differ.
        let mapping = trial.mapping().clone();
        let is_clear = self.yes || (self.is_gold && mapping.value.is_some());
        if !is_clear && !self.is_mapped() && !table.has_claims() {
            output.preview(TablePreview {
                file: path,
                table,
                mapping: &mapping,
                mapper: trial,
            })?;
            return Ok(None);
        }
        let first = FirstRows::read(table.first.iter().cloned(), &mut trial);
        if let Some(why) = first.why_silent(&mapping) {
            tell(&why);
        }
        // Rows that were read ahead have already consumed their bytes, so interpolate their
        // progress.
        let bytes_ahead = consumed.load(Relaxed);
        let done = Arc::new(AtomicU64::new(0));
        let progress = (Arc::clone(&done), bytes_total);
        let claims = table.rows().zip(1_u64..).flat_map(move |(row, number)| {
            let bytes = match number < rows_ahead {
                true => bytes_ahead.saturating_mul(number) / rows_ahead,
                false => consumed.load(Relaxed),
            };
            done.store(bytes, Relaxed);
            let note = row.as_ref().ok().and_then(|row| row.left_out.as_ref());
            note.into_iter().for_each(|note| tell(note));
            claims.lines(row)
        });
        let input = ImportInput::of_claims(Box::new(claims), progress);
        Ok(Some(input.with_renamed(renamed)))
    }

    pub(super) fn layout(&self, path: &Path, saved: Option<&Mapping>) -> TableLayout {
        TableLayout {
            has_no_header: self.header == Some(HeaderLine(None)),
            named: self.named_columns(saved),
            sheet: self.sheet.clone(),
            header: self.header.and_then(|HeaderLine(line)| line),
            separator: self.separator,
            encoding: self.encoding,
            is_western: self.is_western,
            file: super::places::named(path).map(Path::to_owned),
            base: self.base.clone().or_else(|| super::places::url_of(path)),
            is_mapped: self.is_mapped(),
        }
    }

    /// Returns the cell counts of all tables that were finished or abandoned.
    pub fn cell_counts(&self) -> CellCounts {
        lock(&self.cells).clone()
    }

    /// Refuses flags that would have no effect on a file of claims. RDF and documents are read as
    /// rows, so `--where` and `--period` apply to them, but not to JSON lines of claims.
    fn refuse_shaping(&self, file: &Path, is_by_line: bool) -> Result<(), CommandFailure> {
        let given = [
            ("--encoding", is_by_line && self.encoding.is_some()),
            ("--only", !self.only.is_empty()),
            ("--missing", !self.missing.is_empty()),
            ("--keep", !self.keep.is_empty()),
            ("--scale", !self.scale.is_empty()),
            ("--type", !self.types.is_empty()),
            ("--unit", !self.unit.is_empty()),
            ("--where", is_by_line && !self.conditions.is_empty()),
            ("--period", is_by_line && self.period.is_some()),
        ];
        match given.iter().find(|(_, is_given)| *is_given) {
            Some((flag, _)) => Err(CommandFailure::Usage(format!(
                "{} contains claims, not a table: {flag} is for tables",
                file.display()
            ))),
            None => Ok(()),
        }
    }

    /// Whether the user supplied a mapping, by flags, a file or a merge plan.
    fn is_mapped(&self) -> bool {
        self.subject.is_some() || self.predicate.is_some() || self.has_saved_mapping()
    }

    fn has_saved_mapping(&self) -> bool {
        self.mapping.is_some() || self.planned.is_some()
    }

    fn saved_mapping(&self) -> Result<Option<Mapping>, CommandFailure> {
        let Some(path) = &self.mapping else {
            return Ok(self.planned.clone().map(Mapping::without_empty_separators));
        };
        let file = path.display();
        let text = text_input::read(path)
            .map_err(|error| CommandFailure::of(format!("cannot read {file}"), &error))?;
        let mapping = Mapping::from_toml(&text).map(Some);
        mapping.map_err(|why| CommandFailure::Usage(format!("{file}: {why}")))
    }

    /// The columns that the flags and a saved mapping name, without patterns.
    fn named_columns(&self, saved: Option<&Mapping>) -> Vec<String> {
        let templates = [&self.subject, &self.predicate, &self.source, &self.date];
        let filled = templates.into_iter().flatten().flat_map(Template::columns);
        let pairs = self.column.iter().chain(&self.list);
        let ruled = pairs.map(|(column, _)| column).chain(&self.only);
        let ruled = ruled.chain(&self.skip).chain(&self.value);
        let ruled = ruled.filter(|name| !name.contains(['*', '?']));
        let names = saved.into_iter().flat_map(Mapping::named_columns);
        let names = names.chain(filled).map(str::to_owned);
        names.chain(ruled.cloned()).collect()
    }

    /// Builds the mapping: the saved or guessed one, overridden by the flags.
    fn mapping(
        &self,
        saved: Option<Mapping>,
        table: &Table,
        name: &str,
        guesses: &mut TableGuesses<'_>,
    ) -> Result<Mapping, CommandFailure> {
        let mut mapping = match saved {
            Some(saved) => saved,
            None if self.is_gold => guess_gold(table, name),
            None => Mapping::guess(table, name),
        };
        if self.planned.is_some() {
            mapping = mapping.fitted_to(table);
        }
        let Self {
            subject,
            predicate,
            value,
            source,
            date,
            ..
        } = self.clone();
        mapping.subject = subject.unwrap_or(mapping.subject);
        mapping.source = source.unwrap_or(mapping.source);
        mapping.predicate = predicate.or(mapping.predicate);
        mapping.value = value.or(mapping.value);
        mapping.date = date.or(mapping.date);
        mapping.confidence = self.confidence.or(mapping.confidence);
        mapping.date_order = self.date_order.or(mapping.date_order);
        mapping.decimal_comma = self.decimal_comma.or(mapping.decimal_comma);
        self.shape(&mut mapping, table);
        // A saved mapping is followed as it is, so that each edition of a table is read alike.
        if !self.has_saved_mapping() {
            if !self.is_gold {
                mapping.guess_period(table);
            }
            mapping.guess_measure(table, name);
        }
        let is_guessed = !self.has_saved_mapping();
        if is_guessed && !self.is_gold && self.subject.is_none() {
            guesses.subject(&mut mapping, table, name)?;
        }
        mapping.name_columns(table);
        if is_guessed {
            guesses.units(&mut mapping, table)?;
        }
        for (column, column_type) in &self.types {
            mapping.set_type(column, &table.columns, *column_type);
        }
        if self.is_gold
            && mapping
                .period
                .as_ref()
                .is_some_and(|one| *one != PeriodRule::None)
        {
            let why = "a gold standard holds at all times, and has no period: choose one with \
                       --where or --only, and give --period none";
            return Err(CommandFailure::Usage(why.to_owned()));
        }
        Ok(mapping)
    }

    /// Applies the flags for periods, units, columns and rows to `mapping`. `--only` and `--where`
    /// replace the saved selection.
    fn shape(&self, mapping: &mut Mapping, table: &Table) {
        let columns = &table.columns;
        mapping.period = self.period.clone().or(mapping.period.take());
        mapping.respell(columns);
        // If `--period` names the column that was guessed to be the date, that guess was wrong.
        let is_dated_by_period = mapping.date.as_ref() == mapping.row_period();
        if self.date.is_none() && self.period.is_some() && is_dated_by_period {
            mapping.date = None;
        }
        for (column, name) in &self.column {
            mapping.change_rule(column, columns, |rule| rule.predicate = Some(name.clone()));
        }
        for (column, text) in &self.list {
            mapping.change_rule(column, columns, |rule| rule.separator = Some(text.clone()));
        }
        for (column, factor) in &self.scale {
            mapping.change_rule(column, columns, |rule| rule.scale = Some(factor.clone()));
        }
        for (column, unit) in &self.unit {
            let unit = || Some(unit.clone());
            match column {
                Some(column) => mapping.change_rule(column, columns, |rule| rule.unit = unit()),
                None => mapping.unit = unit(),
            }
        }
        for column in &self.skip {
            mapping.change_rule(column, columns, |rule| rule.skip = true);
        }
        for (saved, given) in [
            (&mut mapping.only, &self.only),
            (&mut mapping.conditions, &self.conditions),
        ] {
            if !given.is_empty() {
                saved.clone_from(given);
            }
        }
        for (saved, given) in [
            (&mut mapping.missing, &self.missing),
            (&mut mapping.keep, &self.keep),
        ] {
            saved.retain(|mark| !self.missing.contains(mark) && !self.keep.contains(mark));
            saved.extend_from_slice(given);
        }
        mapping.respell(columns);
    }

    /// Warns of a column name without its braces. It is not refused: a column may be named after
    /// its source or its year.
    fn missing_braces(&self, table: &Table) -> Vec<String> {
        let mistake = |flag: &str, template: &Option<Template>| {
            let text = template.as_ref()?.as_str();
            let column = table.columns.iter().find(|name| ***name == *text)?;
            let column = harmless(column);
            Some(format!(
                "{flag} gives every row the text {column}; for the column, write {flag} \
                 '{{{column}}}'"
            ))
        };
        let unit = self.unit.iter().find(|(column, _)| column.is_none());
        let unit = unit.map(|(_, unit)| unit.clone());
        let templates = [
            ("--subject", &self.subject),
            ("--source", &self.source),
            ("--date", &self.date),
            ("--unit", &unit),
        ];
        Vec::from_iter(
            templates
                .into_iter()
                .filter_map(|(flag, it)| mistake(flag, it)),
        )
    }

    /// Returns a function that passes on notes about a file, such as that a part of it is left out.
    fn notes_on(&self, reading: TableReading<'_>) -> impl Fn(&str) + use<> {
        let (path, progress) = (reading.path.to_owned(), Arc::clone(reading.progress));
        let is_planned = self.planned.is_some();
        move |note| {
            let reworded = is_planned.then(|| in_plan_terms(note));
            let note = harmless(reworded.as_deref().unwrap_or(note));
            progress.note(&format!("{}: {note}", path.display()));
        }
    }
}

/// Guesses the mapping for a table of gold standards. Its subjects must match claims from other
/// files, so they are not prefixed with this file's name.
fn guess_gold(table: &Table, name: &str) -> Mapping {
    let mut mapping = Mapping::guess(table, name);
    if mapping.value.is_some() {
        let column = mapping.subject.columns().next();
        let plain = column.and_then(|column| Template::parse(&format!("{{{column}}}")));
        mapping.subject = plain.unwrap_or(mapping.subject);
        mapping.source = Template::parse("gold").unwrap_or(mapping.source);
        mapping.date = None;
    }
    mapping
}

/// Converts a mismatch between a mapping and a table into a command failure.
pub(super) fn unfit(fault: MappingFault, table: &Table, file: &Path) -> CommandFailure {
    let file = file.display();
    match fault {
        MappingFault::NoColumn(_) if table.columns.is_empty() && table.rows_ahead() > 0 => {
            let why = "no row can be read; check that the header names every column";
            CommandFailure::Refused(format!("{file}: {why}"))
        }
        MappingFault::NoColumn(name) => {
            CommandFailure::Refused(format!("{file}: {}", no_column(&name, table)))
        }
        MappingFault::Unusable(why) => CommandFailure::Usage(format!("{file}: {}", harmless(&why))),
    }
}

/// Builds the message for an unknown column: the closest match and all available columns.
fn no_column(unknown: &str, table: &Table) -> String {
    let near = table
        .columns
        .iter()
        .min_by_key(|column| strsim::osa_distance(&column.to_lowercase(), &unknown.to_lowercase()));
    let near =
        near.filter(|near| strsim::osa_distance(&near.to_lowercase(), &unknown.to_lowercase()) < 3);
    let meant = near.map_or_else(
        || ".".to_owned(),
        |near| format!("; did you mean {}?", harmless(near)),
    );
    let columns: Vec<_> = table
        .columns
        .iter()
        .map(|column| harmless(column))
        .collect();
    format!(
        "there is no column {}{meant} There are: {}",
        harmless(unknown),
        columns.join(", ")
    )
}

/// Makes the claims of one table. Its cells are added to the import's counts when it is dropped.
struct TableClaims {
    mapper: RowMapper,
    counts: Arc<Mutex<CellCounts>>,
    subjects: RowSubjects,
    rows: RowCounter,
}

impl TableClaims {
    /// Converts a row to input lines: one per claim, or a refusal.
    fn lines(&mut self, row: Result<intake::Row, TableError>) -> Vec<io::Result<(u64, InputLine)>> {
        let row = match row {
            Ok(row) => row,
            Err(error) => return vec![Err(io::Error::other(error))],
        };
        let place = row.place;
        let number = row.left_out.is_none().then(|| self.rows.number(place));
        let mut claims = match self.mapper.row_claims(&row) {
            Ok(claims) => claims,
            Err(refusal) => return vec![Ok((place, InputLine::Refused(refusal)))],
        };
        let line = |claim: &RowClaim| -> io::Result<_> {
            let bytes = serde_json::to_vec(claim)?;
            Ok((place, InputLine::Cell(bytes, claim.written())))
        };
        let Some(subjects) = number.and_then(|it| self.subjects.get(&it)) else {
            return claims.iter().map(line).collect();
        };
        let mut lines = Vec::new();
        for subject in subjects {
            for claim in &mut claims {
                claim.set_subject(subject);
            }
            lines.extend(claims.iter().map(line));
        }
        lines
    }
}

impl Drop for TableClaims {
    fn drop(&mut self) {
        lock(&self.counts).add(self.mapper.counts());
    }
}
