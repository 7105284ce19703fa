//! Remembers which subjects and imported claims were erased, so that an import does not bring them
//! back.
//!
//! A note is a tombstone in the global partition, under an id that is a hash of the subject or the
//! claim. So it holds no text, only an operator can create it, and every release replicates it and
//! backs it up. There is no limit to the number of notes.

use crate::erasure::Erasures;
use crate::erasure::subject::subjects_of;
use crate::read::gather::lookup::find_record;
use api::database::{EraseError, SubmitError};
use model::editions::erased_claim_note;
use model::record::Subject;
use model::{Envelope, ErasedRecord, Home, RecordBody, RecordId, Stamp};
use std::collections::BTreeSet;
use storage::store::IdLookup;

impl Erasures {
    /// Notes on every node that a subject is erased, unless that is known.
    pub(super) async fn note_erased(&self, subject: &Subject) -> Result<(), EraseError> {
        self.note(RecordId::of_erased_subject(subject.as_str()))
            .await
    }

    /// Notes that a record is about to be erased, if an import may sign it again with another id.
    pub(crate) async fn note_erased_claim(&self, id: RecordId) -> Result<(), EraseError> {
        if self.is_being_erased(&id) {
            return Ok(());
        }
        // If the record cannot be read, its own erasure reports why.
        let record = find_record(&self.gatherer, id, None).await.ok();
        match record.and_then(|it| claim_note(&it.envelope)) {
            Some(note) => self.note(note).await,
            None => Ok(()),
        }
    }

    async fn note(&self, id: RecordId) -> Result<(), EraseError> {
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

    /// Returns a refusal for each envelope that is about an erased subject, or repeats an erased
    /// claim. Retractions pass, since they can only hide claims.
    pub(crate) async fn refusals_of(&self, envelopes: &[Envelope]) -> Vec<Option<SubmitError>> {
        let has_erased = self.read(|reader| Ok(reader.counts().erased > 0)).await;
        if matches!(has_erased, Ok(false)) {
            return vec![None; envelopes.len()];
        }
        let subject_note = |subject: &Subject| RecordId::of_erased_subject(subject.as_str());
        let claims = Vec::from_iter(envelopes.iter().map(claim_note));
        let subjects = envelopes
            .iter()
            .flat_map(stated_subjects)
            .map(|it| subject_note(&it));
        let notes = BTreeSet::from_iter(subjects.chain(claims.iter().flatten().copied()));
        let erased = self.read(move |reader| {
            let mut erased = BTreeSet::new();
            for note in notes {
                if matches!(reader.get(&note)?, IdLookup::Erased(_)) {
                    erased.insert(note);
                }
            }
            Ok(erased)
        });
        let erased = erased.await;
        let refusal = |(envelope, claim): (&Envelope, Option<RecordId>)| match &erased {
            Ok(erased) => stated_subjects(envelope)
                .find(|subject| erased.contains(&subject_note(subject)))
                .map(SubmitError::ErasedSubject)
                .or_else(|| erased.contains(&claim?).then_some(SubmitError::Erased)),
            Err(EraseError::Submit(error)) => Some(error.clone()),
            Err(EraseError::NotFound) => None,
        };
        envelopes.iter().zip(claims).map(refusal).collect()
    }
}

fn claim_note(envelope: &Envelope) -> Option<RecordId> {
    let RecordBody::Assertion(claim) = envelope.body() else {
        return None;
    };
    erased_claim_note(claim)
}

fn stated_subjects(envelope: &Envelope) -> impl Iterator<Item = Subject> {
    let body = envelope.body();
    let is_stated = !matches!(body, RecordBody::Retraction(_));
    subjects_of(body).filter(move |_| is_stated)
}
