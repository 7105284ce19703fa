//! Reads the vectors that were added to a claim, and chooses one for each model and length.

use model::near::own_model;
use model::record::Embedding;
use model::{RecordId, Stamp};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{PostingsEnd, ReadError, StoreReader};
use storage::stored::StoredRecord;

/// Only this many of a claim's newest embeddings are considered.
const EMBEDDINGS_MAX: usize = 16;

/// Whether the store has an embedding of any claim.
pub fn has_embeddings(reader: &StoreReader) -> Result<bool, ReadError> {
    reader.is_referred_to(ReferenceAnchor::LIKENESS, ReferenceKind::Embedding)
}

/// Reads the newest embeddings of a claim. A damaged one is left out, since it can be made again.
pub fn read_embeddings(
    reader: &StoreReader,
    subject: &str,
    claim: &RecordId,
    as_of: Stamp,
) -> Result<Vec<StoredRecord>, ReadError> {
    let anchor = ReferenceAnchor::embedded(subject, claim);
    let relation = ReferenceKind::Embedding;
    let found = reader.some_referring(anchor, relation, PostingsEnd::Newest, as_of, EMBEDDINGS_MAX);
    Ok(found?.records)
}

/// Chooses among the embeddings of a claim the one of each model and length that was accepted last.
/// None replaces the vector that the claim's authors signed.
pub fn embeddings_in_force(
    claim: &StoredRecord,
    mut records: Vec<StoredRecord>,
) -> Vec<(RecordId, Embedding)> {
    let Some(claim) = claim.assertion().map(|signed| &signed.body) else {
        return Vec::new();
    };
    let own = own_model(claim).filter(|_| claim.vector.elements().any(f32::is_normal));
    let own = own.map(|model| (model.to_owned(), claim.vector.elements().len()));
    let mut taken = BTreeSet::from_iter(own);
    records.sort_by_key(|record| Reverse((record.stamp(), record.id())));
    let in_force = |record: &StoredRecord| {
        let added = record.view::<Embedding>()?;
        let counts = added.subject.as_str() == claim.subject.as_str()
            && taken.insert((added.model.to_string(), added.vector.elements().len()));
        counts.then_some((record.id(), added))
    };
    records.iter().filter_map(in_force).collect()
}
