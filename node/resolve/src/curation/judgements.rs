//! Decides whether a vote or a retraction was made under the subject of its target.
//!
//! An access key is checked against the subject that a record names. A record whose subject differs
//! from its target's must therefore be ignored, or any key could judge any claim.

use model::lens::{AuthorStanding, ClaimRetraction, LensFeature};
use model::record::Subject;
use model::{Home, RecordId};
use std::collections::BTreeMap;
use storage::stored::StoredRecord;

/// Whether a vote or retraction can apply to a target on `subject`. Lens version 4 compares only
/// their partitions.
pub(crate) fn is_under(
    record: &StoredRecord,
    subject: &Subject,
    standing: &AuthorStanding,
) -> bool {
    match standing.has(LensFeature::JudgementsBySubject) {
        true => subject_of(record) == Some(subject.as_str()),
        false => record.home() == Home::of(subject),
    }
}

/// Whether a retraction can apply to a target in the global partition.
pub fn is_global(record: &StoredRecord, standing: &AuthorStanding) -> bool {
    !standing.has(LensFeature::JudgementsBySubject) || record.home() == Home::GLOBAL
}

/// Returns the votes and retractions in `records` that name the same subject as their target. The
/// records may come from hints, which no owner has filtered, and from several names of a subject.
pub(crate) fn under_their_targets<'r>(
    records: impl Iterator<Item = &'r StoredRecord> + Clone,
    standing: &AuthorStanding,
) -> Vec<&'r StoredRecord> {
    let mut judgements: Vec<_> = (records.clone())
        .filter(|record| target_of(record).is_some())
        .collect();
    if standing.has(LensFeature::JudgementsBySubject) && !judgements.is_empty() {
        let subjects = records.map(|record| (record.id(), subject_of(record)));
        let subjects: BTreeMap<_, _> = subjects.collect();
        judgements.retain(|record| {
            target_of(record).and_then(|target| subjects.get(&target)) == Some(&subject_of(record))
        });
    }
    judgements
}

/// The subject that a claim, a vote or a retraction names.
pub fn subject_of(record: &StoredRecord) -> Option<&str> {
    let claim = || Some(record.assertion()?.body.subject.as_str());
    let vote = || Some(record.vote()?.body.subject.as_str());
    let retraction = || Some(record.retraction()?.body.subject()?.as_str());
    claim().or_else(vote).or_else(retraction)
}

/// Converts a retraction record to the form that lenses use. `None` for other kinds of record.
pub fn as_retraction(record: &StoredRecord) -> Option<ClaimRetraction> {
    let retraction = &record.retraction()?.body;
    Some(ClaimRetraction {
        target: RecordId::from(&retraction.target),
        is_quarantine: retraction.is_quarantine(),
        by: record.id(),
        signers: record.agents(),
        received_at: record.stamp(),
    })
}

fn target_of(record: &StoredRecord) -> Option<RecordId> {
    let vote = || Some(&record.vote()?.body.target);
    let retraction = || Some(&record.retraction()?.body.target);
    vote().or_else(retraction).map(RecordId::from)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{WALL_MS, WrittenChange, open, record};
    use model::lens::LensSettings;
    use storage::store::IdLookup;

    #[test]
    fn a_judgement_under_another_subject_counts_only_by_the_rules_of_earlier_releases() {
        let (mut appender, reader) = open();
        let mut write = |change, number, target: &[(RecordId, usize)]| {
            let record = record(change, number, target).unwrap();
            let id = record.id();
            appender.append(vec![record], WALL_MS).unwrap();
            let IdLookup::Found(stored) = reader.get(&id).unwrap() else {
                panic!("it was written");
            };
            stored
        };
        let claim = WrittenChange::Claim {
            author: 0,
            subject: 0,
            value: 0,
            rests: false,
            of_epoch: false,
            follows: false,
        };
        let mut records = vec![write(claim, 1, &[])];
        let claim = records[0].id();
        for subject in [0, 1] {
            let vote = WrittenChange::Vote { author: 1, back: 0 };
            let retraction = WrittenChange::Retraction { author: 0, back: 0 };
            records.extend([vote, retraction].map(|one| write(one, 2, &[(claim, subject)])));
        }
        let counting = |lenses| {
            let standing = AuthorStanding {
                lenses,
                ..AuthorStanding::default()
            };
            under_their_targets(records.iter(), &standing)
        };
        assert_eq!(counting(LensSettings::FOUNDED), [&records[1], &records[2]]);
        assert_eq!(counting(LensSettings::INHERITED).len(), 4);
    }
}
