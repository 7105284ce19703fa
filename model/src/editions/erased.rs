//! Lets the erased claims of editions take part in their source's questions, without their values.
//!
//! An edition's claim does more than replace those in its cell. It hides older claims for periods
//! that overlap, ends those without a period, and lends its timestamp to the claims that are stated
//! with it. All that depends on which editions are in force, so it is decided anew for each read.

use super::effects::DecidedCell;
use super::{EditedQuestion, SourceClaim, SourceEditions};
use crate::erasure::{ClaimGap, ClaimShape};
use crate::lens::{Cardinality, ClaimValue, NO_TEXT, StoredClaim, TIMESTAMP_LEAD_MS_MAX};
use crate::record::{ClaimCell, ClaimMarks, Lifecycle};
use crate::{RecordId, Stamp, Timestamp};
use std::collections::BTreeMap;

/// Stands for the name of a period that no edition and no stored claim has.
const UNKNOWN_PERIOD: &str = "\0";

impl<'s> SourceEditions<'s> {
    /// Returns `own` with the erased claims on their subjects and predicates; `None` if there are
    /// none.
    pub(super) fn with_erased<'a>(&self, own: &[SourceClaim<'a>]) -> Option<Vec<SourceClaim<'a>>>
    where
        's: 'a,
    {
        let lineage = self.lineage;
        let noted = Some(&lineage.notes.claims).filter(|it| !it.is_empty())?;
        let questions = own
            .iter()
            .map(|it| ((it.cell.subject, it.cell.predicate), it));
        let mut erased = Vec::new();
        for model in BTreeMap::from_iter(questions).into_values() {
            let question = ClaimCell {
                period: NO_TEXT,
                ..model.cell
            };
            for (shape, (note, since)) in noted.get(&question.key()).into_iter().flatten() {
                let edition = shape.mark.edition;
                if lineage.import(edition).is_none() || lineage.barred(edition).is_some() {
                    continue;
                }
                let period = lineage.period_of(shape).or_else(|| {
                    let mut names = own.iter().map(|it| it.cell.period).chain([NO_TEXT]);
                    names.find(|it| ClaimShape::period_hash(it) == shape.period)
                });
                let period = period.unwrap_or(UNKNOWN_PERIOD);
                erased.push(SourceClaim {
                    cell: ClaimCell { period, ..question },
                    ..model.reshaped(*shape, *note, *since)
                });
            }
        }
        (!erased.is_empty()).then(|| [own, &erased].concat())
    }
}

impl SourceClaim<'_> {
    /// An erased claim by the same source, which the note `id` of the time `since` describes.
    fn reshaped(&self, shape: ClaimShape, id: RecordId, since: Stamp) -> Self {
        // In a copy of the cluster, the note is older than the claim, and must not cap its time.
        let earliest = shape.timestamp.ms().saturating_sub(TIMESTAMP_LEAD_MS_MAX);
        let claim = StoredClaim {
            id,
            received_at: since.max(Stamp::end_of_ms(earliest)),
            timestamp: shape.timestamp,
            value: ClaimValue::Text(NO_TEXT),
            added: None,
            marks: ClaimMarks::default(),
            lifecycle: Lifecycle::Approved,
            validity: shape.validity,
            ..self.claim
        };
        Self {
            at: usize::MAX,
            claim,
            mark: Some(shape.mark),
            signed: shape.timestamp,
            is_relied_on: false,
            erased: Some(shape),
            ..*self
        }
    }
}

/// Gives the stored claims a gap wherever an erased one replaces them. The held claims of `cells`
/// have the `timestamps`, and `question` has all other effects of the editions.
pub(super) fn leave_gaps(
    cells: &[DecidedCell<'_, '_, '_>],
    timestamps: &[Option<Timestamp>],
    question: &mut EditedQuestion<'_, '_>,
) {
    let all = || cells.iter().flat_map(|it| it.claims);
    if all().all(|it| it.erased.is_none()) {
        return;
    }
    let staying = Vec::from_iter(all().filter(|it| it.erased.is_none()));
    for (cell, joined) in cells.iter().zip(timestamps) {
        let is_held = |claim: &SourceClaim<'_>| cell.held().any(|it| it.claim.id == claim.claim.id);
        for newer in cell.claims {
            let Some(shape) = newer.erased else { continue };
            let is_excluded = question.effects.excluded.remove(&newer.claim.id).is_some();
            if is_excluded || !shape.replaces || question.cardinality != Cardinality::One {
                continue;
            }
            let timestamp = joined.filter(|_| is_held(newer)).unwrap_or(newer.signed);
            for older in &staying {
                let stored = question.claims.get(older.at);
                let stored =
                    stored.filter(|it| it.is_active() && it.clamped_timestamp() < timestamp);
                // The earlier rows of a series count again, since its file states them too.
                if let Some(period) = stored.and_then(|it| it.validity.overlap(shape.validity))
                    && older.cell.subject == newer.cell.subject
                    && older.cell.predicate == newer.cell.predicate
                    && !(older.cell == newer.cell && is_held(older))
                {
                    let gaps = question.effects.gaps.entry(older.claim.id).or_default();
                    gaps.push(ClaimGap {
                        note: newer.claim.id,
                        period,
                        since: newer.claim.received_at,
                    });
                }
            }
        }
    }
}
