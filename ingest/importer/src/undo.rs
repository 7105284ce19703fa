//! `stemedb import --undo`: retracts an import's records, one for each of its sources.
//!
//! The node does the rest: the claims that the import replaced count again, and those that a later
//! edition keeps stay.

use crate::access_rights::AccessRights;
use crate::compat::journals::{MigratedUndo, OwnShare, migrate, undo_from_journal};
use crate::known_claims::counting_claims_of;
use crate::report::ImportReport;
use crate::send::{BatchSender, SendItem, SendPayload};
use crate::{BATCH_LINES_MAX, ImportContext, lock};
use api_types::answer::{ImportShare, ListedImport};
use common::failure::CommandFailure;
use common::text::{ago, harmless};
use host::stop::StopRequest;
use model::editions::EditionId;
use model::record::{Brief, Import, OpaqueKind as _, Retraction, Subject};
use model::{RecordId, Timestamp};
use signing::key_folder::{KeyFolder, NamedKey};
use signing::options::SigningOptions;
use signing::{refused, signed_line, sole_author};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex};
use stemedb_client::NodeClient;

/// Maximum number of imports that the refusal of an ambiguous name lists.
const NAMESAKES_MAX: usize = 20;

/// The effect of an undo.
#[derive(Clone, Copy, Debug)]
pub struct UndoOutcome {
    /// Number of records that the undo withdrew.
    pub retracted: u64,
    /// Number of claims that stay for later editions, and are not among those; `None` if the node
    /// decides that for each answer.
    pub kept: Option<u64>,
}

/// The reason of every undo. It has no name, since that of a file may have to be erased.
const UNDO_REASON: &str = "the import is undone";

/// Whether the database keeps the history of imports. If so, the journals of the key folder move
/// there.
pub(crate) fn adopt_history(context: ImportContext<'_>) -> Result<bool, CommandFailure> {
    let has_history = context.client.format_version()? >= Import::SINCE;
    if has_history {
        migrate(context);
    }
    Ok(has_history)
}

/// Undoes an import with `key`, or else with a key of the folder. `counts_kept` reads the whole
/// table, to count the claims that stay for later editions.
///
/// # Errors
///
/// [`CommandFailure::Refused`] if there is no such import, no key may undo it, or a record is
/// refused; [`CommandFailure::Failed`] if a disk or node fails.
pub fn undo_import(
    context: ImportContext<'_>,
    name: &str,
    key: Option<&Path>,
    counts_kept: bool,
) -> Result<UndoOutcome, CommandFailure> {
    let ImportContext {
        client, keys, now, ..
    } = context;
    let stored = adopt_history(context)?.then(|| find_import(client, name, now));
    let Some(import) = stored.transpose()?.flatten() else {
        return undo_from_journal(context, name)?.ok_or_else(|| no_such_import(name));
    };
    let signers = choose_signers(client, keys, key, &import)?;
    let stop = &StopRequest::default();
    let mut outcome = stop.on_interrupt(|| undo(context, stop, &import, &signers))?;
    for share in import.sources.iter().filter(|_| counts_kept) {
        let kept = kept_claims(client, &import, share)?;
        outcome.retracted = outcome.retracted.saturating_sub(kept);
        *outcome.kept.get_or_insert(0) += kept;
    }
    Ok(outcome)
}

/// Signs the retraction with which an undo `at` that time withdraws the record `target`, and
/// returns it as a line of JSON.
pub(crate) fn undoing_line(
    key: &NamedKey,
    target: RecordId,
    subject: Option<Subject>,
    at: Timestamp,
) -> Result<Vec<u8>, CommandFailure> {
    let signed = || {
        let retraction = Retraction {
            authors: sole_author(key.agent_id())?,
            timestamp: at,
            target,
            scope: subject.into(),
            reason: Brief::new(UNDO_REASON)?,
        };
        signed_line(retraction.into(), key)
    };
    Ok(signed().map_err(|refusal| refused(&refusal))?.1)
}

