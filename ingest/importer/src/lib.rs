//! `stemedb import`: claims from a file, signed and sent in batches.
//!
//! An import can safely be stopped and repeated: keys are created once, and the database knows
//! which import is unfinished. Lines that are already signed are sent unchanged.

mod access_rights;
pub mod bulk;
pub mod cell_summary;
mod changed_answers;
pub mod claim;
mod compat;
mod counts;
mod download;
mod edition;
mod feed_copy;
mod first_rows;
mod guesses;
pub mod history;
mod identity;
pub mod input;
mod known_claims;
mod left_out;
mod merging;
mod outcome;
mod places;
mod plan_advice;
mod progress;
mod renamed;
pub mod report;
mod rulings;
mod run;
mod send;
mod shares;
mod sign;
pub mod sources;
mod table;
mod temporary;
pub mod undo;
pub mod units;

use changed_answers::{ImportedSubjects, cluster_time};
use common::failure::CommandFailure;
use common::text::{harmless, shell_word};
use compat::format_3::Corrections;
use compat::journals::ImportJournal;
pub use compat::journals::journals;
use counts::{SharedQuestions, SourceCounts};
use edition::{DroppedSummary, EditionOptions, FileEdition};
pub use edition::{ErasedScope, PruneScope, erased_import};
pub use first_rows::FirstRows;
use host::stop::StopRequest;
pub use identity::IdentityChoice;
use input::ImportInput;
pub use left_out::OtherNames;
pub use merging::{MappedRow, MergeScope, RowSubjects, SourceImport, SourceTables, TableDraft};
use model::editions::ContentDigest;
use model::{Stamp, Timestamp};
pub use outcome::{ImportContext, ImportOutcome, ImportOutput, TablePreview};
pub use places::is_address;
use places::{ImportFile, ImportFiles};
pub use plan_advice::in_plan_terms;
use progress::ImportProgress;
use report::{ImportReport, ImportSummary};
use rulings::{ClusterAdmin, ExportedRulings, RulingChanges};
use run::ImportRun;
use send::BatchSender;
use shares::ImportShares;
use sign::LineSigner;
use signing::key_folder::KeyFolder;
use signing::schemes::SchemeChoice;
use sources::KnownSources;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use stemedb_client::NodeClient;
use table::TableReading;
pub use table::{HeaderLine, TableOptions};
pub use undo::{find_import, no_such_import};
use units::UnitConverter;

/// A batch is sent once it has this many lines.
const BATCH_LINES_MAX: usize = 1024;
/// A batch is sent once it has this many bytes of input.
const BATCH_BYTES_MAX: usize = 1024 * 1024;

/// The input and the options of an import.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct ImportCommand {
    /// A table (CSV, Excel, JSON…), RDF, claims or an export: file, folder, zip, URL or `-`
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// A TOML file with each source's URL, tier and other defaults
    #[arg(long, value_name = "FILE")]
    pub sources: Option<PathBuf>,
    /// The time of claims that have no date
    #[arg(long, value_name = "TIME", value_parser = common::text::parse_moment)]
    pub timestamp: Option<Timestamp>,
    /// The default tier, for claims whose line and source specify none.
    #[command(flatten)]
    pub schemes: SchemeChoice,
    /// Keeps the sources' earlier claims instead of replacing them
    #[arg(long)]
    pub add: bool,
    /// Drops what a new edition lacks; `all`: any predicate, period
    #[arg(
        long,
        value_name = "SCOPE",
        conflicts_with = "add",
        hide_possible_values = true
    )]
    #[arg(num_args = 0..=1, require_equals = true, default_missing_value = "cells")]
    pub prune: Option<PruneScope>,
    /// Signs all claims of a new edition, also the unchanged ones
    #[arg(long)]
    pub whole: bool,
    /// The table of which this is an edition [default: guessed]
    #[arg(long = "edition-of", value_name = "TABLE", value_parser = table_name)]
    pub table_name: Option<String>,
    /// How to treat a source whose name the database knows under another key.
    #[command(flatten)]
    pub identity: IdentityChoice,
    /// Also applies an export's curators, tiers, blocks and settings
    #[arg(long)]
    pub apply_rulings: bool,
    /// Stores erased data again; `import`: no erased subject or value
    #[arg(long, value_name = "SCOPE", hide_possible_values = true)]
    #[arg(num_args = 0..=1, require_equals = true, default_missing_value = "all")]
    pub allow_erased: Option<ErasedScope>,
    /// Shows what would change; stores nothing and creates no key
    #[arg(long)]
    pub dry_run: bool,
    /// Whether the dated claims are known to be newer than all earlier claims of their authors.
    /// They are then sent without a comparison.
    #[arg(skip)]
    pub is_newest: bool,
    /// The merge that this import is part of, if any.
    #[arg(skip)]
    pub merge: Option<MergeScope>,
    /// The meaning of a table's columns.
    #[command(flatten)]
    pub table: TableOptions,
}

