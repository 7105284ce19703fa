//! The claims that are upheld and valid at the position of a sweep.
//!
//! An author who reports a state 5,000 times has 5,000 such claims, of which one counts. They are
//! indexed by author and age, so that the lens need not see those that are certainly replaced.

use super::QuestionTimeline;
use crate::id::ArchivedAgentId;
use crate::time::{Timestamp, ValidTime};
use std::collections::{BTreeMap, BTreeSet};

/// The claims that are valid and not excluded at a sweep's current position, by author and age.
pub(super) struct LiveClaims<'t> {
    timeline: &'t QuestionTimeline<'t>,
    /// Whether any claim has a period, to which an undated claim could give way.
    has_periods: bool,
    by_authors: BTreeMap<&'t [ArchivedAgentId], BTreeSet<LiveClaim>>,
}

/// An entry of a live claim, ordered so that later entries replace earlier ones.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct LiveClaim {
    clamped: Timestamp,
    timestamp: Timestamp,
    at: usize,
    replaces_earlier: bool,
}

impl<'t> LiveClaims<'t> {
    pub(super) fn none(timeline: &'t QuestionTimeline<'t>) -> Self {
        Self {
            timeline,
            has_periods: timeline.claims.iter().any(|it| it.validity.is_bounded()),
            by_authors: BTreeMap::new(),
        }
    }

    /// Adds or removes a claim. Cost: O(log n).
    pub(super) fn set(&mut self, at: usize, is_live: bool) {
        let QuestionTimeline {
            claims,
            how,
            context,
            ..
        } = self.timeline;
        let Some(claim) = claims.get(at) else { return };
        let may_give_way = self.has_periods && claim.marks.spares.is_some();
        let entry = LiveClaim {
            clamped: claim.clamped_timestamp(),
            timestamp: claim.timestamp,
            at,
            replaces_earlier: claim.replaces_other_values(context.cardinality)
                && !may_give_way
                && !how.terms.include_inactive
                && claim.is_active(),
        };
        let own = self.by_authors.entry(claim.authors).or_default();
        match is_live {
            true => own.insert(entry),
            false => own.remove(&entry),
        };
        if own.is_empty() {
            self.by_authors.remove(claim.authors);
        }
    }

    /// The sorted indices of the live claims that count. They must all be valid at `moment`, unless
    /// it is `None` because validity is ignored.
    pub(super) fn counting(&self, moment: Option<ValidTime>) -> Vec<usize> {
        let mut recent = Vec::new();
        for own in self.by_authors.values() {
            let mut newest = None;
            // Also include one claim of the second-newest statement. It replaces any claim that has
            // the newest timestamp but was clamped to an earlier time.
            for claim in own.iter().rev() {
                recent.push(claim.at);
                if claim.replaces_earlier
                    && *newest.get_or_insert(claim.timestamp) != claim.timestamp
                {
                    break;
                }
            }
        }
        self.timeline.counting(&recent, moment)
    }
}