/// Stores one batch of signed records, and returns how many were new. Fails if any is refused.
pub(crate) fn send_signed(
    client: &NodeClient,
    stop: &StopRequest,
    lines: Vec<Vec<u8>>,
) -> Result<u64, CommandFailure> {
    let report = Mutex::new(ImportReport::default());
    let sender = BatchSender {
        client,
        dry_run: false,
        sends_rows: false,
        report: &report,
        journal: None,
        stop,
    };
    let payloads = lines.into_iter().map(SendPayload::Envelope);
    sender.deliver(
        payloads
            .map(|payload| SendItem { line: 0, payload })
            .collect(),
    )?;
    let mut report = lock(&report);
    if let Some(refused) = report.take_refused().first() {
        let why = format!("a record was refused: {}", refused.text());
        return Err(CommandFailure::Refused(why));
    }
    match stop.is_asked() {
        true => Err(interrupted()),
        false => Ok(report.summary.created),
    }
}

/// The failure of an undo that was asked to stop.
pub(crate) fn interrupted() -> CommandFailure {
    CommandFailure::Failed("interrupted; run the same command again to resume".to_owned())
}

/// The refusal of a name that no import has.
pub fn no_such_import(name: &str) -> CommandFailure {
    CommandFailure::Refused(format!(
        "there is no import {}: `stemedb import --history` lists them",
        harmless(name)
    ))
}

/// Finds an import by its name, or by the id of one of its records.
///
/// # Errors
///
/// [`CommandFailure::Refused`] if several imports have that name; another failure if the node does
/// not answer.
pub fn find_import(
    client: &NodeClient,
    name: &str,
    now: Timestamp,
) -> Result<Option<ListedImport>, CommandFailure> {
    let by = RecordId::from_hex(name).map_or("name", |_| "id");
    let mut found = client.imports(&[(by, name.to_owned())])?;
    if found.len() < 2 {
        return Ok(found.pop());
    }
    let lines = found.iter().take(NAMESAKES_MAX).map(|import| {
        let id = import.sources.first().map_or("", |it| &it.id);
        let when = ago(Timestamp::from_ms(import.timestamp).unwrap_or(now), now);
        let state = if import.is_undone { ", undone" } else { "" };
        format!(
            "\n  {}  {}, {when}{state}",
            harmless(id),
            harmless(&import.file)
        )
    });
    Err(CommandFailure::Refused(format!(
        "{} imports are named {}: give the id of one instead; the latest are{}",
        found.len(),
        harmless(name),
        String::from_iter(lines)
    )))
}

/// Chooses the key that undoes each share, by the share's id: the `given` key, else one of the
/// source, else the folder's own key. Any but a source's key must be that of a curator.
fn choose_signers(
    client: &NodeClient,
    keys: &Path,
    given: Option<&Path>,
    import: &ListedImport,
) -> Result<BTreeMap<String, Arc<NamedKey>>, CommandFailure> {
    let options = SigningOptions {
        key: given.map(Path::to_owned),
        timestamp: None,
    };
    let (candidates, fallback) = match given {
        Some(_) => {
            let key = options.key(keys)?;
            (vec![key.clone()], Some(key))
        }
        None => {
            let stored = KeyFolder::new(keys, true).stored().into_iter();
            (stored.map(|it| it.key).collect(), options.key(keys).ok())
        }
    };
    let candidates = candidates.into_iter().map(Arc::new);
    let candidates = BTreeMap::from_iter(candidates.map(|it| (it.agent_id().to_string(), it)));
    let curates = AccessRights::fetch(client, fallback.as_ref().map(NamedKey::agent_id))?.curates;
    let fallback = fallback.map(Arc::new);
    let choose = |share: &ImportShare| {
        let prefixes = share.prefixes.iter().map(String::as_str).map(Subject::new);
        let is_curated = curates.contains_table(&prefixes.flatten().collect());
        let own = share.keys.iter().find_map(|key| candidates.get(key));
        match own.or(fallback.as_ref().filter(|_| is_curated)) {
            Some(key) => Ok((share.id.clone(), Arc::clone(key))),
            None => Err(CommandFailure::Refused(harmless(&format!(
                "{} can be undone only with a key of its source {:.8}, or of a curator of all \
                 subjects{}: name the folder that has the source's key with --key-dir, or such \
                 a curator's key with --key",
                import.name,
                share.agent,
                match share.prefixes.as_slice() {
                    [] => String::new(),
                    prefixes => format!(" under {}", prefixes.join(", ")),
                }
            )))),
        }
    };
    import.sources.iter().map(choose).collect()
}

