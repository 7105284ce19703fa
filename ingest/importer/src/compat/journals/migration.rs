//! Moves the journals of a key folder into the database that they belong to.
//!
//! A journal always yields the same records, and is deleted only after all of them are stored. So a
//! migration can be stopped and repeated.

use super::file::JournalHeading;
use super::{OwnRecord, PastImport, journals, unreadable};
use crate::ImportContext;
use crate::access_rights::AccessRights;
use crate::known_claims::ask_each;
use crate::undo::{send_signed, undoing_line};
use api_types::access::SubjectScope;
use common::failure::CommandFailure;
use common::text::harmless;
use host::stop::StopRequest;
use model::record::{Brief, Import, ImportedRecords, OpaqueKind as _, Subject};
use model::{AgentId, InputRefusal, RecordId};
use signing::key_folder::{KeyFolder, NamedKey};
use signing::{refused, signed_line, sole_author};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::{fs, io};
use stemedb_client::NodeClient;

/// The files in which earlier releases remembered the timestamps of claims, and an interrupted
/// import.
const FORMER_STATE: [&str; 3] = ["timestamps.ledger", "timestamps.index", "unfinished.import"];
/// Number of lists that are sent at once, each of up to 70 KB.
const LISTS_A_BATCH: usize = 16;

/// Stores the journals in `keys` that belong to this database, and deletes them. Format version 4
/// must be active. A journal that cannot be moved stays usable, so a failure is only a warning.
pub(crate) fn migrate(context: ImportContext<'_>) {
    if let Err(failure) = migrate_all(context.client, context.keys) {
        context.progress.warn(&format!(
            "the history of earlier imports stays in the key folder for now: {failure}"
        ));
    }
}

fn migrate_all(client: &NodeClient, keys: &Path) -> Result<(), CommandFailure> {
    let paths = journals(keys).map_err(|error| unreadable(&error))?;
    let mut left = paths.len();
    let headings = paths.into_iter().map(JournalHeading::read);
    let headings = headings.collect::<io::Result<_>>();
    let own = belonging(client, headings.map_err(|error| unreadable(&error))?)?;
    if own.is_empty() {
        return Ok(());
    }
    let migration = JournalMigration {
        client,
        signers: KeyFolder::new(keys, true).all_by_agent(),
        rights: AccessRights::fetch(client, None)?,
    };
    let mut outcome = Ok(());
    for heading in own {
        match migration.store_and_delete(heading) {
            Ok(()) => left -= 1,
            // This journal cannot be moved, but the others may be.
            Err(failure @ CommandFailure::Refused(_)) => outcome = Err(failure),
            Err(failure) => return Err(failure),
        }
    }
    for name in FORMER_STATE.iter().filter(|_| left == 0) {
        remove(&keys.join(name))?;
    }
    outcome
}

/// Selects the journals whose first record the database has, and the access key may read. Of the
/// journals that name another address, only the oldest and the newest are looked up at first.
fn belonging(
    client: &NodeClient,
    mut headings: Vec<JournalHeading>,
) -> Result<Vec<JournalHeading>, CommandFailure> {
    let is_stored = |heading: &JournalHeading| {
        let Some(first) = heading.first else {
            return Ok(false);
        };
        let reply = client.get_in_turn(&format!("/v1/records/{first}"), &[])?;
        match reply.status {
            200 | 410 => Ok(true),
            403 | 404 => Ok(false),
            _ => Err(CommandFailure::from(reply.refusal())),
        }
    };
    headings.sort_by(|one, other| (&one.node, one.at).cmp(&(&other.node, other.at)));
    let mut addresses = BTreeSet::from([client.url().to_owned()]);
    for group in headings.chunk_by(|one, next| one.node == next.node) {
        for end in group
            .last()
            .into_iter()
            .chain(group.first())
            .take(group.len())
        {
            if !addresses.contains(&end.node) && is_stored(end)? {
                addresses.insert(end.node.clone());
            }
        }
    }
    headings.retain(|it| addresses.contains(&it.node));
    let are_stored = ask_each(&headings, is_stored)?;
    let all = headings.into_iter().zip(are_stored);
    Ok(all
        .filter_map(|(heading, is_stored)| is_stored.then_some(heading))
        .collect())
}

struct JournalMigration<'a> {
    client: &'a NodeClient,
    signers: BTreeMap<AgentId, Arc<NamedKey>>,
    rights: AccessRights,
}

