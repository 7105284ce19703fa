//! `stemedb import --history`: lists the imports of a database.

use crate::compat::journals::{PastImport, unreadable};
use api_types::answer::{ImportShare, ListedImport};
use model::Timestamp;
use serde::Serialize;
use serde_json::json;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::Path;
use stemedb_client::NodeClient;
use terminal::console::{CommandConsole, tell};
use terminal::failure::CommandFailure;
use terminal::text::{ago, counted, grouped, harmless};

/// Number of imports that are fetched at once.
const PAGE: usize = 1_000;

/// An import as `--json` prints it.
#[derive(Serialize)]
struct HistoryEntry {
    import: String,
    at: u64,
    records: u64,
    file: String,
    node: String,
    undone: bool,
    finished: bool,
    /// Empty for an import that is known only from its journal.
    sources: Vec<ImportShare>,
    #[serde(skip)]
    is_undo_begun: bool,
}

/// Prints the imports, the latest first. Unless the database `has_history`, these are the journals
/// in the key folder.
pub(crate) fn list_imports(
    client: &NodeClient,
    keys: &Path,
    has_history: bool,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let mut journals = PastImport::all(keys).map_err(|error| unreadable(&error))?;
    let mut entries = Vec::new();
    if has_history {
        let stored = client.imports(&[("limit", PAGE.to_string())])?;
        entries.extend(
            stored
                .into_iter()
                .map(|it| HistoryEntry::stored(it, client.url())),
        );
        let elsewhere = journals
            .extract_if(.., |it| it.node != client.url())
            .count();
        if elsewhere > 0 {
            tell(format_args!(
                "not listed: {} in the key folder that went to another address",
                counted(elsewhere as u64, "earlier import")
            ));
        }
    }
    entries.extend(journals.into_iter().map(HistoryEntry::from_journal));
    entries.sort_by_key(|it| Reverse(it.at));
    if console.is_json {
        return Ok(console.json(&json!({ "imports": entries }))?);
    }
    if entries.is_empty() {
        return Ok(console.line(match has_history {
            true => "nothing was imported into this database",
            false => "nothing was imported with the keys of this machine",
        })?);
    }
    let place = if has_history { "table" } else { "node" };
    let mut table = console.table(&["import", "when", "records", "file", place, ""]);
    for entry in &entries {
        let tables = entry.sources.iter().filter_map(|it| it.table.as_deref());
        let tables = Vec::from_iter(BTreeSet::from_iter(tables)).join(", ");
        table.add_row([
            harmless(&entry.import),
            ago(
                Timestamp::from_ms(entry.at).unwrap_or(console.now),
                console.now,
            ),
            grouped(entry.records),
            harmless(&entry.file),
            harmless(if has_history { &tables } else { &entry.node }),
            entry.state().to_owned(),
        ]);
    }
    Ok(console.line(table)?)
}

impl HistoryEntry {
    fn stored(import: ListedImport, node: &str) -> Self {
        Self {
            import: import.name,
            at: import.timestamp,
            records: import.signed,
            file: import.file,
            node: node.to_owned(),
            undone: import.is_undone,
            finished: import.is_finished,
            is_undo_begun: import.sources.iter().any(|it| it.undone_by.is_some()),
            sources: import.sources,
        }
    }

    fn from_journal(import: PastImport) -> Self {
        Self {
            import: import.name,
            at: import.at.ms(),
            records: import.records,
            file: import.file,
            node: import.node,
            undone: import.is_undone,
            finished: true,
            sources: Vec::new(),
            is_undo_begun: import.undo.is_some(),
        }
    }

    fn state(&self) -> &'static str {
        let is_erased = self.sources.iter().any(|it| it.is_erased);
        match (self.undone, self.is_undo_begun, self.finished) {
            (true, ..) if is_erased => "undone, erased",
            _ if is_erased => "erased",
            (true, ..) => "undone",
            (false, true, _) => "undone in part",
            (false, false, false) => "unfinished",
            (false, false, true) => "",
        }
    }
}
