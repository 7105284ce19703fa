//! Undoes an import whose journal is still in the key folder.

use super::retractions::RecordRetractor;
use super::{OwnRecord, PastImport, may_be_relied_on, unreadable};
use crate::ImportContext;
use crate::access_rights::AccessRights;
use crate::undo::UndoOutcome;
use api_types::access::SubjectScope;
use common::failure::CommandFailure;
use common::text::harmless;
use host::stop::StopRequest;
use signing::key_folder::KeyFolder;
use std::io;
use std::path::Path;
use stemedb_client::NodeClient;

/// Undoes the import `name`; `None` if the key folder has no such journal.
pub(crate) fn undo_from_journal(
    context: ImportContext<'_>,
    name: &str,
) -> Result<Option<UndoOutcome>, CommandFailure> {
    let ImportContext {
        client, keys, now, ..
    } = context;
    let Some(mut import) = PastImport::find(keys, name).map_err(|error| unreadable(&error))? else {
        return Ok(None);
    };
    let readable = &AccessRights::fetch(client, None)?.read;
    // A different cluster would accept the retractions, while the claims stayed in force in their
    // own.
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
    must_not_be_relied_on(&import, client, keys)?;
    let mut earlier = Vec::new();
    for other in kept_for(&import, keys).map_err(|error| unreadable(&error))? {
        earlier.extend(is_known(&other, client)?.then_some(other));
    }
    must_see_confirmations(&import, &earlier, readable, context)?;
    let stop = &StopRequest::default();
    let undo = |import: &mut PastImport| {
        let at = import.begin_undo(now).map_err(|error| unreadable(&error))?;
        let retractor = RecordRetractor {
            client,
            stop,
            keys: KeyFolder::new(keys, false).all_by_agent(),
            at,
            readable,
        };
        let records = import.own_records().map_err(|error| unreadable(&error))?;
        let tally = retractor.run(records.map(|it| it.map_err(|error| unreadable(&error))))?;
        import
            .end_undo(tally.kept)
            .map_err(|error| unreadable(&error))
    };
    stop.on_interrupt(|| {
        undo(&mut import)?;
        let mut retracted = import.records - import.kept;
        for mut earlier in earlier {
            let kept = earlier.kept;
            undo(&mut earlier)?;
            retracted += kept.saturating_sub(earlier.kept);
        }
        let kept = Some(import.kept);
        Ok(Some(UndoOutcome { retracted, kept }))
    })
}

/// Refuses if a later standing import of the same source has no edition record.
fn must_not_be_relied_on(
    import: &PastImport,
    client: &NodeClient,
    keys: &Path,
) -> Result<(), CommandFailure> {
    // An undo that has begun must be able to finish.
    if import.undo.is_some() {
        return Ok(());
    }
    let all = PastImport::all(keys).map_err(|error| unreadable(&error))?;
    for later in all.iter().filter(|it| it.at > import.at && !it.is_undone) {
        let mut silent = later.authors.difference(&later.edition_authors);
        if silent.any(|it| import.authors.contains(it)) && is_known(later, client)? {
            let way_on = "import the newest file again, with format version 4 active and an access \
                          key that reads its subjects,";
            return Err(may_be_relied_on(&import.name, &later.name, way_on));
        }
    }
    Ok(())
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

/// Refuses if a later edition may confirm a claim that the access key cannot read. The node would
/// show no confirmation, and that edition would lose the claim.
fn must_see_confirmations(
    undone: &PastImport,
    earlier: &[PastImport],
    readable: &SubjectScope,
    context: ImportContext<'_>,
) -> Result<(), CommandFailure> {
    if readable.prefixes().is_none() {
        return Ok(());
    }
    let mut standing = PastImport::all(context.keys).map_err(|error| unreadable(&error))?;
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
        context.progress.warn(
            "the access key cannot see which claims are confirmed: if a later edition was \
             imported with another key folder, import it again",
        );
    }
    Ok(())
}
