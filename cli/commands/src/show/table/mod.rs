//! `stemedb show table`: the winners alone, with a row for each subject and period, and a column
//! for each predicate.

mod resolve;
mod spool;

use answers::labels::{listed, other_periods};
use answers::survey::QuestionSurvey;
use answers::{AliasTerms, ComparisonTerms};
use api_types::answer::Answer;
use comfy_table::{Cell, CellAlignment};
use host::text_input::composed;
use spool::RowSpool;
use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use stemedb_client::NodeClient;
use terminal::console::{CommandConsole, tell};
use terminal::failure::CommandFailure;
use terminal::row_writer::{ColumnType, RowCell, RowColumn, RowFormat, RowWriter};
use terminal::text::{counted, harmless, number};
use terminal::time_flags;

/// How many rows a terminal gets under one header.
const SCREEN_ROWS_MAX: usize = 1000;
/// The most answers on one subject, which are in memory together.
const SUBJECT_ANSWERS_MAX: usize = 500_000;
/// The most other periods that are kept for a hint.
const PERIODS_MAX: usize = 20_000;

/// Writes the values that hold as a table.
#[derive(Clone, Debug, clap::Args)]
pub struct TableCommand {
    /// Only subjects with this prefix
    #[arg(long)]
    pub prefix: Option<String>,
    /// Only these predicates, in this order; may be repeated
    #[arg(long, num_args = 1..)]
    pub predicate: Vec<String>,
    /// Only values valid at this time, like 2019 [default: a row for each period]
    #[arg(long, value_name = "TIME", value_parser = time_flags::for_time_parameter)]
    pub valid_at: Option<String>,
    /// As known at this time, or at the `as_of` of another answer
    #[arg(long, value_name = "TIME", value_parser = time_flags::for_stamp_parameter)]
    pub as_of: Option<String>,
    /// How to resolve conflicts, as in `query`; the lens must pick a winner
    #[arg(long)]
    pub lens: Option<String>,
    /// Which values agree.
    #[command(flatten)]
    pub comparison: ComparisonTerms,
    /// Whether aliases are followed.
    #[command(flatten)]
    pub aliases: AliasTerms,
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
    /// Goes over all questions, and writes the table.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node refuses the question or does not answer, if no value holds,
    /// or if the file cannot be written.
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
        let wanted: Vec<_> = self.predicate.iter().map(|name| composed(name)).collect();
        let (spool, warnings) = self.resolved(client, &wanted)?;
        let remarks = [spool.remarks(&wanted), warnings].concat();
        let count = spool.rows;
        let (columns, rows) = spool.finish(&wanted)?;
        let size = format!(
            "{} and {}",
            counted(count, "row"),
            counted(columns.len() as u64, "column")
        );
        let write = |mut out: RowWriter<'_>, rows: &mut dyn Iterator<Item = io::Result<_>>| {
            for row in rows {
                out.write(row?)?;
            }
            out.finish()
        };
        if let Some(path) = &self.out {
            write(RowWriter::file(path, format, columns)?, &mut { rows })?;
            tell(format_args!("Wrote {size} to {}.", path.display()));
        } else if console.for_person && !self.csv && !console.is_json {
            show(&columns, rows, console)?;
        } else {
            let out = RowWriter::stream(&mut *console.out, format, columns)?;
            write(out, &mut { rows })?;
        }
        remarks.iter().for_each(tell);
        Ok(())
    }

    /// All rows, and what the answers lack.
    fn resolved(
        &self,
        client: &NodeClient,
        wanted: &[String],
    ) -> Result<(RowSpool, Vec<String>), CommandFailure> {
        let only = wanted.first().filter(|_| wanted.len() == 1);
        let terms = [
            ("prefix", self.prefix.as_deref().map(composed)),
            ("predicate", only.cloned()),
            ("as_of", self.as_of.clone()),
            ("lens", self.lens.clone()),
        ];
        let terms = terms
            .into_iter()
            .filter_map(|(name, value)| Some((name, value?)));
        let terms = terms.chain(self.comparison.parameters());
        let terms = terms.chain(self.aliases.parameter()).collect();
        let moment = self.valid_at.as_deref().filter(|time| *time != "any");
        let mut survey = QuestionSurvey::new(client, "/v1/query", terms, moment);
        let mut spool = RowSpool::new();
        let mut periods = BTreeSet::new();
        let mut undecided = 0;
        // The answers on one subject, which may go on in the next page.
        let mut answers: Vec<Answer> = Vec::new();
        let mut close = |answers: &mut Vec<Answer>| {
            let answers = std::mem::take(answers);
            let Some((subject, _)) = answers.first().map(Answer::question) else {
                return Ok(());
            };
            let rows = match moment {
                None | Some("each" | "latest") => resolve::by_period(subject, &answers),
                Some(_) => resolve::at_one_moment(subject, &answers),
            };
            rows.iter().try_for_each(|row| spool.push(row))
        };
        while let Some(page) = survey.page()? {
            for (answer, _) in page {
                let (subject, predicate) = answer.question();
                if wanted.len() > 1 && !wanted.iter().any(|name| name == predicate) {
                    continue;
                }
                if answer.decided().is_none() {
                    undecided += 1;
                    continue;
                }
                if periods.len() < PERIODS_MAX {
                    periods.append(&mut other_periods(&answer));
                }
                if answers.last().is_some_and(|it| it.question().0 != subject) {
                    close(&mut answers)?;
                }
                if answers.len() == SUBJECT_ANSWERS_MAX {
                    return Err(CommandFailure::Refused(format!(
                        "{} has more than {}: choose a period with --valid-at",
                        harmless(subject),
                        counted(SUBJECT_ANSWERS_MAX as u64, "answer")
                    )));
                }
                answers.push(answer);
            }
        }
        close(&mut answers)?;
        let mut warnings = survey.warnings();
        if undecided > 0 {
            warnings.push(format!(
                "{} left out: the lens picks no winner; choose another with --lens.",
                counted(undecided, "question")
            ));
        }
        if spool.rows > 0 {
            return Ok((spool, warnings));
        }
        warnings.iter().for_each(tell);
        Err(CommandFailure::Refused(match periods.is_empty() {
            true => "no value holds there; `stemedb show names subjects` lists subjects".to_owned(),
            false => format!(
                "no value is valid then; there are claims for {}",
                listed(&periods)
            ),
        }))
    }
}

/// Prints the rows for a person.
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
