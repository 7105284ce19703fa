//! The timeline of a question: its answers over validity, and over the time of acceptance.
//!
//! A lens answers for one moment. A timeline finds, in one sweep, the moments at which the set of
//! counting claims changes, and passes only those claims to the lens. It has no rule of its own
//! about which claims count.
//!
//! Invariant: resolving the claims of a period or a step gives the outcome that resolving all
//! claims gives for any moment in it.
//!
//! Cost: O(n log n) for n claims, plus one lens run over the counting claims at each boundary.

mod changes;
mod held;
mod history;
mod joint;
mod live;
mod periods;
mod replaced;
mod rows;

pub use changes::{PeriodChange, changed_periods, changed_present};
pub use held::HeldValues;
pub use history::{AcceptanceStep, HistoryEvents, RetractionTimes, StepCause};
pub use joint::choose_joint_sources;
pub use periods::{TimelinePeriod, nearness, undated_moment};
pub use replaced::ReplacedClaim;
pub use rows::{HeldInPeriod, RowLayout};

use crate::lens::{self, Lens, LensContext, LensOutcome, LensTerms, Resolution, Rule, StoredClaim};
use crate::record::Validity;
use crate::time::ValidTime;
use std::collections::BTreeMap;

/// The meta key under which a claim names its period, as its source wrote it.
pub const PERIOD_META_KEY: &str = "period";

/// How the claims on a question are resolved.
#[derive(Clone, Copy)]
pub struct TimelineTerms<'t> {
    /// The lens to use; `None` for the question's default.
    pub lens: Option<Lens>,
    /// The other query parameters. Each timeline view documents how it uses `valid_at`.
    pub terms: LensTerms,
    /// The claims that may count, as in [`lens::resolve_chosen`].
    pub chosen: &'t dyn Fn(&StoredClaim<'_>) -> bool,
}

/// The claims on one question, with their context, for resolution over time. Claims are identified
/// by index.
#[derive(Debug)]
pub struct QuestionTimeline<'t> {
    claims: &'t [StoredClaim<'t>],
    how: TimelineTerms<'t>,
    /// The context without retractions, which are applied once instead of at every boundary.
    context: LensContext,
    retractions: &'t [lens::ClaimRetraction],
    /// The sorted indices of the claims that are not excluded for all periods.
    upheld: Vec<usize>,
    /// Whether a different spelling of the same value counts as a change.
    is_literal: bool,
}

impl TimelineTerms<'_> {
    /// Resolves `claims` as they stand at the single moment that these terms select.
    pub fn resolve(&self, claims: &[StoredClaim<'_>], context: &LensContext) -> Resolution {
        match self.lens {
            Some(lens) => lens::resolve_chosen(lens, claims, &self.terms, context, self.chosen),
            None => lens::resolve_by_default(claims, &self.terms, context, self.chosen),
        }
    }

    /// A claim that states the answer, if the [fast path](lens::unanimous_claim) for unanimous
    /// questions applies.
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

    /// Separates candidates from excluded claims at `valid_at`, ignoring the `chosen` filter.
    fn sift(
        &self,
        claims: &[StoredClaim<'_>],
        context: &LensContext,
        valid_at: Option<ValidTime>,
    ) -> Resolution {
        let lens = Lens {
            rule: Rule::None,
            ..self.lens_in(context)
        };
        let terms = LensTerms {
            valid_at,
            ..self.terms
        };
        lens::resolve(lens, claims, &terms, context)
    }

    /// The sorted indices of the claims that are not excluded for all periods.
    fn upheld(&self, claims: &[StoredClaim<'_>], context: &LensContext) -> Vec<usize> {
        let sifted = self.sift(claims, context, None);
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
    /// Builds a timeline. The claims may be in any order, but their ids must be distinct.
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

    /// Makes comparisons with an earlier timeline literal: a different spelling or unit is a
    /// change.
    #[must_use]
    pub fn literal(self) -> Self {
        Self {
            is_literal: true,
            ..self
        }
    }

    /// Resolves the claims of a period. Claim indices in the result refer to `counting`.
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

    /// Groups claims by their exact validity period, and keeps those that count within each group.
    /// Used to compare sources, so that a yearly figure does not conflict with a monthly one.
    pub fn stated_periods(&self) -> Vec<TimelinePeriod> {
        let mut stated = BTreeMap::<_, (Validity, Vec<usize>)>::new();
        for (at, claim) in self.upheld_claims() {
            let period = claim.period();
            let ends = (period.from(), period.to());
            let (_, claims) = stated.entry(ends).or_insert((period, Vec::new()));
            claims.push(at);
        }
        let period = |(validity, valid): (_, Vec<_>)| TimelinePeriod {
            validity,
            claims: self.counting(&valid, None),
        };
        stated.into_values().map(period).collect()
    }

    fn upheld_claims(&self) -> impl Iterator<Item = (usize, &'t StoredClaim<'t>)> {
        (self.upheld.iter()).filter_map(|at| Some((*at, self.claims.get(*at)?)))
    }

    /// Given upheld claims that are valid at `moment`, returns the sorted indices of those that
    /// count. Without a moment, their periods play no part.
    fn counting(&self, valid: &[usize], moment: Option<ValidTime>) -> Vec<usize> {
        let sifted = self.how.sift(&self.picked(valid), &self.context, moment);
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
