//! Lets the erased claims of editions take part in their source's questions, without their values.
//!
//! An edition's claim does more than replace those in its cell. It hides older claims for periods
//! that overlap, ends those without a period, and lends its timestamp to the claims that are stated
//! with it. All that depends on which editions are in force, so it is decided anew for each read.

use super::effects::DecidedCell;
use super::lineage::CompleteEdition;
use super::ranks::StatementRank;
use super::{ClaimRole, EditedQuestion, EditionMark, SourceClaim, SourceEditions};
use crate::erasure::{ClaimGap, ClaimShape};
use crate::lens::{Cardinality, ClaimValue, NO_TEXT, StoredClaim, TIMESTAMP_LEAD_MS_MAX, clamped};
use crate::record::{ClaimCell, ClaimMarks, EditionDating, Lifecycle};
use crate::{RecordId, Stamp};
use std::collections::BTreeMap;

/// Stands for the name of a period that no edition and no stored claim has.
pub(super) const UNKNOWN_PERIOD: &str = "\0";

impl<'s> SourceEditions<'s> {
    /// Returns `own` with the erased and the missing claims on their subjects and predicates;
    /// `None` if there are none that matter.
    pub(super) fn with_erased<'a>(&self, own: &[SourceClaim<'a>]) -> Option<Vec<SourceClaim<'a>>>
    where
        's: 'a,
    {
        let mut all = self.noted_beside(own);
        let has_one_cell = own.array_windows().all(|[one, next]| one.cell == next.cell);
        if all.is_empty() && (has_one_cell || !self.lineage.has_replaced()) {
            return None;
        }
        all.extend(own);
        all.sort_unstable_by_key(|it| (it.cell, it.mark, it.signed, it.claim.id));
        let cells = all.chunk_by(|one, next| one.cell == next.cell);
        let missing = Vec::from_iter(cells.flat_map(|it| self.missing_claims(it)));
        all.extend(missing);
        (all.len() > own.len()).then_some(all)
    }

    /// Makes up a claim for each edition that has replaced one of a cell's sorted `claims`, and
    /// whose own is missing without a shape. An import that left an erased value out is like that.
    fn missing_claims<'a>(&self, claims: &[SourceClaim<'a>]) -> Vec<SourceClaim<'a>> {
        let mut missing = Vec::<SourceClaim<'a>>::new();
        let listed = claims
            .iter()
            .take(1)
            .flat_map(|it| self.lineage.listing_replaced(it.cell));
        for id in listed {
            let (earlier, later) =
                claims.split_at(claims.partition_point(|it| it.edition() < Some(id)));
            let is_present = later.first().is_some_and(|it| it.edition() == Some(id));
            let complete = self.lineage.find(id).filter(|it| it.counts && !is_present);
            let previous = earlier.last().into_iter().chain(missing.last());
            let Some((complete, previous)) = complete.zip(previous.max_by_key(|it| it.edition()))
            else {
                continue;
            };
            let timestamp = match complete.edition.dating {
                EditionDating::Dated(date) => date,
                EditionDating::Undated if previous.erased.is_none() => complete.edition.timestamp,
                // The edition would have kept the erased claim, had it been stored.
                EditionDating::Undated | EditionDating::PerClaim => previous.signed,
            };
            let shape = ClaimShape {
                mark: EditionMark {
                    edition: id,
                    role: ClaimRole::Replaces,
                },
                period: ClaimShape::period_hash(previous.cell.period),
                validity: previous.claim.validity,
                timestamp: clamped(timestamp, complete.completed_at),
                replaces: true,
                is_left_out: false,
            };
            // In a cell without a name, the claim may have had any period.
            if !previous.cell.period.is_empty() || !shape.validity.is_bounded() {
                let id = made_up_id(&previous.claim.id.0, complete);
                missing.push(previous.reshaped(shape, id, complete.completed_at));
            }
        }
        missing
    }

    /// The erased and the barred claims whose shapes are known, on the subjects and predicates of
    /// `own`.
    fn noted_beside<'a>(&self, own: &[SourceClaim<'a>]) -> Vec<SourceClaim<'a>>
    where
        's: 'a,
    {
        let lineage = self.lineage;
        let noted = &lineage.notes.claims;
        let asked = own
            .iter()
            .take_while(|_| !noted.is_empty() || !self.barred_claims.is_empty());
        let questions = asked.map(|it| ((it.cell.subject, it.cell.predicate), it));
        let mut erased = Vec::new();
        for model in BTreeMap::from_iter(questions).into_values() {
            let question = ClaimCell {
                period: NO_TEXT,
                ..model.cell
            };
            let key = question.key();
            let shapes = noted.get(&key).into_iter().flatten();
            // The claim itself, or the note of its erasure, knows more than an export did.
            let is_known = |left_out: &ClaimShape| {
                let mut erased = noted.get(&key).into_iter().flat_map(BTreeMap::keys);
                own.iter().any(|it| it.has_shape(question, left_out))
                    || erased.any(|it| {
                        !it.is_left_out
                            && it.mark == left_out.mark
                            && it.validity == left_out.validity
                    })
            };
            let shapes = shapes
                .map(|(shape, note)| (*shape, *note))
                .filter(|(it, _)| {
                    lineage.import(it.mark.edition).is_some()
                        && lineage.barred(it.mark.edition).is_none()
                        && !(it.is_left_out && is_known(it))
                });
            let barred = self.barred_claims.iter().filter(|(it, _)| *it == key);
            let barred = barred.zip(0_u64..).filter_map(|((_, shape), number)| {
                let complete = lineage.find(shape.mark.edition)?;
                let id = made_up_id(&[key.0, number.to_le_bytes()].concat(), complete);
                let timestamp = clamped(shape.timestamp, complete.completed_at);
                Some((
                    ClaimShape {
                        timestamp,
                        ..*shape
                    },
                    (id, complete.completed_at),
                ))
            });
            for (shape, (note, since)) in shapes.chain(barred) {
                let period = lineage.period_of(&shape).or_else(|| {
                    let mut names = own.iter().map(|it| it.cell.period).chain([NO_TEXT]);
                    names.find(|it| ClaimShape::period_hash(it) == shape.period)
                });
                let period = period.unwrap_or(UNKNOWN_PERIOD);
                erased.push(SourceClaim {
                    cell: ClaimCell { period, ..question },
                    ..model.reshaped(shape, note, since)
                });
            }
        }
        erased
    }
}

