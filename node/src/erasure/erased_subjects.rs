//! Remembers which subjects were erased, so that an import does not bring them back.
//!
//! The note is a tombstone in the global partition, under an id that is a hash of the subject. So
//! it holds no name, only an operator can create it, and every release replicates it and backs it
//! up. There is no limit to the number of notes.

use crate::erasure::Erasures;
use api::database::{EraseError, SubmitError};
use model::record::Subject;
use model::{Envelope, ErasedRecord, Home, RecordBody, RecordId, Stamp};
use std::collections::BTreeSet;
use storage::store::IdLookup;

impl Erasures {
    /// Notes on every node that a subject is erased, unless that is known.
    pub(super) async fn note_erased(&self, subject: &Subject) -> Result<(), EraseError> {
        let id = RecordId::of_erased_subject(subject.as_str());
        // A second tombstone for the same id would differ from the first, and so would the nodes.
        if self.is_being_erased(&id) || self.holders(id, false).await.remains.is_some() {
            return Ok(());
        }
        let stamps = self.node.store.stamps(1).await?;
        let (eraser, at) = self.eraser();
        let note = ErasedRecord {
            id,
            home: Home::GLOBAL,
            stamp: stamps.first().copied().unwrap_or(Stamp::ZERO),
            signatures: id.0, // there are none, and zeros would mean that they are damaged
            eraser,
            at,
        };
        match self.node.is_alone() {
            true => Ok(self.node.store.take_erasures(vec![note]).await?),
            false => self.order_tombstone(&note).await,
        }
    }

    /// Returns a refusal for each envelope that is about an erased subject. Retractions pass, since
    /// they can only hide claims.
    pub(crate) async fn refusals_of(&self, envelopes: &[Envelope]) -> Vec<Option<SubmitError>> {
        let subjects = BTreeSet::from_iter(envelopes.iter().flat_map(stated_subjects));
        let subjects = Vec::from_iter(subjects.into_iter().cloned());
        let erased = self.read(move |reader| {
            let mut erased = BTreeSet::new();
            for subject in subjects {
                let note = reader.get(&RecordId::of_erased_subject(subject.as_str()))?;
                if matches!(note, IdLookup::Erased(_)) {
                    erased.insert(subject);
                }
            }
            Ok(erased)
        });
        let erased = erased.await;
        let refusal = |envelope| match &erased {
            Ok(erased) => stated_subjects(envelope)
                .find(|subject| erased.contains(*subject))
                .map(|subject| SubmitError::ErasedSubject(subject.clone())),
            Err(EraseError::Submit(error)) => Some(error.clone()),
            Err(EraseError::NotFound) => None,
        };
        envelopes.iter().map(refusal).collect()
    }
}

fn stated_subjects(envelope: &Envelope) -> impl Iterator<Item = &Subject> {
    let body = envelope.body();
    let is_stated = !matches!(body, RecordBody::Retraction(_));
    body.subjects()
        .into_iter()
        .flatten()
        .filter(move |_| is_stated)
}