/// Opens the file of an import that has this index; `None` for a table that was only previewed.
type OpenFile<'a> =
    dyn Fn(usize, &mut dyn ImportOutput) -> Result<Option<ImportInput>, CommandFailure> + 'a;

/// The files of an import, of which the first is open.
struct ImportInputs<'a> {
    first: (&'a ImportFile, ImportInput),
    others: &'a [ImportFile],
    /// Opens one of `others`.
    open_other: &'a OpenFile<'a>,
    /// Collects the outcome of each line.
    report: &'a Mutex<ImportReport>,
    digest: Option<ContentDigest>,
    stop: Arc<StopRequest>,
    /// The admin listener, for the rulings of an export.
    admin: Option<AdminSource<'a>>,
}

/// Gives a client of the admin listener, and fails unless that belongs to the import's database.
pub type AdminSource<'a> = &'a dyn Fn() -> Result<NodeClient, CommandFailure>;

impl ImportCommand {
    /// Imports. Through the `admin` listener, the rulings of an export are compared with the
    /// cluster's, and applied on request.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if the import did not reach the end; another failure if the input
    /// is refused as a whole, or if rulings are to be applied and the listener refuses.
    pub fn run(
        &self,
        context: ImportContext<'_>,
        admin: Option<AdminSource<'_>>,
        output: &mut dyn ImportOutput,
    ) -> Result<ImportSummary, CommandFailure> {
        if let Some(admin) = admin.filter(|_| self.apply_rulings) {
            // Find out before the first record whether the operator's rights are missing.
            ClusterAdmin::of(&admin()?)?;
        }
        let client = &self.guarded(context.client);
        let context = ImportContext { client, ..context };
        let stop = Arc::new(StopRequest::default());
        let mut found = ImportFiles::of(&self.file, &stop, context.progress)?;
        // A table without a mapping is only previewed, which needs neither a node nor keys.
        let mut files = found.files.iter();
        while let Some(file) = files.next() {
            if let Some(input) = self.open(
                file,
                found.stream.take(),
                found.files.len() > 1,
                context,
                output,
            )? {
                let others = files.as_slice();
                let open_other = |at: usize, output: &mut dyn ImportOutput| {
                    let file = others.get(at);
                    file.map_or(Ok(None), |it| self.open(it, None, true, context, output))
                };
                let inputs = ImportInputs {
                    first: (file, input),
                    others,
                    open_other: &open_other,
                    report: &Mutex::default(),
                    digest: shares::input_digest(self, &found.files),
                    stop,
                    admin,
                };
                return self.import(inputs, context, output);
            }
        }
        Ok(ImportSummary::default())
    }

    /// A client that leaves out erased subjects, unless they are allowed.
    fn guarded(&self, client: &NodeClient) -> NodeClient {
        match self.allow_erased {
            Some(ErasedScope::All) => client.clone(),
            Some(ErasedScope::Import) | None => client.clone().refusing_erased_subjects(),
        }
    }

