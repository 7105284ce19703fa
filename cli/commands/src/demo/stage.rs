//! The steps of a demo: found the cluster, import, ask, write and kill a node, read back, restart
//! the node.

use super::check::most_shown;
use super::curator::DECISIONS;
use super::ground::{DemoGround, DemoNodePlace};
use super::history::DemoHistory;
use super::nodes::DemoNodes;
use super::releases::ImportedRelease;
use super::report::{DemoReport, KilledNode};
use super::running::node_id;
use super::waiting::{self, DemoWait, missing_copies, missing_to_be_whole};
use super::{CheckedClaims, NODES, read_back, write_while};
use answers::{PageOptions, QueryCommand, ReadTerms};
use host::clock::{NodeClock as _, SystemClock};
use host::stop::StopRequest;
use importer::ImportCommand;
use importer::input::{ImportInput, InputLine};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;
use stemedb_client::NodeClient;
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::{counted, grouped, span};

/// Timeout for the nodes to form a cluster.
const FOUNDING_MAX: Duration = Duration::from_secs(60);
/// Timeout for the restarted node to catch up.
const CATCHING_UP_MAX: Duration = Duration::from_secs(300);
/// How long the writers run before the kill.
const BEFORE: Duration = Duration::from_secs(1);
/// The prefix of all subjects in the demo's data.
const SUBJECTS: &str = "geo://country/";

const CLAIMS: &[u8] = include_bytes!("../../../../examples/countries/countries.ndjson.gz");
const SOURCES: &[u8] = include_bytes!("../../../../examples/countries/sources.toml");

/// The state of a running demo.
pub(super) struct DemoStage<'a, 'c> {
    pub(super) nodes: DemoNodes,
    pub(super) clock: SystemClock,
    pub(super) stop: &'a StopRequest,
    pub(super) console: &'a mut CommandConsole<'c>,
}

/// The size and duration of the demo's import.
#[derive(Clone, Copy)]
struct ImportedClaims {
    lines: u64,
    claims: usize,
    took: Duration,
}

/// The writers' history, the killed node and the time of the kill.
struct WrittenClaims {
    victim: KilledNode,
    history: DemoHistory,
    kill: Duration,
}

impl<'a, 'c> DemoStage<'a, 'c> {
    pub(super) fn new(
        nodes: DemoNodes,
        stop: &'a StopRequest,
        console: &'a mut CommandConsole<'c>,
    ) -> Self {
        Self {
            nodes,
            clock: SystemClock::start(),
            stop,
            console,
        }
    }

    /// Runs all steps and prints the report. Unless `exit` is set, it then keeps the cluster
    /// running until stopped. Writes continue for `seconds` after the kill, and `program` is the
    /// nodes' binary.
    pub(super) fn play(
        &mut self,
        seconds: u32,
        exit: bool,
        program: &Path,
    ) -> Result<(), CommandFailure> {
        let founded_in = self.found()?;
        let begun = self.clock.monotonic();
        let releases = self.import_releases()?;
        let imported = self.import(&releases, begun)?;
        self.curate()?;
        let answer = self.ask()?;
        let written = self.write_and_kill(Duration::from_secs(seconds.into()))?;
        let WrittenClaims {
            victim,
            history,
            kill,
        } = written;
        let (imported_found, checked) = self.read_back(&history, imported, victim.number - 1)?;
        let caught_up_in = self.bring_back(&victim)?;
        let count = |number: usize| u64::try_from(number).unwrap_or(u64::MAX);
        let report = DemoReport {
            nodes: NODES,
            founded_in,
            imported: imported.lines,
            imported_claims: count(imported.claims),
            imported_in: imported.took,
            victim,
            acknowledged: count(history.acknowledged.len()),
            acknowledged_after: count(history.acknowledged_after(kill)),
            slowest: history.slowest_after(kill),
            copies_min: history.copies_min.unwrap_or(0),
            attempts: history.attempts,
            failed_attempts: count(history.failed_attempts.len()),
            failed_writes: history.failed_writes,
            errors_seen_for: history.errors_seen_for(kill),
            imported_found: count(imported_found),
            found: count(checked.found),
            lost: count(checked.lost.len()),
            unanswered: count(checked.unanswered.len()),
            caught_up_in,
        };
        self.print_report(&report, answer, &releases, exit, program)?;
        if let Some(trouble) = report.trouble() {
            return Err(CommandFailure::Failed(trouble));
        }
        if exit { Ok(()) } else { self.stay() }
    }

