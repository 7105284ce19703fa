//! `stemedb import`: claims from a file, signed and sent in batches.
//!
//! An import can safely be stopped and repeated: keys are created once, and the database knows
//! which import is unfinished. Lines that are already signed are sent unchanged.

mod access_rights;
mod action;
pub mod bulk;
mod cell_summary;
mod changed_answers;
pub mod claim;
mod compat;
mod counts;
mod download;
mod edition;
mod feed_copy;
mod guesses;
mod history;
mod identity;
pub mod input;
mod known_claims;
mod merging;
mod places;
mod plan_advice;
mod preview;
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
mod undo;
pub mod units;

pub use action::ImportAction;
use changed_answers::{ChangedAnswers, ImportedSubjects, cluster_time};
use compat::format_3::Corrections;
use compat::journals::ImportJournal;
pub use compat::journals::journals;
use counts::{RefusalKinds, SharedQuestions, SourceCounts};
use edition::{DroppedSummary, EditionOptions, FileEdition};
pub use edition::{ErasedScope, PruneScope};
use host::stop::StopRequest;
pub use identity::IdentityChoice;
use input::ImportInput;
pub use merging::{MappedRow, MergeScope, RowSubjects, SourceImport, SourceTables, TableDraft};
use model::Timestamp;
use model::editions::ContentDigest;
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
pub use table::{HeaderLine, TableOptions};
use terminal::console::{CommandConsole, TextTone, tell};
use terminal::failure::CommandFailure;
use terminal::text::{grouped, harmless, shell_word};
pub use undo::{ImportsCommand, find_import, no_such_import};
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
    #[arg(long, value_name = "TIME", value_parser = terminal::text::parse_moment)]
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
    dyn Fn(usize, &mut CommandConsole<'_>) -> Result<Option<ImportInput>, CommandFailure> + 'a;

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

/// The results that an import prints when it ends.
struct ImportOutcome {
    summary: ImportSummary,
    dropped: DroppedSummary,
    rate: String,
    answers: Option<ChangedAnswers>,
    rulings: RulingChanges,
}

impl ImportCommand {
    /// Imports, printing refusals as they come and the summary at the end.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if a line was refused, [`CommandFailure::Failed`] if the import
    /// did not reach the end.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &std::path::Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<ImportSummary, CommandFailure> {
        self.run_with_admin(client, None, keys, console)
    }

    /// Like [`Self::run`], with an admin listener, through which the rulings of an export are
    /// compared with the cluster's, and applied on request.
    ///
    /// # Errors
    ///
    /// Fails like [`Self::run`], or if rulings are to be applied and the listener refuses.
    pub fn run_with_admin(
        &self,
        client: &NodeClient,
        admin: Option<AdminSource<'_>>,
        keys: &std::path::Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<ImportSummary, CommandFailure> {
        if let Some(admin) = admin.filter(|_| self.apply_rulings) {
            // Find out before the first record whether the operator's rights are missing.
            ClusterAdmin::of(&admin()?)?;
        }
        let client = &self.guarded(client);
        let stop = Arc::new(StopRequest::default());
        let mut found = ImportFiles::of(&self.file, &stop)?;
        // A table without a mapping is only previewed, which needs neither a node nor keys.
        let mut files = found.files.iter();
        while let Some(file) = files.next() {
            if let Some(input) = self.open(
                file,
                found.stream.take(),
                found.files.len() > 1,
                client,
                console,
            )? {
                let others = files.as_slice();
                let open_other = |at: usize, console: &mut CommandConsole<'_>| {
                    let file = others.get(at);
                    file.map_or(Ok(None), |it| self.open(it, None, true, client, console))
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
                return self.import(inputs, client, keys, console);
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
        client: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<Option<ImportInput>, CommandFailure> {
        let input = stream.map_or_else(|| ImportInput::open(&file.path), Ok)?;
        self.table
            .open(input, &file.name, has_others, Some(client), console)
    }

    fn signer(
        &self,
        client: &NodeClient,
        keys: &std::path::Path,
        shares: ImportShares,
        now: Timestamp,
    ) -> Result<LineSigner, CommandFailure> {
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
            whole: self.whole,
            dry_run: self.dry_run,
            allow_erased: self.allow_erased,
            lists_replaced: format >= model::erasure::RULES_SINCE,
        };
        let mut signer = LineSigner {
            sources: sources.unwrap_or_default(),
            client: client.clone(),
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
            edition: FileEdition::new(client, options),
            without_value: 0,
            feed_copy: feed_copy::FeedCopy::default(),
            unread: BTreeSet::new(),
            schemes: self.schemes.clone(),
            units: UnitConverter::new(client)
                .keeping(self.merge.iter().flat_map(|it| it.as_written.clone())),
            timestamp: self.timestamp,
            is_newest: self.is_newest,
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
        client: &NodeClient,
        keys: &std::path::Path,
        file: &std::path::Path,
        signer: &LineSigner,
    ) -> Option<Mutex<ImportJournal>> {
        if self.dry_run || signer.shares.takes_editions {
            return None;
        }
        if keys.is_dir() && tempfile::tempfile_in(keys).is_err() {
            terminal::console::warn(&format!(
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
        client: &NodeClient,
        keys: &std::path::Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<ImportSummary, CommandFailure> {
        let stop = inputs.stop;
        let progress = ImportProgress::new(console.progress);
        let is_alone = self.merge.is_none();
        let has_notes = is_alone && !console.is_json;
        let counts_answers = !self.dry_run && !self.is_newest && is_alone;
        let cluster_began = counts_answers.then(|| cluster_time(client)).flatten();
        let is_one_file = inputs.others.is_empty();
        let name = if is_one_file {
            &inputs.first.0.name
        } else {
            &self.file
        };
        let report = inputs.report;
        let mut shares = ImportShares::new(client, name, inputs.digest, console.now)?;
        let has_journals = || !journals(keys).is_ok_and(|paths| paths.is_empty());
        if shares.takes_editions && !self.dry_run && has_journals() {
            compat::journals::migrate(client, keys);
            // A moved journal may have the name that the node has just offered.
            shares = ImportShares::new(client, name, inputs.digest, console.now)?;
        }
        let signer = self.signer(client, keys, shares, console.now)?;
        let journal = self.journal(client, keys, name, &signer);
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
            signer,
            progress: &progress,
            sender: &sender,
            lines: 0,
            kinds: RefusalKinds::default(),
            dropped: DroppedSummary::default(),
            signed_editions: Vec::new(),
            rulings: ExportedRulings::default(),
            console,
        };
        let result = stop.on_interrupt(|| {
            let (file, input) = inputs.first;
            run.send(input, (!is_one_file).then_some(&file.name))?;
            let others = inputs.others.iter().enumerate();
            for (at, file) in others.take_while(|_| !stop.is_asked()) {
                if let Some(input) = (inputs.open_other)(at, run.console)? {
                    run.send(input, Some(&file.name))?;
                }
            }
            run.finish(self.prune)
        });
        progress.finish();
        run.print_refused()?;
        lock(report).erased_note().into_iter().for_each(tell);
        let mut rulings = RulingChanges::default();
        let result = result.and_then(|()| {
            if !stop.is_asked() {
                rulings = self.settle_rulings(&run, inputs.admin)?;
            }
            Ok(())
        });
        if has_notes {
            run.print_notes();
            cell_summary::lines(&self.table.cell_counts())
                .into_iter()
                .for_each(tell);
        }
        if result.is_ok() && !self.dry_run && !stop.is_asked() {
            for note in run.signer.source_counts.limited(client) {
                terminal::console::warn(&note);
            }
        }
        for warning in run.signer.feed_copy.warnings() {
            terminal::console::warn(&warning);
        }
        let hint = run.signer.shared_questions.hint();
        let is_empty = run.lines == run.signer.without_value;
        if self.dry_run {
            print_replaced(&lock(report), run.console)?;
        }
        let without_value = run.signer.without_value;
        let summary = ImportSummary {
            without_value,
            dropped: run.dropped.claims,
            ..lock(report).summary
        };
        let dropped = std::mem::take(&mut run.dropped);
        let in_journal = journal
            .as_ref()
            .and_then(|it| lock(it).name().map(str::to_owned));
        let in_database = run.signer.shares.name().filter(|_| !self.dry_run);
        let undo = in_database.or(in_journal.as_deref()).map(str::to_owned);
        let (units, mut subjects) = (run.signer.units, run.signer.subjects);
        // A claim that was left out still ends the one that it replaces.
        subjects.reach_further |= summary.erased > 0;
        lock(report).converted = units.converted();
        let since = cluster_began.filter(|_| result.is_ok() && !stop.is_asked());
        let outcome = ImportOutcome {
            summary,
            dropped,
            rate: progress.rate(summary),
            answers: since.and_then(|it| subjects.count_changes(client, it, || progress.elapsed())),
            rulings,
        };
        if is_alone {
            self.print_summary(&outcome, &units, console)?;
        }
        if in_journal.is_some() && has_notes {
            tell(format_args!(
                "only this key folder knows the import; to keep the history in the database: {}",
                terminal::upgrade::activation_command(client)
            ));
        }
        if let Some(name) = undo.filter(|_| has_notes) {
            // The URL keeps a pasted command away from another database.
            let url = shell_word(client.url());
            if console.progress {
                tell(format_args!(
                    "to undo it: stemedb import --undo {name} --url {url}"
                ));
            } else {
                // Scripts take the name from the end of the only line that says "undo".
                tell(format_args!("to undo it: stemedb imports undo {name}"));
                tell(format_args!("its database: --url {url}"));
            }
        }
        result?;
        if stop.is_asked() {
            return Err(CommandFailure::Failed(
                "interrupted; run the same command again to resume".to_owned(),
            ));
        }
        if let Some(hint) = hint.filter(|_| has_notes && !self.dry_run) {
            tell(hint);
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
        run: &ImportRun<'_, '_>,
        source: Option<AdminSource<'_>>,
    ) -> Result<RulingChanges, CommandFailure> {
        let exported = &run.rulings;
        if self.apply_rulings && !exported.are_any() {
            tell("the input has no rulings to apply: `stemedb record export` writes them");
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
        warnings.into_iter().chain(note).for_each(tell);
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

    fn print_summary(
        &self,
        outcome: &ImportOutcome,
        units: &UnitConverter,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let ImportOutcome {
            summary,
            dropped,
            rate,
            answers,
            rulings,
        } = outcome;
        if console.is_json {
            let summary = cell_summary::added(summary.json(), &self.table.cell_counts());
            let mut output = units.add_to(summary);
            if let Some(fields) = output.as_object_mut().filter(|_| dropped.claims > 0) {
                let is_retracted = self.prune.is_some() && !self.dry_run;
                fields.insert("dropped".to_owned(), dropped.json(is_retracted));
            }
            if let Some((fields, answers)) = output.as_object_mut().zip(answers.as_ref()) {
                fields.insert("answers".to_owned(), answers.json());
            }
            if let Some((fields, rulings)) = output.as_object_mut().zip(rulings.json()) {
                fields.insert("rulings".to_owned(), rulings);
            }
            return Ok(console.json(&output)?);
        }
        dropped.notes(self.prune.is_some()).iter().for_each(tell);
        let pruned = match (self.prune.map(|_| grouped(dropped.claims)), self.dry_run) {
            (None, _) => String::new(),
            (Some(count), false) => format!(", {count} pruned"),
            (Some(count), true) => format!(", {count} would be pruned"),
        };
        let created = if self.dry_run {
            "would be created"
        } else {
            "created"
        };
        let tone = if summary.refused > 0 {
            TextTone::Bad
        } else {
            TextTone::Dim
        };
        let refused = console.paint(tone, &format!("{} refused", grouped(summary.refused)));
        let rate = console.paint(TextTone::Dim, &format!("({rate})"));
        let replaced = match (summary.replaced, self.dry_run) {
            (0, _) => String::new(),
            (count, false) => format!(", {} replaced", grouped(count)),
            (count, true) => format!(", {} would be replaced", grouped(count)),
        };
        let overruled = match summary.overruled {
            0 => String::new(),
            count => format!(
                ", {} without effect: a curator retracted or superseded them",
                grouped(count)
            ),
        };
        let without_value = match summary.without_value {
            0 => String::new(),
            count => format!(", {} left out without a value", grouped(count)),
        };
        let confirmed = match (summary.confirmed, self.dry_run) {
            (0, _) => String::new(),
            (count, false) => format!(", {} confirmed at the new date", grouped(count)),
            (count, true) => format!(", {} would be confirmed at the new date", grouped(count)),
        };
        console.line(format_args!(
            "{} {created}, {} existing, {refused}{replaced}{pruned}{confirmed}{overruled}\
             {without_value}  {rate}",
            grouped(summary.created),
            grouped(summary.existing),
        ))?;
        answers.iter().map(ChangedAnswers::note).for_each(tell);
        Ok(())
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

fn print_replaced(
    report: &ImportReport,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    for replaced in report.replaced() {
        if console.is_json {
            console.line(replaced.json())?;
        } else {
            console.line(replaced.text())?;
        }
    }
    let more = report
        .summary
        .replaced
        .saturating_sub(report.replaced().len() as u64);
    if more > 0 && !console.is_json {
        console.line(format_args!("and {} more", grouped(more)))?;
    }
    Ok(())
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;

#[cfg(test)]
#[path = "../../../cli/tests/support/samples.rs"]
mod samples;
