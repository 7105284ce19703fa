//! `stemedb show table`: the winning values, with a row for each subject and period, and a column
//! for each predicate.

mod selection;
pub(crate) mod spool;

pub(crate) use selection::RowSelection;

use api_types::answer::{CellValue, RowCountAnswer, RowGroup, TableMeta};
use comfy_table::{Cell, CellAlignment};
use host::text_input::composed;
use spool::{RowSpool, TypedRows};
use std::io;
use std::path::PathBuf;
use stemedb_client::NodeClient;
use tabular::CellDetails;
use terminal::connection::{INCOMPLETE, STALE_TABLE};
use terminal::console::{CommandConsole, tell};
use terminal::failure::CommandFailure;
use terminal::row_writer::{ColumnType, RowCell, RowColumn, RowFormat, RowWriter};
use terminal::text::{counted, harmless, number};
use terminal::time_flags;

/// Number of rows printed to a terminal before the header is repeated.
const SCREEN_ROWS_MAX: usize = 1000;
/// Maximum number of other periods suggested when a table is empty.
const PERIODS_NAMED_MAX: usize = 8;

/// Writes the winning values as a table.
#[derive(Clone, Debug, clap::Args)]
pub struct TableCommand {
    /// Selects the rows and columns of the table.
    #[command(flatten)]
    pub rows: RowSelection,
    /// Sorts the rows, like 'elevation desc, name' [default: by subject]
    #[arg(long, value_name = "COLUMNS")]
    pub order: Option<String>,
    /// The maximum number of rows
    #[arg(long, value_name = "NUMBER")]
    pub limit: Option<usize>,
    /// Prints how many rows there are; with a column, for each of its values
    #[arg(long, value_name = "COLUMN", conflicts_with_all = ["order", "marks", "sources"])]
    pub count: Option<Option<String>>,
    /// As known at this time, or at the `as_of` of another answer
    #[arg(long, value_name = "TIME", value_parser = time_flags::for_stamp_parameter)]
    pub as_of: Option<String>,
    /// The file to write: .csv, .parquet or .jsonl [default: standard output]
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Prints CSV on a terminal, too; formulas get an apostrophe
    #[arg(long, conflicts_with_all = ["json", "out"])]
    pub csv: bool,
    /// In CSV, writes text exactly as it was signed
    #[arg(long)]
    pub raw: bool,
}

impl TableCommand {
    /// Fetches the table of winning values, and writes it to a file or the console.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node refuses the request or does not respond, the table is empty,
    /// or the file cannot be written.
    pub fn run(
        &self,
        client: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let format = match &self.out {
            Some(path) => RowFormat::of(path, self.raw)?,
            None if console.is_json => RowFormat::Lines,
            None => RowFormat::Csv { is_raw: self.raw },
        };
        let wanted: Vec<_> = self
            .rows
            .predicate
            .iter()
            .map(|name| composed(name))
            .collect();
        let mut terms = self.rows.parameters();
        terms.extend(self.order.as_deref().map(|it| ("order", composed(it))));
        terms.extend(self.as_of.clone().map(|it| ("as_of", it)));
        if let Some(group) = &self.count {
            terms.extend(group.as_deref().map(|column| ("group", composed(column))));
            terms.push(("limit", self.limit.unwrap_or(usize::MAX).to_string()));
            let answer = client.count_rows(&terms)?;
            self.must_be_merged(&answer.meta)?;
            warnings(&answer.meta).iter().for_each(tell);
            if let Some(dated) = answer.result.dated.filter(|_| self.rows.valid_at.is_none()) {
                tell(format_args!(
                    "the count includes {} with a period, which may be over; `--valid-at now` \
                     counts what holds today",
                    counted(dated, "row")
                ));
            }
            return self.write(counts(answer, group.as_deref()), format, console);
        }
        let spool = RowSpool::of(client.table_replies(&terms, self.limit), |_| {})?;
        self.must_be_merged(&spool.meta)?;
        let remarks = [spool.remarks(), warnings(&spool.meta)].concat();
        let details = CellDetails {
            marks: self.rows.marks,
            sources: self.rows.sources,
        };
        let written = match spool.rows {
            0 => Err(CommandFailure::Refused(self.why_empty(client, terms)?)),
            _ => self.write(spool.finish(&wanted, Vec::new(), details), format, console),
        };
        remarks.iter().for_each(tell);
        written
    }

    /// Fails in the middle of a merge, unless the user asked for that very time.
    fn must_be_merged(&self, meta: &TableMeta) -> Result<(), CommandFailure> {
        match meta.has_unfinished_merge() && self.as_of.is_none() {
            false => Ok(()),
            true => Err(CommandFailure::Refused(
                "a merge into this table is running or was interrupted, so rows may be old or not \
                 joined: wait for it or run it again, or read the table --as-of an earlier time"
                    .to_owned(),
            )),
        }
    }

