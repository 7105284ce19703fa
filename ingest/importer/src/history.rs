//! Lists the imports of a database.

use crate::ImportContext;
use crate::compat::journals::{PastImport, unreadable};
use crate::undo::adopt_history;
use api_types::answer::{ImportShare, ListedImport};
use common::failure::CommandFailure;
use common::text::counted;
use serde::Serialize;
use std::cmp::Reverse;

/// Number of imports that are fetched at once.
const PAGE: usize = 1_000;

/// The imports of a database, the latest first.
#[derive(Debug)]
pub struct ImportHistory {
    /// Whether the database keeps the history. If not, it is that of the key folder's journals.
    pub is_in_database: bool,
    /// The imports.
    pub entries: Vec<HistoryEntry>,
}

/// An import as `--json` prints it.
#[derive(Debug, Serialize)]
pub struct HistoryEntry {
    /// The name of the import.
    pub import: String,
    /// When it began, in milliseconds since 1970.
    pub at: u64,
    /// The number of records that it signed.
    pub records: u64,
    /// The file that it read.
    pub file: String,
    /// The URL to which it went.
    pub node: String,
    undone: bool,
    finished: bool,
    /// Empty for an import that is known only from its journal.
    pub sources: Vec<ImportShare>,
    #[serde(skip)]
    is_undo_begun: bool,
}

/// Lists the imports.
///
/// # Errors
///
/// Fails if the node does not answer, or a journal cannot be read.
pub fn list_imports(context: ImportContext<'_>) -> Result<ImportHistory, CommandFailure> {
    let ImportContext { client, keys, .. } = context;
    let has_history = adopt_history(context)?;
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
            context.progress.note(&format!(
                "not listed: {} in the key folder that went to another address",
                counted(elsewhere as u64, "earlier import")
            ));
        }
    }
    entries.extend(journals.into_iter().map(HistoryEntry::from_journal));
    entries.sort_by_key(|it| Reverse(it.at));
    Ok(ImportHistory {
        is_in_database: has_history,
        entries,
    })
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

    /// What has become of the import, in words; empty if it is complete and in force.
    pub fn state(&self) -> &'static str {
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
