//! Writes the merged table.

use super::plan::MergeSettings;
use crate::show::table::spool::{RowSpool, TypedRows};
use crate::show::table::warnings;
use serde::Serialize;
use std::collections::BTreeMap;
use std::path::Path;
use stemedb_client::NodeClient;
use tabular::CellDetails;
use terminal::console::{CommandConsole, SPINNER_TICK, tell, warn};
use terminal::failure::CommandFailure;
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
}

pub(super) fn write_table(
    client: &NodeClient,
    settings: &MergeSettings,
    path: &Path,
    console: &CommandConsole<'_>,
) -> Result<WrittenTable, CommandFailure> {
    let spinner = console.spinner("resolving");
    spinner.enable_steady_tick(SPINNER_TICK);
    let terms = [
        ("prefix", settings.prefix.clone()),
        ("marks", "true".to_owned()),
    ];
    let spool = RowSpool::of(client.table_replies(&terms, None))?;
    spinner.finish_and_clear();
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
        rows: spool.rows,
        columns: 0,
        contested: spool.contested.clone(),
        ties: spool.ties.count,
    };
    let TypedRows { columns, mut rows } = spool.finish(&order, CellDetails::default())?;
    written.columns = columns.len() as u64;
    let mut out = RowWriter::file(path, RowFormat::of(path, false)?, columns)?;
    rows.try_for_each(|row| out.write(row?))?;
    out.finish()?;
    Ok(written)
}
