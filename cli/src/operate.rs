//! Commands for the operator of a node: `verify`, `erase`, `completions`.

use super::arguments::CliArguments;
use super::backup::time;
use super::client::NodeClient;
use super::console::{CommandConsole, TextTone};
use super::failure::CommandFailure;
use super::text::{grouped, harmless};
use super::write::record_id;
use clap::CommandFactory as _;
use clap_complete::Shell;
use model::RecordId;
use node::serve::VerifyReport;
use node::settings::{GivenFlags, Settings};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// How often the progress of an erasure is asked for.
const PROGRESS_EVERY: Duration = Duration::from_secs(1);

/// Makes the first node of a cluster.
#[derive(Clone, Debug, clap::Args)]
pub struct InitCommand {
    /// Undoes the cluster that a node founded by itself when it started unconfigured; only if the
    /// node holds nothing
    #[arg(long)]
    pub undo: bool,
    /// The settings of the node; `--data-dir` and `--cluster-key-file` are enough
    #[command(flatten)]
    pub flags: GivenFlags,
}

impl InitCommand {
    /// Loads settings, has `init` make a node there or `undo` take one away, and says what comes
    /// next.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Usage`] without a cluster key; [`CommandFailure`] if there is a node
    /// already, or nothing can be written.
    pub fn run(
        &self,
        init: impl FnOnce(Settings) -> Result<String, CommandFailure>,
        undo: impl FnOnce(Settings) -> Result<String, CommandFailure>,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let settings = super::settings::load(&self.flags)?.settings;
        if self.undo {
            let name = undo(settings)?;
            if json {
                return Ok(console.json(&json!({"undone": name}))?);
            }
            let next = "set its seeds and cluster_key_file, then start it: it is a new node that \
                        founds no cluster by itself";
            return Ok(console.line(format_args!("{name} is undone: {next}"))?);
        }
        if settings.cluster_key_file.is_none() {
            let why = "cluster_key_file: no node can join without the key of the cluster; make one \
                       by `stemedb keygen --cluster --out FILE`. A node that stays alone is just \
                       started";
            return Err(CommandFailure::Usage(why.to_owned()));
        }
        let name = init(settings)?;
        if json {
            return Ok(console.json(&json!({"node_id": name}))?);
        }
        Ok(console.line(format_args!(
            "{name} is the first node of its cluster: start it, and let others join"
        ))?)
    }
}

/// Removes the body of a record for ever.
#[derive(Clone, Debug, clap::Args)]
pub struct EraseCommand {
    /// The id of the record
    #[arg(value_name = "ID", value_parser = record_id)]
    pub id: RecordId,
    /// Says that you mean it: nothing brings an erased record back
    #[arg(long)]
    pub yes: bool,
    /// Returns once it is decided. Nodes that are down erase the record when they return
    #[arg(long)]
    pub no_wait: bool,
    /// Has every node rewrite its backups without the record. Otherwise they hold it until they
    /// expire
    #[arg(long)]
    pub backups: bool,
}

impl EraseCommand {
    /// Erases, through the admin listener.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Usage`] without `--yes`; [`CommandFailure`] if the node refuses or does
    /// not answer.
    pub fn run(
        &self,
        client: &NodeClient,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        if !self.yes {
            return Err(CommandFailure::Usage(
                "an erased record never comes back, on any node: add --yes if you mean it"
                    .to_owned(),
            ));
        }
        let id = self.id.to_string();
        // A node of an earlier release knows `id` alone.
        let body = match self.backups {
            true => json!({"id": id, "backups": true}).to_string(),
            false => json!({"id": id}).to_string(),
        };
        let ask = || {
            client
                .post("/v1/admin/erase", &[], "application/json", body.as_bytes())?
                .taken()
        };
        let bar = console.progress.then(indicatif::ProgressBar::new_spinner);
        let mut answer = ask()?;
        let mut reported = Vec::new();
        loop {
            let left = left_at(&answer);
            if left.is_empty() || self.no_wait {
                break;
            }
            if left != reported {
                match &bar {
                    Some(bar) => bar.set_message(left.join("; ")),
                    None => left.iter().for_each(|line| console.note(line)),
                }
                reported = left;
            }
            bar.iter().for_each(indicatif::ProgressBar::tick);
            std::thread::park_timeout(PROGRESS_EVERY);
            answer = ask()?;
        }
        bar.iter()
            .for_each(indicatif::ProgressBar::finish_and_clear);
        if json {
            return Ok(console.json(&answer)?);
        }
        let status = answer
            .get("status")
            .and_then(Value::as_str)
            .unwrap_or("erased")
            .replace('_', " ");
        console.line(format_args!("{}  {status}", self.id))?;
        for line in left_at(&answer) {
            console.line(line)?;
        }
        match answer.get("in_backups_until_ms").and_then(Value::as_u64) {
            Some(until_ms) => {
                let until = time(until_ms.next_multiple_of(60_000));
                let line = format!(
                    "backups may hold it until {until}; to rewrite them now, add --backups"
                );
                Ok(console.line(line)?)
            }
            None if self.backups && left_at(&answer).is_empty() => {
                Ok(console.line("the backups of all nodes are rewritten: none holds it")?)
            }
            None => Ok(()),
        }
    }
}

