//! Notes the retractions that go with an erased subject, although they do not name it.
//!
//! The retraction of an alias or a gold standard has only the id of its target, and a reason that
//! may be about the subject. Another cluster can leave it out of an import only by its own id.

use crate::erasure::Erasures;
use crate::erasure::models::ErasedClaims;
use api::database::EraseError;
use model::erasure::{ErasureNote, named_subjects, record_note};
use model::record::Subject;
use model::{Home, RecordId, Stamp};
use storage::store::{IdLookup, ReadError, StoreReader};

/// How many records of the global partition one read looks at.
const RECORDS_AT_ONCE: usize = 1_024;

impl Erasures {
    /// Notes the retractions of the global records that name a subject which is to be `erased`.
    pub(super) async fn note_retractions(
        &self,
        erased: ErasedClaims<'_>,
    ) -> Result<(), EraseError> {
        let mut notes = Vec::new();
        let mut after = None;
        loop {
            let page = self.read(move |reader| {
                let page = reader.elements(Home::GLOBAL, after, Stamp::MAX, RECORDS_AT_ONCE)?;
                let mut found = Vec::new();
                for id in page.iter().map(|it| it.id) {
                    let subjects = retracted_subjects(reader, id)?;
                    found.extend(subjects.into_iter().map(|it| (id, it)));
                }
                let last = page.get(RECORDS_AT_ONCE - 1).map(|it| (it.stamp, it.id));
                Ok((found, last))
            });
            let (mut found, last) = page.await?;
            found.retain(|(_, subject)| erased.name(subject));
            let hashes = found.iter().map(|(id, _)| record_note(*id));
            notes.extend(hashes.map(ErasureNote::Hash));
            after = last;
            if after.is_none() {
                return self.take_notes(&notes, false).await.map(drop);
            }
        }
    }
}

/// The subjects of the record that `id` retracts, directly or through other retractions. There are
/// none if `id` is no retraction.
fn retracted_subjects(reader: &StoreReader, id: RecordId) -> Result<Vec<Subject>, ReadError> {
    let mut next = id;
    while let IdLookup::Found(record) = reader.get(&next)? {
        let Some(retraction) = record.retraction() else {
            let target = (next != id).then(|| record.to_envelope()).flatten();
            let subjects = target.iter().flat_map(|it| named_subjects(it.body()));
            return Ok(subjects.collect());
        };
        next = RecordId::from(&retraction.body.target);
    }
    Ok(Vec::new())
}
