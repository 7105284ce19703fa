//! Writes the merged table and its crosswalk.

use super::look_ups::{self, subject_of};
use crate::show::table::spool::{RowSpool, TypedRows};
use crate::show::table::warnings;
use merging::{FileRowCounts, MatchedRows, PlanFile, PublishedRows};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use stemedb_client::NodeClient;
use tabular::{CellDetails, RowCell};
use terminal::console::{tell, warn};
use terminal::escaping::csv_cell;
use terminal::failure::CommandFailure;
use terminal::file::OutputFile;
use terminal::progress::SharedProgress;
use terminal::row_writer::{RowFormat, RowWriter};
use terminal::text::{counted, harmless};

/// Statistics of the merged table that was written.
#[derive(Serialize)]
pub(super) struct WrittenTable {
    pub(super) path: String,
    pub(super) rows: u64,
    pub(super) columns: u64,
    /// Number of contested cells for each predicate.
    pub(super) contested: BTreeMap<String, u64>,
    pub(super) ties: u64,
    /// For each column, the number of looked-up values that gave way to another value of their row.
    pub(super) hidden_look_ups: BTreeMap<String, u64>,
    /// Number of cells that got an apostrophe, because a spreadsheet would run them as formulas.
    pub(super) escaped_cells: u64,
    #[serde(skip)]
    pub(super) has_decisions: bool,
    /// The subjects of the database's rows, also of those that the table shows within others.
    #[serde(skip)]
    pub(super) subjects: BTreeSet<String>,
}

/// The rows that the database has under the merge's prefix.
pub(super) struct ResolvedTable {
    spool: RowSpool,
    /// A hash of the rows, whichever pages they came on.
    pub(super) hash: blake3::Hash,
}

pub(super) fn resolve_table(
    client: &NodeClient,
    plan: &PlanFile,
    progress: &SharedProgress,
) -> Result<ResolvedTable, CommandFailure> {
    progress.begin_step("resolving");
    let terms = [
        ("prefix", plan.plan.settings.prefix.clone()),
        ("marks", "true".to_owned()),
    ];
    let mut hasher = blake3::Hasher::new();
    let spool = RowSpool::of(client.table_replies(&terms, None), |row| {
        hasher.update(&serde_json::to_vec(row).unwrap_or_default());
    })?;
    progress.finish();
    Ok(ResolvedTable {
        spool,
        hash: hasher.finalize(),
    })
}

pub(super) fn write_table(
    ResolvedTable { spool, .. }: ResolvedTable,
    plan: &PlanFile,
    matched: &mut MatchedRows,
) -> Result<WrittenTable, CommandFailure> {
    let (settings, path) = (&plan.plan.settings, &plan.out);
    warnings(&spool.meta)
        .into_iter()
        .chain(spool.overtaken_decisions())
        .chain(spool.mixed_units())
        .for_each(tell);
    if let Some((rows, first)) = &spool.only_decided {
        warn(&format!(
            "only decisions remain for {}, such as {}: if the row's key has changed, `stemedb \
             alias add OLD NEW` carries them over",
            counted(*rows, "row"),
            harmless(first)
        ));
    }
    let mut order = Vec::from_iter(spool.columns.units().map(|(name, _)| name.to_owned()));
    let place = |name: &String| settings.first_columns.iter().position(|it| it == name);
    order.sort_by_cached_key(|name| place(name).unwrap_or(usize::MAX));
    let mut written = WrittenTable {
        path: path.display().to_string(),
        rows: 0,
        hidden_look_ups: BTreeMap::new(),
        columns: 0,
        contested: spool.contested.clone(),
        ties: spool.ties.count,
        escaped_cells: 0,
        has_decisions: spool.has_decisions,
        subjects: BTreeSet::new(),
    };
    // The rows of the first file come first.
    let prefixes = plan.plan.files.iter().map(|it| it.mapping.subject.prefix());
    let prefixes = prefixes.map(str::to_owned).collect();
    let TypedRows { columns, mut rows } = spool.finish(&order, prefixes, CellDetails::default());
    if matched.has_references() {
        let all = rows.collect::<Result<Vec<_>, _>>()?;
        let subjects = all.iter().map(|it| subject_of(it));
        written.subjects.extend(subjects.map(str::to_owned));
        let filled = look_ups::fill(&all, &columns, matched);
        written.hidden_look_ups = filled.hidden;
        rows = Box::new(filled.rows.into_iter().map(Ok));
    }
    written.columns = columns.len() as u64;
    let format = RowFormat::of(path, false)?;
    let is_csv = matches!(format, RowFormat::Csv { .. });
    let mut out = RowWriter::file(path, format, columns)?;
    for row in rows {
        let row = row?;
        written.rows += 1;
        written.subjects.insert(subject_of(&row).to_owned());
        written.escaped_cells += row.iter().filter(|it| is_csv && is_escaped(it)).count() as u64;
        out.write(row)?;
    }
    out.finish()?;
    Ok(written)
}

fn is_escaped(cell: &RowCell) -> bool {
    let is_formula = |text: &str| {
        !text.starts_with(|it: char| it.is_alphanumeric() || it == '\'')
            && csv_cell(text).starts_with('\'')
    };
    match cell {
        RowCell::Text(text) => is_formula(text),
        RowCell::List(_) => is_formula(&cell.text()),
        RowCell::Numeral(_) | RowCell::Number(_) | RowCell::Boolean(_) => false,
    }
}

/// Writes the crosswalk, and returns what became of each file's rows.
pub(super) fn write_crosswalk(
    plan: &PlanFile,
    matched: &MatchedRows,
    published: &PublishedRows,
    table: &WrittenTable,
) -> Result<Vec<FileRowCounts>, CommandFailure> {
    let path = plan.crosswalk();
    let written = OutputFile::create(&path, 0o644).and_then(|mut file| {
        let counts = matched.write_crosswalk(
            &plan.table_paths(),
            &table.subjects,
            |it| published.stays_erased(it),
            &mut file,
        )?;
        file.finish().map(|()| counts)
    });
    written.map_err(|error| CommandFailure::of(format!("cannot write {}", path.display()), &error))
}