    /// Stops the nodes, and returns their `DemoGround` so that the caller can remove the folder.
    pub(super) fn end(self) -> Result<DemoGround, CommandFailure> {
        self.nodes.stop()
    }

    /// Waits until the nodes have formed a cluster, and returns how long that took.
    fn found(&mut self) -> Result<Duration, CommandFailure> {
        self.say(&format!(
            "Starting a cluster of {NODES} nodes in {}",
            self.nodes.folder().display()
        ))?;
        let took = self.wait_for_all(FOUNDING_MAX, "waiting for the nodes to form a cluster")?;
        self.done(&format!(
            "the cluster formed in {}; its first node is at {}",
            span(took.as_secs_f64()),
            self.first_client()?.url()
        ))?;
        Ok(took)
    }

    /// Waits until every node is ready and sees all others.
    fn wait_for_all(&mut self, limit: Duration, text: &str) -> Result<Duration, CommandFailure> {
        let (clients, admins) = self.nodes.clients()?;
        let wait = DemoWait {
            clock: &self.clock,
            stop: self.stop,
            limit,
        };
        let nodes = &mut self.nodes;
        wait.until(&self.console.spinner(text), || {
            nodes.check_running()?;
            let missing = |(client, admin): (&NodeClient, &NodeClient)| {
                missing_to_be_whole(client, admin, NODES)
            };
            Ok(clients.iter().zip(&admins).find_map(missing))
        })
    }

    /// Imports the current package releases. The returned totals include the earlier `releases`,
    /// whose import started at `begun`.
    fn import(
        &mut self,
        releases: &[ImportedRelease],
        begun: Duration,
    ) -> Result<ImportedClaims, CommandFailure> {
        self.say("Importing current data on 252 countries from four packages")?;
        let file = self.write_file("countries.ndjson.gz", CLAIMS)?;
        let claims = different(&file)?;
        let present_begun = self.clock.monotonic();
        let lines = self.import_file(file)?;
        let now = self.clock.monotonic();
        self.done(&format!(
            "{} claims imported, signed and verified in {}",
            grouped(lines),
            span(now.saturating_sub(present_begun).as_secs_f64())
        ))?;
        let earlier: usize = releases.iter().map(|release| release.claims).sum();
        Ok(ImportedClaims {
            lines: lines + earlier as u64,
            claims: claims + earlier,
            took: now.saturating_sub(begun),
        })
    }

    /// Imports a file through the first node, as the newest data so far. Returns the number of
    /// imported lines.
    pub(super) fn import_file(&mut self, file: PathBuf) -> Result<u64, CommandFailure> {
        let import = ImportCommand {
            file,
            sources: Some(self.write_file("sources.toml", SOURCES)?),
            is_newest: true,
            ..ImportCommand::default()
        };
        let client = self.first_client()?;
        let keys = self.nodes.folder().join("keys");
        let mut discarded = Vec::new();
        let quiet = &mut self.console.onto(&mut discarded);
        quiet.is_json = true;
        let summary = crate::import::run(&import, &client, None, &keys, quiet)?;
        Ok(summary.created + summary.existing)
    }

    /// Writes a file into the folder of the demo.
    pub(super) fn write_file(&self, name: &str, bytes: &[u8]) -> Result<PathBuf, CommandFailure> {
        let file = self.nodes.folder().join(name);
        std::fs::write(&file, bytes).map_err(|error| {
            CommandFailure::of(format!("cannot write {}", file.display()), &error)
        })?;
        Ok(file)
    }

