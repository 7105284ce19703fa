//! `stemedb imports`: lists and undoes the imports made with the keys of this machine.
//!
//! A claim that a later edition confirms belongs to both imports, since the later one did not sign
//! it again. It is retracted when the last of these imports is undone.

use super::journal::{OwnRecord, PastImport};
use super::known_claims::{ask_each, confirmed_claims};
use super::report::ImportReport;
use super::send::{BatchSender, SendItem, SendPayload};
use super::stated_questions::{StatedQuestions, no_temporary_file};
use super::{BATCH_LINES_MAX, lock};
use api_types::access::SubjectScope;
use host::stop::StopRequest;
use model::record::{Brief, Retraction, Subject};
use model::{AgentId, RecordId, SubjectPrefix, Timestamp};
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
use terminal::sorter::EntrySorter;
use terminal::text::{ago, grouped, harmless};

/// Commands for past imports.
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
    /// Lists the imports recorded in the key folder `keys`, or undoes one.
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
        let readable = &readable_subjects(client)?;
        // A different cluster would accept the retractions, while the claims stayed in force in
        // their own.
        if !is_known(&import, client)? {
            let or_hidden = readable
                .prefixes()
                .map_or("", |_| ", or the access key cannot read it");
            return Err(CommandFailure::Refused(format!(
                "{} does not have this import{or_hidden}: it went to {}, which --url can name",
                client.url(),
                harmless(&import.node)
            )));
        }
        let mut earlier = Vec::new();
        for other in kept_for(&import, keys).map_err(|error| unreadable(&error))? {
            earlier.extend(is_known(&other, client)?.then_some(other));
        }
        must_see_confirmations(&import, &earlier, readable, keys)?;
        super::resume::forget(keys)?;
        let stop = &StopRequest::default();
        let retracted = stop.on_interrupt(|| {
            let undo = |import: &mut PastImport| {
                let undoing = Undoing {
                    client,
                    stop,
                    readable,
                    keys: KeyFolder::new(keys, false).all_by_agent(),
                    reason: format!("the import {} is undone", import.name),
                    at: import
                        .begin_undo(console.now)
                        .map_err(|error| unreadable(&error))?,
                    confirmed: BTreeMap::new(),
                };
                undoing.run(import)
            };
            undo(&mut import)?;
            let mut retracted = import.records - import.kept;
            for mut earlier in earlier {
                let kept = earlier.kept;
                undo(&mut earlier)?;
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

/// Whether `client` is connected to the cluster that received the import.
fn is_known(import: &PastImport, client: &NodeClient) -> Result<bool, CommandFailure> {
    let first = import
        .own_records()
        .and_then(|mut all| all.next().transpose());
    let first = first.map_err(|error| unreadable(&error))?;
    let Some(first) = first.filter(|_| import.node != client.url()) else {
        return Ok(true);
    };
    let reply = client.get_in_turn(&format!("/v1/records/{}", first.id), &[])?;
    if reply.is_worth_retrying() {
        return Err(reply.refusal().into());
    }
    Ok(reply.status != 404)
}

/// Finds the undone imports that may have kept claims because this import's editions confirm them.
fn kept_for(import: &PastImport, keys: &Path) -> io::Result<Vec<PastImport>> {
    if import.edition_authors.is_empty() {
        return Ok(Vec::new());
    }
    let mut others = PastImport::all(keys)?;
    others.retain(|it| {
        it.kept > 0 && it.name != import.name && !it.authors.is_disjoint(&import.edition_authors)
    });
    Ok(others)
}

/// Fetches the subjects that the access key may read. A node too old to report them has no editions
/// either.
fn readable_subjects(client: &NodeClient) -> Result<SubjectScope, CommandFailure> {
    let reply = client.get("/v1/access", &[])?;
    if matches!(reply.status, 403 | 404) {
        return Ok(SubjectScope::of([]));
    }
    let rights = reply.taken()?;
    let listed = rights
        .get("read")
        .and_then(|it| it.as_array())
        .into_iter()
        .flatten();
    let prefixes = Vec::from_iter(listed.filter_map(|it| SubjectPrefix::parse(it.as_str()?)));
    Ok(SubjectScope::of(&prefixes))
}

/// Refuses if a later edition may confirm a claim that the access key cannot read. The node would
/// show no confirmation, and that edition would lose the claim.
fn must_see_confirmations(
    undone: &PastImport,
    earlier: &[PastImport],
    readable: &SubjectScope,
    keys: &Path,
) -> Result<(), CommandFailure> {
    if readable.prefixes().is_none() {
        return Ok(());
    }
    let mut standing = PastImport::all(keys).map_err(|error| unreadable(&error))?;
    standing.retain(|it| !it.is_undone && it.name != undone.name && !it.edition_authors.is_empty());
    let mut has_unreadable = false;
    for import in [undone].into_iter().chain(earlier) {
        for record in import.own_records().map_err(|error| unreadable(&error))? {
            let OwnRecord { agent, subject, .. } = record.map_err(|error| unreadable(&error))?;
            let mut later = standing.iter().filter(|it| it.at >= import.at);
            let unread = subject.filter(|it| !readable.contains(it));
            has_unreadable |= unread.is_some();
            if let Some(subject) = unread
                && let Some(edition) = later.find(|it| it.edition_authors.contains(&agent))
            {
                return Err(CommandFailure::Refused(harmless(&format!(
                    "the edition {} may confirm claims of {}, which must then stay: use an access \
                     key that also reads their subjects, such as {subject}",
                    edition.name, import.name
                ))));
            }
        }
    }
    if has_unreadable {
        warn(
            "the access key cannot see which claims are confirmed: if a later edition was \
             imported with another key folder, import it again",
        );
    }
    Ok(())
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

/// The state of an undo, which retracts the records of one earlier import.
struct Undoing<'a> {
    client: &'a NodeClient,
    stop: &'a StopRequest,
    keys: BTreeMap<AgentId, Arc<NamedKey>>,
    reason: String,
    at: Timestamp,
    /// The subjects that the access key may read. Claims on others count as unconfirmed.
    readable: &'a SubjectScope,
    /// The confirmed claims on the subjects of the last batch, by subject and author.
    confirmed: BTreeMap<(Subject, AgentId), BTreeSet<RecordId>>,
}

impl Undoing<'_> {
    /// Retracts the import's records. Safe to stop and repeat, since it signs identical
    /// retractions.
    fn run(mut self, import: &mut PastImport) -> Result<(), CommandFailure> {
        // Retract the import's own editions first, or they would keep its claims confirmed.
        let mut sorter = EntrySorter::default();
        for record in import.own_records().map_err(|error| unreadable(&error))? {
            let record = record.map_err(|error| unreadable(&error))?;
            match record.subject {
                Some(_) => sorter.push(record.packed()).map_err(no_temporary_file)?,
                None => self.retract(&[record])?,
            }
        }
        let mut sorted = sorter.sorted().map_err(no_temporary_file)?;
        let mut kept = 0;
        while sorted.peek().is_some() {
            let packed = std::iter::from_fn(|| sorted.pop().transpose()).take(BATCH_LINES_MAX);
            let batch =
                packed.map(|it| OwnRecord::parse(&it?).ok_or(io::ErrorKind::InvalidData.into()));
            kept +=
                self.retract_unconfirmed(Result::from_iter(batch).map_err(no_temporary_file)?)?;
        }
        import.end_undo(kept).map_err(|error| unreadable(&error))
    }

    /// Retracts the records of a sorted batch that no edition confirms. Returns how many were kept.
    fn retract_unconfirmed(&mut self, batch: Vec<OwnRecord>) -> Result<u64, CommandFailure> {
        let place = |it: &OwnRecord| Some((it.subject.clone()?, it.agent));
        let mut unknown = BTreeSet::from_iter(batch.iter().filter_map(place));
        self.confirmed.retain(|known, _| unknown.remove(known));
        unknown.retain(|(subject, _)| self.readable.contains(subject));
        let unknown = Vec::from_iter(unknown);
        let found = ask_each(&unknown, |(subject, agent)| {
            confirmed_claims(self.client, *agent, subject)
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
            let again = "interrupted; run the same command again to resume";
            return Err(CommandFailure::Failed(again.to_owned()));
        }
        Ok(())
    }

    fn retraction(&self, record: &OwnRecord) -> Result<SendItem, CommandFailure> {
        let OwnRecord { agent, id, subject } = record;
        let Some(key) = self.keys.get(agent) else {
            return Err(CommandFailure::Refused(format!(
                "the key of {agent}, which signed the import, is no longer in the key folder"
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
