//! Recognises curators' decisions, and reviews' judgements among them.

use model::basis::{DecisionBasis, is_uncurated_decision};
use model::lens::{AuthorStanding, DECISION_META_KEY, LensFeature};
use model::record::Validity;
use model::review::SAMPLE_META_KEY;
use storage::stored::StoredRecord;

/// Whether this is a curator's claim that gives the reason for a decision.
pub(crate) fn is_decision(record: &StoredRecord, standing: &AuthorStanding) -> bool {
    let authors = record.assertion().map(|it| it.body.authors.as_slice());
    authors.is_some_and(|authors| standing.has_curator(authors, record.stamp()))
        && has_meta(record, DECISION_META_KEY)
}

/// Whether this is a decision that lenses exclude, because it lacks a curator's right.
pub(crate) fn is_uncurated(record: &StoredRecord, standing: &AuthorStanding) -> bool {
    (record.assertion()).is_some_and(|it| is_uncurated_decision(&it.body, record.stamp(), standing))
}

/// Whether a decision is marked as part of a review's sample.
pub(crate) fn is_sampled(record: &StoredRecord) -> bool {
    has_meta(record, SAMPLE_META_KEY)
}

/// Whether this is a decision that lenses compare with the claims of other authors.
pub(crate) fn depends_on_sources(record: &StoredRecord, standing: &AuthorStanding) -> bool {
    standing.has(LensFeature::DecisionBases) && is_decision(record, standing)
}

/// Whether a decision among the `records` on a question is compared with claims that do not count
/// at present: with earlier ones if it signs no basis, or with those of other periods.
pub(crate) fn need_all_claims<'r>(
    records: impl Iterator<Item = &'r StoredRecord> + Clone,
    standing: &AuthorStanding,
) -> bool {
    let decisions = (records.clone()).filter(|it| depends_on_sources(it, standing));
    let mut decisions = decisions.filter_map(StoredRecord::assertion).peekable();
    let mut claims = records.filter_map(StoredRecord::assertion);
    decisions.peek().is_some()
        && (decisions.any(|it| DecisionBasis::signed_in(&it.body).is_none())
            || claims.any(|it| Validity::is_bounded((&it.body.validity).into())))
}

fn has_meta(record: &StoredRecord, key: &str) -> bool {
    (record.assertion()).is_some_and(|it| it.body.meta.pairs().any(|(name, _)| name == key))
}
