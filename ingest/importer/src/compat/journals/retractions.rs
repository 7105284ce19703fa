//! Retracts the records of an import one by one.
//!
//! A claim that a later edition confirms belongs to both imports, since the later one did not sign
//! it again. It is retracted when the last of these imports is undone.

use super::OwnRecord;
use crate::BATCH_LINES_MAX;
use crate::known_claims::{ask_each, confirmed_claims};
use crate::temporary::no_temporary_file;
use crate::undo::{send_signed, undoing_line};
use api_types::access::SubjectScope;
use common::failure::CommandFailure;
use common::sorter::EntrySorter;
use host::stop::StopRequest;
use model::record::Subject;
use model::{AgentId, RecordId, Timestamp};
use signing::key_folder::NamedKey;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use stemedb_client::NodeClient;

/// Signs and sends the retractions that undo one import.
pub(super) struct RecordRetractor<'a> {
    pub client: &'a NodeClient,
    pub stop: &'a StopRequest,
    /// The key that retracts the records of each author.
    pub keys: BTreeMap<AgentId, Arc<NamedKey>>,
    /// The time of the undo, which all its retractions have.
    pub at: Timestamp,
    /// The subjects that the access key may read. Claims on others count as unconfirmed.
    pub readable: &'a SubjectScope,
}

/// The outcome of [`RecordRetractor::run`].
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RetractionTally {
    /// Number of retractions that the database did not have yet.
    pub created: u64,
    /// Number of claims that stay because an edition confirms them.
    pub kept: u64,
}

/// The confirmed claims on the subjects of the last batch, by subject and author.
type ConfirmedClaims = BTreeMap<(Subject, AgentId), BTreeSet<RecordId>>;

impl RecordRetractor<'_> {
    /// Retracts the records that no edition confirms. Safe to stop and repeat, since it signs
    /// identical retractions.
    pub(super) fn run(
        &self,
        records: impl Iterator<Item = Result<OwnRecord, CommandFailure>>,
    ) -> Result<RetractionTally, CommandFailure> {
        let mut tally = RetractionTally::default();
        // Retract the import's own editions first, or they would keep its claims confirmed.
        let mut sorter = EntrySorter::default();
        for record in records {
            let record = record?;
            match record.subject {
                Some(_) => sorter.push(record.packed()).map_err(no_temporary_file)?,
                None => tally.created += self.retract(&[record])?,
            }
        }
        let mut sorted = sorter.sorted().map_err(no_temporary_file)?;
        let mut confirmed = ConfirmedClaims::new();
        while sorted.peek().is_some() {
            let packed = std::iter::from_fn(|| sorted.pop().transpose()).take(BATCH_LINES_MAX);
            let batch =
                packed.map(|it| OwnRecord::parse(&it?).ok_or(io::ErrorKind::InvalidData.into()));
            let mut batch: Vec<_> = Result::from_iter(batch).map_err(no_temporary_file)?;
            let before = batch.len();
            self.spare_confirmed(&mut batch, &mut confirmed)?;
            tally.kept += (before - batch.len()) as u64;
            tally.created += self.retract(&batch)?;
        }
        Ok(tally)
    }

    /// Removes the claims that an edition confirms from a sorted batch.
    fn spare_confirmed(
        &self,
        batch: &mut Vec<OwnRecord>,
        confirmed: &mut ConfirmedClaims,
    ) -> Result<(), CommandFailure> {
        let place = |it: &OwnRecord| Some((it.subject.clone()?, it.agent));
        let mut unknown = BTreeSet::from_iter(batch.iter().filter_map(place));
        confirmed.retain(|known, _| unknown.remove(known));
        unknown.retain(|(subject, _)| self.readable.contains(subject));
        let unknown = Vec::from_iter(unknown);
        let found = ask_each(&unknown, |(subject, agent)| {
            confirmed_claims(self.client, *agent, subject)
        })?;
        confirmed.extend(unknown.into_iter().zip(found));
        batch.retain(|record| {
            let ids = place(record).and_then(|it| confirmed.get(&it));
            ids.is_none_or(|ids| !ids.contains(&record.id))
        });
        Ok(())
    }

    fn retract(&self, records: &[OwnRecord]) -> Result<u64, CommandFailure> {
        let lines = records.iter().map(|OwnRecord { agent, id, subject }| {
            let Some(key) = self.keys.get(agent) else {
                return Err(CommandFailure::Refused(format!(
                    "the key of {agent}, which signed the import, is no longer in the key folder"
                )));
            };
            undoing_line(key, *id, subject.clone(), self.at)
        });
        send_signed(self.client, self.stop, lines.collect::<Result<_, _>>()?)
    }
}
