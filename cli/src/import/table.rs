//! Tables for `stemedb import`: shows the meaning of their columns before anything is stored.

use super::input::{ImportInput, InputLine};
use super::report::RefusedLine;
use crate::failure::CommandFailure;
use crate::output::console::{CommandConsole, TextTone};
use crate::output::file::OutputFile;
use crate::output::text::harmless;
use intake::{ColumnRule, DateOrder, Mapping, Table, TableError, TableLayout, Template};
use node::text_input;
use serde_json::{Value, json};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// How many claims are shown.
const SHOWN: usize = 8;
/// How many values of a column are.
const EXAMPLES: usize = 3;
/// The most characters of a value in a table.
const VALUE_CHARS_MAX: usize = 40;

/// How a table is read: CSV, a workbook, JSON with fields of its own, Markdown. Texts may name
/// columns in braces.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "Tables")]
pub struct TableOptions {
    /// The subject of a row, like 'drug://{Name}'
    #[arg(long, value_name = "TEXT", value_parser = template)]
    pub subject: Option<Template>,
    /// With one claim per row: the predicate, like '{predicate}'
    #[arg(long, value_name = "TEXT", value_parser = template, requires = "value")]
    pub predicate: Option<Template>,
    /// With one claim per row: the column of the value
    #[arg(long, value_name = "COLUMN", requires = "predicate")]
    pub value: Option<String>,
    /// The source, like 'Handbook' or '{Source}' [default: the file name]
    #[arg(long, value_name = "TEXT", value_parser = template)]
    pub source: Option<Template>,
    /// When it was published, like '{Updated}' or 2026-12-22
    #[arg(long, value_name = "TEXT", value_parser = template)]
    pub date: Option<Template>,
    /// How sure the source is, 0 to 1
    #[arg(long, value_name = "NUMBER")]
    pub confidence: Option<f64>,
    /// How to read 3/4/2026: dmy or mdy
    #[arg(long, value_name = "ORDER", value_parser = date_order)]
    pub date_order: Option<DateOrder>,
    /// The decimal mark, if 1,250 is ambiguous: point or comma
    #[arg(long = "decimal", value_name = "MARK", value_parser = is_comma)]
    pub decimal_comma: Option<bool>,
    /// The line with the column names [default: detected]
    #[arg(long, value_name = "LINE")]
    pub header: Option<u64>,
    /// The cell separator [default: comma, semicolon, tab or bar]
    #[arg(long, value_name = "CHARACTER", value_parser = separator)]
    pub separator: Option<u8>,
    /// A column's predicate, like 'Max dose (mg)=max_dose'; repeatable
    #[arg(long, value_name = "COLUMN=NAME", value_parser = pair)]
    pub column: Vec<(String, String)>,
    /// The separator of values in a cell, like 'Class=/'; repeatable
    #[arg(long, value_name = "COLUMN=TEXT", value_parser = pair)]
    pub list: Vec<(String, String)>,
    /// A column to ignore; repeatable
    #[arg(long, value_name = "COLUMN")]
    pub skip: Vec<String>,
    /// The sheet [default: the first with content], or the JSON list, `.` for the root [default:
    /// the longest]
    #[arg(long, value_name = "NAME", visible_alias = "records")]
    pub sheet: Option<String>,
    /// Reads these options from a file written by --save-mapping
    #[arg(long, value_name = "FILE")]
    pub mapping: Option<PathBuf>,
    /// Saves the column mapping for the next import
    #[arg(long, value_name = "FILE")]
    pub save_mapping: Option<PathBuf>,
    /// Accepts the guessed column mapping
    #[arg(long)]
    pub yes: bool,
    /// Whether the table holds known truth. If it has a row for each value, it then needs no
    /// mapping, its subjects are taken as they stand, and its sources and dates are not read.
    #[arg(skip)]
    pub is_gold: bool,
    /// How many of the rows that were read state no value. Clones share the count.
    #[arg(skip)]
    pub rows_without_value: Arc<AtomicU64>,
}