    fn write(
        &self,
        TypedRows { columns, rows }: TypedRows,
        format: RowFormat,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let width = counted(columns.len() as u64, "column");
        let mut out = match &self.out {
            Some(path) => RowWriter::file(path, format, columns)?,
            None if console.for_person && !self.csv && !console.is_json => {
                return Ok(show(&columns, rows, console)?);
            }
            None => RowWriter::stream(&mut *console.out, format, columns)?,
        };
        let mut count = 0;
        for row in rows {
            out.write(row?)?;
            count += 1;
        }
        out.finish()?;
        if let Some(path) = &self.out {
            tell(format_args!(
                "Wrote {} and {width} to {}.",
                counted(count, "row"),
                path.display()
            ));
        }
        Ok(())
    }

    fn why_empty(
        &self,
        client: &NodeClient,
        mut terms: Vec<(&'static str, String)>,
    ) -> Result<String, CommandFailure> {
        if !self.rows.conditions.is_empty() {
            return Ok("no row meets the conditions".to_owned());
        }
        terms.retain(|(name, _)| !["valid_at", "order", "marks", "sources"].contains(name));
        terms.extend([
            ("group", "period".to_owned()),
            ("limit", PERIODS_NAMED_MAX.to_string()),
        ]);
        let counts = client.count_rows(&terms)?.result;
        let labels = counts.groups.into_iter().filter_map(|group| group.value);
        let mut labels = Vec::from_iter(labels.map(|label| harmless(&plain(label).text())));
        labels.sort();
        labels.extend(
            (counts.groups_left_out > 0).then(|| format!("and {} more", counts.groups_left_out)),
        );
        Ok(match labels.is_empty() {
            true if self.as_of.is_some() => {
                "no values found; --as-of leaves out the claims that were stored later".to_owned()
            }
            true => {
                let names = match (self.rows.predicate.is_empty(), &self.rows.prefix) {
                    (true, _) => "`stemedb show names subjects` lists subjects",
                    (false, None) => "`stemedb show names predicates` lists predicates",
                    (false, Some(_)) => {
                        "`stemedb show names subjects` and `stemedb show names predicates` list \
                         the names in use"
                    }
                };
                format!("no values found; {names}")
            }
            false => format!(
                "no value is valid at that time; there are claims for {}",
                labels.join(", ")
            ),
        })
    }
}

pub(crate) fn warnings(meta: &TableMeta) -> Vec<String> {
    let lost = meta.may_be_incomplete.then(|| INCOMPLETE.to_owned());
    meta.warnings()
        .iter()
        .filter(|it| *it != STALE_TABLE)
        .map(|it| harmless(it))
        .chain(lost)
        .collect()
}

/// Converts row counts into a printable table: a single total, or one count for each value of
/// `column`.
fn counts(answer: RowCountAnswer, column: Option<&str>) -> TypedRows {
    let count = |rows: u64| RowCell::Number(Some(rows as f64));
    let row = move |RowGroup { value, unit, rows }| {
        let value = value.map_or(RowCell::MISSING, plain);
        let value = if unit.is_empty() {
            value
        } else {
            RowCell::Text(format!("{} {unit}", value.text()))
        };
        vec![value, count(rows)]
    };
    let total = column.is_none().then(|| vec![count(answer.result.rows)]);
    let grouped = column.map(|name| RowColumn::new(name, ColumnType::Text));
    let counted = RowColumn::new(
        if column == Some("rows") {
            "rows_"
        } else {
            "rows"
        },
        ColumnType::Integer,
    );
    TypedRows {
        columns: grouped.into_iter().chain([counted]).collect(),
        rows: Box::new(
            answer
                .result
                .groups
                .into_iter()
                .map(row)
                .chain(total)
                .map(Ok),
        ),
    }
}

fn plain(value: CellValue) -> RowCell {
    match value {
        CellValue::Text(text) => RowCell::Text(text),
        CellValue::Number(number) => RowCell::Number(Some(number.get())),
        CellValue::Boolean(truth) => RowCell::Boolean(truth),
        CellValue::List(items) => RowCell::List(items.into_iter().map(plain).collect()),
    }
}

/// Prints the rows as an aligned table for a terminal.
fn show(
    columns: &[RowColumn],
    rows: impl Iterator<Item = io::Result<Vec<RowCell>>>,
    console: &mut CommandConsole<'_>,
) -> io::Result<()> {
    let header: Vec<_> = columns.iter().map(|it| harmless(&it.name)).collect();
    let header: Vec<_> = header.iter().map(String::as_str).collect();
    let cell = |(column, cell): (&RowColumn, &RowCell)| match column.of {
        ColumnType::Number | ColumnType::Integer => {
            Cell::new(number(&cell.text())).set_alignment(CellAlignment::Right)
        }
        ColumnType::Label | ColumnType::Text | ColumnType::Boolean | ColumnType::Day => {
            Cell::new(harmless(&cell.text()))
        }
    };
    let mut rows = rows.peekable();
    while rows.peek().is_some() {
        let mut table = console.table(&header);
        for row in rows.by_ref().take(SCREEN_ROWS_MAX) {
            table.add_row(columns.iter().zip(&row?).map(cell));
        }
        console.line(table.trim_fmt())?;
    }
    Ok(())
}
