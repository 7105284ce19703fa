//! `stemedb import --history` and `--undo`.

use super::ImportPrinter;
use importer::ImportContext;
use importer::history::{ImportHistory, list_imports};
use importer::undo::{UndoOutcome, undo_import};
use model::Timestamp;
use serde_json::json;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::text::{ago, grouped, harmless};

/// Commands for past imports.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum ImportsCommand {
    /// Shows the database's imports, the latest first
    List,
    /// Undoes an import; the claims that it replaced count again
    Undo {
        /// The import, as `import --history` names it
        name: String,
        /// The key file or identity to sign with: a key of the source, or of a curator
        #[arg(long, value_name = "FILE")]
        key: Option<PathBuf>,
    },
}

impl ImportsCommand {
    /// Lists the database's imports, or undoes one with a key from the folder `keys`.
    pub(crate) fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let progress = &ImportPrinter::new(console).progress();
        let context = ImportContext {
            client,
            keys,
            progress,
            now: console.now,
        };
        let Self::Undo { name, key } = self else {
            return print_history(list_imports(context)?, console);
        };
        // Only the JSON has the number of kept claims.
        let UndoOutcome { retracted, kept } =
            undo_import(context, name, key.as_deref(), console.is_json)?;
        let shown = harmless(name);
        let mut json = json!({"import": name, "retracted": retracted});
        if let (Some(fields), Some(kept @ 1..)) = (json.as_object_mut(), kept) {
            fields.insert("kept".to_owned(), kept.into());
        }
        let line = match kept {
            None => format!(
                "{shown} is undone: the claims that it replaced or pruned count again, and its own \
                 only where a later edition keeps them"
            ),
            Some(0) => format!("{} retracted", grouped(retracted)),
            Some(kept) => format!(
                "{} retracted, {} kept for a later edition",
                grouped(retracted),
                grouped(kept)
            ),
        };
        Ok(if console.is_json {
            console.json(&json)
        } else {
            console.line(line)
        }?)
    }
}
fn print_history(
    history: ImportHistory,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let ImportHistory {
        is_in_database,
        entries,
    } = history;
    if console.is_json {
        return Ok(console.json(&json!({ "imports": entries }))?);
    }
    if entries.is_empty() {
        return Ok(console.line(match is_in_database {
            true => "nothing was imported into this database",
            false => "nothing was imported with the keys of this machine",
        })?);
    }
    let place = if is_in_database { "table" } else { "node" };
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
            harmless(if is_in_database { &tables } else { &entry.node }),
            entry.state().to_owned(),
        ]);
    }
    Ok(console.line(table)?)
}