/// An id for a claim of `edition` that no note stands for.
fn made_up_id(seed: &[u8], edition: &CompleteEdition) -> RecordId {
    RecordId(*blake3::hash(&[seed, &edition.edition.import.0].concat()).as_bytes())
}

impl SourceClaim<'_> {
    /// Whether this is the claim on `question` that `shape` describes, or an item of its list.
    fn has_shape(&self, question: ClaimCell<'_>, shape: &ClaimShape) -> bool {
        self.mark == Some(shape.mark)
            && self.signed == shape.timestamp
            && self.claim.validity == shape.validity
            && (self.cell.subject, self.cell.predicate) == (question.subject, question.predicate)
    }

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
/// have the `ranks`, and `question` has all other effects of the editions.
pub(super) fn leave_gaps(
    cells: &[DecidedCell<'_, '_, '_>],
    ranks: &[StatementRank],
    question: &mut EditedQuestion<'_, '_>,
) {
    let all = || cells.iter().flat_map(|it| it.claims);
    if all().all(|it| it.erased.is_none()) {
        return;
    }
    let staying = Vec::from_iter(all().filter(|it| it.erased.is_none()));
    for (cell, rank) in cells.iter().zip(ranks) {
        let is_held = |claim: &SourceClaim<'_>| cell.held().any(|it| it.claim.id == claim.claim.id);
        for newer in cell.claims {
            let Some(shape) = newer.erased else { continue };
            let is_excluded = question.effects.excluded.remove(&newer.claim.id).is_some();
            if is_excluded || !shape.replaces || question.cardinality != Cardinality::One {
                continue;
            }
            let timestamp = match is_held(newer) {
                true => rank.timestamp_of(newer),
                false => newer.signed,
            };
            for older in &staying {
                let stored = question.claims.get(older.at);
                let stored = stored.filter(|it| {
                    it.is_active()
                        && it.timestamp != timestamp
                        && it.clamped_timestamp() < timestamp
                });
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
                        is_fixed: false,
                    });
                }
            }
        }
    }
}
