//! Aliases in a table, with the columns `from`, `to`, and optionally `kind` and `accept`.

use super::matcher::ProposedAlias;
use super::store::{AliasKind, NamePair};
use crate::written_cell::written_cell;
use host::text_input::composed;
use importer::input::ImportInput;
use intake::{Row, TableLayout};
use std::io;
use std::path::Path;
use terminal::console::tell;
use terminal::escaping::csv_cell;
use terminal::failure::CommandFailure;
use terminal::file::OutputFile;

/// The most rows of a table: they are held in memory.
const ROWS_MAX: usize = 1_000_000;

/// The accepted aliases of a table, and the number of its other rows.
pub(super) fn read(path: &Path, kind: AliasKind) -> Result<(Vec<NamePair>, usize), CommandFailure> {
    let refuse = |why: String| CommandFailure::Refused(format!("{}: {why}", path.display()));
    let table = ImportInput::open(path)?.into_table(&TableLayout::default());
    let (table, _) = table.map_err(|error| refuse(error.to_string()))?;
    table.left_out.iter().for_each(tell);
    let has = |name| {
        table
            .columns
            .iter()
            .any(|it| it.trim().eq_ignore_ascii_case(name))
    };
    if !has("from") || !has("to") {
        return Err(refuse("expected the columns `from` and `to`".to_owned()));
    }
    let has_verdicts = has("accept");
    let mut pairs = Vec::new();
    let mut others = 0;
    for row in table.rows() {
        let row = row.map_err(|error| refuse(error.to_string()))?;
        match pair(&row, kind, has_verdicts) {
            Ok(Some(pair)) if pairs.len() < ROWS_MAX => pairs.push(pair),
            Ok(Some(_)) => return Err(refuse(format!("more than {ROWS_MAX} rows: split it"))),
            Ok(None) => others += 1,
            Err(expected) => {
                return Err(refuse(format!("line {}: expected {expected}", row.place)));
            }
        }
    }
    Ok((pairs, others))
}

/// Writes proposals as CSV, those with at least the score `accepted` marked as accepted.
pub(super) fn write(
    path: &Path,
    kind: AliasKind,
    proposals: &[ProposedAlias],
    accepted: f64,
) -> io::Result<()> {
    let mut file = OutputFile::create(path, 0o644)?;
    let mut out = csv::Writer::from_writer(&mut file);
    out.write_record(["accept", "from", "to", "kind", "score", "reason"])?;
    for ProposedAlias {
        from,
        to,
        score,
        reason,
    } in proposals
    {
        let accept = if *score >= accepted { "yes" } else { "no" };
        let score = format!("{score:.2}");
        out.write_record([accept, from, to, kind.as_str(), &score, reason].map(csv_cell))?;
    }
    out.flush()?;
    drop(out);
    file.finish()
}

fn pair(row: &Row, kind: AliasKind, has_verdicts: bool) -> Result<Option<NamePair>, &'static str> {
    let cell = |name| written_cell(row, name);
    match cell("accept").to_lowercase().as_str() {
        "yes" | "y" | "true" | "1" | "x" => {}
        "" if !has_verdicts => {}
        "" | "no" | "n" | "false" | "0" if !row.cells.is_empty() => return Ok(None),
        _ => return Err("a whole row, with `yes` or `no` under `accept`"),
    }
    let kind = match cell("kind").to_lowercase().as_str() {
        "" => kind,
        "subject" => AliasKind::Subject,
        "predicate" => AliasKind::Predicate,
        _ => return Err("`subject` or `predicate` under `kind`"),
    };
    let [from, to] = ["from", "to"].map(|column| composed(&cell(column)));
    if from.is_empty() || to.is_empty() || from == to {
        return Err("two different names under `from` and `to`");
    }
    Ok(Some(NamePair { kind, from, to }))
}