/// The records of one source in a journal.
#[derive(Default)]
struct JournalShare {
    /// Each record's id, and whether it is an edition.
    records: BTreeMap<RecordId, bool>,
    /// The prefixes of the access key under which the records lie; empty if it has none.
    prefixes: BTreeSet<Subject>,
}

impl JournalMigration<'_> {
    fn store_and_delete(&self, heading: JournalHeading) -> Result<(), CommandFailure> {
        let import = PastImport::read(heading.path).map_err(|error| unreadable(&error))?;
        let stays =
            |why: String| CommandFailure::Refused(harmless(&format!("{}: {why}", import.name)));
        let mut shares = BTreeMap::<AgentId, JournalShare>::new();
        for record in import.own_records().map_err(|error| unreadable(&error))? {
            let OwnRecord { agent, id, subject } = record.map_err(|error| unreadable(&error))?;
            let share = shares.entry(agent).or_default();
            share.records.insert(id, subject.is_none());
            let Some(subject) = subject else { continue };
            let AccessRights { read, write, .. } = &self.rights;
            if !read.contains(&subject) || !write.contains(&subject) {
                return Err(stays(format!(
                    "the access key may not read and write {subject}"
                )));
            }
            share.prefixes.extend(prefix_of(write, &subject));
        }
        let mut signed = Vec::new();
        for (agent, share) in &shares {
            let missing = || stays(format!("the key {agent} is not in the key folder"));
            signed.push((self.signers.get(agent).ok_or_else(missing)?, share));
        }
        for (key, share) in signed {
            self.store(&import, key, share)?;
        }
        remove(&import.path)
    }

    /// Stores the `Import` record last, so that the history shows only whole shares.
    fn store(
        &self,
        import: &PastImport,
        key: &NamedKey,
        share: &JournalShare,
    ) -> Result<(), CommandFailure> {
        let refuse = |refusal: InputRefusal| refused(&refusal);
        let send = |lines| send_signed(self.client, &StopRequest::default(), lines);
        let authors = sole_author(key.agent_id()).map_err(refuse)?;
        let file = import.file.as_str();
        let (file, _) = file.split_at(file.floor_char_boundary(Brief::BYTES_MAX));
        let record = Import {
            authors: authors.clone(),
            timestamp: import.at,
            sequence: 0,
            name: Brief::new(import.name.as_str()).map_err(refuse)?,
            file: Brief::new(file).map_err(refuse)?,
            input: None,
        };
        let (id, line) = signed_line(record.into_opaque().into(), key).map_err(refuse)?;
        let records = Vec::from_iter(&share.records);
        let parts = records.chunks(ImportedRecords::IDS_MAX);
        let count = parts.len() as u64;
        let mut lines = Vec::new();
        for (part, records) in (1..).zip(parts) {
            let ids = |editions: bool| {
                let wanted = records
                    .iter()
                    .filter(|(_, is_edition)| **is_edition == editions);
                wanted.map(|(id, _)| **id).collect()
            };
            let list = ImportedRecords {
                authors: authors.clone(),
                timestamp: import.at,
                import: id,
                prefixes: share.prefixes.clone(),
                part,
                parts: count,
                claims: ids(false),
                editions: ids(true),
            };
            lines.push(
                signed_line(list.into_opaque().into(), key)
                    .map_err(refuse)?
                    .1,
            );
            if lines.len() == LISTS_A_BATCH || part == count {
                send(std::mem::take(&mut lines))?;
            }
        }
        lines.push(line);
        if let Some(at) = import.undo.filter(|_| import.is_undone) {
            lines.push(undoing_line(key, id, None, at)?);
        }
        send(lines).map(drop)
    }
}

/// The prefix of `scope` that covers `subject`; `None` if the scope has all subjects.
fn prefix_of(scope: &SubjectScope, subject: &Subject) -> Option<Subject> {
    let mut prefixes = scope.prefixes()?.iter();
    Subject::new(prefixes.find(|it| it.covers(subject.as_str()))?.as_str()).ok()
}

/// Deletes a file, unless a concurrent command has already done so.
fn remove(path: &Path) -> Result<(), CommandFailure> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(CommandFailure::of(
            format!("cannot delete {}", path.display()),
            &error,
        )),
        Ok(()) | Err(_) => Ok(()),
    }
}
