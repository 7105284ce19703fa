//! The timeline of a question: its answers over validity, and over the time of acceptance.
//!
//! A lens answers for one moment. A timeline finds the moments at which other claims count, in one
//! sweep, and hands the lens only those. It has no rule of its own about which claims count.
//!
//! Invariant: resolving the claims of a period or a step gives the outcome that resolving all
//! claims gives for any moment in it.
//!
//! Cost: O(n log n) for n claims, and at each cut a lens over the claims that count there.

mod changes;
mod held;
mod history;
mod joint;
mod live;
mod periods;
mod rows;

pub use changes::{PeriodChange, changed_periods, changed_present};
pub use held::HeldValues;
pub use history::{AcceptanceStep, HistoryEvents, RetractionTimes, StepCause};
pub use joint::choose_joint_sources;
pub use periods::{TimelinePeriod, nearness, undated_moment};
pub use rows::{HeldInPeriod, TableRow, rows_at_one_moment, table_rows};

use crate::lens::{self, Lens, LensContext, LensOutcome, LensTerms, Resolution, Rule, StoredClaim};
use crate::record::Validity;
use std::collections::BTreeMap;

/// The meta key under which a claim names its period, as its source wrote it.
pub const PERIOD_META_KEY: &str = "period";

/// How the claims on a question are resolved.
#[derive(Clone, Copy)]
pub struct TimelineTerms<'t> {
    /// Without one, the default of the question.
    pub lens: Option<Lens>,
    /// All else. Each view says what it makes of `valid_at`.
    pub terms: LensTerms,
    /// The claims that may count, as in [`lens::resolve_chosen`].
    pub chosen: &'t dyn Fn(&StoredClaim<'_>) -> bool,
}

/// The claims on one question, with their context. Claims are named by their positions.
#[derive(Debug)]
pub struct QuestionTimeline<'t> {
    claims: &'t [StoredClaim<'t>],
    how: TimelineTerms<'t>,
    /// Without retractions: they are applied once, not at every cut.
    context: LensContext,
    retractions: &'t [lens::ClaimRetraction],
    /// The claims that nothing takes out for all periods, ascending.
    upheld: Vec<usize>,
    /// Whether another spelling of the value that held before is a change.
    is_literal: bool,
}

impl TimelineTerms<'_> {
    /// The answer for one moment.
    pub fn resolve(&self, claims: &[StoredClaim<'_>], context: &LensContext) -> Resolution {
        match self.lens {
            Some(lens) => lens::resolve_chosen(lens, claims, &self.terms, context, self.chosen),
            None => lens::resolve_by_default(claims, &self.terms, context, self.chosen),
        }
    }

    /// A claim that states the answer, if that shows [without a lens](lens::unanimous_claim).
    pub fn unanimous_claim<'c, 'a>(
        &self,
        claims: &'c [StoredClaim<'a>],
        context: &LensContext,
    ) -> Option<&'c StoredClaim<'a>> {
        let lens = self.lens_in(context);
        lens::unanimous_claim(lens, claims, &self.terms, context, self.chosen)
    }

    /// The lens that resolves a question on which no curator has decided.
    pub fn lens_in(&self, context: &LensContext) -> Lens {
        let named = self.lens.or(context.policy.lens);
        named.unwrap_or(context.standing.lenses.default_lens)
    }

    /// Tells candidates from excluded claims, whatever their validity and the filter.
    fn sift(&self, claims: &[StoredClaim<'_>], context: &LensContext) -> Resolution {
        let lens = Lens {
            rule: Rule::None,
            ..self.lens_in(context)
        };
        let terms = LensTerms {
            valid_at: None,
            ..self.terms
        };
        lens::resolve(lens, claims, &terms, context)
    }

    /// The positions of the claims that nothing takes out for all periods, ascending.
    fn upheld(&self, claims: &[StoredClaim<'_>], context: &LensContext) -> Vec<usize> {
        let sifted = self.sift(claims, context);
        let of_some_period = sifted
            .excluded
            .iter()
            .filter(|it| it.reason.depends_on_period());
        let mut upheld = candidates(&sifted).to_vec();
        upheld.extend(of_some_period.map(|it| it.claim));
        upheld.sort_unstable();
        upheld
    }
}

impl<'t> QuestionTimeline<'t> {
    /// Of claims in any order, with distinct ids.
    pub fn new(
        claims: &'t [StoredClaim<'t>],
        context: &'t LensContext,
        how: TimelineTerms<'t>,
    ) -> Self {
        Self {
            claims,
            how,
            context: LensContext {
                retractions: Vec::new(),
                ..context.clone()
            },
            retractions: &context.retractions,
            upheld: how.upheld(claims, context),
            is_literal: false,
        }
    }

    /// The same, for which any other form of an earlier timeline's values is a change.
    #[must_use]
    pub fn literal(self) -> Self {
        Self {
            is_literal: true,
            ..self
        }
    }

    /// The answer from the claims of a period. Its numbers are positions in `counting`.
    pub fn resolve(&self, counting: &[usize]) -> Resolution {
        let mut how = self.how;
        how.terms.valid_at = None;
        how.resolve(&self.picked(counting), &self.context)
    }

    /// The claims at these positions.
    pub fn picked(&self, positions: &[usize]) -> Vec<StoredClaim<'t>> {
        let claims = positions.iter().filter_map(|at| self.claims.get(*at));
        claims.copied().collect()
    }

    /// The claims by the period that each states, among which it counts. This is for comparing
    /// sources: a year's figure is no error beside that of one of its months.
    pub fn stated_periods(&self) -> Vec<TimelinePeriod> {
        let mut stated = BTreeMap::<_, (Validity, Vec<usize>)>::new();
        for (at, claim) in self.upheld_claims() {
            let ends = (claim.validity.from(), claim.validity.to());
            let (_, claims) = stated.entry(ends).or_insert((claim.validity, Vec::new()));
            claims.push(at);
        }
        let period = |(validity, valid): (_, Vec<_>)| TimelinePeriod {
            validity,
            claims: self.counting(&valid),
        };
        stated.into_values().map(period).collect()
    }

    fn upheld_claims(&self) -> impl Iterator<Item = (usize, &'t StoredClaim<'t>)> {
        (self.upheld.iter()).filter_map(|at| Some((*at, self.claims.get(*at)?)))
    }

    /// Of upheld claims that are valid together, those that count, ascending.
    fn counting(&self, valid: &[usize]) -> Vec<usize> {
        let sifted = self.how.sift(&self.picked(valid), &self.context);
        let mut counting = Vec::from_iter(
            candidates(&sifted)
                .iter()
                .flat_map(|at| valid.get(*at).copied()),
        );
        counting.retain(|at| self.claims.get(*at).is_some_and(self.how.chosen));
        counting.sort_unstable();
        counting
    }
}

fn candidates(sifted: &Resolution) -> &[usize] {
    let LensOutcome::All(candidates) = &sifted.outcome else {
        unreachable!("the lens `none` lists its candidates");
    };
    candidates
}

impl std::fmt::Debug for TimelineTerms<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        (f.debug_struct("TimelineTerms").field("lens", &self.lens))
            .field("terms", &self.terms)
            .finish_non_exhaustive()
    }
}
