//! `stemedb merge`: turns several files into one table, by running the steps of `import`, `alias`
//! and `show table`.
//!
//! Each run brings the database in line with the plan and its files, and writes only what differs.

mod agreement;
mod column_values;
mod columns;
mod drafting;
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
use importer::report::ImportSummary;
use importer::{ImportCommand, MergeScope, PruneScope};
pub(crate) use journal::JOURNAL_FOLDER;
use journal::MergeJournal;
use model::Timestamp;
use plan_file::PlanFile;
use serde_json::json;
use signing::key_folder::as_read;
use signing::options::SigningOptions;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;
use summary::{MergeSummary, print_guesses};
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::row_writer::RowFormat;
use terminal::text::{counted, harmless};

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
        let mut journal = MergeJournal::open(&target.journal_folder(), &settings.prefix)?;
        let imports = import_all(file, &mut journal, client, keys, self.allow_erased, console)?;
        let writer = AliasWriter { client, key, time };
        let matched = rows::join_rows(&file.plan, &mut journal, &writer, console)?;
        journal.last_match = Some(matched.clone());
        journal.save()?;
        let table = output::write_table(client, settings, &file.out(self), console)?;
        let refused = imports.iter().map(|it| it.refused).sum();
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

/// Imports each file as the complete data of its source, and retracts sources that were removed
/// from the plan.
fn import_all(
    file: &PlanFile,
    journal: &mut MergeJournal,
    client: &NodeClient,
    keys: &Path,
    allow_erased: bool,
    console: &mut CommandConsole<'_>,
) -> Result<Vec<ImportSummary>, CommandFailure> {
    let sources = BTreeSet::from_iter(file.plan.files.iter().map(|it| as_read(it.source())));
    // Refuse to run over an unrelated merge, whose claims would all be retracted.
    if let Some(other) = journal
        .sources
        .first()
        .filter(|_| journal.sources.is_disjoint(&sources))
    {
        return Err(CommandFailure::Usage(harmless(&format!(
            "this database has a merge of other files under {}, such as {other}: name another \
             --out or --url",
            file.plan.settings.prefix
        ))));
    }
    let last_match = journal.last_match.take();
    let edition_ms = journal.edition_ms(file.fingerprint(), console.now);
    journal.sources.extend(sources.iter().cloned());
    journal.save()?;
    let mut imports = Vec::new();
    for (planned, place) in file.plan.files.iter().zip(0..) {
        let import = ImportCommand {
            file: file.resolve(&planned.place.path),
            // The newer claim wins a tie, so each file is dated just before its predecessor in the
            // plan.
            timestamp: Timestamp::from_ms(edition_ms.saturating_sub(place)),
            prune: Some(PruneScope::All),
            allow_erased,
            merge: Some(MergeScope {
                prefix: file.plan.settings.prefix.clone(),
                former_sources: journal.sources.difference(&sources).cloned().collect(),
            }),
            table: planned.place.options(Some(planned.mapping.clone())),
            ..ImportCommand::default()
        };
        let summary = import.run(client, keys, console)?;
        // An import with refused lines prunes nothing, so the former sources stay in the journal.
        if summary.refused == 0 {
            journal.sources.clone_from(&sources);
        }
        imports.push(summary);
    }
    let are_unchanged = imports
        .iter()
        .all(|it| it.created + it.replaced + it.dropped == 0);
    journal.last_match = last_match.filter(|_| are_unchanged);
    Ok(imports)
}