    /// Opens `stream` if given, or else `file`. Returns `None` for a table that was only previewed.
    fn open(
        &self,
        file: &ImportFile,
        stream: Option<ImportInput>,
        has_others: bool,
        context: ImportContext<'_>,
        output: &mut dyn ImportOutput,
    ) -> Result<Option<ImportInput>, CommandFailure> {
        let input = stream.map_or_else(|| ImportInput::open(&file.path), Ok)?;
        let reading = TableReading {
            path: &file.name,
            has_others,
            node: Some(context.client),
            progress: context.progress,
        };
        self.table.open(input, reading, output)
    }

    fn signer(
        &self,
        context: ImportContext<'_>,
        shares: ImportShares,
    ) -> Result<LineSigner, CommandFailure> {
        let ImportContext {
            client,
            keys,
            progress,
            now,
        } = context;
        let format = client.format_version()?;
        let sources = self
            .sources
            .as_deref()
            .map(KnownSources::read)
            .transpose()?;
        let options = EditionOptions {
            table: self.table_name.clone(),
            is_merged: self.merge.is_some(),
            prune: self.prune,
            add: self.add,
            has_date_column: (self.table.date.iter()).any(|it| it.columns().next().is_some()),
            whole: self.whole,
            dry_run: self.dry_run,
            allow_erased: self.allow_erased,
            lists_replaced: format >= model::erasure::RULES_SINCE,
        };
        let mut signer = LineSigner {
            sources: sources.unwrap_or_default(),
            client: client.clone(),
            progress: Arc::clone(progress),
            keys: KeyFolder::new(keys, self.dry_run).of_sources(now, format),
            identity: self.identity.clone(),
            by_name: BTreeMap::new(),
            by_key: BTreeMap::new(),
            shares,
            corrections: Corrections::default(),
            add: self.add,
            format,
            named: BTreeSet::new(),
            sources_met: BTreeMap::new(),
            source_counts: SourceCounts::default(),
            shared_questions: SharedQuestions::default(),
            subjects: ImportedSubjects::default(),
            edition: FileEdition::new(client, options, progress),
            without_value: 0,
            feed_copy: feed_copy::FeedCopy::default(),
            unread: BTreeSet::new(),
            schemes: self.schemes.clone(),
            units: UnitConverter::new(client)
                .keeping(self.merge.iter().flat_map(|it| it.as_written.clone())),
            timestamp: self.timestamp,
            is_newest: self.is_newest,
            holds_new_sources: (self.merge.as_ref())
                .is_some_and(|it| it.has_run_before && !it.other_names.is_empty()),
            now,
        };
        if let Some(merge) = &self.merge {
            let former = merge.former_sources.iter();
            let former = former.map(|name| Ok(signer.source_key(name)?.identity));
            let former = former.collect::<Result<_, CommandFailure>>()?;
            signer.edition.widen(&merge.prefix, former);
        }
        Ok(signer)
    }

    /// Returns the journal that this import must keep if the database takes no editions.
    fn journal(
        &self,
        context: ImportContext<'_>,
        file: &std::path::Path,
        signer: &LineSigner,
    ) -> Option<Mutex<ImportJournal>> {
        let ImportContext { client, keys, .. } = context;
        if self.dry_run || signer.shares.takes_editions {
            return None;
        }
        if keys.is_dir() && tempfile::tempfile_in(keys).is_err() {
            context.progress.warn(&format!(
                "{} is read-only: this import cannot be undone, and cannot create a key for a new \
                 source. --key-dir names another folder",
                keys.display()
            ));
            return None;
        }
        let journal = ImportJournal::new(keys, file, client.url(), signer.now);
        Some(Mutex::new(journal))
    }

