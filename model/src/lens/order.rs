//! The order of candidates, and how ties are broken.
//!
//! Candidates are sorted by clamped timestamp, newest first, then by a curator's [rule for
//! ties](super::tie_rule), and then by id, or by position and value if the question has lists.
//! Lenses that rank claims prefer the value with more voices before they fall back on the last two.
//! Every lens receives its candidates in this order and sorts them stably, so ties end the same way
//! everywhere.

use super::resolution::DecidingReason;
use super::tie_rule::TiePlace;
use super::{ClaimAppraisal, Millionths, RankedClaim, StoredClaim};
use crate::comparison::Quantity;
use crate::id::RecordId;
use crate::record::SourceClass;
use crate::time::Timestamp;
use std::cmp::Ordering;

/// A claim, with the derived fields that lenses sort and group by.
#[derive(Clone, Copy, Debug)]
pub(super) struct OrderedClaim<'c, 'a> {
    /// The claim's index in the slice that the lens was given.
    pub at: usize,
    /// The stored claim that is being ranked.
    pub claim: &'c StoredClaim<'a>,
    /// The claim's effective tier, trust and votes.
    pub appraisal: &'c ClaimAppraisal,
    /// The claim's clamped timestamp, or the date of the edition that confirms it.
    pub clamped: Timestamp,
    /// The [key](crate::comparison::unit_key) of its number's unit; empty under version 4.
    pub unit: &'c str,
    /// Index of the claim's group of agreeing values. Set when the candidates are grouped.
    pub group: usize,
    /// Index of the claim's exact value. Set when the candidates are grouped.
    pub variant: usize,
    /// Number of voices that state the claim's value, if the lens breaks ties by it; otherwise 0.
    pub voices: usize,
    /// The subject under which the claim was made, if an author's rows under different names
    /// compete: from version 7 on, where a predicate has one value. Otherwise empty.
    pub row: &'a str,
    /// The claim's place under a rule for ties. Set when the candidates are grouped.
    pub tie_place: TiePlace,
    /// Whether the claim's position and value place it in a tie, instead of its id.
    pub ties_by_value: bool,
    /// Whether an addition makes the claim's value hold beside any winner. Set when the candidates
    /// are grouped.
    pub holds_by_addition: bool,
    /// The note of an erased claim that replaces this one at the moment asked for.
    pub gap: Option<RecordId>,
}

impl<'c> OrderedClaim<'c, '_> {
    /// The clamped and the signed timestamp. The second orders claims that were clamped to the same
    /// time.
    pub(super) fn moment(&self) -> (Timestamp, Timestamp) {
        (self.clamped, self.claim.timestamp)
    }

    /// The claim's value with its unit.
    pub(super) fn quantity(&self) -> Quantity<'c> {
        Quantity {
            value: self.claim.value,
            unit: self.unit,
        }
    }

    /// Whether the claim adds an item to a list.
    pub(super) fn is_addition(&self) -> bool {
        self.claim.marks.is_addition()
    }

    /// The claim's effective tier.
    pub(super) fn tier(&self) -> SourceClass {
        self.appraisal.tier
    }

    /// Pairs the claim's index with `weight`, for use in an answer.
    pub(super) fn ranked(&self, weight: Millionths) -> RankedClaim {
        RankedClaim {
            claim: self.at,
            weight,
        }
    }
}

/// The units of those candidates that state numbers.
pub(super) fn number_units<'s, 'c: 's, 'a: 'c>(
    candidates: impl Iterator<Item = &'s OrderedClaim<'c, 'a>>,
) -> impl Iterator<Item = &'c str> {
    let numbers = candidates.filter(|candidate| candidate.claim.value.is_number());
    numbers.map(|candidate| candidate.unit)
}

/// Orders claims newest first, then by id. The order is total, because ids are distinct.
pub(super) fn newest_first(a: &OrderedClaim<'_, '_>, b: &OrderedClaim<'_, '_>) -> Ordering {
    b.clamped
        .cmp(&a.clamped)
        .then_with(|| a.claim.id.cmp(&b.claim.id))
}

/// The tie-break that ranks `first` above `second` when the lens rates them equally.
pub(super) fn tie(first: &OrderedClaim<'_, '_>, second: &OrderedClaim<'_, '_>) -> DecidingReason {
    if first.clamped != second.clamped {
        DecidingReason::TieNewer
    } else if first.voices > second.voices {
        DecidingReason::TieMoreAuthors
    } else if second.tie_place.is_outlier && !first.tie_place.is_outlier {
        DecidingReason::TieNoOutlier
    } else if first.tie_place != second.tie_place {
        DecidingReason::TieFirstSource
    } else if first.ties_by_value {
        DecidingReason::TieFirstValue
    } else {
        DecidingReason::TieSmallerId
    }
}
