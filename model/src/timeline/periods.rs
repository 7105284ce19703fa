//! The sweep over validity.
//!
//! The validity bounds of all claims cut time into **stretches**. Adjacent stretches in which the
//! same claims count form one **period**.

use super::QuestionTimeline;
use super::live::LiveClaims;
use crate::record::Validity;
use crate::time::ValidTime;
use std::collections::BTreeMap;

/// A time throughout which the same claims count.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimelinePeriod {
    /// The period's bounds. If unbounded, it covers all time outside the question's other periods.
    pub validity: Validity,
    /// The sorted indices of the claims that count.
    pub claims: Vec<usize>,
}

impl QuestionTimeline<'_> {
    /// Yields the question's periods in ascending order; there is at least one. Ignores `valid_at`.
    ///
    /// All the time in which only undated claims count forms one unbounded period, which comes
    /// first. Time in which no claim or gold standard counts is omitted.
    pub fn periods(&self) -> impl Iterator<Item = TimelinePeriod> {
        let mut dated = self.periods_from(Validity::default()).peekable();
        let undated = self.undated().filter(|claims| {
            !claims.is_empty() || !self.context.gold.is_empty() || dated.peek().is_none()
        });
        let undated = undated.map(|claims| TimelinePeriod {
            validity: Validity::default(),
            claims,
        });
        undated.into_iter().chain(dated)
    }

    /// Resumes [`QuestionTimeline::periods`] at `first`, which must not be the very first period.
    pub fn periods_from(&self, first: Validity) -> impl Iterator<Item = TimelinePeriod> {
        let undated = self.undated();
        (self.all_time_from(first.from())).filter(move |it| Some(&it.claims) != undated.as_ref())
    }

    /// Yields the contiguous periods that have a moment in `span`, including empty ones.
    pub fn periods_within(&self, span: Validity) -> impl Iterator<Item = TimelinePeriod> {
        (self.all_time_from(span.from()))
            .take_while(move |it| span.to().is_none() || it.validity.from() < span.to())
    }

    /// The period to show if a query gives no time: the latest started period with a counting
    /// claim, or else the first future one.
    pub fn latest_period(&self, now: ValidTime) -> Option<TimelinePeriod> {
        let mut sweep = ValiditySweep::new(self);
        let present = sweep.stretch_of(Some(now));
        let mut nearest_first = (0..=present).rev().chain(present + 1..=sweep.cuts.len());
        let mut first = nearest_first.find(|stretch| !sweep.counting(*stretch).is_empty())?;
        let claims = sweep.counting(first);
        while first > 0 && sweep.counting(first - 1) == claims {
            first -= 1;
        }
        sweep.into_periods(first).next()
    }

    /// The claims that count at `valid_at`, ascending.
    pub fn present(&self) -> Vec<usize> {
        let valid_at = self.how.terms.valid_at;
        let valid = (self.upheld_claims())
            .filter(|(_, it)| valid_at.is_none_or(|at| it.validity.contains(at)));
        self.counting(&Vec::from_iter(valid.map(|(at, _)| at)), valid_at)
    }

    /// Yields contiguous periods, including empty ones, starting with the stretch that contains
    /// `from`.
    pub(super) fn all_time_from(
        &self,
        from: Option<ValidTime>,
    ) -> impl Iterator<Item = TimelinePeriod> {
        let sweep = ValiditySweep::new(self);
        let first = sweep.stretch_of(from);
        sweep.into_periods(first)
    }

    /// The indices of the counting claims that have no validity period; `None` if there is no time
    /// at which they are the only claims that count, or if they do not return after a value's end.
    fn undated(&self) -> Option<Vec<usize>> {
        let editions = &self.context.editions;
        let (dated, undated): (Vec<_>, Vec<_>) = (self.upheld_claims())
            .partition(|(_, it)| it.period().is_bounded() || editions.has_gap(it, it.validity));
        let claims = self.counting(&Vec::from_iter(undated.into_iter().map(|(at, _)| at)), None);
        let all_begin = dated.iter().all(|(_, it)| it.validity.from().is_some());
        let all_end = dated.iter().all(|(_, it)| it.validity.to().is_some());
        let occurs = all_begin || all_end || self.all_time_from(None).any(|it| it.claims == claims);
        // A time without any claim has no row in a table, where an undated row would cover it.
        let has_ended = !claims.is_empty()
            && self.claims.iter().any(|it| it.is_end())
            && self.all_time_from(None).any(|it| it.claims.is_empty());
        (occurs && !has_ended).then_some(claims)
    }
}

