//! Undoes an import whose journal was moved into the database.
//!
//! The retraction of its `Import` record comes first, and gives its time to the retractions of the
//! listed records. A repeated undo therefore signs identical records.

use super::retractions::{RecordRetractor, RetractionTally};
use super::{OwnRecord, may_be_relied_on};
use crate::known_claims::ask_each;
use api_types::access::SubjectScope;
use api_types::answer::{ImportShare, ListedImport, TableHead};
use api_types::json::parse_envelope;
use common::failure::CommandFailure;
use common::progress::SharedProgress;
use common::text::harmless;
use host::stop::StopRequest;
use model::record::{ImportedRecords, Subject, TableEdition};
use model::{AgentId, Assertion, RecordBody, RecordId};
use signing::key_folder::NamedKey;
use std::sync::Arc;
use stemedb_client::NodeClient;

/// A share of an import, with the key that undoes it.
#[derive(Clone, Copy)]
pub(crate) struct OwnShare<'a> {
    pub import: &'a ListedImport,
    pub share: &'a ImportShare,
    pub key: &'a Arc<NamedKey>,
}

/// The part of an undo that concerns migrated imports.
pub(crate) struct MigratedUndo<'a> {
    pub client: &'a NodeClient,
    pub stop: &'a StopRequest,
    pub progress: &'a SharedProgress,
    /// The subjects that the access key may read.
    pub readable: &'a SubjectScope,
}

