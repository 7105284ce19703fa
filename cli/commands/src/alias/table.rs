//! Aliases in a table, with the columns `from`, `to`, and optionally `kind` and `accept`.

use crate::written_cell::written_cell;
use host::text_input::composed;
use importer::input::ImportInput;
use intake::{Row, TableLayout};
use matching::ProposedAlias;
use merging::aliases::{AliasKind, NamePair, NameRelation};
use std::io;
use std::path::Path;
use terminal::console::tell;
use terminal::escaping::csv_cell;
use terminal::failure::CommandFailure;
use terminal::file::OutputFile;

/// Maximum number of pairs read from a table, since all are held in memory.
const ROWS_MAX: usize = 1_000_000;

/// The pairs that an alias table accepts and refuses.
#[derive(Default)]
pub(super) struct AliasVerdicts {
    pub(super) accepted: Vec<NamePair>,
    pub(super) refused: Vec<NamePair>,
    /// Number of rows that neither accept nor refuse a pair.
    pub(super) open: usize,
}

pub(super) fn read(path: &Path, kind: AliasKind) -> Result<AliasVerdicts, CommandFailure> {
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
    let mut verdicts = AliasVerdicts::default();
    for row in table.rows() {
        let row = row.map_err(|error| refuse(error.to_string()))?;
        match verdict(&row, kind, has_verdicts) {
            Ok(Some(_)) if verdicts.accepted.len() + verdicts.refused.len() >= ROWS_MAX => {
                return Err(refuse(format!("more than {ROWS_MAX} rows: split it")));
            }
            Ok(Some((NameRelation::Same, pair))) => verdicts.accepted.push(pair),
            Ok(Some((NameRelation::Distinct, pair))) => verdicts.refused.push(pair),
            Ok(None) => verdicts.open += 1,
            Err(expected) => {
                return Err(refuse(format!("line {}: expected {expected}", row.place)));
            }
        }
    }
    Ok(verdicts)
}

/// Writes proposals as CSV, with `yes` for scores of at least `accepted`. The others are left
/// undecided, since importing a `no` stores a lasting refusal.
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
        let accept = if *score >= accepted { "yes" } else { "" };
        let score = format!("{score:.2}");
        out.write_record([accept, from, to, kind.as_str(), &score, reason].map(csv_cell))?;
    }
    out.flush()?;
    drop(out);
    file.finish()
}

fn verdict(
    row: &Row,
    kind: AliasKind,
    has_verdicts: bool,
) -> Result<Option<(NameRelation, NamePair)>, &'static str> {
    match written_cell(row, "accept").to_lowercase().as_str() {
        "yes" | "y" | "true" | "1" | "x" => Ok(Some((NameRelation::Same, pair(row, kind)?))),
        "" if !has_verdicts => Ok(Some((NameRelation::Same, pair(row, kind)?))),
        "" if !row.cells.is_empty() => Ok(None),
        // A `no` row without a valid pair is skipped.
        "no" | "n" | "false" | "0" => {
            let pair = pair(row, kind_of(row, kind)?).ok();
            Ok(pair.map(|it| (NameRelation::Distinct, it)))
        }
        _ => Err("a complete row, with `yes` or `no` under `accept`"),
    }
}

fn kind_of(row: &Row, default: AliasKind) -> Result<AliasKind, &'static str> {
    match written_cell(row, "kind").to_lowercase().as_str() {
        "" => Ok(default),
        "subject" => Ok(AliasKind::Subject),
        "predicate" => Ok(AliasKind::Predicate),
        _ => Err("`subject` or `predicate` under `kind`"),
    }
}

fn pair(row: &Row, kind: AliasKind) -> Result<NamePair, &'static str> {
    let kind = kind_of(row, kind)?;
    let [from, to] = ["from", "to"].map(|column| composed(&written_cell(row, column)));
    if from.is_empty() || to.is_empty() || from == to {
        return Err("two different names under `from` and `to`");
    }
    Ok(NamePair { kind, from, to })
}