/// A sort key for periods that matches the preference of [`QuestionTimeline::latest_period`]: the
/// greatest is shown. `None` stands for the unbounded period.
pub fn nearness(period: Option<Validity>, now: ValidTime) -> impl Ord {
    let from = period.and_then(|it| it.from());
    let has_begun = from <= Some(now);
    let from_ms = from.map_or(i64::MIN, ValidTime::ms);
    (
        period.is_some_and(|it| it.contains(now)),
        period.is_none(),
        has_begun,
        if has_begun { from_ms } else { -from_ms },
    )
}

/// Finds a moment outside all of these sorted periods, at which the unbounded period applies.
pub fn undated_moment(dated: impl IntoIterator<Item = Validity>) -> Option<ValidTime> {
    let mut covered_to = None;
    let mut latest_gap = None;
    for period in dated {
        if period.from() > covered_to {
            latest_gap = Validity::new(covered_to, period.from()).ok()?.moment();
        }
        covered_to = period.to();
    }
    covered_to.or(latest_gap)
}

/// A cursor that moves through time in either direction and tracks which claims are valid. A cut is
/// a time at which a claim begins or ends; stretch `n` is the interval after `n` cuts.
struct ValiditySweep<'t> {
    cuts: Vec<(ValidTime, ValidityCut)>,
    stretch: usize,
    live: LiveClaims<'t>,
}

#[derive(Default)]
struct ValidityCut {
    beginning: Vec<usize>,
    ending: Vec<usize>,
}

impl<'t> ValiditySweep<'t> {
    fn new(timeline: &'t QuestionTimeline<'t>) -> Self {
        let mut cuts = BTreeMap::<_, ValidityCut>::new();
        let mut live = LiveClaims::none(timeline);
        for (at, claim) in timeline.upheld_claims() {
            let periods = timeline.context.editions.periods_of(claim);
            for bound in periods.flat_map(Validity::bounds) {
                cuts.entry(bound).or_default();
            }
            match claim.validity.from() {
                Some(from) => cuts.entry(from).or_default().beginning.push(at),
                None => live.set(at, true),
            }
            if let Some(to) = claim.validity.to() {
                cuts.entry(to).or_default().ending.push(at);
            }
        }
        Self {
            cuts: cuts.into_iter().collect(),
            stretch: 0,
            live,
        }
    }

    fn stretch_of(&self, moment: Option<ValidTime>) -> usize {
        self.cuts.partition_point(|(cut, _)| Some(*cut) <= moment)
    }

    fn beginning_of(&self, stretch: usize) -> Option<ValidTime> {
        self.cuts.get(stretch.checked_sub(1)?).map(|(cut, _)| *cut)
    }

    fn counting(&mut self, stretch: usize) -> Vec<usize> {
        let is_forward = stretch > self.stretch;
        while self.stretch != stretch {
            let passed = self.stretch - usize::from(!is_forward);
            if let Some((_, cut)) = self.cuts.get(passed) {
                (cut.beginning.iter()).for_each(|at| self.live.set(*at, is_forward));
                (cut.ending.iter()).for_each(|at| self.live.set(*at, !is_forward));
            }
            self.stretch = passed + usize::from(is_forward);
        }
        let span = Validity::new(self.beginning_of(stretch), self.beginning_of(stretch + 1));
        self.live.counting(span.ok().and_then(Validity::moment))
    }

    fn into_periods(mut self, mut stretch: usize) -> impl Iterator<Item = TimelinePeriod> {
        let mut next = Some(self.counting(stretch));
        std::iter::from_fn(move || {
            let claims = next.clone()?;
            let from = self.beginning_of(stretch);
            while next.as_ref() == Some(&claims) {
                stretch += 1;
                next = (stretch <= self.cuts.len()).then(|| self.counting(stretch));
            }
            let validity = Validity::new(from, self.beginning_of(stretch)).ok()?;
            Some(TimelinePeriod { validity, claims })
        })
    }
}