    /// Imports all files as one unit, so that no file replaces the claims of another.
    fn import(
        &self,
        inputs: ImportInputs<'_>,
        context: ImportContext<'_>,
        output: &mut dyn ImportOutput,
    ) -> Result<ImportSummary, CommandFailure> {
        let ImportContext {
            client, keys, now, ..
        } = context;
        let stop = inputs.stop;
        let progress = ImportProgress::new(Arc::clone(context.progress));
        let is_alone = self.merge.is_none();
        let counts_answers = !self.dry_run && !self.is_newest && is_alone;
        let cluster_began = counts_answers.then(|| cluster_time(client)).flatten();
        let is_one_file = inputs.others.is_empty();
        let name = if is_one_file {
            &inputs.first.0.name
        } else {
            &self.file
        };
        let report = inputs.report;
        let mut shares = ImportShares::new(client, name, inputs.digest, now)?;
        let has_journals = || !journals(keys).is_ok_and(|paths| paths.is_empty());
        if shares.takes_editions && !self.dry_run && has_journals() {
            compat::journals::migrate(context);
            // A moved journal may have the name that the node has just offered.
            shares = ImportShares::new(client, name, inputs.digest, now)?;
        }
        let signer = self.signer(context, shares)?;
        let journal = self.journal(context, name, &signer);
        let sender = BatchSender {
            client,
            dry_run: self.dry_run,
            sends_rows: signer.shares.takes_editions,
            report,
            journal: journal.as_ref(),
            stop: &stop,
        };
        let mut run = ImportRun {
            file: None,
            is_merged: !is_alone,
            other_names: self.merge.as_ref().map(|it| &it.other_names),
            signer,
            progress: &progress,
            sender: &sender,
            lines: 0,
            dropped: DroppedSummary::default(),
            signed_editions: Vec::new(),
            rulings: ExportedRulings::default(),
            output,
        };
        let result = stop.on_interrupt(|| {
            let (file, input) = inputs.first;
            run.send(input, (!is_one_file).then_some(&file.name))?;
            let others = inputs.others.iter().enumerate();
            for (at, file) in others.take_while(|_| !stop.is_asked()) {
                if let Some(input) = (inputs.open_other)(at, run.output)? {
                    run.send(input, Some(&file.name))?;
                }
            }
            run.finish(self.prune)
        });
        progress.sink.finish();
        run.pass_on_refused()?;
        lock(report)
            .erased_note()
            .inspect(|it| progress.sink.note(it));
        if lock(report).lacks_source {
            progress.sink.note(
                "an operator has erased the record of a source, so its claims come without it",
            );
        }
        for title in result.iter().flat_map(|()| run.signer.withdrawn_titles()) {
            progress.sink.warn(&format!(
                "the source {} is withdrawn, so its claims do not count until that retraction is \
                 retracted",
                harmless(title)
            ));
        }
        let mut rulings = RulingChanges::default();
        let result = result.and_then(|()| {
            if !stop.is_asked() {
                rulings = self.settle_rulings(&run, inputs.admin)?;
            }
            Ok(())
        });
        let has_ended = result.is_ok() && !stop.is_asked();
        let is_stored = has_ended && !self.dry_run;
        let is_empty = run.lines == run.signer.without_value;
        let signer = &mut run.signer;
        let limited = is_stored.then(|| signer.source_counts.limited(client));
        let warnings = limited
            .into_iter()
            .flatten()
            .chain(signer.feed_copy.warnings())
            .collect();
        let mut report = lock(report);
        report.converted = signer.units.converted();
        let summary = ImportSummary {
            without_value: signer.without_value,
            dropped: run.dropped.claims,
            ..report.summary
        };
        let in_journal = (journal.as_ref()).and_then(|it| lock(it).name().map(str::to_owned));
        let in_database = signer.shares.name().filter(|_| !self.dry_run);
        // A claim that was left out still ends the one that it replaces.
        signer.subjects.reach_further |= summary.erased > 0;
        // The time of a read may be that of a node whose clock is ahead, as after its restart.
        let before_first = report.first_stamp.map(Stamp::previous);
        let since = cluster_began.filter(|_| has_ended);
        let since = since.map(|it| before_first.map_or(it, |first| first.min(it)).to_string());
        run.output.ended(&ImportOutcome {
            command: self,
            client,
            summary,
            dropped: run.dropped,
            replaced: report.replaced(),
            rate: progress.rate(summary),
            answers: since.and_then(|it| {
                signer
                    .subjects
                    .count_changes(client, it, || progress.elapsed())
            }),
            rulings,
            units: &signer.units,
            sources: &signer.source_counts,
            misspelt: Vec::from_iter(signer.source_counts.misspelt(&signer.sources)),
            unread_fields: &signer.unread,
            warnings,
            name: in_database.or(in_journal.as_deref()),
            is_in_journal: in_journal.is_some(),
            hint: signer.shared_questions.hint().filter(|_| is_stored),
        })?;
        result?;
        if stop.is_asked() {
            return Err(undo::interrupted());
        }
        if is_empty {
            return Err(CommandFailure::Refused(format!(
                "nothing to import: {} has no claims",
                name.display()
            )));
        }
        Ok(summary)
    }

