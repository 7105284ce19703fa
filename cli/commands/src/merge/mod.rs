//! `stemedb merge`: turns several files into one table, by running the steps of `import`, `alias`
//! and `show table`.
//!
//! Each run brings the database in line with the plan and its files, and writes only what differs.

mod agreement;
mod column_values;
mod columns;
mod drafting;
mod history;
mod journal;
mod output;
mod plan;
mod plan_file;
mod rows;
mod summary;
#[cfg(test)]
mod tests;

use crate::alias::store::AliasWriter;
use crate::local::target::NodeTarget;
use history::{MergeHistory, MergeInputs};
use importer::report::ImportSummary;
use importer::{IdentityChoice, ImportCommand, MergeScope, PruneScope};
pub(crate) use journal::JOURNAL_FOLDER;
use model::Timestamp;
use plan::PlannedFile;
use plan_file::PlanFile;
use serde_json::json;
use signing::options::SigningOptions;
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;
use summary::{MergeSummary, print_guesses};
use terminal::console::{CommandConsole, warn};
use terminal::failure::CommandFailure;
use terminal::row_writer::RowFormat;
use terminal::text::counted;

/// Arguments of `merge`.
#[derive(Clone, Debug, clap::Args)]
pub struct MergeCommand {
    /// The tables, the most trusted first, like a.csv or 'b.xlsx#Sheet'; or the plan, a .toml file
    #[arg(value_name = "FILE")]
    pub files: Vec<String>,
    /// The file to write: .csv, .parquet or .jsonl [default: as planned, or merged.csv]
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// The key column that the tables share; if its names differ, all of them, comma-separated
    #[arg(long, value_name = "COLUMNS", value_delimiter = ',')]
    pub on: Vec<String>,
    /// The prefix of all subjects [default: the plan's name, like merged://]
    #[arg(long)]
    pub prefix: Option<String>,
    /// Writes the plan, and stores nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Also stores rows whose subjects an operator has erased
    #[arg(long)]
    pub allow_erased: bool,
    /// How to treat a source whose name another key already uses.
    #[command(flatten)]
    pub identity: IdentityChoice,
    /// A curator's key, for the aliases.
    #[command(flatten)]
    pub signing: SigningOptions,
}

impl MergeCommand {
    /// The default data folder, next to the plan, in the form that `--url` accepts.
    pub(crate) fn own_folder(&self) -> String {
        let folder = Path::new(".").join(self.plan_path().with_extension("stemedb"));
        folder.to_string_lossy().into_owned()
    }

    /// Runs the merge. The plan is updated before the node is contacted, so that bad input leaves
    /// no database behind.
    pub(crate) fn run(
        &self,
        database: &str,
        target: &NodeTarget,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        RowFormat::of(self.out_or_default(), false)?;
        let file = &PlanFile::update(self, console)?;
        if !console.is_json {
            print_guesses(file, console)?;
        } else if self.dry_run {
            let plan = file.path.display().to_string();
            console.json(&json!({"plan": plan, "guesses": file.guesses}))?;
        }
        if self.dry_run {
            return Ok(());
        }
        let client = &target.client()?;
        let keys = &target.keys;
        let (key, time) = self.signing.key_and_time(keys, console.now)?;
        let settings = &file.plan.settings;
        let sources = file.plan.files.iter().map(PlannedFile::source);
        self.identity.check_all(client, keys, sources)?;
        let writer = AliasWriter { client, key, time };
        let inputs = MergeInputs {
            plan: &file.plan,
            fingerprint: file.fingerprint(),
            keys,
            journal_folder: &target.journal_folder(),
            now: console.now,
        };
        let mut history = MergeHistory::begin(&inputs, &writer)?;
        let imports = import_all(self, file, &mut history, client, keys, console)?;
        let matched = rows::join_rows(&file.plan, &mut history, &writer, console);
        let matched = matched.inspect_err(|_| {
            warn(
                "the files are imported, but their rows are not matched again: the table in the \
                 database may be wrong until the merge is repeated",
            );
        })?;
        let refused = imports.iter().map(|it| it.refused).sum();
        history.finish(&matched, refused == 0)?;
        let table = output::write_table(client, settings, &file.out(self), console)?;
        MergeSummary {
            plan: file,
            database,
            imports,
            matched,
            table,
        }
        .print(console)?;
        match refused {
            0 => Ok(()),
            lines => Err(CommandFailure::Refused(format!(
                "the table lacks {}: correct the files or {}, and merge again",
                counted(lines, "refused line"),
                file.path.display()
            ))),
        }
    }

    fn out_or_default(&self) -> &Path {
        self.out.as_deref().unwrap_or(Path::new("merged.csv"))
    }

    fn named_plan(&self) -> Option<&String> {
        self.files.iter().find(|it| it.ends_with(".toml"))
    }

    fn plan_path(&self) -> PathBuf {
        let beside_out = || self.out_or_default().with_extension("toml");
        self.named_plan().map_or_else(beside_out, PathBuf::from)
    }

    fn tables(&self) -> impl Iterator<Item = &String> {
        self.files
            .iter()
            .filter(|it| Some(*it) != self.named_plan())
    }
}

/// Imports each file as the complete data of its source, and prunes the sources that were removed
/// from the plan.
fn import_all(
    command: &MergeCommand,
    file: &PlanFile,
    history: &mut MergeHistory<'_>,
    client: &NodeClient,
    keys: &Path,
    console: &mut CommandConsole<'_>,
) -> Result<Vec<ImportSummary>, CommandFailure> {
    let mut imports = Vec::new();
    for (planned, place) in file.plan.files.iter().zip(0..) {
        let import = ImportCommand {
            file: file.resolve(&planned.place.path),
            // The newer claim wins a tie, so each file is dated just before its predecessor in the
            // plan.
            timestamp: Timestamp::from_ms(history.claim_time().ms().saturating_sub(place)),
            prune: Some(PruneScope::All),
            allow_erased: command.allow_erased,
            identity: command.identity.clone(),
            table_name: Some(history.table_name()),
            merge: Some(MergeScope {
                prefix: file.plan.settings.prefix.clone(),
                former_sources: history.former_sources(),
            }),
            table: planned.place.options(Some(planned.mapping.clone())),
            ..ImportCommand::default()
        };
        let summary = import.run(client, keys, console)?;
        // An import with refused lines prunes nothing, so the next one must try again.
        if summary.refused == 0 {
            history.note_pruned();
        }
        if summary.created + summary.replaced + summary.dropped > 0 {
            history.note_changed();
        }
        imports.push(summary);
    }
    Ok(imports)
}
