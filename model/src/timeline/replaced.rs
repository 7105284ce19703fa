//! Finds the periods in which some claims replace others, so that an erasure can keep that effect.
//!
//! The lens decides on each pair of claims alone, since a third one that hides the effect today may
//! be retracted tomorrow.

use super::{QuestionTimeline, TimelinePeriod};
use crate::lens::{ExclusionReason, LensContext, StoredClaim};
use crate::record::Validity;
use crate::time::ValidTime;
use std::collections::BTreeMap;

/// A claim that others replace at some time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplacedClaim {
    /// The claim's index.
    pub at: usize,
    /// When it is replaced: ascending, and neither overlapping nor adjacent. Not empty.
    pub periods: Vec<Validity>,
}

impl QuestionTimeline<'_> {
    /// Finds the periods in which one of the claims `newer` replaces each of the claims `older`,
    /// whether or not any of them is retracted or dropped. Times at which an older claim counts
    /// are left out. `is_meant` selects pairs, given the indices of the older and the newer claim.
    pub fn replaced_by(
        &self,
        newer: &[usize],
        older: &[usize],
        is_meant: impl Fn(usize, usize) -> bool,
    ) -> Vec<ReplacedClaim> {
        let context = self.unjudged_context();
        let rivals = Vec::from_iter(newer.iter().zip(self.picked(newer)));
        let mut replaced = BTreeMap::<usize, Vec<Validity>>::new();
        for (at, claim) in older.iter().zip(self.picked(older)) {
            let is_own =
                |it: &StoredClaim<'_>| it.authors.iter().any(|it| claim.authors.contains(it));
            'rivals: for (rival_at, rival) in &rivals {
                if rival.timestamp < claim.timestamp || !is_own(rival) {
                    continue;
                }
                for period in shared_periods(&claim, rival) {
                    if is_meant(*at, **rival_at) && self.replaces(rival, &claim, period, &context) {
                        replaced.entry(*at).or_default().push(period);
                        if period == claim.validity {
                            break 'rivals;
                        }
                    }
                }
            }
        }
        if replaced.is_empty() {
            return Vec::new();
        }
        let mut counting = self.counting_periods();
        let without_counting = |(at, periods)| {
            let periods = without(united(periods), &counting.remove(&at).unwrap_or_default());
            (!periods.is_empty()).then_some(ReplacedClaim { at, periods })
        };
        replaced.into_iter().filter_map(without_counting).collect()
    }

    /// Whether the claim `newer` supersedes the claim `older`, whatever else excludes that.
    pub fn supersedes(&self, newer: usize, older: usize) -> bool {
        let pair = self.picked(&[older, newer]);
        let reason = self.reason_of_first(&pair, None, &self.unjudged_context());
        matches!(reason, Some(ExclusionReason::Superseded(_)))
    }

    /// The periods in which each claim counts, ascending and not adjacent.
    pub fn counting_periods(&self) -> BTreeMap<usize, Vec<Validity>> {
        let mut counting = BTreeMap::<_, Vec<_>>::new();
        for TimelinePeriod { validity, claims } in self.all_time_from(None) {
            for at in claims {
                append(counting.entry(at).or_default(), validity);
            }
        }
        counting
    }

    fn replaces(
        &self,
        newer: &StoredClaim<'_>,
        older: &StoredClaim<'_>,
        period: Validity,
        context: &LensContext,
    ) -> bool {
        // Whether the other authors have moved on too shows in the times at which the claim counts.
        let authors = newer.authors;
        let pair = [StoredClaim { authors, ..*older }, *newer];
        let reason = self.reason_of_first(&pair, period.moment(), context);
        // An undated claim gives way to a dated one before that can replace it.
        matches!(reason, Some(ExclusionReason::Outdated(_)))
            || (reason == Some(ExclusionReason::NotValid) && older.timestamp < newer.timestamp)
    }

    fn reason_of_first(
        &self,
        claims: &[StoredClaim<'_>],
        moment: Option<ValidTime>,
        context: &LensContext,
    ) -> Option<ExclusionReason> {
        let excluded = self.how.sift(claims, context, moment).excluded;
        Some(excluded.iter().find(|it| it.claim == 0)?.reason)
    }

    /// The context without the records that can take a claim out of force.
    fn unjudged_context(&self) -> LensContext {
        LensContext {
            unit: self.context.unit.clone(),
            decisions: self.context.decisions.clone(),
            cardinality: self.context.cardinality,
            standing: self.context.standing.clone(),
            confirmations: self.context.confirmations.clone(),
            ..LensContext::default()
        }
    }
}

/// Yields the time that two claims share, cut at the end of the older one's value. In each part,
/// the lens decides alike on the two.
fn shared_periods(
    older: &StoredClaim<'_>,
    newer: &StoredClaim<'_>,
) -> impl Iterator<Item = Validity> + use<> {
    let after_end = older
        .end
        .and_then(|it| Validity::new(Some(it.at), None).ok());
    let shared = older.validity.overlap(newer.validity);
    let parts = [older.period()].into_iter().chain(after_end);
    parts.filter_map(move |part| shared?.overlap(part))
}

/// Sorts periods, and joins those that overlap or touch.
fn united(mut periods: Vec<Validity>) -> Vec<Validity> {
    periods.sort_unstable();
    let mut all = Vec::new();
    periods.into_iter().for_each(|it| append(&mut all, it));
    all
}

/// Adds a period that begins no earlier than the last of `periods`, and joins the two if it can.
fn append(periods: &mut Vec<Validity>, next: Validity) {
    match periods.last_mut() {
        Some(last) if last.to().is_none_or(|end| next.from() <= Some(end)) => {
            let end = last.to().zip(next.to()).map(|(one, other)| one.max(other));
            *last = Validity::new(last.from(), end).unwrap_or(*last);
        }
        Some(_) | None => periods.push(next),
    }
}

/// The parts of `periods` that lie outside all `holes`. Both must be ascending and disjoint.
fn without(periods: Vec<Validity>, holes: &[Validity]) -> Vec<Validity> {
    let mut left = Vec::new();
    for period in periods {
        let mut rest = Some(period);
        for hole in holes.iter().filter(|it| it.overlap(period).is_some()) {
            let before = (hole.from()).and_then(|it| Validity::new(None, Some(it)).ok());
            let after = hole.to().and_then(|it| Validity::new(Some(it), None).ok());
            left.extend(rest.zip(before).and_then(|(it, before)| it.overlap(before)));
            rest = rest.zip(after).and_then(|(it, after)| it.overlap(after));
        }
        left.extend(rest);
    }
    left
}

#[test]
fn periods_are_joined_and_cut() {
    let periods = |bounds: &[(Option<i64>, Option<i64>)]| {
        let time = |it: Option<i64>| it.and_then(ValidTime::from_ms);
        let period = |(from, to): &(_, _)| Validity::new(time(*from), time(*to)).unwrap();
        Vec::from_iter(bounds.iter().map(period))
    };
    let scattered = [(Some(7), None), (Some(1), Some(2)), (None, Some(4))];
    let all = united(periods(&[&scattered[..], &[(Some(4), Some(5))]].concat()));
    assert_eq!(all, periods(&[(None, Some(5)), (Some(7), None)]));
    let holes = periods(&[(Some(1), Some(2)), (Some(4), Some(8)), (Some(9), None)]);
    let left = [(None, Some(1)), (Some(2), Some(4)), (Some(8), Some(9))];
    assert_eq!(without(all, &holes), periods(&left));
}