    /// Takes the result of a request to the admin listener. An import that applies no rulings needs
    /// no operator's rights, so it gets `None` instead of an error.
    fn of_admin<T>(
        &self,
        result: Option<Result<T, CommandFailure>>,
    ) -> Result<Option<T>, CommandFailure> {
        match self.apply_rulings {
            true => result.transpose(),
            false => Ok(result.and_then(Result::ok)),
        }
    }

    /// Compares the rulings of the imported exports with the cluster's, applies them if that was
    /// requested, and warns of what else makes the tables differ.
    fn settle_rulings(
        &self,
        run: &ImportRun<'_>,
        source: Option<AdminSource<'_>>,
    ) -> Result<RulingChanges, CommandFailure> {
        let exported = &run.rulings;
        if self.apply_rulings && !exported.are_any() {
            run.progress
                .sink
                .note("the input has no rulings to apply: `stemedb record export` writes them");
        }
        let source = source.filter(|_| exported.are_any());
        let listener = self.of_admin(source.map(|connect| connect()))?;
        let listener = listener.as_ref();
        let admin = self.of_admin(listener.map(ClusterAdmin::of))?;
        let order = lock(run.sender.report).order;
        let mut changes = exported.changes(admin.as_ref(), order)?;
        if let Some(admin) = admin
            .as_ref()
            .filter(|_| self.apply_rulings && !self.dry_run)
        {
            changes.apply(admin)?;
        }
        let note = changes.note(&self.consent_command(run.sender.client, listener));
        let warnings = exported.warnings(admin.as_ref(), order);
        warnings
            .into_iter()
            .chain(note)
            .for_each(|it| run.progress.sink.note(&it));
        Ok(changes)
    }

    /// The command that repeats this import at the same cluster, and applies its rulings.
    fn consent_command(&self, client: &NodeClient, admin: Option<&NodeClient>) -> String {
        let file = shell_word(&self.file.to_string_lossy());
        let url = shell_word(client.url());
        // Both listeners of a data folder go by the folder's name.
        let admin_url = match admin.map(NodeClient::url) {
            Some(admin) if admin == client.url() => String::new(),
            Some(admin) => format!(" --admin-url {}", shell_word(admin)),
            None => " --admin-url URL".to_owned(),
        };
        harmless(&format!(
            "stemedb import {file} --apply-rulings --url {url}{admin_url}"
        ))
    }
}

/// Parses the name of a table.
fn table_name(text: &str) -> Result<String, &'static str> {
    let name = host::text_input::composed(text.trim());
    match name.is_empty() || name.len() > model::record::Brief::BYTES_MAX {
        true => Err("expected a name of 1 to 1,024 bytes"),
        false => Ok(name),
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
#[path = "../../../api/types/samples.rs"]
mod samples;
