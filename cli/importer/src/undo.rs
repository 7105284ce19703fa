//! `stemedb imports`: lists and undoes the imports made with the keys of this machine.
//!
//! A claim that a later edition confirms belongs to that import too, which did not sign it again.
//! It is retracted when the last of these imports is undone.

use super::journal::{OwnRecord, PastImport};
use super::known_claims::{ask_each, confirmed_claims};
use super::report::ImportReport;
use super::send::{BatchSender, SendItem, SendPayload};
use super::stated_questions::{StatedQuestions, no_temporary_file};
use super::{BATCH_LINES_MAX, lock};
use host::stop::StopRequest;
use model::record::{Brief, Retraction, Subject};
use model::{AgentId, RecordId, Timestamp};
use serde_json::json;
use signing::key_folder::{KeyFolder, NamedKey};
use signing::{refused, signed_line, sole_author};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use stemedb_client::NodeClient;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::sorter::EntrySorter;
use terminal::text::{ago, grouped, harmless};

/// Commands for imports that ended.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum ImportsCommand {
    /// Shows the imports that created anything, the latest first
    List,
    /// Retracts the records that an import created; the claims that it replaced count again
    Undo {
        /// The import, as `import --history` names it
        name: String,
    },
}

impl ImportsCommand {
    /// Shows the imports whose keys lie in the folder `keys`, or undoes one.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if there is no such import or a record is refused,
    /// [`CommandFailure::Failed`] if a disk or node fails.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let Self::Undo { name } = self else {
            let imports = PastImport::all(keys).map_err(|error| unreadable(&error))?;
            return list(&imports, console);
        };
        let import = PastImport::find(keys, name).map_err(|error| unreadable(&error))?;
        let Some(mut import) = import else {
            let name = harmless(name);
            return Err(CommandFailure::Refused(format!(
                "there is no import {name}: `stemedb import --history` lists them"
            )));
        };
        // Another cluster would take the retractions, and the claims would stand.
        if !is_known(&import, client)? {
            return Err(CommandFailure::Refused(format!(
                "{} does not have this import: it went to {}, which --url can name",
                client.url(),
                harmless(&import.node)
            )));
        }
        super::resume::forget(keys)?;
        let stop = &StopRequest::default();
        let retracted = stop.on_interrupt(|| {
            let undo = |import: &mut _| Undoing::run(import, client, keys, console.now, stop);
            undo(&mut import)?;
            let mut retracted = import.records - import.kept;
            for mut earlier in kept_for(&import, keys).map_err(|error| unreadable(&error))? {
                let kept = earlier.kept;
                if is_known(&earlier, client)? {
                    undo(&mut earlier)?;
                }
                retracted += kept.saturating_sub(earlier.kept);
            }
            Ok::<_, CommandFailure>(retracted)
        })?;
        let mut json = json!({"import": name, "retracted": retracted});
        let mut line = format!("{} retracted", grouped(retracted));
        if let Some(fields) = json.as_object_mut().filter(|_| import.kept > 0) {
            fields.insert("kept".to_owned(), import.kept.into());
            line += &format!(", {} kept for a later edition", grouped(import.kept));
        }
        Ok(if console.is_json {
            console.json(&json)
        } else {
            console.line(line)
        }?)
    }
}

/// Whether a node is of the cluster that an import went to.
fn is_known(import: &PastImport, client: &NodeClient) -> Result<bool, CommandFailure> {
    let first = import
        .own_records()
        .and_then(|mut all| all.next().transpose());
    let first = first.map_err(|error| unreadable(&error))?;
    match first.filter(|_| import.node != client.url()) {
        Some(first) => Ok(client
            .get(&format!("/v1/records/{}", first.id), &[])?
            .status
            != 404),
        None => Ok(true),
    }
}

/// The undone imports whose claims may have been kept for the editions of this one.
fn kept_for(import: &PastImport, keys: &Path) -> io::Result<Vec<PastImport>> {
    let editions = import
        .own_records()?
        .flatten()
        .filter(|it| it.subject.is_none());
    let sources = BTreeSet::from_iter(editions.map(|it| it.agent));
    let mut concerned = Vec::new();
    if sources.is_empty() {
        return Ok(concerned);
    }
    for other in PastImport::all(keys)? {
        if other.kept > 0
            && other.name != import.name
            && other
                .own_records()?
                .flatten()
                .any(|it| sources.contains(&it.agent))
        {
            concerned.push(other);
        }
    }
    Ok(concerned)
}

fn unreadable(error: &io::Error) -> CommandFailure {
    CommandFailure::of("cannot use the journal of imports", error)
}

fn list(imports: &[PastImport], console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
    if console.is_json {
        let imports: Vec<_> = imports.iter().map(as_json).collect();
        return Ok(console.json(&json!({ "imports": imports }))?);
    }
    if imports.is_empty() {
        return Ok(console.line("nothing was imported with the keys of this machine")?);
    }
    let mut table = console.table(&["import", "when", "records", "file", "node", ""]);
    for import in imports {
        let state = match (import.is_undone, import.undo) {
            (true, _) => "undone",
            (false, Some(_)) => "undone in part",
            (false, None) => "",
        };
        table.add_row([
            import.name.clone(),
            ago(import.at, console.now),
            grouped(import.records),
            harmless(&import.file),
            harmless(&import.node),
            state.to_owned(),
        ]);
    }
    Ok(console.line(table)?)
}

