//! Finds the gold standards that have the value of an erased one. No list shows those that are
//! replaced or retracted.

use api_types::admin::RELATED_CLAIMS_MAX;
use model::lens::ClaimValue;
use model::record::{GoldStandard, Predicate};
use model::{RecordBody, RecordId, Stamp};
use storage::log::LogPosition;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{ReadError, StoreReader};
use storage::stored::StoredRecord;

/// Lists the ids of the first gold standards besides `id` that have the question and the value of
/// `gold`, and of the probes that have its subject and value.
pub(super) fn same_gold(
    reader: &StoreReader,
    id: RecordId,
    gold: &GoldStandard,
) -> Result<Vec<String>, ReadError> {
    let value = ClaimValue::from(&gold.object).typed();
    let mut found = Vec::new();
    let mut take = |record: StoredRecord| {
        if let Some(envelope) = record.to_envelope()
            && let RecordBody::GoldStandard(other) = envelope.body()
            && ClaimValue::from(&other.object).typed() == value
            && record.id() != id
            && found.len() < RELATED_CLAIMS_MAX
        {
            found.push(record.id().to_string());
        }
    };
    let probe = Predicate::new(GoldStandard::PROBE_PREDICATE).ok();
    let probe = probe.filter(|it| *it != gold.predicate);
    for predicate in probe.iter().chain([&gold.predicate]) {
        let anchor = ReferenceAnchor::question(&gold.subject, predicate);
        let kind = ReferenceKind::GoldStandard;
        reader.visit_referring(anchor, kind, LogPosition::START, Stamp::MAX, &mut take)?;
    }
    Ok(found)
}
