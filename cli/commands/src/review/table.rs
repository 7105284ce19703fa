//! Writes the questions of a review to a table, and reads the filled-in table back.
//!
//! Spreadsheets reformat numbers and dates, so the column `question` repeats each row as JSON.

use super::judgement::{about_text, choice_text, question_text};
use super::typed::typed_values;
use crate::written_cell::{is_respelled, written_cell};
use api_types::acts::RequestedValue;
use api_types::answer::ReviewQuestion;
use importer::input::ImportInput;
use intake::{Row, TableLayout};
use serde_json::json;
use signing::refused;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use terminal::console::tell;
use terminal::escaping::csv_cell;
use terminal::failure::CommandFailure;
use terminal::file::OutputFile;

/// Maximum number of judgements in a table, since all are held in memory.
const ROWS_MAX: usize = 100_000;

/// The judgements read from a filled-in review table.
pub(super) struct FilledTable {
    pub(super) rows: Vec<FilledRow>,
    pub(super) empty_rows: u64,
}

/// A question, and the values that the reviewer gave as true.
pub(super) struct FilledRow {
    pub(super) question: ReviewQuestion,
    pub(super) values: Vec<RequestedValue>,
}

pub(super) fn write(path: &Path, questions: &[ReviewQuestion]) -> io::Result<()> {
    let options = questions
        .iter()
        .map(|it| it.choices.len())
        .max()
        .unwrap_or(0);
    let mut file = OutputFile::create(path, 0o644)?;
    let mut out = csv::Writer::from_writer(&mut file);
    let mut header = Vec::from(["subject", "predicate", "period", "about"].map(String::from));
    header.extend((1..=options).map(|number| format!("option {number}")));
    header.extend(["choice", "value", "question"].map(String::from));
    out.write_record(header)?;
    for question in questions {
        let period = question.period.as_ref().map(|it| it.label.clone());
        let mut cells = vec![question.subject.clone(), question.predicate.clone()];
        cells.extend([period.unwrap_or_default(), about_text(question)]);
        let option = |at| question.choices.get(at).map(|it: &Vec<_>| choice_text(it));
        cells.extend((0..options).map(|at| option(at).unwrap_or_default()));
        let whole = json!(ReviewQuestion {
            about: BTreeMap::new(),
            ..question.clone()
        });
        cells.extend([String::new(), String::new(), whole.to_string()]);
        out.write_record(cells.iter().map(|cell| csv_cell(cell)))?;
    }
    out.flush()?;
    drop(out);
    file.finish()
}

/// Reads all rows before any is signed, so that a mistake in one stores nothing.
pub(super) fn read(path: &Path) -> Result<FilledTable, CommandFailure> {
    let refuse = |why: String| CommandFailure::Refused(format!("{}: {why}", path.display()));
    let table = ImportInput::open(path)?.into_table(&TableLayout::default());
    let (table, _) = table.map_err(|error| refuse(error.to_string()))?;
    table.left_out.iter().for_each(tell);
    if !(table.columns.iter()).any(|it| it.trim().eq_ignore_ascii_case("question")) {
        let expected = "expected a table from `stemedb review --out`, with its column `question`; \
                        `stemedb gold import` reads other true values";
        return Err(refuse(expected.to_owned()));
    }
    let mut filled = FilledTable {
        rows: Vec::new(),
        empty_rows: 0,
    };
    let mut answers = BTreeMap::new();
    for row in table.rows() {
        let row = row.map_err(|error| refuse(error.to_string()))?;
        let in_line = |why: String| refuse(format!("line {}: {why}", row.place));
        let Some(judged) = judged(&row).map_err(in_line)? else {
            filled.empty_rows += 1;
            continue;
        };
        let answer = choice_text(&judged.values);
        match answers.insert(question_text(&judged.question), answer.clone()) {
            None if filled.rows.len() < ROWS_MAX => filled.rows.push(judged),
            None => return Err(refuse(format!("more than {ROWS_MAX} rows: split it"))),
            Some(earlier) if earlier == answer => {}
            Some(_) => return Err(in_line("an earlier line has another answer".to_owned())),
        }
    }
    Ok(filled)
}

fn judged(row: &Row) -> Result<Option<FilledRow>, String> {
    let [choice, value] = ["choice", "value"].map(|column| written_cell(row, column));
    if choice.is_empty() && value.is_empty() {
        return Ok(None);
    }
    let question: ReviewQuestion = serde_json::from_str(&written_cell(row, "question"))
        .map_err(|error| format!("the column `question` was changed: {error}"))?;
    let period = question.period.as_ref().map_or("", |it| &it.label);
    must_be_unedited(row, "subject", &question.subject)?;
    must_be_unedited(row, "predicate", &question.predicate)?;
    must_be_unedited(row, "period", period)?;
    let values = match (choice.as_str(), value.as_str()) {
        ("", value) => typed_values(value, &question.choices, question.list)
            .map_err(|why| refused(&why).to_string())?,
        (choice, "") => {
            let options = question.choices.len();
            let chosen = (1..)
                .zip(&question.choices)
                .find(|(key, _)| choice.parse() == Ok(*key));
            let (key, chosen): (usize, _) = chosen
                .ok_or_else(|| format!("expected a number from 1 to {options} under `choice`"))?;
            must_be_unedited(row, &format!("option {key}"), &choice_text(chosen))?;
            chosen.clone()
        }
        _ => return Err("expected a `choice` or a `value`, not both".to_owned()),
    };
    Ok(Some(FilledRow { question, values }))
}

/// Fails if a visible cell was edited. The signed data comes from the column `question`, so it must
/// match what the reviewer saw.
fn must_be_unedited(row: &Row, column: &str, written: &str) -> Result<(), String> {
    let read = written_cell(row, column);
    if read.is_empty() || is_respelled(written, &read) {
        return Ok(());
    }
    Err(format!(
        "`{column}` was changed from {written:?} to {read:?}: change it back, sort only whole \
         rows, and type another value under `value`"
    ))
}