/// Where a record may still be, a line each for nodes and their backups.
fn left_at(answer: &Value) -> Vec<String> {
    let places = [("still_at", "on"), ("in_backups_of", "in the backups of")];
    let lines = places.into_iter().filter_map(|(field, place)| {
        let nodes = answer.get(field)?.as_array()?;
        let nodes: Vec<_> = nodes
            .iter()
            .filter_map(Value::as_str)
            .map(harmless)
            .collect();
        let line = format!("it may still be {place} {}", nodes.join(", "));
        (!nodes.is_empty()).then_some(line)
    });
    lines.collect()
}

/// How many digits of a node's key are its id.
const NODE_ID_DIGITS: usize = 16;

/// Checks a data folder that no node has open, or backups.
#[derive(Clone, Debug, clap::Args)]
pub struct VerifyCommand {
    /// Checks the newest backups there, every byte of them, and no data folder
    #[arg(long, value_name = "ADDRESS")]
    pub backup: Option<String>,
    /// Checks every signature in a file from `trace --out` or `assert --receipt`, without a node,
    /// instead of a data folder
    #[arg(long, value_name = "FILE", conflicts_with = "backup")]
    pub bundle: Option<PathBuf>,
    /// The settings of the node that the folder belongs to; `--data-dir` is enough for most
    #[command(flatten)]
    pub flags: GivenFlags,
}

impl VerifyCommand {
    /// Loads settings, has `check` read everything they point to, and prints what it found.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if something is wrong with the data, [`CommandFailure::Failed`]
    /// if it cannot be read.
    pub fn run(
        &self,
        check: impl FnOnce(Settings) -> Result<VerifyReport, CommandFailure>,
        check_backup: impl FnOnce(&str, Option<&Path>) -> Result<VerifyReport, CommandFailure>,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let (found, signers) = match (&self.backup, &self.bundle) {
            (Some(address), _) => {
                let key_file = super::settings::load(&self.flags)?.settings.backup_key_file;
                (check_backup(address, key_file.as_deref())?, Vec::new())
            }
            (None, Some(bundle)) => super::trace::verify(bundle)?,
            (None, None) => {
                let settings = super::settings::load(&self.flags)?.settings;
                (check(settings)?, Vec::new())
            }
        };
        if json {
            let counts: serde_json::Map<_, _> = found
                .counts
                .iter()
                .map(|(name, count)| ((*name).to_owned(), json!(count)))
                .collect();
            let report = match signers.is_empty() {
                true => json!({"counts": counts, "problems": found.problems}),
                false => {
                    json!({"counts": counts, "problems": found.problems, "signed_by": signers})
                }
            };
            console.json(&report)?;
        } else {
            for key in &signers {
                let node = key.get(..NODE_ID_DIGITS).unwrap_or(key);
                console.line(format_args!("signed by node {node}"))?;
            }
            for (name, count) in &found.counts {
                console.line(format_args!("{:>14} {name}", grouped(*count)))?;
            }
            for problem in &found.problems {
                let problem = console.paint(TextTone::Bad, problem);
                console.line(problem)?;
            }
        }
        match found.problems.len() {
            0 => Ok(()),
            count if self.bundle.is_some() => Err(CommandFailure::Refused(format!(
                "{count} of its proofs do not hold"
            ))),
            1 => Err(CommandFailure::Refused(
                "1 problem: nothing damaged is served; keep the folder".to_owned(),
            )),
            count => Err(CommandFailure::Refused(format!(
                "{count} problems: nothing damaged is served; keep the folder"
            ))),
        }
    }
}

/// Prints a completion script.
///
/// # Errors
///
/// Those of the output.
pub(super) fn completions(
    shell: Shell,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut CliArguments::command(), "stemedb", &mut script);
    Ok(console.out.write_all(&script)?)
}
