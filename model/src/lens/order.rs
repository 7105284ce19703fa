//! The order in which candidates stand, and what a tie means.
//!
//! Newer first, by the clamped timestamp, then the smaller id; a lens that ends in a lot gets the
//! value of more voices before that. Every lens is handed its candidates in this order and sorts
//! them stably by what it compares, so ties end the same way everywhere.

use super::resolution::DecidingReason;
use super::{ClaimAppraisal, Millionths, RankedClaim, StoredClaim};
use crate::comparison::Quantity;
use crate::record::SourceClass;
use crate::time::Timestamp;
use std::cmp::Ordering;

/// A claim with what the order needs.
#[derive(Clone, Copy, Debug)]
pub(super) struct OrderedClaim<'c, 'a> {
    /// Its position in the slice that the lens was given.
    pub at: usize,
    /// The claim.
    pub claim: &'c StoredClaim<'a>,
    /// What it counts for.
    pub appraisal: &'c ClaimAppraisal,
    /// Its clamped timestamp; of a candidate that an edition confirms, the date of that.
    pub clamped: Timestamp,
    /// The [key](crate::comparison::unit_key) of its number's unit; empty under version 4.
    pub unit: &'c str,
    /// The number of the values that agree with its own, once the candidates are grouped.
    pub group: usize,
    /// The number of its exact value, from then on.
    pub variant: usize,
    /// How many voices state its value, where that breaks a tie; else 0.
    pub voices: usize,
}

impl<'c> OrderedClaim<'c, '_> {
    /// When the claim counts as made, and when it says so: of two that date themselves too far
    /// ahead the later is the newer.
    pub(super) fn moment(&self) -> (Timestamp, Timestamp) {
        (self.clamped, self.claim.timestamp)
    }

    /// What it says: equal only for equal values in one unit.
    pub(super) fn quantity(&self) -> Quantity<'c> {
        Quantity {
            value: self.claim.value,
            unit: self.unit,
        }
    }

    /// The tier that counts.
    pub(super) fn tier(&self) -> SourceClass {
        self.appraisal.tier
    }

    /// The candidate placed by `weight`.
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

/// Newer first, then the smaller id: total, as ids are distinct.
pub(super) fn newest_first(a: &OrderedClaim<'_, '_>, b: &OrderedClaim<'_, '_>) -> Ordering {
    b.clamped
        .cmp(&a.clamped)
        .then_with(|| a.claim.id.cmp(&b.claim.id))
}

/// Why `first` stands before `second` when a lens finds nothing between them.
pub(super) fn tie(first: &OrderedClaim<'_, '_>, second: &OrderedClaim<'_, '_>) -> DecidingReason {
    if first.clamped != second.clamped {
        DecidingReason::TieNewer
    } else if first.voices > second.voices {
        DecidingReason::TieMoreAuthors
    } else {
        DecidingReason::TieSmallerId
    }
}
