//! `stemedb imports`: lists and undoes the imports made with the keys of this machine.

use super::journal::{OwnRecord, PastImport};
use super::report::ImportReport;
use super::send::{BatchSender, SendItem, SendPayload};
use super::stated_questions::StatedQuestions;
use super::{BATCH_LINES_MAX, lock};
use host::stop::StopRequest;
use model::record::{Brief, Retraction};
use model::{AgentId, Timestamp};
use serde_json::json;
use signing::key_folder::{KeyFolder, NamedKey};
use signing::{refused, signed_line, sole_author};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex};
use stemedb_client::NodeClient;
use terminal::console::{CommandConsole, warn};
use terminal::failure::CommandFailure;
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
        let Some(import) = import else {
            let name = harmless(name);
            return Err(CommandFailure::Refused(format!(
                "there is no import {name}: `stemedb import --history` lists them"
            )));
        };
        must_be_known(&import, client)?;
        super::resume::forget(keys)?;
        let confirming = confirming(&import, keys).map_err(|error| unreadable(&error))?;
        let retracted = undo(import, client, keys, console.now)?;
        if let Some(later) = confirming {
            warn(&format!(
                "the later import {} confirmed claims of the same source, and those of {name} are \
                 gone: import {} again",
                later.name,
                harmless(&later.file)
            ));
        }
        if console.is_json {
            return Ok(console.json(&json!({"import": name, "retracted": retracted}))?);
        }
        Ok(console.line(format_args!("{} retracted", grouped(retracted)))?)
    }
}

/// Refuses a node of another cluster: it would take the retractions, and the claims would stand.
fn must_be_known(import: &PastImport, client: &NodeClient) -> Result<(), CommandFailure> {
    let first = import
        .own_records()
        .and_then(|mut all| all.next().transpose());
    let first = first.map_err(|error| unreadable(&error))?;
    if let Some(first) = first.filter(|_| import.node != client.url())
        && client
            .get(&format!("/v1/records/{}", first.id), &[])?
            .status
            == 404
    {
        return Err(CommandFailure::Refused(format!(
            "{} does not have this import: it went to {}, which --url can name",
            client.url(),
            harmless(&import.node)
        )));
    }
    Ok(())
}

/// The last import after this one that has an edition by one of its sources.
fn confirming(import: &PastImport, keys: &Path) -> io::Result<Option<PastImport>> {
    let agents = import.own_records()?.map(|record| Ok(record?.agent));
    let agents = agents.collect::<io::Result<BTreeSet<_>>>()?;
    let mut later = PastImport::all(keys)?;
    later.retain(|it| it.at > import.at && it.undo.is_none());
    for later in later {
        let is_edition = |it: OwnRecord| it.subject.is_none() && agents.contains(&it.agent);
        if later.own_records()?.flatten().any(is_edition) {
            return Ok(Some(later));
        }
    }
    Ok(None)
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

/// Retracts what an import created, and returns how many records that are. It can be stopped and
/// repeated: the same retractions are the same records.
fn undo(
    mut import: PastImport,
    client: &NodeClient,
    keys: &Path,
    now: Timestamp,
) -> Result<u64, CommandFailure> {
    let stop = StopRequest::default();
    let report = Mutex::new(ImportReport::default());
    let stated = Mutex::new(StatedQuestions::default());
    let sender = BatchSender {
        client,
        dry_run: false,
        report: &report,
        stated: &stated,
        journal: None,
        stop: &stop,
    };
    let undoing = Undoing {
        keys: KeyFolder::new(keys, false).all_by_agent(),
        reason: format!("the import {} is undone", import.name),
        at: import.begin_undo(now).map_err(|error| unreadable(&error))?,
    };
    let mut records = import.own_records().map_err(|error| unreadable(&error))?;
    stop.on_interrupt(|| {
        while !stop.is_asked() {
            let batch: io::Result<Vec<_>> = records.by_ref().take(BATCH_LINES_MAX).collect();
            let batch = batch.map_err(|error| unreadable(&error))?;
            if batch.is_empty() {
                return Ok(());
            }
            let items = batch.iter().map(|record| undoing.retraction(record));
            sender.deliver(items.collect::<Result<_, _>>()?)?;
            if let Some(refused) = lock(&report).take_refused().first() {
                let why = format!("a retraction was refused: {}", refused.text());
                return Err(CommandFailure::Refused(why));
            }
        }
        let again = "stopped before the end; run the same command again to resume";
        Err(CommandFailure::Failed(again.to_owned()))
    })?;
    drop(records);
    import.end_undo().map_err(|error| unreadable(&error))?;
    Ok(import.records)
}

struct Undoing {
    keys: BTreeMap<AgentId, Arc<NamedKey>>,
    reason: String,
    at: Timestamp,
}

impl Undoing {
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
