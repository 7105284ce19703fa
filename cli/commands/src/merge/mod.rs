//! `stemedb merge`: runs the steps of the crate `merging`, writes the table, and prints a summary.

mod corrections;
mod decisions;
mod look_ups;
mod output;
mod past;
mod summary;
mod turn;

use crate::alias::propose::warn_of_suspects;
use crate::import::ImportPrinter;
use crate::local::target::NodeTarget;
use corrections::{CorrectionFile, CorrectionTarget};
use importer::{ErasedScope, IdentityChoice};
use merging::aliases::AliasWriter;
use merging::{MergeHistory, MergeRequest, MergeTarget, PlanConsent, PlanFile};
use serde_json::json;
use signing::options::SigningOptions;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use summary::{MergeSummary, print_guesses};
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::progress::SharedProgress;
use terminal::progress_bar::TerminalProgress;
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
    /// The columns of the key that the tables share, comma-separated, under all their names
    #[arg(long, value_name = "COLUMNS", value_delimiter = ',')]
    pub on: Vec<String>,
    /// The prefix of all subjects [default: the plan's name, like merged://]
    #[arg(long)]
    pub prefix: Option<String>,
    /// Writes the plan, and stores nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Consents to the plan's steps beyond its folder and its own claims, from now on
    #[arg(long)]
    pub trust: bool,
    /// Stores erased data again; `import`: no erased subject or value
    #[arg(long, value_name = "SCOPE", hide_possible_values = true)]
    #[arg(num_args = 0..=1, require_equals = true, default_missing_value = "all")]
    pub allow_erased: Option<ErasedScope>,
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
        let folder = self.request().plan_path().with_extension("stemedb");
        Path::new(".").join(folder).to_string_lossy().into_owned()
    }

    /// Runs the merge. The plan is updated before the node is contacted, so that bad input leaves
    /// no database behind.
    pub(crate) fn run(
        &self,
        target: &NodeTarget,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let request = self.request();
        RowFormat::of(request.out_or_default(), false)?;
        let _turn = turn::wait_for_turn(&request.plan_path());
        let bar = TerminalProgress::of(console);
        let progress: SharedProgress = Arc::<TerminalProgress>::clone(&bar);
        let mut consent = PlanConsent::of(
            &request.plan_path(),
            &target.user_keys,
            self.trust,
            Arc::clone(&progress),
        );
        // The plan's own folder may have come with it.
        let has_own_folder = target.url() == self.own_folder();
        if has_own_folder && !self.dry_run {
            target.note_folder_steps(&mut consent);
        }
        let mut plan =
            PlanFile::update(&request, &mut consent, &target.journal_folder(), &progress)?;
        if !console.is_json {
            print_guesses(&plan, console)?;
        } else if self.dry_run {
            let path = plan.path.display().to_string();
            console.json(&json!({
                "plan": path,
                "guesses": plan.guesses,
                "separate_columns": plan.separate_columns,
            }))?;
        }
        if self.dry_run {
            return Ok(());
        }
        let corrections = CorrectionFile::read(&plan)?;
        let client = &target.client()?;
        let (key, time) = self.signing.key_and_time(&target.keys, console.now)?;
        let database = MergeTarget {
            writer: AliasWriter { client, key, time },
            keys: &target.keys,
            journal_folder: &target.journal_folder(),
            identity: &self.identity,
            allow_erased: self.allow_erased,
            progress: Arc::clone(&progress),
            now: console.now,
        };
        let mut history = MergeHistory::begin(&plan, &database, &mut consent)?;
        let mut known = history.known_rows()?;
        let correcting = CorrectionTarget::of(&plan, &database);
        let mut new = correcting.new_in(&corrections, history.last_basis(), &mut known)?;
        if !has_own_folder {
            new.note_wider_rules(&mut consent);
        }
        consent.must_be_given()?;
        let has_same_pairs =
            correcting.has_same_pairs(&corrections, history.last_basis(), &known)?;
        let may_be_unchanged = has_same_pairs && history.has_same_inputs();
        let resolve = || output::resolve_table(client, &plan, &progress);
        let before = may_be_unchanged.then(resolve).transpose()?;
        history.recall_rows(&plan, &mut known, before.as_ref().map(|it| &it.hash))?;
        known.decided = correcting.decided_values(&new)?;

        progress.begin_step("matching");
        let mut matched = plan.match_rows(&mut known);
        progress.finish();
        warn_of_suspects(&matched.suspects);
        let printer = &mut ImportPrinter::beside(bar, console);
        let published = history.publish(&plan, &known, &matched, !new.is_empty(), printer)?;
        let is_from_elsewhere = new.is_from_elsewhere;
        let unsigned = std::mem::take(&mut new.unsigned);
        let applied = correcting.apply(new, &published)?;
        history.end_changes()?;
        let resolved = match before.filter(|_| published.is_unchanged) {
            Some(unchanged) => unchanged,
            None => output::resolve_table(client, &plan, &progress)?,
        };
        let table_hash = resolved.hash;
        let table = output::write_table(resolved, &plan, &mut matched)?;
        matched.forget_absent_rows(&table.subjects);
        if published.imports.iter().any(|it| it.summary.erased > 0) {
            matched.withhold_reasons();
        }
        let rows = output::write_crosswalk(&plan, &matched, &published, &table)?;
        let kept = correcting.in_force(&known, &matched, &published, &table)?;
        if is_from_elsewhere {
            kept.warn_of_additions(&corrections, &plan.corrections());
        }
        matched.outcome.basis = kept.save(unsigned, &corrections, &plan.corrections())?;
        let refused = published.refused();
        history.finish(&plan, &matched, &published, &table_hash)?;
        MergeSummary {
            plan: &plan,
            database: target.url(),
            is_folder: target.is_folder(),
            imports: published.imports,
            rows,
            matched,
            table,
            applied,
        }
        .print(console)?;
        match refused {
            0 => Ok(()),
            lines => Err(CommandFailure::Refused(format!(
                "the table lacks {}: correct the files or {}, and merge again",
                counted(lines, "refused line"),
                plan.path.display()
            ))),
        }
    }

    fn request(&self) -> MergeRequest {
        MergeRequest {
            files: self.files.clone(),
            out: self.out.clone(),
            on: self.on.clone(),
            prefix: self.prefix.clone(),
        }
    }
}