/// Undoes an import of the database's history. Every check comes before the first write.
fn undo(
    context: ImportContext<'_>,
    stop: &StopRequest,
    import: &ListedImport,
    signers: &BTreeMap<String, Arc<NamedKey>>,
) -> Result<UndoOutcome, CommandFailure> {
    let ImportContext {
        client,
        progress,
        now,
        ..
    } = context;
    let readable = &AccessRights::fetch(client, None)?.read;
    let migrated = MigratedUndo {
        client,
        stop,
        progress,
        readable,
    };
    let mut listed = BTreeMap::new();
    let mut lines = Vec::new();
    for own in own_shares(import, signers) {
        listed.insert(own.share.id.as_str(), migrated.prepare(own)?);
        let standing = RecordId::from_hex(&own.share.id).filter(|_| own.share.undone_by.is_none());
        if let Some(target) = standing {
            lines.push(undoing_line(own.key, target, None, now)?);
        }
    }
    for batch in lines.chunks(BATCH_LINES_MAX) {
        send_signed(client, stop, batch.to_vec())?;
    }
    let id = import.sources.first().map_or("", |it| &it.id);
    let Some(undone) = find_import(client, id, now)?.filter(|it| it.is_undone) else {
        return Err(CommandFailure::Refused(format!(
            "the retraction of {} is stored, but does not count, as its key is blocked or not \
             admitted: name a curator's key with --key",
            harmless(&import.name)
        )));
    };
    let mut outcome = UndoOutcome {
        retracted: 0,
        kept: None,
    };
    for own in own_shares(&undone, signers) {
        if own.share.migrated.is_some() {
            let records = listed.remove(own.share.id.as_str()).unwrap_or_default();
            let count = records.len() as u64;
            let kept = migrated.retract(own, records)?;
            outcome.retracted += count - kept;
            *outcome.kept.get_or_insert(0) += kept;
        } else {
            outcome.retracted += own.share.signed;
        }
        outcome.retracted += migrated.release(own)?;
    }
    Ok(outcome)
}

/// Counts the claims of an undone share that still count, because a later edition keeps them. An
/// access key that cannot read them counts none.
fn kept_claims(
    client: &NodeClient,
    import: &ListedImport,
    share: &ImportShare,
) -> Result<u64, CommandFailure> {
    let edition = share.edition.as_deref().and_then(EditionId::parse);
    let others = client.imports(&[("agent", share.agent.clone())])?;
    let has_later = others
        .iter()
        .any(|it| it.timestamp > import.timestamp && !it.is_undone);
    let readable = AccessRights::fetch(client, None)?.read;
    let prefixes = share
        .prefixes
        .iter()
        .flat_map(|it| Subject::new(it.as_str()));
    let is_readable = readable.contains_table(&prefixes.collect());
    match edition.filter(|_| has_later && is_readable) {
        Some(edition) => counting_claims_of(client, share, edition),
        None => Ok(0),
    }
}

fn own_shares<'a>(
    import: &'a ListedImport,
    signers: &'a BTreeMap<String, Arc<NamedKey>>,
) -> impl Iterator<Item = OwnShare<'a>> {
    import.sources.iter().filter_map(move |share| {
        let key = signers.get(&share.id)?;
        Some(OwnShare { import, share, key })
    })
}