    /// Queries a question on which the sources disagree. Prints the answer, or returns it with
    /// `--json`.
    fn ask(&mut self) -> Result<Value, CommandFailure> {
        self.say(
            "The sources disagree. What is the capital of Bolivia, by the evidence, and why?",
        )?;
        let query = QueryCommand {
            terms: ReadTerms::on("geo://country/BO", "capital"),
            lens: None,
            pages: PageOptions::default(),
        };
        let client = self.first_client()?;
        let keys = self.nodes.folder().join("keys");
        if !self.console.is_json {
            query.run(&client, &keys, self.console)?;
            return Ok(Value::Null);
        }
        let mut answer = Vec::new();
        query.run(&client, &keys, &mut self.console.onto(&mut answer))?;
        Ok(serde_json::from_slice(&answer).unwrap_or_default())
    }

    /// Kills a node (the leader, if there is one) while writers write to all nodes.
    fn write_and_kill(&mut self, after: Duration) -> Result<WrittenClaims, CommandFailure> {
        let victim = self.choose()?;
        let role = if victim.led { ", the leader," } else { "" };
        self.say(&format!(
            "Killing node {}{role} while {NODES} clients are writing",
            victim.number
        ))?;
        let urls: Vec<_> = self.nodes.places().iter().map(DemoNodePlace::url).collect();
        let spinner = self.console.spinner("writing");
        let stop = self.stop;
        let clock = &self.clock;
        let nodes = &mut self.nodes;
        let rest = |time: Duration| {
            let until = clock.monotonic() + time;
            while clock.monotonic() < until {
                spinner.tick();
                if !stop.wait(Duration::from_millis(100)) {
                    return Err(CommandFailure::Failed("interrupted".to_owned()));
                }
            }
            Ok(())
        };
        let (history, kill) = write_while(&urls, clock, || {
            rest(BEFORE)?;
            let kill = clock.monotonic();
            nodes.kill(victim.number - 1)?;
            spinner.set_message(format!("writing; node {} is dead", victim.number));
            rest(after)?;
            Ok(kill)
        })?;
        spinner.finish_and_clear();
        let count = |number: usize| grouped(u64::try_from(number).unwrap_or(u64::MAX));
        let all = count(history.acknowledged.len());
        let after = count(history.acknowledged_after(kill));
        let failed = counted(history.failed_attempts.len() as u64, "attempt");
        self.done(&format!(
            "{all} claims acknowledged, {after} of them after the kill; {failed} failed"
        ))?;
        Ok(WrittenClaims {
            victim,
            history,
            kill,
        })
    }

    /// The node to kill: the leader, or the last one.
    fn choose(&self) -> Result<KilledNode, CommandFailure> {
        let (clients, admins) = self.nodes.clients()?;
        let leader = admins
            .iter()
            .find_map(|admin| waiting::glance(admin).ok()?.leader);
        let names: Vec<_> = clients.iter().map(name_of).collect::<Result<_, _>>()?;
        let led = names.iter().position(|name| Some(name) == leader.as_ref());
        let node = led.unwrap_or(names.len().saturating_sub(1));
        let node_id = names.into_iter().nth(node).unwrap_or_default();
        Ok(KilledNode {
            number: node + 1,
            node_id,
            led: led.is_some(),
        })
    }