impl MigratedUndo<'_> {
    /// Checks that a share can be undone, and returns the records that are to be retracted one by
    /// one: none unless it is migrated.
    pub(crate) fn prepare(&self, own: OwnShare<'_>) -> Result<Vec<OwnRecord>, CommandFailure> {
        let OwnShare { import, share, .. } = own;
        let relies = |later: &ListedImport| {
            later.timestamp > import.timestamp
                && later.sources.iter().any(|it| {
                    it.undone_by.is_none() && it.migrated.iter().any(|it| !it.has_editions)
                })
        };
        let others = share.undone_by.is_none().then(|| self.imports_of(share));
        let later = others.transpose()?.into_iter().flatten().find(relies);
        if share.migrated.is_none() {
            later.map_or(Ok(()), |later| self.must_be_followed(own, &later))?;
            return Ok(Vec::new());
        }
        let Some(later) = later else {
            return self.records(own, |_| Ok(()));
        };
        // Only a table that has an edition says which of its claims it relies on.
        let source = AgentId::from_hex(&share.agent);
        let tables = self.client.next_import("import", source)?.tables;
        self.records(own, |claim| {
            if tables.iter().any(|table| is_in_table(claim, table)) {
                return Ok(());
            }
            let (subject, predicate) = (&claim.subject, &claim.predicate);
            let way_on = format!("import the newest file again that has {subject} {predicate},");
            Err(may_be_relied_on(&import.name, &later.name, &way_on))
        })
    }

    /// Refuses to undo a share on which `later` may rely, unless an edition has taken the place of
    /// both.
    fn must_be_followed(
        &self,
        OwnShare { import, share, .. }: OwnShare<'_>,
        later: &ListedImport,
    ) -> Result<(), CommandFailure> {
        let of_source = self.client.imports(&[("agent", share.agent.clone())])?;
        let newer = of_source.iter().filter(|it| it.timestamp > later.timestamp);
        let mut standing = (newer.flat_map(|it| &it.sources)).filter(|it| it.undone_by.is_none());
        match share.table.is_none() || standing.any(|it| it.table == share.table) {
            true => Ok(()),
            false => {
                let way_on = "import the newest file again with this release,";
                Err(may_be_relied_on(&import.name, &later.name, way_on))
            }
        }
    }

    /// Retracts `records`, once the share is marked as undone. Returns how many of them stay,
    /// because later editions confirm them.
    pub(crate) fn retract(
        &self,
        own: OwnShare<'_>,
        records: Vec<OwnRecord>,
    ) -> Result<u64, CommandFailure> {
        Ok(self.run(own, records)?.kept)
    }

    /// Retracts the claims that earlier undos spared for the edition that is now undone. Returns
    /// their number.
    pub(crate) fn release(&self, undone: OwnShare<'_>) -> Result<u64, CommandFailure> {
        let mut created = 0;
        let earlier = self.imports_of(undone.share)?;
        for import in earlier
            .iter()
            .filter(|it| it.timestamp < undone.import.timestamp)
        {
            for share in import.sources.iter().filter(|it| it.undone_by.is_some()) {
                let own = OwnShare {
                    import,
                    share,
                    ..undone
                };
                match self.records(own, |_| Ok(())) {
                    Ok(records) => created += self.run(own, records)?.created,
                    Err(CommandFailure::Refused(why)) => self.progress.warn(&format!(
                        "claims that were kept for this import may still count: {why}"
                    )),
                    Err(failure) => return Err(failure),
                }
            }
        }
        Ok(created)
    }

    fn run(
        &self,
        own: OwnShare<'_>,
        records: Vec<OwnRecord>,
    ) -> Result<RetractionTally, CommandFailure> {
        let (Some(first), Some(undo)) = (records.first(), &own.share.undone_by) else {
            return Ok(RetractionTally::default());
        };
        let Some(RecordBody::Retraction(undo)) = self.fetch(undo)? else {
            return Err(lacks(undo));
        };
        let retractor = RecordRetractor {
            client: self.client,
            stop: self.stop,
            keys: [(first.agent, Arc::clone(own.key))].into(),
            at: undo.timestamp,
            readable: self.readable,
        };
        retractor.run(records.into_iter().map(Ok))
    }

    /// The migrated imports of a share's source, the latest first.
    fn imports_of(&self, share: &ImportShare) -> Result<Vec<ListedImport>, CommandFailure> {
        let parameters = [
            ("agent", share.agent.clone()),
            ("migrated", "true".to_owned()),
        ];
        Ok(self.client.imports(&parameters)?)
    }

    /// Fetches the listed records, for their subjects. Erased records are left out. Fails if
    /// `check` fails for a claim.
    fn records(
        &self,
        own: OwnShare<'_>,
        check: impl Fn(&Assertion) -> Result<(), CommandFailure> + Sync,
    ) -> Result<Vec<OwnRecord>, CommandFailure> {
        let OwnShare { import, share, key } = own;
        let name = harmless(&import.name);
        let prefixes = share
            .prefixes
            .iter()
            .filter_map(|it| Subject::new(it.as_str()).ok());
        if !self.readable.contains_table(&prefixes.collect()) {
            return Err(CommandFailure::Refused(format!(
                "{name} was imported before format version 4, so its claims must be looked up: \
                 undo it with an access key that reads all their subjects"
            )));
        }
        let is_source = share.keys.contains(&key.agent_id().to_string());
        let agent = AgentId::from_hex(&share.agent).ok_or_else(|| lacks(&share.agent))?;
        let look_up = |id: &RecordId| {
            let Some(body) = self.fetch(&id.to_string())? else {
                return Ok(None);
            };
            if !is_source && matches!(body, RecordBody::Retraction(_)) {
                return Err(CommandFailure::Refused(format!(
                    "{name} retracted claims, which only their source can bring back: undo it \
                     with a key of the source, or get one with `stemedb identity join`"
                )));
            }
            body.assertion().map_or(Ok(()), &check)?;
            let [subject, _] = body.subjects().map(Option::<&Subject>::cloned);
            // Anybody can list any id, and a curator's retraction would count against it.
            let is_own = body.authors().as_slice() == [agent];
            Ok(is_own.then_some(OwnRecord {
                agent,
                id: *id,
                subject,
            }))
        };
        let mut records = Vec::new();
        for id in share.migrated.iter().flat_map(|it| &it.lists) {
            let list = self.fetch(id)?.and_then(|it| it.view::<ImportedRecords>());
            let list = list.ok_or_else(|| lacks(id))?;
            let ids = Vec::from_iter(list.editions.into_iter().chain(list.claims));
            records.extend(ask_each(&ids, look_up)?.into_iter().flatten());
        }
        Ok(records)
    }

    fn fetch(&self, id: &str) -> Result<Option<RecordBody>, CommandFailure> {
        if self.stop.is_asked() {
            return Err(crate::undo::interrupted());
        }
        let reply = self.client.get_in_turn(&format!("/v1/records/{id}"), &[])?;
        match reply.status {
            404 | 410 => Ok(None),
            200 => match parse_envelope(&reply.body, None) {
                Ok(envelope) => Ok(Some(envelope.into_parts().0)),
                Err(error) => Err(CommandFailure::of("cannot read a stored record", &error)),
            },
            _ => Err(reply.refusal().into()),
        }
    }
}

/// Whether a claim lies within the prefixes and predicates of a table. A full list of predicates
/// may have been cut, so it stands for all.
fn is_in_table(claim: &Assertion, table: &TableHead) -> bool {
    let covers = |prefix: &String| TableEdition::prefix_covers(prefix, claim.subject.as_str());
    let predicates = &table.predicates;
    (table.prefixes.is_empty() || table.prefixes.iter().any(covers))
        && (predicates.len() >= TableHead::PREDICATES_MAX
            || predicates.iter().any(|it| it == claim.predicate.as_str()))
}

fn lacks(id: &str) -> CommandFailure {
    CommandFailure::Failed(harmless(&format!(
        "the node does not have the record {id}, which the history of imports names"
    )))
}