fn as_json(import: &PastImport) -> serde_json::Value {
    json!({
        "import": import.name,
        "at": import.at.ms(),
        "records": import.records,
        "file": import.file,
        "node": import.node,
        "undone": import.is_undone,
    })
}

/// The retraction of one import.
struct Undoing<'a> {
    client: &'a NodeClient,
    stop: &'a StopRequest,
    keys: BTreeMap<AgentId, Arc<NamedKey>>,
    reason: String,
    at: Timestamp,
    /// Set by the first refusal. An access key that only writes makes no editions.
    is_write_only: AtomicBool,
    /// The confirmed claims on the subjects of the last batch, by subject and author.
    confirmed: BTreeMap<(Subject, AgentId), BTreeSet<RecordId>>,
}

impl<'a> Undoing<'a> {
    /// It can be stopped and repeated: the same retractions are the same records.
    fn run(
        import: &mut PastImport,
        client: &'a NodeClient,
        keys: &Path,
        now: Timestamp,
        stop: &'a StopRequest,
    ) -> Result<(), CommandFailure> {
        let mut undoing = Self {
            client,
            stop,
            keys: KeyFolder::new(keys, false).all_by_agent(),
            reason: format!("the import {} is undone", import.name),
            at: import.begin_undo(now).map_err(|error| unreadable(&error))?,
            is_write_only: AtomicBool::new(false),
            confirmed: BTreeMap::new(),
        };
        // Its own editions go first: they confirm its claims too.
        let mut sorter = EntrySorter::default();
        for record in import.own_records().map_err(|error| unreadable(&error))? {
            let record = record.map_err(|error| unreadable(&error))?;
            match record.subject {
                Some(_) => sorter.push(record.packed()).map_err(no_temporary_file)?,
                None => undoing.retract(&[record])?,
            }
        }
        let mut sorted = sorter.sorted().map_err(no_temporary_file)?;
        let mut kept = 0;
        while sorted.peek().is_some() {
            let packed = std::iter::from_fn(|| sorted.pop().transpose()).take(BATCH_LINES_MAX);
            let batch =
                packed.map(|it| OwnRecord::parse(&it?).ok_or(io::ErrorKind::InvalidData.into()));
            kept += undoing
                .retract_unconfirmed(Result::from_iter(batch).map_err(no_temporary_file)?)?;
        }
        import.end_undo(kept).map_err(|error| unreadable(&error))
    }

    /// Returns how many of these sorted records it keeps.
    fn retract_unconfirmed(&mut self, batch: Vec<OwnRecord>) -> Result<u64, CommandFailure> {
        let place = |it: &OwnRecord| Some((it.subject.clone()?, it.agent));
        let mut unknown = BTreeSet::from_iter(batch.iter().filter_map(place));
        self.confirmed.retain(|known, _| unknown.remove(known));
        let unknown = Vec::from_iter(unknown);
        let found = ask_each(&unknown, |(subject, agent)| {
            if self.is_write_only.load(Ordering::Relaxed) {
                return Ok(BTreeSet::new());
            }
            let found = confirmed_claims(self.client, *agent, subject)?;
            self.is_write_only
                .fetch_or(found.is_none(), Ordering::Relaxed);
            Ok(found.unwrap_or_default())
        })?;
        self.confirmed.extend(unknown.into_iter().zip(found));
        let (kept, others): (Vec<_>, Vec<_>) = batch.into_iter().partition(|record| {
            let confirmed = place(record).and_then(|it| self.confirmed.get(&it));
            confirmed.is_some_and(|ids| ids.contains(&record.id))
        });
        self.retract(&others)?;
        Ok(kept.len() as u64)
    }

    fn retract(&self, records: &[OwnRecord]) -> Result<(), CommandFailure> {
        let report = Mutex::new(ImportReport::default());
        let sender = BatchSender {
            client: self.client,
            dry_run: false,
            report: &report,
            stated: &Mutex::new(StatedQuestions::default()),
            journal: None,
            stop: self.stop,
        };
        if !records.is_empty() {
            sender.deliver(Result::from_iter(
                records.iter().map(|it| self.retraction(it)),
            )?)?;
        }
        if let Some(refused) = lock(&report).take_refused().first() {
            let why = format!("a retraction was refused: {}", refused.text());
            return Err(CommandFailure::Refused(why));
        }
        if self.stop.is_asked() {
            let again = "stopped before the end; run the same command again to resume";
            return Err(CommandFailure::Failed(again.to_owned()));
        }
        Ok(())
    }

    fn retraction(&self, record: &OwnRecord) -> Result<SendItem, CommandFailure> {
        let OwnRecord { agent, id, subject } = record;
        let Some(key) = self.keys.get(agent) else {
            return Err(CommandFailure::Refused(format!(
                "the key of {agent}, which signed the import, is no longer in the folder of keys"
            )));
        };
        let signed = || {
            let retraction = Retraction {
                authors: sole_author(*agent)?,
                timestamp: self.at,
                target: *id,
                scope: subject.clone().into(),
                reason: Brief::new(self.reason.as_str())?,
            };
            signed_line(retraction.into(), key)
        };
        let (_, line) = signed().map_err(|refusal| refused(&refusal))?;
        let payload = SendPayload::Envelope(line);
        Ok(SendItem { line: 0, payload })
    }
}