    /// Reads all acknowledged and imported claims back from the surviving nodes.
    fn read_back(
        &mut self,
        history: &DemoHistory,
        imported: ImportedClaims,
        dead: usize,
    ) -> Result<(usize, CheckedClaims), CommandFailure> {
        self.say("Did every acknowledged claim survive? Reading each back from the other nodes")?;
        let (clients, _) = self.nodes.clients()?;
        let left: Vec<_> = clients
            .into_iter()
            .enumerate()
            .filter(|(node, _)| *node != dead)
            .map(|(_, client)| client)
            .collect();
        let bar = self.console.bar(history.acknowledged.len(), "read back");
        let shown = |done: usize| bar.set_position(u64::try_from(done).unwrap_or(u64::MAX));
        let stop = self.stop;
        let (checked, imported) = std::thread::scope(|scope| {
            // The curator's decisions are claims on the same subjects, so subtract them.
            let counting = scope.spawn(|| {
                let wanted = imported.claims + DECISIONS.len();
                most_shown(&left, SUBJECTS, wanted, stop).saturating_sub(DECISIONS.len())
            });
            let checked = read_back(&history.acknowledged, &left, stop, shown);
            (checked, counting.join())
        });
        let imported = imported.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        bar.finish_and_clear();
        let lost = checked.lost.len() + checked.unanswered.len();
        if lost == 0 {
            let written = grouped(u64::try_from(checked.found).unwrap_or(u64::MAX));
            let imported = grouped(u64::try_from(imported).unwrap_or(u64::MAX));
            self.done(&format!(
                "{written} written and {imported} imported claims found"
            ))?;
        } else if !self.console.is_json {
            let trouble = self.console.paint(
                TextTone::Bad,
                &format!("  ✗ {lost} claims were not read back"),
            );
            self.console.line(trouble)?;
        }
        Ok((imported, checked))
    }

    /// Restarts the killed node, and waits until every record is fully replicated.
    fn bring_back(&mut self, victim: &KilledNode) -> Result<Duration, CommandFailure> {
        self.say(&format!(
            "Restarting node {}, which catches up on the writes it missed",
            victim.number
        ))?;
        let begun = self.clock.monotonic();
        self.nodes.start_one(victim.number - 1)?;
        self.wait_for_all(CATCHING_UP_MAX, "waiting for the node to be ready")?;
        let (_, admins) = self.nodes.clients()?;
        let wait = DemoWait {
            clock: &self.clock,
            stop: self.stop,
            limit: CATCHING_UP_MAX,
        };
        let nodes = &mut self.nodes;
        let spinner = self.console.spinner("catching up");
        wait.until(&spinner, || {
            nodes.check_running()?;
            let missing = admins.iter().find_map(|admin| missing_copies(admin, NODES));
            spinner.set_message(missing.clone().unwrap_or_default());
            Ok(missing)
        })?;
        let took = self.clock.monotonic().saturating_sub(begun);
        self.done(&format!(
            "all records fully replicated {} after the restart",
            span(took.as_secs_f64())
        ))?;
        Ok(took)
    }

    pub(super) fn first_client(&self) -> Result<NodeClient, CommandFailure> {
        let place = self
            .nodes
            .places()
            .first()
            .ok_or_else(|| CommandFailure::Failed("there is no node".to_owned()))?;
        Ok(NodeClient::new(&place.url())?)
    }

    /// Announces the next step of the demo. Prints nothing with `--json`.
    pub(super) fn say(&mut self, text: &str) -> Result<(), CommandFailure> {
        if self.console.is_json {
            return Ok(());
        }
        let text = self.console.paint(TextTone::Strong, text);
        self.console.line(format_args!("\n{text}"))?;
        Ok(self.console.out.flush()?)
    }

    /// Prints the result of a step, with a tick. Prints nothing with `--json`.
    pub(super) fn done(&mut self, text: &str) -> Result<(), CommandFailure> {
        if self.console.is_json {
            return Ok(());
        }
        let mark = self.console.paint(TextTone::Good, "✓");
        self.console.line(format_args!("  {mark} {text}"))?;
        Ok(self.console.out.flush()?)
    }
}

/// Fetches the id of the node that `client` connects to.
fn name_of(client: &NodeClient) -> Result<String, CommandFailure> {
    Ok(node_id(client)?.as_str().unwrap_or_default().to_owned())
}

/// Counts the distinct claims in a file, which may have duplicate lines.
fn different(file: &Path) -> Result<usize, CommandFailure> {
    let mut input = ImportInput::open(file)?;
    let mut lines = BTreeSet::new();
    while let Some((_, line)) = input
        .next_line()
        .map_err(|error| CommandFailure::of("cannot read the claims", &error))?
    {
        match line {
            InputLine::Bytes(bytes) | InputLine::Cell(bytes, _) => lines.insert(bytes),
            InputLine::TooLong | InputLine::Refused(_) => continue, // refused by the import
        };
    }
    Ok(lines.len())
}
