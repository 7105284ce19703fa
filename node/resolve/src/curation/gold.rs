//! Reads the curators' gold standards on a question, and converts them to claims for display.

use crate::curation::curated::{curated, curation_withdrawals};
use crate::error::ContextError;
use model::lens::{AuthorStanding, KnownGold, LensFeature};
use model::record::{Assertion, Confidence, Lifecycle, Meta, SourceClass, Validity, Vector};
use model::{Question, RecordBody, Stamp};
use plans::ClaimView;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{PostedRecords, StoreReader};
use storage::stored::StoredRecord;

/// Maximum number of gold standards read per curator and question, before lens version 7.
const GOLD_MAX: usize = 1_000;

/// Returns the gold standards on a question that are in force at `as_of`, in order of acceptance.
pub(crate) fn gold_on(
    (reader, standing): (&StoreReader, &AuthorStanding),
    question: &Question,
    as_of: Stamp,
) -> Result<Vec<KnownGold>, ContextError> {
    if standing.curators.is_empty() {
        return Ok(Vec::new());
    }
    let anchor = ReferenceAnchor::question(&question.subject, &question.predicate);
    let about = (anchor, ReferenceKind::GoldStandard);
    let limit = match standing.has(LensFeature::NewestJudgements) {
        true => usize::MAX,
        false => GOLD_MAX,
    };
    let said = curated((reader, standing), about, as_of, limit)?;
    let mut gold = Vec::new();
    for record in intact(said)? {
        let authors = record.agents();
        let withdrawn = curation_withdrawals(reader, (record.id(), &authors), standing, as_of)?;
        if intact(withdrawn)?.is_empty()
            && let Some(envelope) = record.to_envelope()
            && let (RecordBody::GoldStandard(standard), _) = envelope.into_parts()
        {
            gold.push(KnownGold {
                id: record.id(),
                received_at: record.stamp(),
                standard: *standard,
            });
        }
    }
    Ok(gold)
}

fn intact(said: PostedRecords) -> Result<Vec<StoredRecord>, ContextError> {
    match said.damaged.first() {
        Some(position) => Err(ContextError::Damaged(position.to_string())),
        None => Ok(said.records),
    }
}

/// Converts a gold standard to a claim, for an answer in which no other claim states its value.
pub fn as_claim(gold: &KnownGold) -> Option<ClaimView> {
    let standard = gold.standard.clone();
    Some(ClaimView {
        confirmed: None,
        signed_by: Vec::new(),
        ends_at: None,
        id: gold.id,
        received_at: gold.received_at,
        likeness: None,
        assertion: Assertion {
            authors: standard.authors,
            timestamp: standard.timestamp,
            subject: standard.subject,
            predicate: standard.predicate,
            object: standard.object,
            confidence: Confidence::new(1.0).ok()?,
            source_class: SourceClass::Regulatory,
            lifecycle: Lifecycle::Approved,
            source_hash: None,
            parent_hash: None,
            epoch: None,
            visual_hash: None,
            vector: Vector::default(),
            validity: Validity::default(),
            meta: Meta::default(),
        },
    })
}