fn template(text: &str) -> Result<Template, String> {
    Template::parse(text).ok_or_else(|| "a brace is not closed".to_owned())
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
    /// The claims of an input, if it is to be imported. A table without a given mapping is shown,
    /// with what would become of it, and nothing comes back.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if there is no table, or no such column;
    /// [`CommandFailure::Usage`] if a file of claims is to be read as a table.
    pub(super) fn open(
        &self,
        mut input: ImportInput,
        path: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<Option<ImportInput>, CommandFailure> {
        let file = path.display();
        let unreadable =
            |error: io::Error| CommandFailure::of(format!("cannot read {file}"), &error);
        if input.is_empty().map_err(unreadable)? {
            return Ok(Some(input));
        }
        if !input.is_table(self.is_mapped()).map_err(unreadable)? {
            if self.is_mapped() {
                let what =
                    format!("{file} has claims already: they need no --subject or --mapping");
                return Err(CommandFailure::Usage(what));
            }
            let fills_in =
                self.source.is_some() || self.date.is_some() || self.confidence.is_some();
            if fills_in || self.date_order.is_some() || self.decimal_comma.is_some() {
                return Err(CommandFailure::Usage(format!(
                    "{file} has claims already: --source, --date, --confidence, --date-order and \
                     --decimal are for tables; --sources and --timestamp fill in what claims \
                     leave out"
                )));
            }
            return Ok(Some(input));
        }
        let refused = |error: TableError| CommandFailure::Refused(format!("{file}: {error}"));
        let (text, progress) = input.into_parts();
        let layout = TableLayout {
            sheet: self.sheet.clone(),
            header: self.header,
            separator: self.separator,
        };
        let table = intake::read(text, &layout).map_err(refused)?;
        table.left_out.iter().for_each(|note| tell(path, note));
        let name = path
            .file_name()
            .map(|name| name.to_string_lossy().into_owned());
        let name = name
            .filter(|name| name != "-")
            .unwrap_or_else(|| "input".to_owned());
        let name = name.split('.').next().unwrap_or_default();
        let mut mapping = self.mapping(&table, path, name)?;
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
        mapping.read_conventions(&table);
        let is_clear = self.yes || (self.is_gold && mapping.value.is_some());
        if !is_clear && !self.is_mapped() && !table.has_claims() {
            if !console.is_json {
                console.line(console.paint(TextTone::Strong, &harmless(&file.to_string())))?;
            }
            show(&table, &mapping, console)?;
            return Ok(None);
        }
        if let Some(why) = why_silent(&table, &mapping) {
            tell(path, &why);
        }
        let path = path.to_owned();
        let rows_without_value = Arc::clone(&self.rows_without_value);
        let claims = table.rows().flat_map(move |row| {
            let note = row.as_ref().ok().and_then(|row| row.left_out.as_ref());
            note.into_iter().for_each(|note| tell(&path, note));
            let lines = lines(&mapping, row);
            rows_without_value.fetch_add(u64::from(lines.is_empty()), Ordering::Relaxed);
            lines
        });
        Ok(Some(ImportInput::of_claims(Box::new(claims), progress)))
    }

    /// Whether the user said what the table means.
    fn is_mapped(&self) -> bool {
        self.subject.is_some() || self.predicate.is_some() || self.mapping.is_some()
    }

    /// What was kept or seems so, corrected by what is said now.
    fn mapping(&self, table: &Table, file: &Path, name: &str) -> Result<Mapping, CommandFailure> {
        let mut mapping = match &self.mapping {
            Some(path) => {
                let file = path.display();
                let text = text_input::read(path)
                    .map_err(|error| CommandFailure::of(format!("cannot read {file}"), &error))?;
                Mapping::from_toml(&text)
                    .map_err(|why| CommandFailure::Usage(format!("{file}: {why}")))?
            }
            None if self.is_gold => guess_gold(table, name),
            None => Mapping::guess(table, name),
        };
        self.warn_of_missing_braces(table, file);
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
        mapping.name_columns(table);
        let mut rule = |column: &str, change: &dyn Fn(&mut ColumnRule)| {
            change(mapping.columns.entry(column.to_owned()).or_default());
        };
        for (column, name) in &self.column {
            rule(column, &|rule| rule.predicate = Some(name.clone()));
        }
        for (column, text) in &self.list {
            rule(column, &|rule| rule.separator = Some(text.clone()));
        }
        for column in &self.skip {
            rule(column, &|rule| rule.skip = true);
        }
        let has = |name: &str| table.columns.iter().any(|column| &**column == name);
        if let Some(unknown) = mapping.named().find(|name| !has(name)) {
            let why = no_column(unknown, table);
            return Err(CommandFailure::Refused(format!(
                "{}: {why}",
                file.display()
            )));
        }
        Ok(mapping)
    }

    /// Warns of a column name without its braces. It is not refused: a column may be named after
    /// its source or its year.
    fn warn_of_missing_braces(&self, table: &Table, file: &Path) {
        let mistake = |flag: &str, template: &Option<Template>| {
            let text = template.as_ref()?.as_str();
            let column = table.columns.iter().find(|name| ***name == *text)?;
            let column = harmless(column);
            Some(format!(
                "{flag} gives every row the text {column}; for the column, write {flag} \
                 '{{{column}}}'"
            ))
        };
        let templates = [
            ("--subject", &self.subject),
            ("--source", &self.source),
            ("--date", &self.date),
        ];
        for (flag, template) in templates {
            if let Some(why) = mistake(flag, template) {
                tell(file, &why);
            }
        }
    }
}

/// What a table of known truth seems to mean. Its subjects are those of claims from other files, so
/// the name of this file is no part of them.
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

/// Warns about a file, for example that a part of it is left out.
fn tell(file: &Path, note: &str) {
    crate::output::console::tell(format_args!("{}: {}", file.display(), harmless(note)));
}

/// Names the columns that there are, and the one that may be meant.
fn no_column(unknown: &str, table: &Table) -> String {
    let near = table
        .columns
        .iter()
        .min_by_key(|column| strsim::osa_distance(&column.to_lowercase(), &unknown.to_lowercase()));
    let near =
        near.filter(|near| strsim::osa_distance(&near.to_lowercase(), &unknown.to_lowercase()) < 3);
    let meant = near.map_or_else(String::new, |near| format!("; did you mean {near}?"));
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

/// What the import takes for a row.
fn lines(
    mapping: &Mapping,
    row: Result<intake::Row, TableError>,
) -> Vec<io::Result<(u64, InputLine)>> {
    let row = match row {
        Ok(row) => row,
        Err(error) => return vec![Err(io::Error::other(error))],
    };
    let place = row.place;
    match mapping.claims(&row) {
        Ok(claims) => {
            let lines = claims
                .iter()
                .map(|claim| InputLine::Bytes(claim.to_string().into_bytes()));
            lines.map(|line| Ok((place, line))).collect()
        }
        Err(refusal) => vec![Ok((place, InputLine::Refused(refusal)))],
    }
}

/// Shows the columns, and how the first rows would become claims.
fn show(
    table: &Table,
    mapping: &Mapping,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let claims = table
        .first
        .iter()
        .filter_map(|row| mapping.claims(row).ok())
        .flatten();
    let claims: Vec<_> = claims.take(SHOWN).collect();
    let refused = table.first.iter().filter_map(|row| {
        let refusal = mapping.claims(row).err()?;
        Some(RefusedLine::of_row(row.place, refusal))
    });
    if console.is_json {
        let columns: Vec<_> = table.columns.iter().map(|column| &**column).collect();
        let refused: Vec<_> = refused.collect();
        let shown = json!({
            "columns": columns,
            "mapping": mapping,
            "claims": claims,
            "refused": refused,
            "stored": false,
        });
        return Ok(console.json(&shown)?);
    }
    let mut columns = console.table(&["column", "for example"]);
    for name in &table.columns {
        let cells = table.first.iter().flat_map(|row| &row.cells);
        let values = cells.filter(|(column, value)| column == name && !value.is_null());
        let values = values
            .map(|(_, value)| text(value))
            .filter(|text| !text.is_empty());
        let examples: Vec<_> = values.take(EXAMPLES).collect();
        columns.add_row([harmless(name), examples.join(", ")]);
    }
    console.line(columns)?;
    if let Some(why) = why_silent(table, mapping) {
        let why = format!("\nNothing is stored: {why}.");
        return Ok(console.line(console.paint(TextTone::Warning, &why))?);
    }
    console.line("\nThe first rows would become these claims:\n")?;
    let mut shown = console.table(&["subject", "predicate", "value", "source", "date"]);
    for claim in &claims {
        let fields = [
            "/subject",
            "/predicate",
            "/object/value",
            "/source",
            "/published",
        ];
        shown.add_row(fields.map(|field| claim.pointer(field).map(text).unwrap_or_default()));
    }
    console.line(shown)?;
    let mut refused = refused.take(EXAMPLES).peekable();
    if refused.peek().is_some() {
        console.line("\nThese lines would be refused:")?;
    }
    for refused in refused {
        console.line(console.paint(TextTone::Warning, &refused.text()))?;
    }
    let hint = "\nNothing is stored yet. --yes imports it as shown; --subject, --source, --column \
        and others in --help correct it.";
    Ok(console.line(console.paint(TextTone::Strong, hint))?)
}

/// Why the first rows make no claim, if they make none and none of them is refused.
fn why_silent(table: &Table, mapping: &Mapping) -> Option<String> {
    let is_silent = |row| mapping.claims(row).is_ok_and(|claims| claims.is_empty());
    let why = match &mapping.value {
        Some(column) => format!(
            "the column {} is empty in the first rows; --predicate and --value name other columns",
            harmless(column)
        ),
        None => "the first rows have no value beside subject, source and date; --subject, \
                 --source and --date name other columns"
            .to_owned(),
    };
    table.first.iter().all(is_silent).then_some(why)
}

/// A value, short enough for a table.
fn text(value: &Value) -> String {
    let text = value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned);
    harmless(&text).chars().take(VALUE_CHARS_MAX).collect()
}
