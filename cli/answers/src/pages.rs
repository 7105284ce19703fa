//! Pagination of answers, and their output formats.

use super::reply;
use super::rows::{ClaimRows, columns};
use super::source_titles::SourceTitles;
use super::tables::{ReadableAnswer as _, ShowOptions};
use crate::record_name::complete_ids;
use api_types::answer::{QueryAnswer, Terms};
use serde_json::Value;
use signing::key_folder::KeyFolder;
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;
use stemedb_client::typed::understood;
use stemedb_client::whole_answer::whole;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::row_writer::{RowFormat, RowWriter};
use terminal::text::harmless;

/// The most predicates of a subject that are compared with one that it lacks.
const PREDICATES_READ_MAX: usize = 1000;
/// The most predicates that are suggested, the most similar first.
const PREDICATES_SHOWN_MAX: usize = 12;

/// How much of an answer is printed, and how.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct PageOptions {
    /// Fetches all pages and claims; with --json, one answer per line
    #[arg(long)]
    pub all: bool,
    /// One row per claim, with full ids in a pipe or a wide terminal
    #[arg(long)]
    pub by_claim: bool,
    /// Prints CSV, one row per claim; formulas get an apostrophe
    #[arg(long, conflicts_with = "json")]
    pub csv: bool,
    /// With --csv, prints text exactly as it was signed
    #[arg(long, requires = "csv")]
    pub raw: bool,
    /// Prints the same rows as JSON Lines
    #[arg(long, conflicts_with_all = ["json", "csv"])]
    pub jsonl: bool,
    /// Writes the same rows to a Parquet file
    #[arg(long, value_name = "FILE", conflicts_with_all = ["json", "csv", "jsonl"])]
    pub parquet: Option<PathBuf>,
}

enum PagePrinter<'a, 'c> {
    Rows(Box<ClaimRows<'a>>),
    Json(&'a mut CommandConsole<'c>),
    Tables {
        show: ShowOptions<'a, 'c>,
        is_anything_shown: bool,
    },
}

impl PageOptions {
    /// Sends the query and prints the first page, or every page with `--all`.
    pub(crate) fn ask(
        &self,
        client: &NodeClient,
        path: &str,
        mut parameters: Vec<(&str, String)>,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        complete_ids(client, &mut parameters)?;
        let rows = match (&self.parquet, self.csv, self.jsonl) {
            (None, false, false) => None,
            form => Some(form),
        };
        if !self.all && rows.is_none() && console.is_json {
            return Ok(console.json(&reply(client, path, &parameters)?.taken()?)?);
        }
        let lists_claims = |(name, value): &(&str, String)| *name == "lens" && value == "none";
        let is_by_value = !self.by_claim && !parameters.iter().any(lists_claims);
        let names = KeyFolder::new(keys, true).names();
        let mut printer = match (rows, console.is_json) {
            (Some((Some(path), ..)), _) => {
                let out = RowWriter::file(path, RowFormat::Parquet, columns())?;
                PagePrinter::Rows(Box::new(ClaimRows::new(out, names)))
            }
            (Some((None, is_csv, _)), _) => {
                let format = match is_csv {
                    true => RowFormat::Csv { is_raw: self.raw },
                    false => RowFormat::Lines,
                };
                let out = RowWriter::stream(&mut *console.out, format, columns())?;
                PagePrinter::Rows(Box::new(ClaimRows::new(out, names)))
            }
            (None, true) => PagePrinter::Json(console),
            (None, false) => PagePrinter::Tables {
                show: ShowOptions {
                    is_by_value,
                    ..ShowOptions::new(console, names)
                },
                is_anything_shown: false,
            },
        };
        let names_a_part = |(name, _): &(&str, String)| name.starts_with("claims");
        let is_part = parameters.iter().any(names_a_part);
        let mut titles = SourceTitles::default();
        loop {
            let first = reply(client, path, &parameters)?;
            let mut answer = match self.all && !is_part {
                true => whole(client, (path, &parameters), first)?,
                false => first.taken()?,
            };
            if !matches!(printer, PagePrinter::Json(_)) {
                titles.complete(client, &mut answer)?;
            }
            if let PagePrinter::Tables { show, .. } = &mut printer
                && answer.pointer("/result/answers/0").is_none()
                && let Some(advice) =
                    other_predicates(client, &parameters).or_else(|| past_advice(&parameters))
            {
                show.advice = advice;
            }
            let next = answer.pointer("/meta/cursor").and_then(Value::as_str);
            let next = next.filter(|_| self.all).map(str::to_owned);
            printer.print(answer, next.is_none(), self.all)?;
            let Some(next) = next else {
                return printer.finish();
            };
            parameters.retain(|(name, _)| *name != "cursor");
            parameters.push(("cursor", next));
        }
    }
}

/// Says that `--as-of` hides newer claims, if it was given.
fn past_advice(parameters: &[(&str, String)]) -> Option<String> {
    let advice = "--as-of leaves out the claims that were stored later. To ask what was true at \
                  that time, use --valid-at.";
    let is_past = parameters.iter().any(|(name, _)| *name == "as_of");
    is_past.then(|| advice.to_owned())
}

/// Lists the predicates of the subject that was asked about, if the asked predicate is not among
/// them. A failed request only costs this advice.
fn other_predicates(client: &NodeClient, parameters: &[(&str, String)]) -> Option<String> {
    let given = |wanted| parameters.iter().find(|(name, _)| *name == wanted);
    let ((_, subject), (_, predicate)) = (given("subject")?, given("predicate")?);
    let terms = [
        ("subject", subject.clone()),
        ("by", "predicate".to_owned()),
        ("limit", PREDICATES_READ_MAX.to_string()),
    ];
    let page: Terms = client.get("/v1/terms", &terms).ok()?.parsed().ok()?;
    let mut names = Vec::from_iter(page.terms.into_iter().map(|term| term.name));
    if names.is_empty() || names.contains(predicate) {
        return None;
    }
    names.sort_by_cached_key(|name| strsim::osa_distance(name, predicate));
    if names.len() > PREDICATES_SHOWN_MAX {
        names.splice(PREDICATES_SHOWN_MAX.., ["…".to_owned()]);
    }
    let names = names.join(", ");
    Some(harmless(&format!(
        "{subject} has other predicates: {names}"
    )))
}

impl PagePrinter<'_, '_> {
    fn finish(self) -> Result<(), CommandFailure> {
        match self {
            Self::Rows(rows) => Ok(rows.finish()?),
            Self::Json(_) | Self::Tables { .. } => Ok(()),
        }
    }

    fn print(&mut self, answer: Value, is_last: bool, is_all: bool) -> Result<(), CommandFailure> {
        match self {
            Self::Rows(rows) => rows.write(&understood(answer)?)?,
            Self::Json(console) => console.line(&answer)?,
            Self::Tables {
                show,
                is_anything_shown,
            } => {
                let mut page: QueryAnswer = understood(answer)?;
                page.meta.cursor.take_if(|_| is_all);
                let is_empty = page.result.answers.is_empty() && page.meta.damaged.is_empty();
                if is_empty && (*is_anything_shown || !is_last) {
                    return Ok(());
                }
                if *is_anything_shown {
                    show.console.line("")?;
                }
                page.show(show)?;
                *is_anything_shown = true;
            }
        }
        Ok(())
    }
}
